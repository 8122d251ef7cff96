//! Tests that the simulator runs the whole system deterministically and raises no false alarms.

mod seeds;

use std::collections::BTreeSet;

use rollcall_ident::TrialFailure;
use rollcall_sim::alerts::{AlertName, Alerts, Outage};
use rollcall_sim::groups::{ANNOUNCED_REBOOT, UNANNOUNCED_REBOOT};
use rollcall_sim::growth::Growth;
use rollcall_sim::in_place::NEW_HOOKS;
use rollcall_sim::node::{HookRates, Package, PackageVersions};
use rollcall_sim::run::{Report, run};
use rollcall_sim::schedule::{Effect, Event, Fault, Kind, LockRequest, Verb};
use rollcall_sim::setup::{Setup, Size};
use rollcall_sim::tasks::{Job, TaskRequest, Tasks, Terms};
use rollcall_steps::{Hook, RebootRule};

/// Runs a small system with only these faults.
fn system(faults: &[(u64, Fault)]) -> Report {
    run_with(Setup { peers: 3, groups: 1, plain_nodes: 0, ..Setup::draw(1) }, faults)
}

/// Like [`system`], with two groups on each machine. Their rules need only one peer, and ticks as in a quick run.
fn shared_machines(faults: &[(u64, Fault)]) -> Report {
    run_with(Setup { peers: 1, tick_ms: 25, groups: 2, plain_nodes: 0, ..Setup::draw(1) }, faults)
}

/// Like [`shared_machines`], with one group, and with this many further machines that run no service.
fn one_group(plain_nodes: usize, faults: &[(u64, Fault)]) -> Report {
    run_with(Setup { peers: 1, tick_ms: 50, groups: 1, plain_nodes, ..Setup::draw(1) }, faults)
}

fn run_with(base: Setup, faults: &[(u64, Fault)]) -> Report {
    let numbered = faults.iter().cloned().enumerate();
    let schedule = numbered.map(|(number, (at_ms, fault))| Event { number, at_ms, fault }).collect();
    let starts_task = faults.iter().any(|(_, fault)| matches!(fault, Fault::Command(_, Verb::StartTask(_))));
    let trial_ends = base.tasks.map(|tasks| tasks.trial_ends).unwrap_or_default();
    let setup = Setup {
        nodes: 3,
        depends_on_neighbours: false,
        has_dependents: false,
        tasks: starts_task.then_some(Tasks { has_last_patch: false, has_faults: false, trial_ends }),
        max_parallel: 1,
        max_unavailable: 1,
        rates: HookRates::default(),
        drift_ppm: vec![0; 3],
        faults_ms: faults.iter().map(|(at_ms, _)| at_ms + 1_000).fold(15_000, u64::max),
        schedule,
        ..base
    };
    run(setup, &BTreeSet::new(), Vec::new()).expect("the simulator works")
}

fn count(report: &Report, what: &str) -> u64 {
    report.counts.get(what).copied().unwrap_or_default()
}

#[test]
fn rollout_without_faults_takes_one_step_per_node() {
    let report = system(&[(100, Fault::Command(0, Verb::Start(1)))]);
    assert_eq!(report.violation, None);
    // Every run ends with one more rollout.
    assert_eq!(count(&report, "steps opened"), 2 * 3, "{:?}", report.counts);
    assert_eq!((count(&report, "leaders"), count(&report, "sessions")), (1, 3), "{:?}", report.counts);
}

