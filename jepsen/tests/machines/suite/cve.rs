//! The day of a CVE. The cases are in `cve.sh`.

use super::systemd_machines::SystemdMachines;
use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn fix_is_found_and_installed_with_apt() {
    SystemdMachines::start().run(". cve.sh; run_cases apt m1 $APT_CVE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn fix_is_found_and_installed_with_dnf() {
    machines_offering(&["dnf", "dnf-plugins-core", "rpm", "createrepo-c"])
        .run(". cve.sh; run_cases dnf m1 $DNF_CVE_CASES");
}
