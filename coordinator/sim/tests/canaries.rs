//! Canaries: the simulator must detect every planted fault.
//!
//! `canary-seeds.txt` has a seed that detects each. [`RECORD_COMMAND`] writes that file.

// Release builds have no planted faults.
#![cfg(debug_assertions)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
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

/// A canary that has tried this many seeds in vain asks for new ones to be recorded.
const LONG_SEARCH_SEED_COUNT: u64 = 5;

const RECORD_COMMAND: &str = "RECORD_SEEDS=1 scripts/test --system canaries";
const SEEDS_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/canary-seeds.txt");

/// The recorded seeds by canary. Canaries run side by side, so the file stays locked until the caller drops it.
fn lock_and_load_seeds() -> (File, BTreeMap<String, u64>) {
    let file = File::open(SEEDS_FILE).expect("the seeds are in the checkout");
    file.lock().expect("the file can be locked");
    let text = std::io::read_to_string(&file).expect("the file has text");
    let rows = text.lines().map(|row| row.split_once(' ').expect("a row has a fault and a seed"));
    (file, rows.map(|(fault, seed)| (fault.to_owned(), seed.parse().expect("a seed is a number"))).collect())
}

fn store_seed(canary: &str, seed: u64) {
    let (_lock, mut seeds) = lock_and_load_seeds();
    seeds.insert(canary.to_owned(), seed);
    seeds.retain(|name, _| ALL.contains(&name.as_str()));
    let rows: String = seeds.iter().map(|(name, seed)| format!("{name} {seed}\n")).collect();
    fs::write(SEEDS_FILE, rows).expect("the checkout is writable");
}

/// A canary has the name of its fault. Further ones for the same fault add `_under_` and their circumstances.
fn fault_of(canary: &str) -> &str {
    canary.split_once("_under_").map_or(canary, |(fault, _)| fault)
}

/// Runs seeds with these kinds of faults until one reports a violation that contains `expected`, in which `|`
/// separates alternatives.
fn assert_detected(canary: &str, size: &str, kinds: &str, expected: &str) {
    let fault = fault_of(canary);
    assert!(!expected.split('|').any(str::is_empty), "any violation would pass for {fault}");
    let children = simulator(&["--plant", fault, "--faults", kinds, "--size", size]);
    let is_recording = std::env::var_os("RECORD_SEEDS").is_some_and(|value| value == "1");
    let first_seed = lock_and_load_seeds().1.get(canary).copied().unwrap_or(1);
    for seed in (first_seed..).take(SEED_COUNT) {
        if seed == first_seed + LONG_SEARCH_SEED_COUNT && !is_recording {
            // `cargo test` would hide what `eprintln!` prints in a test that passes.
            writeln!(std::io::stderr(), "\nNOTE: the canary {canary} has an outdated seed. Run: {RECORD_COMMAND}")
                .expect("stderr is open");
        }
        let result = children.run(seed, &BTreeSet::new()).expect("the simulator runs");
        println!("{}", result.line);
        if result
            .line
            .split_once("VIOLATED ")
            .is_some_and(|(_, violation)| expected.split('|').any(|text| violation.contains(text)))
        {
            if is_recording {
                store_seed(canary, seed);
            }
            return;
        }
    }
    panic!("none of {SEED_COUNT} seeds from {first_seed} detects {fault} as {expected:?}");
}

