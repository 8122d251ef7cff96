//! Whether a slow turn holds up other machines of its patch, and why each waiting machine is left for later.

use rollcall_ident::NodeId;

use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::state::{Phase, RolloutStatus, State};
use crate::model::task::{PatchTime, PatchWait, Readiness, Task};
use crate::rules::budget::uncovered_nodes_take_turns;
use crate::rules::concerns::notices::coded;
use crate::rules::gates::gate::Point;
use crate::rules::gates::task_step::TaskStep;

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
        WaitingOn::UncoveredTurn { .. } => match step.task.target.ungrouped_parallel() {
            1 => !state.uncovered.keys().all(is_in_turn),
            limit => uncovered_nodes_take_turns(state, step.node, limit, &|node| !is_in_turn(&node)).is_err(),
        },
        WaitingOn::QuorumGuard { .. } => !state.hosts.keys().any(|(_, node)| is_in_turn(node)),
        _ => true,
    })
}

/// The fewest slow turns among the machines that only running turns keep from their own. `None` if there is no such machine.
pub(super) fn fewest_slow_turns_among_waiting(state: &State, task: &Task) -> Option<u32> {
    let unlimited = without_limits(task);
    let queue = &task.machines.queue;
    let places = queue.firsts_by_precedence().into_iter().flat_map(|first| queue.of_kind(first).take(ASKED_OF_KIND));
    let steps = places.filter_map(|place| TaskStep::new(state, &unlimited, place.node));
    steps.filter(|queued| own_obstacle(queued).is_none()).map(|queued| queued.step.slow_turn_count()).min()
}

/// What keeps a turn from commit point B, as far as its machine has said.
pub(super) fn delay_of_turn(step: &TaskStep<'_>) -> Reason {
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
