//! A schedule puts off what would not come back. The cases are in `risks.sh` and `vault.sh`.

use std::process::Command;

use super::systemd_machines::SystemdMachines;
use super::tasks::machines_offering;
use crate::tree;

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_spares_disabled_units_broken_configs_and_jobs() {
    machines_offering(&["openssh-server", "cron"]).run(". risks.sh; run_cases apt 'm1 m2' $MACHINE_RISK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_spares_clusters_and_guests() {
    SystemdMachines::start().run(". risks.sh; run_cases apt 'm1 m2' $CLUSTER_RISK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_finds_risks_in_links_fstab_processes_and_bind() {
    machines_offering(&["bind9"]).run(". risks.sh; run_cases apt 'm1 m2' $BOOT_RISK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn config_tests_use_the_variables_of_the_next_start() {
    machines_offering(&["apache2", "php-fpm"]).run(". risks.sh; run_cases apt 'm1 m2' $VARIABLE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn unusual_services_have_no_false_alarm() {
    machines_offering(&["apache2", "nginx", "etcd-server", "etcd-client"])
        .run(". risks.sh; run_cases apt 'm1 m2' $FALSE_ALARM_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_leaves_vault_unsealed() {
    // ORDER: the machines' network reaches no registry.
    let mut install = Command::new(tree::root().join("jepsen/tests/cluster/packs/servers"));
    let installed = install.arg(tree::root().join("jepsen/tests/machines/vault.sh")).output().unwrap();
    assert!(installed.status.success(), "{}", String::from_utf8_lossy(&installed.stderr));
    let servers = String::from_utf8(installed.stdout).unwrap();
    let program = format!("{}/vault=2.0.1/bin/vault", servers.trim());
    SystemdMachines::start().run(&format!(". vault.sh; VAULT='{program}'; run_cases apt 'm1 m2 m3' $VAULT_CASES"));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_spares_the_databases_that_could_lose_data() {
    machines_offering(&["redis-server", "postgresql-17", "mariadb-server", "etcd-server", "etcd-client"])
        .run(". risks.sh; run_cases apt 'm1 m2' $DATABASE_RISK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_spares_the_containers_that_no_boot_starts() {
    machines_offering(&["podman", "crun", "libfaketime"])
        .run(". risks.sh; run_cases apt 'm1 m2' $CONTAINER_RISK_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn ordinary_machines_have_no_false_alarm_for_a_month() {
    machines_offering(&["podman", "crun", "redis-server", "nginx", "cron", "openssh-server", "apache2"])
        .run(". risks.sh; run_cases apt 'm1 m2' $ORDINARY_CASES");
}
