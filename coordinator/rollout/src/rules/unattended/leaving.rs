//! Whether a slow turn holds up other machines of its patch, and why each waiting machine is left for later.

use rollcall_ident::NodeId;

use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::disruption::Stage;
use crate::model::state::{Phase, RolloutStatus, State};
use crate::model::task::{PatchTime, PatchWait, Readiness, Task};
use crate::rules::concerns::notices::coded;
use crate::rules::gates::gate::Point;
use crate::rules::gates::task_step::TaskStep;
use crate::rules::work::pace::refusal_of_hook;

/// BOUND: the machines of one kind that are asked whether they wait for a slow turn.
const ASKED_OF_KIND: usize = 16;

/// The patch as it would be with room and time for every machine.
fn without_limits(task: &Task) -> Task {
    let mut unlimited = task.clone();
    unlimited.begun = true;
    unlimited.machines.parallel = u32::MAX;
    unlimited.machines.is_proven = true;
    unlimited.machines.time = PatchTime::Extended;
    unlimited
}

/// What a queued step would wait on after the running turns.
fn own_obstacle(step: &TaskStep<'_>) -> Option<WaitingOn> {
    let state = step.state;
    let is_in_turn = |node: &NodeId| state.has_running_turn(*node);
    step.admit(Point::AfterRunningTurns).err().filter(|on| match on {
        WaitingOn::LeaderMoves { .. } => false,
        // These two gates count the running turns in any case.
        WaitingOn::UncoveredTurn { .. } => !state.uncovered.keys().all(is_in_turn),
        WaitingOn::QuorumGuard { .. } => !state.hosts.keys().any(|(_, node)| is_in_turn(node)),
        _ => true,
    })
}

/// The fewest slow turns among the machines that only running turns keep from their own. `None` if there is no such machine.
pub(crate) fn fewest_slow_turns_among_waiting(state: &State, task: &Task) -> Option<u32> {
    let unlimited = without_limits(task);
    let queue = &task.machines.queue;
    let places = queue.firsts_by_precedence().into_iter().flat_map(|first| queue.of_kind(first).take(ASKED_OF_KIND));
    let steps = places.filter_map(|place| TaskStep::new(state, &unlimited, place.node));
    steps.filter(|queued| own_obstacle(queued).is_none()).map(|queued| queued.step.slow_turn_count()).min()
}

/// A number that changes when a turn gets nearer to commit point B, or when its `drain` hook reports something new.
pub(crate) fn progress_mark(step: &TaskStep<'_>) -> u64 {
    mark_of_turn(step.state, step.node.id, &[step.step.machine().is_accepted, awaits_round(step)].map(u8::from))
}

/// The same for any turn. `of_owner` is the progress that only its owner knows of.
pub(crate) fn mark_of_turn(state: &State, node: NodeId, of_owner: &[u8]) -> u64 {
    let open = &state.disruptions[&node];
    let is_draining = open.stage == Stage::Drain;
    let mut hasher = blake3::Hasher::new();
    hasher.update(&open.fence.0.to_le_bytes());
    hasher.update(&[u8::from(is_draining)]).update(of_owner);
    hasher.update(open.awaited.as_ref().map_or("", |hook| hook.group.as_str()).as_bytes());
    let refusal = refusal_of_hook(state, node).filter(|_| is_draining).unwrap_or_default();
    for word in refusal.split_whitespace().filter(|word| !has_time_of_day(word)) {
        hasher.update(word.as_bytes());
    }
    u64::from_le_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

fn has_time_of_day(word: &str) -> bool {
    word.as_bytes().windows(3).any(|part| matches!(part, [b'0'..=b'9', b':', b'0'..=b'9']))
}

/// Whether the turn waits only for the checks of the finished machines, as any other turn would.
pub(crate) fn awaits_round(step: &TaskStep<'_>) -> bool {
    matches!(step.waiting_on(), WaitingOn::UnitChecks { .. })
}

/// What keeps a turn from commit point B, as far as its machine has said.
pub(crate) fn delay_of_turn(step: &TaskStep<'_>) -> Reason {
    match step.waiting_on() {
        WaitingOn::NodeAway { .. } => Cause::NodeAway.into(),
        WaitingOn::OtherService { on, .. } if step.step.hook_says.is_empty() => {
            Cause::StillWaitsFor.because(on.causes())
        }
        _ => step.step.hook_says.as_str().into(),
    }
}

/// The steps that a patch leaves when its time is over, each with its reason. A failure after a change stays.
pub(crate) fn steps_to_leave(state: &State, task: &Task) -> Vec<(NodeId, WaitingOn)> {
    let unlimited = without_limits(task);
    let steps = task.steps.keys().filter_map(|node| TaskStep::new(state, &unlimited, *node));
    steps.filter_map(|step| Some((step.node.id, reason_to_leave(&step)?))).collect()
}

fn reason_to_leave(current: &TaskStep<'_>) -> Option<WaitingOn> {
    let step = current.step;
    let setback = |why: Reason| WaitingOn::Patch(PatchWait::Setback { node: current.node.name.clone(), why });
    let last_setback = step.machine().setback.as_ref().map(|last| setback(last.why.clone()));
    let reason = match step.phase {
        Phase::Failed if !step.is_changed_by_patch() => {
            let failure = step.failure.as_ref()?;
            Some(setback(coded(&failure.reason, &failure.detail, &failure.output)))
        }
        Phase::Preparing | Phase::Draining => {
            let delay = Some(delay_of_turn(current)).filter(|delay| !delay.is_empty());
            delay.map(|delay| setback(Cause::TurnNotReady.because(delay.causes()))).or(last_setback)
        }
        Phase::Queued
            if current.readiness() == Readiness::Unplanned && current.task.status != RolloutStatus::Paused =>
        {
            last_setback.or_else(|| own_obstacle(current))
        }
        Phase::Queued => match (own_obstacle(current), current.admit(Point::Grant)) {
            // Only the gate of a grant names the missing members.
            (Some(WaitingOn::MachineNeeded { .. }), Err(named @ WaitingOn::MachineNeeded { .. })) => Some(named),
            (obstacle, _) => obstacle.or(last_setback),
        },
        _ => return None,
    };
    Some(reason.unwrap_or(WaitingOn::Patch(PatchWait::OutOfTime)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_day_is_no_progress_and_a_count_is() {
        assert!(["04:15:32", "[2027-01-01T04:15:32.5Z]"].into_iter().all(has_time_of_day));
        assert!(!["12", "left:12", "75:"].into_iter().any(has_time_of_day));
    }
}
