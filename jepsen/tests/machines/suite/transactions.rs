//! What an upgrade does to the rest of a machine, with real package managers. The cases are in `transactions.sh`.

use rollcall_harness::machines::Suite;

use super::systemd_machines::SystemdMachines;

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_transactions_respect_the_other_services_and_survive_faults() {
    SystemdMachines::start().run(". transactions.sh; run_cases apt 'm1 m2' $NEIGHBOUR_CASES $RECOVERY_CASES");
}

/// Each call of dnf takes seconds, so its cases are in several tests. They use dnf 4.14, and the patches use a later one.
fn run_with_dnf(cases: &str) {
    SystemdMachines::offering(Suite::Debian12, &["dnf", "rpm", "createrepo-c"])
        .run(&format!(". transactions.sh; run_cases dnf m1 {cases}"));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_transactions_respect_the_other_services_on_debian_12() {
    run_with_dnf("$NEIGHBOUR_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_transactions_survive_faults_on_debian_12() {
    run_with_dnf("$RECOVERY_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_upgrade_follows_an_obsolete_package_and_is_undone_on_debian_12() {
    run_with_dnf("successor_replaces_an_obsolete_package");
}
