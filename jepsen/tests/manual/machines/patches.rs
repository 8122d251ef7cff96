//! `patch`, `run` and `node drain` with real package managers. The cases are in `patches.sh`.

use super::systemd_machines::SystemdMachines;

const FIRST_CASE: &str = "library_update_restarts_its_users_once";

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_patch_restarts_the_users_of_a_library_once() {
    SystemdMachines::start().run(&format!(". patches.sh; run_cases apt 'm1 m2' {FIRST_CASE}"));
}

/// Only a full run has time for these.
mod deep {
    use super::*;
    use crate::machines::tasks::machines_offering;

    #[test]
    #[ignore = "needs root and machines with systemd"]
    fn apt_patches_reboot_choose_versions_and_survive_faults() {
        SystemdMachines::start().run(". patches.sh; run_cases apt 'm1 m2' $DEEP_CASES");
    }

    #[test]
    #[ignore = "needs root and machines with systemd"]
    fn dnf_patches_restart_reboot_choose_versions_and_survive_faults() {
        machines_offering(&["dnf", "dnf-plugins-core", "rpm", "createrepo-c"])
            .run(&format!(". patches.sh; run_cases dnf 'm1 m2' {FIRST_CASE} $DEEP_CASES"));
    }
}
