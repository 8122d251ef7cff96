//! The programs under test take over from those of an earlier release, which `ROLLCALL_OLD_PROGRAMS` names.

use rollcall_harness::earlier_release;

use super::systemd_machines::SystemdMachines;

#[test]
#[ignore = "needs an earlier release, which only --full builds"]
fn group_of_an_earlier_release_is_upgraded_and_undone() {
    let old = earlier_release::find().unwrap().folder;
    let script = format!(". adoption.sh; . earlier-release.sh; take_over_from_earlier_release '{}'", old.display());
    println!("{}", SystemdMachines::start().run(&script));
}

#[test]
#[ignore = "needs an earlier release, which only --full builds"]
fn debs_replace_an_earlier_release_that_was_installed_by_hand() {
    let old = earlier_release::find().unwrap().folder;
    SystemdMachines::start().run(&format!(". by-hand.sh '{}'", old.display()));
}