#[test]
fn alert_during_an_outage_of_all_alertmanagers_holds_the_rollout_and_each_drain_has_its_silence() {
    let fail = |which| Fault::FailAlertmanager { which, outage: Outage::Down, for_ms: 8_000 };
    let faults = [
        (0, fail(0)),
        (0, fail(1)),
        (0, Fault::FireAlert { name: AlertName::Incident, only_on: None, for_ms: 16_000 }),
        (5_000, Fault::Command(0, Verb::Start(1))),
        (20_000, Fault::KillPeer { peer: 0, for_ms: 1_000 }),
    ];
    let alerts = Some(Alerts { watch_ms: 3_000, is_leader_timely: true, bad_releases: None });
    let report =
        run_with(Setup { peers: 1, tick_ms: 50, groups: 1, plain_nodes: 0, alerts, ..Setup::draw(1) }, &faults);
    assert_eq!(report.violation, None);
    for (what, least) in
        [("alerts unknown", 1), ("alerts logged", 1), ("watches for alerts", 4), ("drains under a silence", 6)]
    {
        assert!(count(&report, what) >= least, "{what}: {:?}", report.counts);
    }
}

#[test]
fn a_killed_leader_is_replaced_and_the_rollout_goes_on() {
    let kill = |peer| Fault::KillPeer { peer, for_ms: 3_000 };
    let report =
        system(&[(100, Fault::Command(0, Verb::Start(1))), (2_000, kill(0)), (7_000, kill(1)), (12_000, kill(2))]);
    assert_eq!(report.violation, None);
    assert!(count(&report, "leaders") > 1, "{:?}", report.counts);
}

/// The cluster grows from one peer to three during a rollout, and loses the first. Only n1 runs a released agent.
fn growing_cluster(fault: (u64, Fault)) -> Report {
    let commands = [(100, Verb::Start(1)), (1_000, Verb::AddPeers), (20_000, Verb::LoseFirstPeers)];
    let mut faults = commands.map(|(at_ms, verb)| (at_ms, Fault::Command(0, verb))).to_vec();
    faults.push(fault);
    faults.sort_by_key(|(at_ms, _)| *at_ms);
    let growth = Some(Growth { first_peers: 1 });
    run_with(Setup { peers: 3, growth, tick_ms: 10, groups: 1, plain_nodes: 0, ..Setup::draw(1) }, &faults)
}

#[test]
fn running_and_restarted_agents_outlast_the_only_peer_in_their_config() {
    let report = growing_cluster((19_000, Fault::KillAgent { node: 2, for_ms: 2_000 }));
    assert_counts(&report, [("peers lost", 1), ("agents given an address", 0), ("steps opened", 2 * 3)]);
    assert_counts(&report, [("sessions ended by a refusal", 0)]);
    assert!(count(&report, "peers learnt within a session") > 0, "{:?}", report.counts);
}

#[test]
fn agent_that_was_off_while_all_peers_changed_is_excused_and_gets_an_address() {
    let report = growing_cluster((500, Fault::KillAgent { node: 2, for_ms: 30_000 }));
    assert_counts(&report, [("peers lost", 1), ("agents given an address", 1)]);
}

#[test]
fn group_swaps_its_hooks_is_finalized_and_switches_over() {
    let setup = Setup { peers: 1, tick_ms: 50, groups: 1, plain_nodes: 0, keeps_processes: true, ..Setup::draw(1) };
    let commands = [(3_000, Verb::Start(NEW_HOOKS)), (8_000, Verb::Finalize)];
    let report = run_with(setup, &commands.map(|(at_ms, verb)| (at_ms, Fault::Command(0, verb))));
    assert_counts(&report, [("swaps", 3), ("finalizations", 1), ("switch-overs", 3), ("steps opened", 1 + 3)]);
}

/// Both groups roll out a rebooting release over the same three machines at once, and each can spare one member.
fn both_groups_reboot(release: usize) {
    let report = shared_machines(&[0, 1].map(|group| (100, Fault::Command(group, Verb::Start(release)))));
    assert_eq!(report.violation, None);
    assert!(count(&report, "waits for the other group") > 0, "{:?}", report.counts);
    // Each group also has its final rollout, which does not reboot.
    assert_eq!((count(&report, "rollouts succeeded"), count(&report, "reboots")), (4, 6), "{:?}", report.counts);
}

#[test]
fn two_groups_with_announced_reboots_do_not_deadlock() {
    both_groups_reboot(ANNOUNCED_REBOOT);
}

