//! The commands that tasks add to random histories, and what holds of tasks in any history and across levels and restores.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_ident::{ClusterId, Fence, PeerId, RolloutId};
use rollcall_rollout::{Actor, Command, Recovery, Report, RolloutVerb, TaskProgress, TaskReport};

use super::super::fleet::Fleet;
use super::super::properties::{FAULTS, HARMLESS, history, perform};
use super::super::{Log, UPGRADE};
use crate::support::shared_machines::NAMES;

/// Like [`HARMLESS`].
pub const TASKS: &[&str] = &[
    "needs abcd redis.default;task patch abcd 3",
    "task patch N",
    "task run abcd 2",
    "task run abcd --group --restart",
    "task run abcd 3 --now",
    "task drain N",
    "node-in N",
    "needs N etcd.main",
    "needs N",
    "needs N app.service",
    "needs N reboot",
    "needs N redis.default late-reboot",
    "job N slow",
    "job N downloads",
    "job N quick",
    "pending N 3 unattended-upgrades",
    "task pause",
    "task resume",
    "task stop",
    "run",
];

/// Like [`FAULTS`].
pub const TASK_FAULTS: &[&str] = &[
    "job N fails",
    "job N lost",
    "job N no-mirror",
    "job N etcd.main",
    "job N restless",
    "slow-stop N",
    "silent N",
    "answers N",
    "loses-journal N",
    "node-in N --force",
    "unmanaged N",
    "task retry",
    "task on N retry",
    "task retry --skip-drain",
    "task skip N",
    "task abort",
    "as ben;task approve;as ann",
];

/// The retries that operators have asked of each task.
fn retries(fleet: &Fleet) -> BTreeMap<RolloutId, u32> {
    let mut counts = BTreeMap::new();
    for (_, entry) in &fleet.world.log {
        if let Command::Steer { rollout, verb: RolloutVerb::Retry { .. } | RolloutVerb::RetryPast { .. } } =
            entry.proposal.command.without_proof()
        {
            *counts.entry(*rollout).or_default() += 1;
        }
    }
    counts
}

#[test]
fn acceptance_reaches_the_machines_that_still_wait() {
    let mut fleet = Fleet::new();
    fleet.expect(UPGRADE);
    fleet.expect("needs abc redis.default; job a slow; task patch abc; run; task pause");
    perform(&mut fleet, "task resume --accept=loss:app.service");
    let orders = fleet.world.all_orders("c").unwrap();
    assert_eq!(orders.tasks[0].guards.as_ref().unwrap().accepted.names(), ["loss:app.service"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn only_a_retry_repeats_a_command(
        lines in history([HARMLESS, FAULTS, TASK_FAULTS, &["job N slow", "job N quick"], &["run", "task resume"].repeat(4)].concat()),
        option in prop::sample::select(vec!["", " --now"]),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{UPGRADE}; task run abcd 2{option}"));
        let id = *fleet.world.state.tasks().first().unwrap().0;
        for line in lines {
            perform(&mut fleet, &line);
            let allowed = 1 + retries(&fleet).get(&id).unwrap_or(&0);
            for (name, host) in &fleet.hosts {
                prop_assert!(host.starts.get(&id).is_none_or(|count| *count <= allowed), "{name} after {line}");
            }
        }
    }
}

#[test]
fn tasks_and_their_reports_need_level_7() {
    let mut fleet = Fleet::at_level(6);
    fleet.expect(UPGRADE);
    fleet.expect("task patch a => level_too_low; unmanaged a => level_too_low; pending a 1 => level_too_low");
    fleet.world.raise_level();
    fleet.expect("pending a 1; task run a; settle; ? task steps => a succeeded");
}

#[test]
fn turn_that_is_open_when_level_8_begins_ends_well_under_the_new_rules() {
    turn_at_the_raise();
}

pub fn turn_at_the_raise() -> Log {
    let mut fleet = Fleet::at_level(7);
    fleet.expect(UPGRADE);
    fleet.expect(
        "task run a --now => level_too_low
         job a slow; task run abc --group --restart; run
         in etcd.main; sick c; start 3; in redis.default",
    );
    fleet.world.raise_level();
    fleet.expect(
        "in etcd.main; well c; run; ? steps => queued queued queued queued; in redis.default
         job a quick; settle
         ? task steps => a succeeded (exit 0), b succeeded (exit 0), c succeeded (exit 0)
         in etcd.main; ? rollout => update succeeded",
    );
    fleet.world.log
}

#[test]
fn report_of_an_earlier_grant_or_try_moves_nothing() {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; job a fails; task run a; settle"));
    let (id, a) = (*fleet.world.state.tasks().first().unwrap().0, fleet.world.id("a"));
    let fence = |fleet: &Fleet| fleet.world.state.tasks()[&id].steps[&a].fence.unwrap();
    let earlier = fence(&fleet);
    fleet.expect("job a slow; task retry; run");
    for (retries, fence) in [(0, earlier), (1, earlier), (0, fence(&fleet)), (1, Fence(0))] {
        let report = TaskReport { rollout: id, retries, fence, progress: TaskProgress::Done(None) };
        drop(fleet.world.report("a", Report::Task(report.into())));
        fleet.expect("? task steps => a installing");
    }
}

#[test]
fn step_shows_what_its_agent_waits_for_from_level_9_until_its_next_phase() {
    let mut fleet = Fleet::at_level(8);
    fleet.expect(&format!("{UPGRADE}; needs a reboot; job a slow; task patch a; run"));
    let (&rollout, task) = fleet.world.state.tasks().first().unwrap();
    let fence = task.steps[&fleet.world.id("a")].fence.unwrap();
    let progress = TaskProgress::Waits("the lock of backup".to_owned());
    let report = Report::Task(TaskReport { rollout, retries: 0, fence, progress }.into());
    assert_eq!(fleet.world.report("a", report.clone()).unwrap_err().name(), "level_too_low");
    fleet.world.raise_level();
    fleet.world.report("a", report).unwrap();
    fleet.expect("? task explain => the lock of backup; job a quick; run; ? task explain => not the lock of backup");
}

#[test]
fn restored_task_waits_for_the_freeze_and_offers_to_revoke_its_turn() {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; job a slow; task run ab; run; ? task explain => not revoke"));
    let world = &mut fleet.world;
    let (last, wall_time) = (world.state.revision(), world.wall_time());
    let recovery = Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: String::new() };
    let freeze = world.state.recover(last, wall_time, &Actor::coordinator(), None, &recovery).freeze;
    NAMES.into_iter().for_each(|name| drop(world.connect(name)));
    fleet.expect(&format!(
        "? task explain => if the step of a had ended before the cluster was restored
         ? task explain => rollcall token revoke
         job a quick; settle
         ? task steps => a succeeded (exit 0), b queued
         ? task explain => rollcall freeze lift {freeze}
         lift {freeze}; settle
         ? task starts => a 1, b 1"
    ));
}

#[test]
fn active_and_ended_tasks_are_bounded() {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; task patch a; run"));
    (0..35).for_each(|_| fleet.expect("task run a; task stop"));
    assert_eq!(fleet.world.state.tasks().len(), 1 + 30, "runs must not push the patch out");
    (0..64).for_each(|_| fleet.expect("task run a"));
    fleet.expect("task patch a => too_many_tasks; task stop; task patch a");
}
