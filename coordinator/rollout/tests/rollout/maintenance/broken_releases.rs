//! A release that has broken a member goes into quarantine when its group leaves it.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::fleet::Fleet;
use super::properties::{history, perform};
use super::{Log, assert_only_new_rules_fail_at, run};
use crate::support::agent::BROKEN;
use crate::support::release;

const SCENARIOS: &str = include_str!("../../maintenance/broken_releases.txt");

const FOLLOWING: &str = "upgrade a b c d; group channel=stable";

/// What a person does to get away from a release that has failed.
const WAYS_OUT: &[&str] = &[
    "rollback",
    "abort",
    "undo",
    "stop;rollback",
    "demote 13;rollback",
    "group on_demote=rollback;demote 13",
    "promote 14",
    "stop;start 3",
];

/// What people and pipelines do later. None of it ends a quarantine.
const LATER: &[&str] = &[
    "promote 13",
    "demote 13",
    "promote 14",
    "demote 14",
    "promote 15",
    "demote 15",
    "start 3",
    "group",
    "group config=N",
    "group update_condition=track-channel",
    "group on_demote=rollback",
    "group failure_action=rollback",
    "stop",
    "settle",
    "settle",
];

/// Trouble that no release causes.
const OTHER_TROUBLE: &[&str] = &[
    "lock N damages;run;end N;run",
    "lock N repairs --skip-drain;run;end N;run",
    "leave N",
    "connect N",
    "reboot N",
    "stopped N",
    "clock 6m",
    "settle",
    "settle",
    "promote 3",
    "promote 4",
    "demote 4",
    "stop",
    "rollback",
    "undo",
];

pub fn logs() -> Vec<Log> {
    run(FOLLOWING, SCENARIOS)
}

#[test]
fn scenarios_with_broken_releases_hold() {
    logs();
}

#[test]
fn scenarios_with_broken_releases_fail_at_level_10() {
    assert_only_new_rules_fail_at(10, FOLLOWING, SCENARIOS);
}

/// The processes that run the release which never becomes healthy, by what the machines say.
fn processes_of_broken_release(fleet: &Fleet) -> Vec<(String, u32)> {
    let broken = release(BROKEN);
    let machines = fleet.world.machines.iter();
    let instances =
        machines.filter_map(|(name, machine)| Some((name, machine.services[&fleet.world.group].instance.as_ref()?)));
    instances
        .filter(|(_, instance)| instance.release.bare() == broken)
        .map(|(name, instance)| (name.clone(), instance.pid))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(32), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn release_that_was_left_broken_never_starts_again(way_out in select(WAYS_OUT), lines in history(LATER.to_vec())) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{FOLLOWING}; group max_unavailable=2; start 2; settle; promote 13; run; clock 5m"));
        let first = processes_of_broken_release(&fleet);
        prop_assert_eq!(first.len(), 1);
        fleet.expect(way_out);
        for line in lines.iter().take(40) {
            perform(&mut fleet, line);
            prop_assert!(processes_of_broken_release(&fleet).iter().all(|process| first.contains(process)), "after {line}");
        }
    }

    /// The agents act before the clock moves, so no step is late.
    #[test]
    fn other_trouble_quarantines_no_release(lines in history(OTHER_TROUBLE.to_vec())) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{FOLLOWING}; group max_unavailable=2 failure_action=rollback"));
        for line in lines.iter().take(40) {
            if line.starts_with("clock") {
                perform(&mut fleet, "settle");
            }
            perform(&mut fleet, line);
            prop_assert_eq!(fleet.query("quarantine"), "", "after {}", line);
        }
    }
}
