//! A schedule puts off what would not come back. The cases are in `risks.sh`.

use super::systemd_machines::SystemdMachines;
use super::tasks::machines_offering;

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
    machines_offering(&["podman", "crun", "redis-server", "nginx", "cron", "openssh-server"])
        .run(". risks.sh; run_cases apt 'm1 m2' $ORDINARY_CASES");
}
