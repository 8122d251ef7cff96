//! What a turn keeps of a machine that runs more than packaged services. The cases are in `serving.sh`, `guards.sh`
//! and `any-unit.sh`.

use super::systemd_machines::SystemdMachines;
use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn turn_waits_for_the_fixed_ports() {
    SystemdMachines::start().run(". serving.sh; run_cases apt 'm1 m2' $PORT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn turn_notices_ended_units_lost_listeners_and_an_old_containerd() {
    SystemdMachines::start().run(". serving.sh; run_cases apt 'm1 m2' $LOSS_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn turn_waits_for_the_sites_of_apache_and_nginx() {
    machines_offering(&["apache2", "nginx", "php8.4-fpm", "php8.4-mbstring"])
        .run(". serving.sh; run_cases apt 'm1 m2' $SITE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn turn_waits_for_the_containers_of_podman() {
    machines_offering(&["podman", "crun"]).run(". serving.sh; run_cases apt 'm1 m2' $CONTAINER_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn any_unit_gets_a_budget_a_check_and_a_drain() {
    machines_offering(&["etcd-server", "etcd-client"]).run(". any-unit.sh; run_cases apt 'm1 m2 m3' $ANY_UNIT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn each_kind_of_work_notices_a_broken_machine() {
    SystemdMachines::start().run(". guards.sh; run_cases apt 'm1 m2' $TABLE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn only_accept_goes_past_a_risk_a_suspect_version_or_a_loss() {
    SystemdMachines::start().run(". guards.sh; run_cases apt 'm1 m2' $ACCEPT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn unit_that_fails_after_its_patch_is_a_concern() {
    SystemdMachines::start().run(". guards.sh; run_cases apt 'm1 m2' $LATE_FAILURE_CASES");
}