#[test]
fn two_groups_with_unannounced_reboots_do_not_deadlock() {
    both_groups_reboot(UNANNOUNCED_REBOOT);
}

/// Until the faults end, `install` schedules a reboot that its agent can't cancel, and exits with 0.
#[test]
fn reboots_that_hooks_schedule_stay_within_both_budgets() {
    let delays = (0..3).map(|node| (0, Fault::DelayReboots { node, by_ms: 1_000 }));
    let start = (100, Fault::Command(0, Verb::Start(ANNOUNCED_REBOOT)));
    let report = shared_machines(&delays.chain([start]).collect::<Vec<_>>());
    assert_counts(&report, [("reboots", 3)]);
    assert!(count(&report, "reboots that hooks schedule") > 0, "{:?}", report.counts);
}

#[test]
fn locks_and_a_round_of_reboots_take_turns_on_shared_machines() {
    let request = LockRequest { effect: Effect::Nothing, takes_ms: 500, timeout_ms: 120_000, skips_drain: false };
    let locks = [0, 1, 2].map(|node| (100, Fault::Lock { node, request }));
    let report =
        shared_machines(&[&locks[..], &[(30_000, Fault::Command(0, Verb::Restart { reboots: true }))]].concat());
    assert_eq!(report.violation, None);
    // Each lock drains both services, and each reboot the other one.
    assert_eq!(
        ["commands", "reboots", "passive steps"].map(|what| count(&report, what)),
        [3, 3, 9],
        "{:?}",
        report.counts
    );
}

fn start_task(job: Job, node: Option<usize>) -> Fault {
    Fault::Command(0, Verb::StartTask(TaskRequest { job, node, parallel: 3 }))
}

fn patch_of(package: Package) -> Fault {
    let mut versions = PackageVersions::default();
    versions[package] = 2;
    start_task(Job::Patch { versions, reboot: RebootRule::IfNeeded, terms: Terms::default() }, None)
}

/// Asserts that the run has violated nothing, and has these counts.
#[track_caller]
fn assert_counts<const N: usize>(report: &Report, expected: [(&str, u64); N]) {
    assert_eq!(report.violation, None);
    assert_eq!(expected.map(|(what, _)| (what, count(report, what))), expected, "{:?}", report.counts);
}

#[test]
fn patch_drains_only_the_service_that_it_restarts_and_a_repeat_takes_no_turn() {
    let report = shared_machines(&[100, 28_000].map(|at_ms| (at_ms, patch_of(Package::LibApp))));
    assert_counts(&report, [("tasks succeeded", 2), ("turns of tasks", 3), ("passive steps", 3), ("reboots", 0)]);
}

#[test]
fn reboot_that_shows_only_after_the_installation_takes_a_second_turn() {
    let report = one_group(0, &[(100, patch_of(Package::Firmware))]);
    // One of the machines lacks the package, and takes no turn.
    assert_counts(&report, [("machines patched", 3), ("turns of tasks", 4), ("reboots", 2)]);
}

