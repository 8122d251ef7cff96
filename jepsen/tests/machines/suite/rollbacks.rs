//! Rollbacks of patches, and suspect versions. The cases are in `rollbacks.sh`.

use super::systemd_machines::SystemdMachines;
use super::systems::DNF_4;
use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn person_takes_a_patch_back_with_apt() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $APT_ROLLBACK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn person_takes_a_patch_back_with_dnf() {
    machines_offering(&DNF_4)
        .run(". rollbacks.sh; run_cases dnf 'm1 m2' $ROLLBACK_CASES missing_copy_is_named_and_blocks_nothing");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_takes_a_bad_update_back_with_apt() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $APT_AUTOMATIC_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_takes_a_bad_update_back_with_dnf() {
    machines_offering(&DNF_4).run(". rollbacks.sh; run_cases dnf 'm1 m2' $AUTOMATIC_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn only_the_bad_version_is_suspect_until_its_fix() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $SUSPECT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rollback_repairs_what_a_downgrade_by_dpkg_leaves() {
    SystemdMachines::start().run(". rollbacks.sh; run_cases apt 'm1 m2' $DPKG_CASES");
}
