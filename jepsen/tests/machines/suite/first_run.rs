//! A new user's first minutes on one machine. The steps are in `first-run.sh`.

use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn one_machine_is_surveyed_reaches_its_first_night_and_grows() {
    machines_offering(&["nginx", "redis-server"]).run(". first-run.sh; run_first_steps");
}
