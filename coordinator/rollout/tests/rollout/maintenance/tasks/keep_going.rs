//! Patches with `--keep-going` or `--until`, and suspect versions.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::super::fleet::{Fleet, groups};
use super::super::properties::{FAULTS, HARMLESS, history, perform};
use super::super::{Log, SUBSCRIBED, UPGRADE, run};
use super::{TASK_FAULTS, TASKS};
use crate::advice::assert_advice_is_sound;
use crate::level_change::restored;

const STARTS: &[&str] =
    &["task patch abcd --keep-going", "task patch abcd 3 --keep-going --until=20m", "task patch abcd 2 --until=3m"];

/// Trouble that changes no machine. `N` stands for a node.
const NOISE: &[&str] = &[
    "job N no-mirror",
    "job N downloads",
    "job N lock-held",
    "job N quick",
    "hook N ready waits",
    "hook N drain waits",
    "hook N drain fails",
    "hook N passes",
    "hold N",
    "release N",
    "run;clock 10s",
    "settle;clock 1m",
];

/// What the sources offer in three weeks. Each has a new kernel, and another update.
const KERNELS: &[&str] = &[
    "settle;needs abcd +linux-image-2 +linux-image +curl reboot",
    "settle;needs abcd +linux-image-3 +linux-image=3.0 +curl=2.1 reboot",
    "settle;needs abcd +linux-image-4 +linux-image=4.0 +curl=2.2 reboot",
];

pub fn run_file(name: &str) -> Vec<Log> {
    let path = format!("{}/tests/maintenance/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    run(&format!("{SUBSCRIBED}; needs abcd redis.default"), &std::fs::read_to_string(path).unwrap())
}

pub fn logs() -> Vec<Log> {
    [run_file("keep_going"), run_file("suspects"), run_file("kernels")].concat()
}

#[test]
fn scenarios_with_machines_that_are_left_for_later_hold() {
    run_file("keep_going");
}

#[test]
fn scenarios_with_suspect_versions_hold() {
    run_file("suspects");
}

#[test]
fn scenarios_with_kernels_that_fall_back_hold() {
    run_file("kernels");
}

#[test]
fn step_that_has_fallen_back_still_says_what_it_has_put_off() {
    let fleet = fleet_after("needs a +linux-image-2 reboot; job a falls-back puts-off; task patch a; settle");
    let (_, patch) = fleet.world.state.tasks().first().unwrap();
    let plan = patch.steps[&fleet.world.id("a")].machine().plan.as_ref().unwrap();
    assert_eq!(plan.put_off, ["it has fallen back", "shop is not restarted"]);
}

#[test]
fn thirty_third_bad_patch_frees_no_version() {
    let mut fleet = Fleet::new();
    fleet.expect(UPGRADE);
    for number in 0..34 {
        fleet.expect(&format!("needs a +lib{number}; job a fails; task patch a; settle; task stop; settle"));
    }
    fleet.expect("needs b +lib0 +lib1 +lib33 +curl; task patch b; settle; ? task installed => b [curl=2.0]");
    assert_eq!(fleet.world.state.suspects().len(), 32);
}

#[test]
fn level_8_refuses_the_options_and_suspects_nothing() {
    let mut fleet = Fleet::at_level(8);
    fleet.expect(UPGRADE);
    fleet.expect("task patch a --keep-going => level_too_low; task patch a --until=1h => level_too_low");
    fleet.expect("needs a; job a fails; task patch a; settle; ? task status => paused; ? task suspects => []");
    fleet.expect("task free => level_too_low");
}

fn fleet_after(script: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; needs abcd redis.default; {script}"));
    fleet
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn noise_never_pauses_a_patch_or_breaks_a_budget_and_nothing_is_installed_after_its_time(lines in history(NOISE.to_vec())) {
        let mut fleet = fleet_after("task patch abcd 3 --keep-going --until=1h");
        for line in lines.iter().take(60) {
            perform(&mut fleet, line);
            fleet.expect("? task status => not paused");
            for group in groups() {
                prop_assert!(fleet.down(&group).len() <= 1, "{group} after {line}");
            }
        }
        fleet.expect("settle; clock 1h");
        let installed = fleet.query("task installed");
        fleet.expect("job abcd quick; hook a passes; hook b passes; hook c passes; hook d passes; settle");
        fleet.expect("? task status => succeeded; ? drained => - - - -; ? task suspects => []");
        prop_assert_eq!(fleet.query("task installed"), installed);
    }

    #[test]
    fn version_that_has_broken_a_machine_reaches_no_other_without_a_retry(
        lines in history([NOISE, &STARTS[..2], &["task stop", "task on a skip a", "task on a resume", "job N stubborn", "clock 1h"]].concat()),
    ) {
        let mut fleet = fleet_after("job a fails; task patch abcd --keep-going; settle");
        for line in lines.iter().take(80) {
            perform(&mut fleet, line);
            fleet.expect("? task installed => a [libssl3=2.0], b [], c [], d []");
        }
    }

    /// Every kernel fails on every machine, so none may be freed. The machines say from which they have fallen back.
    #[test]
    fn each_bad_kernel_reaches_one_machine_and_only_its_packages_stay_suspect(
        lines in history([NOISE, KERNELS, &STARTS[..2], &STARTS[..2], &["task stop", "task retry", "settle;clock 1h"]].concat()),
    ) {
        let mut fleet = fleet_after(&format!("{}; job abcd falls-back; {}; settle", KERNELS[0], STARTS[1]));
        prop_assert_eq!(fleet.hosts["a"].failed_kernels.len(), 1);
        for line in lines.iter().take(60) {
            let line = if line.starts_with("job ") { format!("{line} falls-back") } else { line.clone() };
            perform(&mut fleet, &line);
            let failed = Vec::from_iter(fleet.hosts.values().flat_map(|host| &host.failed_kernels).flatten().cloned());
            for (name, version) in &failed {
                let installations = fleet.hosts.values().flat_map(|host| &host.installed);
                let count = installations.filter(|entry| **entry == format!("{name}={version}")).count();
                prop_assert_eq!(count, 1, "{} {} after {}", name, version, line);
            }
            let suspects = fleet.world.state.suspects().values().flat_map(|record| &record.versions);
            let suspects = BTreeSet::from_iter(suspects.map(|suspect| (suspect.name.clone(), suspect.version.clone())));
            prop_assert_eq!(suspects, BTreeSet::from_iter(failed), "after {}", line);
            for group in groups() {
                prop_assert!(fleet.down(&group).len() <= 1, "{group} after {line}");
            }
        }
    }

    /// The linter runs after every entry.
    #[test]
    fn patches_with_terms_keep_the_invariants_under_faults_and_survive_snapshots(
        first in select(STARTS),
        lines in history([HARMLESS, FAULTS, TASKS, TASK_FAULTS, TASK_FAULTS, STARTS, STARTS, NOISE, KERNELS, &["job abcd falls-back", "job N falls-back alike bad-unit", "task free", "job N inhibited", "job N bad-unit", "node-out N"]].concat()),
    ) {
        let mut fleet = fleet_after(first);
        for line in lines {
            perform(&mut fleet, &line);
            assert_advice_is_sound(&fleet.world);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
