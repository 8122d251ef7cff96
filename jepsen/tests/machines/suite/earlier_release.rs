//! The programs under test take over from those of an earlier release, which `ROLLCALL_OLD_PROGRAMS` names.

use rollcall_harness::earlier_release;

use super::systemd_machines::SystemdMachines;

/// Runs the script on new machines for each earlier release, with that release's folder as its last argument.
fn run_for_each_release(script: &str) {
    for old in earlier_release::find_all().unwrap() {
        let script = format!("{script} '{}'", old.folder.display());
        // A thread stays in the network of its machines.
        std::thread::spawn(move || println!("{}", SystemdMachines::start().run(&script))).join().unwrap();
    }
}

#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn group_of_an_earlier_release_is_upgraded_and_undone() {
    run_for_each_release(". adoption.sh; . earlier-release.sh; take_over_from_earlier_release");
}

#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn debs_replace_an_earlier_release_that_was_installed_by_hand() {
    run_for_each_release(". by-hand.sh");
}

#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn cli_and_peers_of_two_releases_upgrade_a_group_and_its_hops_are_logged() {
    run_for_each_release(". earlier-planner.sh; upgrade_across_releases");
}

#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn database_that_an_earlier_release_has_adopted_gets_its_pack() {
    run_for_each_release(". redis.sh; change_packs_of_earlier_release");
}

#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn schedule_of_an_earlier_release_runs_its_next_night_after_the_upgrade() {
    run_for_each_release(". earlier-schedule.sh; upgrade_between_two_nights");
}
