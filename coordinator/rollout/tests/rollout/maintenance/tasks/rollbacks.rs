//! Rollbacks of patches, by a schedule and by a person. `tests/tasks/rollback.txt` has their words.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::super::fleet::{Fleet, groups};
use super::super::properties::{FAULTS, HARMLESS, history, perform};
use super::super::{Log, SUBSCRIBED, run};
use super::TASK_FAULTS;
use crate::advice::{assert_advice_is_sound, assert_messages_are_sound};
use crate::level_change::restored;

/// The window is open, and every machine has two updates.
const NIGHT: &str =
    "schedule scanning abcd; needs abcd redis.default +libssl3 +curl; schedule set daily 03:00 3h rollback; clock 3h";

/// The ways in which libssl3 2.0 breaks `a`.
const HARMS: &[&str] = &[
    "job a script:libssl3",
    "job a breaks:libssl3",
    "job a breaks:libssl3 names:libssl3",
    "job a sickens:libssl3 names:curl",
    "job a sickens:libssl3 no-copy:libssl3",
    "needs abcd reboot +libssl3 +curl; job a breaks:libssl3 names:curl",
];

/// What people and schedules do to a broken patch. None of it frees libssl3 2.0. `N` stands for a node.
const REACTIONS: &[&str] = &[
    "plan",
    "act a",
    "act a",
    "clock 6m",
    "clock 1d;schedule scans;schedule work",
    "task rollback a",
    "task rollback a curl",
    "task rollback ab",
    "downgrade a libssl3",
    "task first retry",
    "task first resume",
    "task first pause",
    "task first skip N",
    "task first stop",
    "task pause",
    "task retry",
    "task stop",
];

const SURPRISES: &[&str] = &[
    "job N breaks:curl",
    "job N quick",
    "node-out N",
    "clock 1d;schedule scans;needs abcd +libssl3=2.1;schedule work 2.1",
];

fn fleet_at(level: u32) -> Fleet {
    let mut fleet = Fleet::at_level(level);
    fleet.expect(SUBSCRIBED);
    fleet
}

fn night_with(harm: &str) -> Fleet {
    let mut fleet = fleet_at(rollcall_rollout::known_level());
    fleet.expect(&format!("{NIGHT}; {harm}; schedule work"));
    fleet
}

pub fn logs() -> Vec<Log> {
    run(&format!("{SUBSCRIBED}; {NIGHT}"), include_str!("../../../maintenance/rollbacks.txt"))
}

#[test]
fn scenarios_with_rollbacks_hold() {
    logs();
}

#[test]
fn level_9_takes_nothing_back_and_a_retry_frees_all() {
    let mut fleet = fleet_at(9);
    fleet.expect("schedule set daily 03:00 3h rollback => level_too_low; schedule scanning abcd");
    fleet.expect("needs ab +libssl3 +curl; job a breaks:libssl3; task patch ab --keep-going; settle");
    fleet.expect("task rollback a => level_too_low");
    fleet.expect("downgrade a libssl3; task retry; settle; ? task suspects => []; ? task installed => b [libssl3=2.0");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn version_that_a_machine_cannot_run_reaches_no_other_and_goes_back_at_most_twice(
        harm in select(HARMS),
        lines in history([REACTIONS, &["run", "settle", "hold N", "release N", "freeze all"]].concat()),
    ) {
        let mut fleet = night_with(harm);
        fleet.expect("run; settle");
        for line in lines.iter().take(60) {
            perform(&mut fleet, line);
            for name in ["b", "c", "d"] {
                prop_assert!(!fleet.hosts[name].packages.has("libssl3", "2.0"), "{name} after {line}");
            }
            for group in groups() {
                prop_assert!(fleet.down(&group).len() <= 1, "{group} after {line}");
            }
        }
        let mut counts = BTreeMap::new();
        for rollback in fleet.world.state.tasks().values().filter_map(|task| task.target.rollback()) {
            *counts.entry(rollback.patch).or_insert(0) += u32::from(rollback.is_automatic);
        }
        prop_assert!(counts.values().all(|count| *count <= 2), "{counts:?}");
    }

    /// Newer versions of curl make libssl3 look innocent, and a hold lets other machines go before `a`. The judge
    /// sees only what the machines install.
    #[test]
    fn bad_version_gets_one_retry_and_only_on_its_broken_machine(
        evidence in select(&["", " names:curl", " names:libssl3"][..]),
        nights in prop::collection::vec((0..2_u32, select(&["hold a", "release a"][..])), 6),
    ) {
        let mut fleet = night_with(&format!("job abcd breaks:libssl3{evidence}"));
        fleet.expect("settle; group max_unavailable=2; in etcd.main; group max_unavailable=2; in redis.default");
        let mut minor = 0;
        for (step, hold) in nights {
            minor += step;
            fleet.expect("settle; clock 3h");
            perform(&mut fleet, hold);
            perform(&mut fleet, &format!("schedule scans;clock 21h;needs abcd +libssl3 +curl=2.{minor};schedule work"));
        }
        fleet.expect("settle");
        let tries_on = |name: &str| fleet.hosts[name].installed.iter().filter(|it| *it == "libssl3=2.0").count();
        prop_assert!((1..=2).contains(&tries_on("a")), "{:?}", fleet.hosts["a"].installed);
        prop_assert_eq!(["b", "c", "d"].map(tries_on), [0; 3]);
    }

    /// The linter runs after every entry.
    #[test]
    fn rollbacks_keep_the_invariants_under_faults_and_survive_snapshots(
        harm in select(HARMS),
        is_slow in any::<bool>(),
        lines in history([HARMLESS, FAULTS, TASK_FAULTS, REACTIONS, REACTIONS, HARMS, SURPRISES].concat()),
    ) {
        let mut fleet = night_with(&format!("{harm}{}", if is_slow { " slow-back" } else { "" }));
        fleet.expect("run");
        for line in lines {
            perform(&mut fleet, &line.replace("; ", ";"));
            assert_advice_is_sound(&fleet.world);
        }
        assert_messages_are_sound(&fleet.world);
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
