//! A new user's first minutes on one machine. The steps are in `first-run.sh`.

use super::reader;
use super::tasks::{machines_offering, with_debian_versions};
use crate::machine_pages::FIRST_NIGHT_PAGE;

#[test]
#[ignore = "needs root and machines with systemd"]
fn one_machine_is_surveyed_reaches_its_first_night_and_grows() {
    machines_offering(&["nginx", "redis-server"]).run(". first-run.sh; run_first_steps");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn first_night_page_takes_four_commands() {
    let machines = machines_offering(&["nginx", "libssl3t64"]);
    machines.run("boot_with_packages m1; WEB=m1 start_nginx");
    let page = with_debian_versions(&machines, "m1", FIRST_NIGHT_PAGE, &[]);
    machines.run("ALL=m1 publish_openssl; on m1 apt-get -qq update");
    let effort = reader::follow(&machines, &page);
    assert_eq!(effort.executions_below("Four commands"), 4);
    assert_eq!(effort.edited_file_count, 0);
}
