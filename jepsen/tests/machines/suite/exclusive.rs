//! An exclusive schedule beside the real unattended-upgrades and dnf-automatic. The cases are in `exclusive.sh`.

use rollcall_harness::machines::Suite;

use super::systemd_machines::SystemdMachines;
use super::systems::{DNF_4, DNF_5};

const WITH_DNF: &str = ". exclusive.sh; run_cases dnf 'm1 m2' updater_is_blocked_until_the_schedule_is_removed";

#[test]
#[ignore = "needs root and machines with systemd"]
fn unattended_upgrades_is_blocked_only_while_a_schedule_can_patch() {
    SystemdMachines::offering(Suite::Default, &["unattended-upgrades"])
        .run(". exclusive.sh; run_cases apt 'm1 m2' $EXCLUSIVE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf4_automatic_is_blocked() {
    SystemdMachines::offering(Suite::Default, &DNF_4).run(WITH_DNF);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf5_automatic_is_blocked() {
    SystemdMachines::offering(Suite::Testing, &DNF_5).run(&format!("{WITH_DNF} settings_among_the_plugins_are_read"));
}