/// The patch may take three machines at once, and the group can spare one.
#[test]
fn kernel_that_falls_back_reaches_one_machine_and_the_others_get_the_rest() {
    let mut versions = PackageVersions::default();
    versions[Package::Kernel] = 2;
    versions[Package::LibApp] = 2;
    let patch =
        [(100, start_task(Job::Patch { versions, reboot: RebootRule::IfNeeded, terms: Terms::default() }, None))];
    let cases: [(&'static [Option<TrialFailure>], u64); 2] =
        [(&[Some(TrialFailure::NoBoot)], 1), (&[Some(TrialFailure::NotServing)], 2)];
    for (trial_ends, reboot_count) in cases {
        let tasks = Some(Tasks { has_last_patch: false, has_faults: false, trial_ends });
        let setup = Setup { peers: 1, tick_ms: 50, groups: 1, plain_nodes: 0, tasks, ..Setup::draw(1) };
        let report = run_with(setup, &patch);
        assert_counts(&report, [("kernels that fall back", 1), ("reboots", reboot_count), ("machines patched", 3)]);
        assert_counts(&report, [("versions suspected", 1), ("steps of tasks failed", 0), ("tasks succeeded", 1)]);
        assert_counts(
            &report,
            [("boots that hang", 2 - reboot_count), ("reboots into the old kernel", reboot_count - 1)],
        );
    }
}

#[test]
fn command_that_a_power_cut_interrupts_runs_again_only_after_the_advised_retry() {
    let power_cut = Fault::DieInHook { hook: Hook::Install, after_ms: 0, for_ms: 1_000, is_power: true };
    let report = one_group(0, &[(0, power_cut), (100, start_task(Job::Run { reboots: false }, None))]);
    assert_counts(&report, [("unknown outcomes", 1), ("commands of runs", 4), ("tasks succeeded", 1)]);
}

#[test]
fn drained_node_stays_drained_through_a_power_cut_until_it_is_brought_in() {
    let drain = start_task(Job::Drain { for_ms: None, waives_majority: false }, Some(1));
    let power_cut = Fault::CutNodePower { node: 1, for_ms: 2_000, is_silent: false };
    let report = one_group(0, &[(100, drain), (6_000, power_cut)]);
    assert_counts(&report, [("nodes drained", 1), ("passive steps", 1), ("rollouts succeeded", 1)]);
}

/// The state's linter checks the lock's place in the queue after the hold, the release and the grant.
#[test]
fn lock_of_a_machine_without_services_waits_through_a_hold_and_a_task() {
    let request = LockRequest { effect: Effect::Nothing, takes_ms: 4_000, timeout_ms: 60_000, skips_drain: false };
    let faults = [
        (100, Fault::Lock { node: 3, request }),
        (1_000, start_task(Job::Run { reboots: false }, Some(4))),
        (1_500, Fault::Lock { node: 4, request }),
        (2_000, Fault::Command(0, Verb::Hold(4))),
        (2_500, Fault::Command(0, Verb::Release(4))),
    ];
    let report = one_group(2, &faults);
    assert_counts(&report, [("commands", 2), ("commands of runs", 1)]);
}

/// The snapshot holds an installation whose agent is down. That agent has had later grants when the snapshot is restored.
#[test]
fn turn_of_a_task_that_a_restore_has_brought_back_fails_and_is_retried() {
    let faults = [
        (0, Fault::DieInHook { hook: Hook::Install, after_ms: 0, for_ms: 5_000, is_power: false }),
        (100, patch_of(Package::Firmware)),
        (4_000, Fault::Command(0, Verb::SaveSnapshot)),
        (25_000, Fault::Command(0, Verb::Restore)),
    ];
    assert_counts(&one_group(0, &faults), [("restores", 1), ("unknown outcomes", 1), ("tasks succeeded", 1)]);
}

#[test]
fn secure_run_has_accepted_and_refused_writes() {
    let report = run(Setup::draw_with(1, &[Kind::Access], Size::Full), &BTreeSet::new(), Vec::new())
        .expect("the simulator works");
    assert_eq!(report.violation, None);
    for what in ["writes with the role", "changes of rights", "refused for the role", "refused for the key"] {
        assert!(count(&report, what) > 0, "{what}: {:?}", report.counts);
    }
}

/// Peers must back off between connection attempts. The judge counts them (rule A2).
#[test]
fn peers_back_off_from_an_unreachable_peer() {
    let cut = Fault::Partition { side: vec![1], for_ms: 8_000 };
    let report = system(&[(100, Fault::Command(0, Verb::Start(1))), (1_000, cut)]);
    assert_eq!(report.violation, None);
}

/// Callers waiting for a leader on a stopped peer must get an error, or they would retry in a busy loop.
#[test]
fn a_peer_whose_disk_fails_ends_and_comes_back() {
    let report = system(&[(100, Fault::Command(0, Verb::Start(1))), (2_000, Fault::FailSync { peer: 0 })]);
    assert_eq!(report.violation, None);
    assert_eq!(count(&report, "peers failed"), 1, "{:?}", report.counts);
}
