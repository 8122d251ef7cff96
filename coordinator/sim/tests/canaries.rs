//! Canaries: the simulator must detect every planted fault.

// Release builds have no planted faults.
#![cfg(debug_assertions)]

use std::collections::BTreeSet;
use std::path::PathBuf;

use rollcall_sim::campaign::Children;
use rollcall_sim::planted;

fn simulator(arguments: &[&str]) -> Children {
    let program = PathBuf::from(env!("CARGO_BIN_EXE_rollcall-sim"));
    Children { program, arguments: arguments.iter().map(ToString::to_string).collect() }
}

/// BOUND: the seeds that a canary tries. It starts at one that is known to detect its fault, and needs the others only after
/// a change has moved the timing of the runs.
const SEED_COUNT: usize = 200;

/// Runs seeds with these kinds of faults until one reports a violation that contains `expected`, in which `|`
/// separates alternatives.
fn assert_detected(fault: &str, size: &str, kinds: &str, first_seed: u64, expected: &str) {
    let children = simulator(&["--plant", fault, "--faults", kinds, "--size", size]);
    for seed in (first_seed..).take(SEED_COUNT) {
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
    panic!("none of {SEED_COUNT} seeds from {first_seed} detects {fault} as {expected:?}");
}

/// Defines one test per planted fault. Each enables the kinds of faults that expose it, so that many seeds detect it
/// and no test depends on the timing of one seed.
macro_rules! canaries {
    ($(
        $(#[$attribute:meta])? $fault:ident in $size:ident under $kinds:literal from $seed:literal => $expected:literal
    ),+ $(,)?) => {
        const ALL: &[&str] = &[$(stringify!($fault)),+];
        $(
            #[test]
            $(#[$attribute])?
            fn $fault() {
                assert_detected(stringify!($fault), stringify!($size), $kinds, $seed, $expected);
            }
        )+
    };
}

canaries! {
    // A lost write can break several rules or an assertion in openraft, so these two accept any violation.
    #[ignore = "needs an optimised simulator"]
    ack_before_sync in full under "amnesia" from 1 => "",
    #[ignore = "needs an optimised simulator"]
    tail_not_synced in full under "amnesia" from 1 => "",
    #[ignore = "needs an optimised simulator"]
    requests_forgotten in full under "peer-crash" from 1 => "L4|L6",
    #[ignore = "needs an optimised simulator"]
    epoch_reused in full under "peer-crash" from 1 => "I-22",
    #[ignore = "needs an optimised simulator"]
    stale_read in full under "stall" from 1 => "L1",
    no_budget in quick under "service" from 2 => "its group misses",
    unknown_is_healthy in quick under "node-power" from 3 => "its group misses",
    no_commit_point in quick under "service" from 10 => "its group misses",
    grant_unchecked in quick under "planner" from 3 => "R4",
    hold_ignored in quick under "reboots" from 1 => "R8",
    pause_forgotten in quick under "service" from 1 => "R8",
    soak_goes_on in quick under "hooks,service" from 1 => "I-05",
    silence_counts in quick under "hooks" from 2 => "good samples cover",
    departed_loses_token in quick under "agent-crash" from 8 => "I-07",
    no_fence in quick under "repeats,service" from 1 => "I-04",
    unsynced_mark in quick under "node-power" from 18 => "R6",
    reboot_unasked in quick under "reboots" from 11 => "its group misses",
    unhealthy_is_free in quick under "locks,neighbours,service" from 2 => "its group misses",
    uncovered_is_free in quick under "locks" from 16 => "its group misses",
    veto_ignored in quick under "reboots,restarts" from 2 => "R16",
    passive_soak_skipped in quick under "reboots,restarts" from 2 => "good samples cover",
    drained_is_free in quick under "locks,hooks" from 2 => "its group misses",
    command_not_awaited in quick under "locks" from 2 => "its group misses|good samples cover",
    pending_reboot_ignored in quick under "late-reboots,locks" from 5 => "its group misses",
    turn_not_yielded in quick under "locks,hooks" from 4 => "R17",
    no_take_over in quick under "locks" from 5 => "R13",
    majority_ignored in quick under "majority,locks" from 13 => "the majority of the voters",
    dependents_unasked in quick under "dependents" from 1 => "R16",
    plan_ignored in quick under "packages" from 1 => "R16",
    neighbours_unchecked in quick under "packages" from 2 => "I-53",
    task_unprepared in quick under "patches" from 4 => "has its packages",
    grown_plan_goes_on in quick under "patches,reboots" from 8 => "R19",
    unsynced_start in quick under "runs,node-power" from 1 => "R20",
    no_answer_is_no_alert in quick under "alerts" from 1 => "I-59",
    drain_before_silence in quick under "alerts" from 1 => "R22",
    heartbeat_ignored in quick under "bad-releases" from 1 => "R25",
    other_groups_silences_ignored in quick under "bad-releases" from 1 => "R25",
    wanted_silences_ignored in quick under "bad-releases" from 1 => "blamed for a planned restart",
    alert_sources_forgotten in quick under "bad-releases" from 1 => "blamed for an older problem",
    task_kills_ignored in quick under "runs,patches" from 1 => "R23",
    finished_machines_unwatched in quick under "runs" from 1 => "goes on, and it has left",
    other_work_ignored in quick under "locks" from 1 => "a lock has left",
    run_neighbours_unchecked in quick under "runs,reboots" from 1 => "I-53",
    undrained_budgets_ignored in quick under "patches,service" from 1 => "its group misses",
    no_rechecks in quick under "silence" from 1 => "its group misses",
    drains_unrecorded in quick under "drains,journals" from 1 => "R13|its group misses",
    units_unchecked in quick under "patches" from 1 => "I-65",
    outages_unreported in wide under "unattended,sets" from 8 => "does not serve, and nothing needs a person",
    standstills_unreported in quick under "unattended,runs" from 16 => "stands still, and nothing needs a person",
    sets_ignored in wide under "sets,moves" from 1 => "its set misses",
    domains_ignored in wide under "domains" from 1 => "I-44",
    out_majority_ignored in wide under "out" from 1 => "I-45",
    unhealthy_counts_only_turns in quick under "neighbours,node-power" from 25 => "as Warning while its group misses",
    downgrades_unasked in quick under "restores" from 11 => "differs from the restored snapshot",
    retry_before_replicas in wide under "failovers,hooks" from 4 => "the only advice is to wait",
    #[ignore = "needs an optimised simulator"]
    role_unchecked in full under "access" from 1 => "S1",
}

#[test]
fn every_planted_fault_has_a_canary() {
    let known: BTreeSet<String> = planted::names().into_iter().collect();
    let tested: BTreeSet<String> = ALL.iter().map(ToString::to_string).collect();
    assert_eq!(tested, known);
}

#[test]
fn unknown_fault_is_rejected_with_valid_names() {
    let refused = simulator(&["--plant", "no_such_fault"]).run(1, &BTreeSet::new()).unwrap_err().to_string();
    assert!(refused.contains("no_such_fault"), "{refused}");
    for name in planted::names() {
        assert!(refused.contains(&name), "{refused} doesn't name {name}");
    }
}
