//! The way back is exact, and leaves a machine no worse. The cases are in `bad-updates.sh` and `way-back.sh`.

use super::systemd_machines::SystemdMachines;
use super::systems::DNF_4;
use super::tasks::machines_offering;

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_takes_a_bad_upgrade_back_exactly() {
    SystemdMachines::start().run(". bad-updates.sh; run_cases apt 'm1 m2' begin_listening one_row");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn bad_patches_go_back_exactly_with_apt() {
    SystemdMachines::start().run(". bad-updates.sh; run_cases apt 'm1 m2' begin_listening table_as_patches");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn bad_upgrades_go_back_exactly_with_apt() {
    SystemdMachines::start().run(". bad-updates.sh; run_cases apt 'm1 m2' begin_listening table_as_upgrades");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn bad_patches_go_back_exactly_with_dnf() {
    machines_offering(&DNF_4).run(". bad-updates.sh; run_cases dnf 'm1 m2' begin_listening table_as_patches");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn bad_upgrades_go_back_exactly_with_dnf() {
    machines_offering(&DNF_4).run(". bad-updates.sh; run_cases dnf 'm1 m2' begin_listening table_as_upgrades");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn night_leaves_a_machine_no_worse() {
    SystemdMachines::start().run(". way-back.sh; run_cases apt 'm1 m2' $NO_WORSE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn person_leaves_a_machine_no_worse() {
    machines_offering(&["ca-certificates"]).run(". way-back.sh; run_cases apt 'm1 m2' $PERSONS_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn power_cuts_stop_no_rollback_with_apt() {
    SystemdMachines::start().run(". way-back.sh; run_cases apt 'm1 m2' power_cut_at_each_stage_of_a_rollback");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn power_cuts_stop_no_rollback_with_dnf() {
    machines_offering(&DNF_4).run(". way-back.sh; run_cases dnf 'm1 m2' power_cut_at_each_stage_of_a_rollback");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn bad_nginx_goes_back_and_fixes_arrive_without_a_command() {
    machines_offering(&["nginx"]).run(". way-back.sh; run_cases apt 'm1 m2' bad_nginx_goes_back_and_its_fix_arrives fix_ends_the_pause_of_a_nights_upgrade");
}
