//! Canaries: the simulator must detect every planted fault.

// Release builds have no planted faults.
#![cfg(debug_assertions)]

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use rollcall_sim::campaign::Children;
use rollcall_sim::planted;

fn simulator(arguments: &[&str]) -> Children {
    let program = PathBuf::from(env!("CARGO_BIN_EXE_rollcall-sim"));
    Children { program, arguments: arguments.iter().map(ToString::to_string).collect() }
}

/// A canary stops at the first seed that detects its fault, which usually takes only a few.
const SEEDS: RangeInclusive<u64> = 1..=100;

/// Runs seeds with these kinds of faults until one reports a violation that contains `expected`, in which `|`
/// separates alternatives.
fn assert_detected(fault: &str, size: &str, kinds: &str, expected: &str) {
    let children = simulator(&["--plant", fault, "--faults", kinds, "--size", size]);
    for seed in SEEDS {
        let result = children.run(seed, &BTreeSet::new()).expect("the simulator runs");
        println!("{}", result.line);
        if result
            .line
            .split_once("VIOLATED ")
            .is_some_and(|(_, violation)| expected.split('|').any(|text| violation.contains(text)))
        {
            return;
        }
    }
    panic!("no seed in {SEEDS:?} detects {fault} as {expected:?}");
}

/// Defines one test per planted fault. Each enables the kinds of faults that expose it, so that many seeds detect it
/// and no test depends on the timing of one seed.
macro_rules! canaries {
    ($($(#[$attribute:meta])? $fault:ident in $size:ident under $kinds:literal => $expected:literal),+ $(,)?) => {
        const ALL: &[&str] = &[$(stringify!($fault)),+];
        $(
            #[test]
            $(#[$attribute])?
            fn $fault() {
                assert_detected(stringify!($fault), stringify!($size), $kinds, $expected);
            }
        )+
    };
}

canaries! {
    // A lost write can break several rules or an assertion in openraft, so these two accept any violation.
    #[ignore = "needs an optimised simulator"]
    ack_before_sync in full under "amnesia" => "",
    #[ignore = "needs an optimised simulator"]
    tail_not_synced in full under "amnesia" => "",
    #[ignore = "needs an optimised simulator"]
    requests_forgotten in full under "peer-crash" => "L4|L6",
    #[ignore = "needs an optimised simulator"]
    epoch_reused in full under "peer-crash" => "I-22",
    #[ignore = "needs an optimised simulator"]
    stale_read in full under "stall" => "L1",
    no_budget in quick under "service" => "its group misses",
    unknown_is_healthy in quick under "node-power" => "its group misses",
    no_commit_point in quick under "service" => "its group misses",
    grant_unchecked in quick under "planner" => "R4",
    hold_ignored in quick under "reboots" => "R8",
    pause_forgotten in quick under "service" => "R8",
    soak_goes_on in quick under "hooks,service" => "I-05",
    silence_counts in quick under "hooks" => "good samples cover",
    departed_loses_token in quick under "agent-crash" => "I-07",
    no_fence in quick under "repeats,service" => "I-04",
    unsynced_mark in quick under "node-power" => "R6",
    reboot_unasked in quick under "reboots" => "its group misses",
    unhealthy_is_free in quick under "locks,neighbours,service" => "its group misses",
    uncovered_is_free in quick under "locks" => "its group misses",
    veto_ignored in quick under "reboots,restarts" => "R16",
    passive_soak_skipped in quick under "reboots,restarts" => "good samples cover",
    drained_is_free in quick under "locks,hooks" => "its group misses",
    command_not_awaited in quick under "locks" => "its group misses|good samples cover",
    pending_reboot_ignored in quick under "late-reboots,locks" => "its group misses",
    turn_not_yielded in quick under "locks,hooks" => "R17",
    no_take_over in quick under "locks" => "R13",
    majority_ignored in quick under "majority,locks" => "the majority of the voters",
    dependents_unasked in quick under "dependents" => "R16",
    sets_ignored in wide under "sets,moves" => "its set misses",
    domains_ignored in wide under "domains" => "I-44",
    out_majority_ignored in wide under "out" => "I-45",
    #[ignore = "needs an optimised simulator"]
    role_unchecked in full under "access" => "S1",
}

#[test]
fn every_planted_fault_has_a_canary() {
    let known: BTreeSet<String> = planted::names().into_iter().collect();
    let tested: BTreeSet<String> = ALL.iter().map(ToString::to_string).collect();
    // The model check and the state machine's scenarios detect these.
    let elsewhere = ["unhealthy_counts_only_turns", "retry_before_replicas"].map(String::from);
    assert_eq!(&tested | &elsewhere.into(), known);
}

#[test]
fn unknown_fault_is_rejected_with_valid_names() {
    let refused = simulator(&["--plant", "no_such_fault"]).run(1, &BTreeSet::new()).unwrap_err().to_string();
    assert!(refused.contains("no_such_fault"), "{refused}");
    for name in planted::names() {
        assert!(refused.contains(&name), "{refused} doesn't name {name}");
    }
}
