//! Which machine of a task goes next, and what the task and its steps wait on.

use crate::model::answer::{Cause, NameList, WaitingOn};
use crate::model::state::{Phase, RolloutStatus, State};
use crate::model::task::{Duty, MachineKind, Readiness, Task, TaskPlace};
use crate::rules::gates::alerts::last_watch;
use crate::rules::gates::gate::Point;
use crate::rules::gates::recheck::awaited_rechecks;
use crate::rules::gates::task_step::{TaskStep, task_has_room, task_moves};
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::aftermath::no_member_soaks_again;
use crate::rules::work::units::{awaited_round, open_unit_request};

/// BOUND: the machines of one kind that are asked while turns run, and how many more for each of those turns. Without a
/// running turn all are asked, so none starves.
const ASKED_OF_KIND: usize = 16;
const ASKED_FOR_TURN: usize = 4;

/// The first queued step that passes its gates, or else why none does.
pub(crate) fn next_turn<'a>(state: &'a State, task: &'a Task) -> Result<TaskStep<'a>, WaitingOn> {
    task_has_room(state, task)?;
    let queue = &task.machines.queue;
    let limit = match task.in_flight.len() {
        0 => usize::MAX,
        turn_count => ASKED_OF_KIND + ASKED_FOR_TURN * turn_count,
    };
    let step_at = |place: &TaskPlace| TaskStep::new(state, task, place.node);
    // With terms, a replica that can't go keeps its primary back.
    let hides_cause = |on: &WaitingOn| task.ends_by_itself() && matches!(on, WaitingOn::PrimaryLast { .. });
    let mut reason: Option<WaitingOn> = None;
    let mut stopped: Vec<&MachineKind> = Vec::new();
    let has_precedence = task.machines.has_precedence;
    let sorted = if has_precedence { queue.firsts_by_precedence() } else { Vec::new() };
    for first in sorted.into_iter().chain(queue.first_of_each_kind().take_while(|_| !has_precedence)) {
        let shares_gates = first.kind.is_routine && first.kind.duty != Duty::NeedsNoBudget;
        if shares_gates && stopped.iter().any(|kind| kind.groups == first.kind.groups) {
            continue;
        }
        for step in queue.of_kind(first).take(limit).filter_map(step_at) {
            let Err(on) = step.admit(Point::Grant) else { return Ok(step) };
            let stops_all = first.kind.is_routine && stops_whole_kind(&on, &step);
            // The leader acts on this reason, so it must not be hidden.
            if reason.as_ref().is_none_or(hides_cause) || matches!(on, WaitingOn::LeaderMoves { .. }) {
                reason = Some(on);
            }
            if stops_all {
                stopped.push(&first.kind);
                break;
            }
        }
    }
    if reason.as_ref().is_some_and(hides_cause) {
        let unready = queue.with(Readiness::Unplanned).chain(queue.with(Readiness::Stalled));
        let mut replicas = unready.filter(|place| !place.replicas.is_empty()).filter_map(step_at);
        reason = replicas.next().and_then(|replica| replica.admit(Point::Grant).err()).or(reason);
    }
    let of_unready = || queue.places().next().and_then(step_at)?.admit(Point::Grant).err();
    Err(reason.or_else(of_unready).unwrap_or(WaitingOn::Nothing))
}

/// Whether the reason also holds for every other healthy machine with the same groups.
fn stops_whole_kind(on: &WaitingOn, step: &TaskStep<'_>) -> bool {
    match on {
        // Any other budget stops only the machines with certain changes.
        WaitingOn::MachineNeeded { group, on, .. } if matches!(*on.0, WaitingOn::BudgetExhausted { .. }) => {
            Waiter::Task(*step).uses_budget_of(group)
        }
        WaitingOn::MachineNeeded { on, .. } => stops_whole_kind(on, step),
        WaitingOn::MemberRestarted { .. } | WaitingOn::ApprovalOfMachines { .. } => true,
        _ => matches!(on, WaitingOn::OutsideWindow { .. } | WaitingOn::Frozen { .. } | WaitingOn::Alerts(_)),
    }
}

/// What a task is waiting for.
pub(crate) fn task_waiting_on(state: &State, task: &Task) -> WaitingOn {
    let in_flight = task.in_flight.first().and_then(|(_, node)| TaskStep::new(state, task, *node));
    match (task_moves(task), in_flight) {
        (Err(on), _) => on,
        (Ok(()), Some(step)) => step.waiting_on(),
        (Ok(()), None) if task.is_complete() => match task.machines.unwell.first() {
            Some((node, ())) => WaitingOn::MemberNotBack { node: state.name_of(*node) },
            None => no_member_soaks_again(state, task.id)
                .err()
                .or_else(|| last_watch(state, task).map(WaitingOn::Alerts))
                .or_else(|| awaited_round(state, task))
                .unwrap_or(WaitingOn::Nothing),
        },
        (Ok(()), None) => next_turn(state, task).err().unwrap_or(WaitingOn::Nothing),
    }
}

/// What a paused task would wait on after `resume`.
pub(crate) fn task_wait_after_resume(state: &State, task: &Task) -> WaitingOn {
    task_waiting_on(state, &Task { status: RolloutStatus::Running, ..task.clone() })
}

impl TaskStep<'_> {
    /// What the step is waiting for.
    pub fn waiting_on(&self) -> WaitingOn {
        let (step, node) = (self.step, self.node.name.clone());
        match step.phase {
            Phase::Queued => self.admit(Point::Grant).err().unwrap_or(WaitingOn::Nothing),
            Phase::Succeeded | Phase::Skipped => WaitingOn::Ended,
            Phase::Failed => {
                let reason = step.failure.as_ref().map(|it| format!("{}: {}", it.reason, it.detail));
                WaitingOn::StepFailed { node, reason: reason.unwrap_or_default() }
            }
            _ if self.node.session().is_none() && step.phase != Phase::Rebooting => {
                WaitingOn::NodeAway { node, departed: self.node.is_departed() }
            }
            Phase::Installing if self.task.kind.is_run() => WaitingOn::CommandRuns { node },
            _ if open_unit_request(step).is_some() => WaitingOn::UnitChecks { nodes: NameList::of([&node], 1) },
            phase if !self.task.kind.takes_turns() => WaitingOn::StepRuns { node, phase },
            phase => {
                let neighbour = || {
                    let (group, _) = step.awaited_neighbour()?;
                    let detail = self.node.services.get(group).map(|service| service.health_detail.causes());
                    let group = group.clone();
                    let check = if self.task.kind.is_run() {
                        Cause::NeighbourCheckedAfterCommand { group }
                    } else {
                        Cause::NeighbourChecked { group }
                    };
                    Some(check.because(detail.unwrap_or_default()))
                };
                match self.state.disruptions[&step.node].waits_for(self.node).or_else(neighbour) {
                    Some(on) => WaitingOn::OtherService { node, on },
                    None => {
                        let is_at_a = phase == Phase::Preparing && step.machine().is_accepted;
                        let round = || awaited_round(self.state, self.task).filter(|_| is_at_a);
                        awaited_rechecks(self.state, self.node)
                            .or_else(round)
                            .unwrap_or(WaitingOn::StepRuns { node, phase })
                    }
                }
            }
        }
    }
}