/// Defines one test per canary. Each enables the kinds of faults that expose it, so that many seeds detect it
/// and no test depends on the timing of one seed.
macro_rules! canaries {
    ($(
        $(#[$attribute:meta])? $fault:ident in $size:ident under $kinds:literal => $expected:literal
    ),+ $(,)?) => {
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
    #[ignore = "needs an optimised simulator"]
    ack_before_sync in full under "amnesia" => "L6",
    #[ignore = "needs an optimised simulator"]
    tail_not_synced in full under "amnesia" => "L6",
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
    plan_ignored in quick under "packages" => "R16",
    neighbours_unchecked in quick under "packages" => "I-53",
    task_unprepared in quick under "patches" => "has its packages",
    grown_plan_goes_on in quick under "patches,reboots" => "R19",
    unsynced_start in quick under "runs,node-power" => "R20",
    no_answer_is_no_alert in quick under "alerts" => "I-59",
    drain_before_silence in quick under "alerts" => "R22",
    heartbeat_ignored in quick under "bad-releases" => "R25",
    other_groups_silences_ignored in quick under "bad-releases" => "R25",
    wanted_silences_ignored in quick under "bad-releases" => "blamed for a planned restart",
    alert_sources_forgotten in quick under "bad-releases" => "blamed for an older problem",
    task_kills_ignored in quick under "runs,patches" => "R23",
    finished_machines_unwatched in quick under "runs" => "goes on, and it has left",
    other_work_ignored in quick under "locks" => "a lock has left",
    run_neighbours_unchecked in quick under "runs,reboots" => "I-53",
    undrained_budgets_ignored in quick under "patches,service" => "its group misses",
    no_rechecks in quick under "silence" => "its group misses",
    drains_unrecorded in quick under "drains,journals" => "R13|its group misses",
    package_forgotten in quick under "patches" => "R21",
    units_unchecked in quick under "patches" => "I-65",
    unprepared_pauses in wide under "nights" => "pauses without damage",
    old_fault_is_damage in wide under "nights" => "pauses without damage",
    planned_stop_is_crash in wide under "nights" => "pauses without damage",
    slow_turn_kept in wide under "nights" => "could have been patched",
    downloads_awaited in wide under "nights" => "could have been patched",
    approval_holds_all in wide under "nights" => "could have been patched",
    other_patch_refuses in wide under "nights" => "is refused",
    until_ignored in wide under "nights" => "R29",
    suspects_forgotten in wide under "nights" => "R30",
    occurrence_repeated in wide under "scheduled-nights" => "I-77",
    until_ignored_under_a_schedule in wide under "scheduled-upgrades" => "for a patch outside the window",
    until_ignored_under_upgrades in wide under "scheduled-upgrades" => "for an upgrade outside the window",
    suspects_forgotten_under_a_schedule in wide under "scheduled-nights" => "in an earlier night",
    rollback_loop in wide under "rollbacks" => "is taken back again and again",
    rollback_frees_all in wide under "rollbacks" => "in this night",
    retry_frees_all in wide under "rollbacks" => "in an earlier night",
    fallback_suspects_all in quick under "patches,kernels" => "is suspect because",
    suspects_forgotten_under_a_fallback in quick under "patches,kernels" => "from which a machine has fallen back",
    swaps_ungated in quick under "in-place" => "past a hold",
    finalize_ungated in quick under "in-place,service" => "I-69",
    swap_check_kept in quick under "in-place" => "I-68",
    outages_unreported in wide under "unattended,sets" => "does not serve, and nothing needs a person",
    standstills_unreported in quick under "unattended,runs" => "stands still, and nothing needs a person",
    sets_ignored in wide under "sets,moves" => "its set misses",
    domains_ignored in wide under "domains" => "I-44",
    out_majority_ignored in wide under "out" => "I-45",
    unhealthy_counts_only_turns in quick under "neighbours,node-power" => "as Warning while its group misses",
    downgrades_unasked in quick under "restores" => "differs from the restored snapshot",
    retry_before_replicas in wide under "failovers,hooks" => "the only advice is to wait",
    #[ignore = "needs an optimised simulator"]
    role_unchecked in full under "access" => "S1",
    #[ignore = "needs an optimised simulator"]
    peers_only_in_welcome in full under "growth" => "R27",
}

#[test]
fn every_planted_fault_has_a_canary() {
    let known: BTreeSet<String> = planted::names().into_iter().collect();
    let tested: BTreeSet<String> = ALL.iter().map(|canary| fault_of(canary).to_owned()).collect();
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
