//! Which member a schedule's upgrade passes over, and why it leaves each waiting one for later.

use rollcall_ident::NodeId;

use crate::model::answer::{Cause, WaitingOn};
use crate::model::schedule::SharedVersion;
use crate::model::state::{DeadlineKey, Phase, Rollout, State};
use crate::model::task::PatchWait;
use crate::rules::gates::gate::Point;
use crate::rules::gates::node_gates::is_reachable;
use crate::rules::work::candidate::Candidate;

/// What keeps the first member of the queue from its turn, if that need not hold up the others.
pub(crate) fn own_obstacle(first: &Candidate<'_>) -> Option<WaitingOn> {
    let Candidate { state, rollout, node, .. } = *first;
    if first.upgrade_terms().is_none() || state.has_running_turn(node.id) {
        return None;
    }
    first.admit(Point::AfterRunningTurns).err().filter(|on| match on {
        WaitingOn::Prefetching { .. } | WaitingOn::Downloading { .. } => {
            state.deadline(&DeadlineKey::Downloads(rollout.id)).is_none()
        }
        WaitingOn::QuorumGuard { .. } => !state.hosts.keys().any(|(_, host)| state.has_running_turn(*host)),
        WaitingOn::PrimaryLast { .. } => rollout.in_flight.is_empty(),
        WaitingOn::Patch(_)
        | WaitingOn::NodeAway { .. }
        | WaitingOn::NodeHeld { .. }
        | WaitingOn::NodeLocked { .. }
        | WaitingOn::NodeOut { .. }
        | WaitingOn::CannotDrain { .. }
        | WaitingOn::HooksMissing { .. }
        | WaitingOn::HostsPeerUnconfirmed { .. }
        | WaitingOn::PrefetchFailed { .. }
        | WaitingOn::NoWayBack { .. }
        | WaitingOn::MachineNeeded { .. }
        | WaitingOn::MovedHop { .. }
        | WaitingOn::RightsMissing { .. }
        | WaitingOn::OtherDomain { .. }
        | WaitingOn::LastServing { .. } => true,
        _ => false,
    })
}

/// Whether another member, or other work of a schedule, may be waiting for this slow turn.
pub(super) fn has_waiting_work(slow: &Candidate<'_>) -> bool {
    let Candidate { state, rollout, node, .. } = *slow;
    let mut on_machine = node.services.keys().filter_map(|group| state.active_rollout(group));
    // A primary waits for the slow member in any case.
    let has_replica = rollout.queue.first().is_some_and(|(rank, _)| !rank.goes_last() && !rank.is_primary);
    has_replica
        || slow.upgrade_terms().is_some_and(|terms| terms.shared_version == Some(SharedVersion::GoesFirst))
        || on_machine.any(|other| other.id != rollout.id && other.ends_by_itself() && !other.queue.is_empty())
        || state.open_tasks().any(|task| {
            task.queued_since.is_some()
                && task.is_moving()
                && task.tally.of(Phase::Queued) > 0
                && task.machines.groups.contains(&rollout.group)
        })
}

/// The queued members that the upgrade leaves when its time is over, each with what it would otherwise wait on.
pub(crate) fn members_to_leave(state: &State, rollout: &Rollout) -> Vec<(NodeId, WaitingOn)> {
    let mut unlimited = rollout.clone();
    unlimited.upgrade_terms.iter_mut().for_each(|terms| terms.until.0 = u64::MAX);
    let of_first = Candidate::first(state, &unlimited).and_then(|first| lasting_wait(&first));
    let queued = rollout.queue.values().filter_map(|node| Candidate::new(state, &unlimited, *node));
    let with_reason = |member: Candidate<'_>| {
        let machine = member.step.machine();
        let own = || machine.passed_over_for.clone().or_else(|| last_setback(&member));
        let reason = is_reachable(&member).err().or_else(|| lasting_wait(&member)).or_else(own);
        (member.node.id, reason.or_else(|| of_first.clone()).unwrap_or(WaitingOn::Patch(PatchWait::OutOfTime)))
    };
    queued.filter(|member| member.upgrade_terms().is_some()).map(with_reason).collect()
}

pub(crate) fn last_setback(member: &Candidate<'_>) -> Option<WaitingOn> {
    let why = member.step.machine().setback.as_ref()?.why.clone();
    Some(WaitingOn::Patch(PatchWait::Setback { node: member.node.name.clone(), why }))
}

/// What the member waits on, unless more time would end that.
fn lasting_wait(member: &Candidate<'_>) -> Option<WaitingOn> {
    match member.admit(Point::AfterRunningTurns).err()? {
        WaitingOn::OrderTurn { .. }
        | WaitingOn::StepsInFlight { .. }
        | WaitingOn::FirstAlone { .. }
        | WaitingOn::BatchRuns { .. } => None,
        WaitingOn::Paused { .. } => Some(WaitingOn::Patch(PatchWait::Setback {
            node: member.node.name.clone(),
            why: Cause::UpgradePaused.into(),
        })),
        // Only the gate of a grant names the missing members.
        _ => member.admit(Point::Grant).err(),
    }
}
