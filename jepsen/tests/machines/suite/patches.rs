//! `patch`, `run` and `node drain` with real package managers. The cases are in `patches.sh`, `whole-machine.sh`,
//! `noise.sh`, `keep-going.sh` and `schedules.sh`.

use rollcall_harness::machines::Suite;

use super::reader;
use super::systemd_machines::SystemdMachines;
use super::tasks::machines_offering;
use crate::machine_pages::SCHEDULES_PAGE;
use crate::page::Page;

const DNF_4: [&str; 4] = ["dnf", "dnf-plugins-core", "rpm", "createrepo-c"];

const FIRST_CASE: &str = "library_update_restarts_its_users_once";

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_patch_restarts_the_users_of_a_library_once() {
    SystemdMachines::start().run(&format!(". patches.sh; run_cases apt 'm1 m2' {FIRST_CASE}"));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_patches_reboot_choose_versions_and_survive_faults() {
    SystemdMachines::start().run(". patches.sh; run_cases apt 'm1 m2' $RESTART_CASES $PLAN_CASES $FAULT_CASES");
}

/// Each call of dnf takes seconds, so its cases are in several tests.
fn run_with_dnf(cases: &str) {
    machines_offering(&DNF_4).run(&format!(". keep-going.sh; run_cases dnf 'm1 m2' {cases}"));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_patches_restart_only_what_needs_it() {
    run_with_dnf(&format!("{FIRST_CASE} $RESTART_CASES"));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_patches_reboot_and_choose_versions() {
    run_with_dnf("$PLAN_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_patches_survive_faults_and_upgrade_rollcall() {
    run_with_dnf("$FAULT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn patch_checks_and_spares_the_units_of_no_group() {
    SystemdMachines::start().run(". whole-machine.sh; run_cases apt 'm1 m2' $UNIT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn ordinary_noise_gives_a_patch_no_wrong_result() {
    SystemdMachines::start().run(". noise.sh; run_cases apt 'm1 m2' $NOISE_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn calls_past_the_stand_in_and_kills_are_not_lost() {
    SystemdMachines::start().run(". whole-machine.sh; run_cases apt 'm1 m2' $HIDDEN_EFFECT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_patch_gets_right_what_plain_apt_does() {
    SystemdMachines::start().run(". whole-machine.sh; run_cases apt 'm1 m2' $SCRIPT_CASES $APT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_patch_gets_right_what_plain_dnf_does() {
    run_with_dnf("$SCRIPT_CASES obsolete_package_is_replaced_unless_it_is_protected");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn apt_patch_boots_no_broken_kernel_and_removes_unneeded_ones() {
    SystemdMachines::start().run(". boot-folder.sh; run_cases apt 'm1 m2' $BOOT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn dnf_patch_boots_no_broken_kernel_and_removes_unneeded_ones() {
    machines_offering(&DNF_4)
        .run(". boot-folder.sh; run_cases dnf 'm1 m2' other_failed_script_is_named $RPM_BOOT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn keep_going_leaves_machines_for_later_and_ends() {
    SystemdMachines::start().run(". keep-going.sh; run_cases apt 'm1 m2' $LEAVING_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn keep_going_with_apt_does_without_dead_sources_and_suspect_versions() {
    SystemdMachines::start().run(". keep-going.sh; run_cases apt 'm1 m2' $SELECTION_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn keep_going_with_dnf_does_without_dead_sources_and_suspect_versions() {
    run_with_dnf("$SELECTION_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_patches_by_itself_and_says_when_it_cannot() {
    let machines = SystemdMachines::start();
    println!("{}", machines.run(". schedules.sh; run_cases apt 'm1 m2' $SCHEDULE_CASES"));
    reader::follow(&machines, &Page::load(SCHEDULES_PAGE));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn joining_machine_restarts_only_if_it_differs() {
    SystemdMachines::start().run(". joining.sh; run_cases apt 'm1 m2 m3' $JOINING_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn reports_name_barred_versions_and_reach_a_self_signed_receiver() {
    SystemdMachines::offering(Suite::Default, &["socat", "ca-certificates"])
        .run(". reports.sh; run_cases apt 'm1 m2' $REPORT_CASES");
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn schedule_upgrades_adopted_groups_within_its_rules() {
    let script = ". scheduled-upgrades.sh; run_cases apt 'm1 m2' $SCHEDULED_UPGRADE_CASES";
    println!("{}", SystemdMachines::start().run(script));
}
