//! Hooks, packages and people that reboot a machine during a rollout. The cases are in `reboots.sh` and `patches.sh`.

use super::systemd_machines::SystemdMachines;

fn run_cases(machines: &str, cases: &[&str]) {
    SystemdMachines::start().run(&format!(". reboots.sh; run_reboot_cases '{machines}' {}", cases.join(" ")));
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn install_reboots_each_machine_once_and_a_bad_release_stops() {
    run_cases(
        "m1 m2 m3",
        &["install_that_calls_reboot_runs_once", "bad_release_stops_at_its_first_machine_with_its_own_output"],
    );
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn scheduled_reboots_stay_within_the_budget() {
    run_cases("m1 m2 m3", &["scheduled_reboot_happens_within_the_turn"]);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn no_shutdown_of_a_hook_outlasts_its_turn() {
    run_cases(
        "m1",
        &[
            "reboot_is_cancelled_while_the_hook_runs",
            "timer_of_systemd_run_counts_too",
            "next_agent_cancels_the_reboot_of_a_surviving_hook",
            "shutdown_that_a_person_has_scheduled_before_stays",
            "other_hook_gets_no_reboot",
            "failed_install_leaves_no_reboot_behind",
            "scheduled_power_off_is_cancelled_and_fails_the_step",
            "other_service_survives_unannounced_reboots",
        ],
    );
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn hook_that_its_reboot_kills_runs_again_and_is_explained() {
    run_cases("m1", &["hook_that_its_reboot_kills_follows_rerun", "endless_reboots_are_foretold_and_explained"]);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn rollout_goes_on_after_a_person_reboots_a_finished_member() {
    run_cases("m1 m2 m3", &["rollout_waits_for_a_rebooted_member", "reboot_of_a_member_rolls_nothing_back"]);
}

#[test]
#[ignore = "needs root and machines with systemd"]
fn reboot_that_a_package_schedules_waits_for_a_turn() {
    SystemdMachines::start().run(". patches.sh; run_cases apt 'm1 m2' $SCHEDULED_REBOOT_CASES");
}
