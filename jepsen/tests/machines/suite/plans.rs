//! What plans say about real services, and the groups that `doctor` calls needless.

use rollcall_harness::machines::Suite;

use super::systemd_machines::SystemdMachines;

const DAEMONS: &[&str] = &["postfix", "prometheus-node-exporter", "bird2", "libpam-systemd"];

#[test]
#[ignore = "needs root and machines with systemd"]
fn plans_name_drains_checks_and_the_limit_of_parallel() {
    SystemdMachines::offering(Suite::Default, &["nginx", "memcached", "libssl3t64"]).run(". plans.sh; read_plans");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn advice_of_doctor_releases_needless_groups_while_a_machine_is_off() {
    SystemdMachines::offering(Suite::Default, DAEMONS).run(". plans.sh; release_needless_groups");
}
