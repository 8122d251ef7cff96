//! The programs under test take over from those of the previous release, which `ROLLCALL_OLD_PROGRAMS` names.

use rollcall_harness::earlier_release;

use super::systemd_machines::SystemdMachines;

/// Runs the script on new machines, with the folder of that release as its last argument.
fn run_with_release(script: &str) {
    let old = earlier_release::find().unwrap();
    println!("{}", SystemdMachines::start().run(&format!("{script} '{}'", old.folder.display())));
}

#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn group_of_an_earlier_release_is_upgraded_and_undone() {
    run_with_release(". adoption.sh; . earlier-release.sh; take_over_from_earlier_release");
}

#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn debs_replace_an_earlier_release_that_was_installed_by_hand() {
    run_with_release(". by-hand.sh");
}

#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn cli_and_peers_of_two_releases_upgrade_a_group_and_its_hops_are_logged() {
    run_with_release(". earlier-planner.sh; upgrade_across_releases");
}

#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn schedule_of_an_earlier_release_runs_its_next_night_after_the_upgrade() {
    run_with_release(". earlier-schedule.sh; upgrade_between_two_nights");
}

#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn schedule_upgrades_the_agents_first_and_then_the_peers() {
    run_with_release(". earlier-schedule.sh; upgrade_in_the_nights");
}
