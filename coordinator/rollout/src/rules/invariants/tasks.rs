//! The linter's checks of tasks and of drained nodes.

use super::Findings;
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, PauseCause, Phase, RolloutStatus, State, Tally};
use crate::model::task::{JobKind, Remedy, Retry, Task, TaskQueue};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::work::aftermath::{Aftermath, worst_service};
use crate::rules::work::suspects::suspected_plan;

pub(super) fn check_tasks(state: &State, found: &mut Findings) {
    for task in state.tasks.values() {
        let (id, status) = (task.id, task.status);
        let is_open = task.is_active() || !task.in_flight.is_empty();
        found.require("I-09", is_open == state.open_tasks.contains_key(&id), || format!("{id} is not indexed"));
        let is_consistent = (status == RolloutStatus::Paused) != task.pause_causes.is_empty()
            && task.is_active() == task.ended.is_none();
        found.require("I-10", is_consistent, || format!("{id} is {status}, against its causes or its end"));
        found.require("I-11", status != RolloutStatus::Succeeded || task.is_complete(), || {
            format!("{id} has succeeded with open steps")
        });
        let limit = if task.machines.is_proven { task.machines.parallel as usize } else { 1 };
        found.require("I-55", task.in_flight.len() <= limit, || format!("{id} has too many turns"));
        check_steps(state, task, found);
        check_units(state, task, found);
        check_terms(state, task, found);
        check_rollbacks(state, task, found);
    }
    for (id, suspects) in state.suspects.iter() {
        let has_patch = state.status_of(*id).is_some_and(|status| status.is_active() || !suspects.is_undecided);
        found.require("I-74", has_patch && !suspects.versions.is_empty(), || format!("{id} has an outdated record"));
    }
    for node in state.nodes.values().filter(|node| node.is_drained()) {
        let drains_again = state.task_of(node.id).is_some_and(|id| state.tasks[&id].kind == JobKind::Drain);
        found.require(
            "I-58",
            node.out.is_some() && (drains_again || !state.disruptions.contains_key(&node.id)),
            || format!("{} is drained, and is not out or has a turn", node.name),
        );
    }
    for node in state.nodes.values().filter(|node| node.drain.is_some() && !node.is_drained() || node.is_returning()) {
        let is_followed = node.is_returning() && state.followed_drains.contains_key(&node.id);
        found.require("I-64", is_followed && node.out.is_some(), || {
            format!("{} is in before its missed work", node.name)
        });
    }
}

fn check_terms(state: &State, task: &Task, found: &mut Findings) {
    if !task.is_active() || !task.ends_by_itself() {
        return;
    }
    let id = task.id;
    let waiting_count = task.tally.of_any(&[Phase::Queued, Phase::Preparing, Phase::Draining]);
    found.require("I-73", waiting_count == 0 || !task.is_out_of_time(state), || {
        format!("{id} keeps machines after its time")
    });
    let has_end = task.open_until().is_some()
        || state.deadline(&DeadlineKey::IdlePatch(id)).is_some()
        || task.steps_in_flight().any(|step| step.phase.is_past_b());
    found.require("I-73", waiting_count == 0 || has_end, || format!("{id} would wait for ever"));
    found.require("I-73", !task.pause_causes.contains(&PauseCause::ProgressDeadline), || {
        format!("{id} has paused for waiting")
    });
    for step in task.steps_in_flight().filter(|step| !step.phase.is_past_b() && step.machine().is_accepted) {
        found.require("I-74", suspected_plan(state, task, &state.nodes[&step.node]).is_none(), || {
            format!("{id} {} is about to install a suspect version", step.node)
        });
    }
}

fn check_rollbacks(state: &State, task: &Task, found: &mut Findings) {
    let id = task.id;
    if let Some(rollback) = task.target.rollback().filter(|it| it.is_automatic && task.is_active()) {
        let is_repeated = state.tasks.values().any(|other| {
            other.id != id && other.target.rollback() == Some(rollback) && other.steps.keys().eq(task.steps.keys())
        });
        found.require("I-82", !is_repeated, || format!("{id} repeats an automatic rollback"));
    }
    for (node, damage) in task.machines.broken.iter().filter(|(_, it)| it.remedy == Remedy::RunningRollback) {
        let has_end = |rollback: &Task| {
            state.deadline(&DeadlineKey::ProgressDeadline(rollback.id)).is_some()
                || rollback.steps_in_flight().any(|step| step.phase.is_past_b())
        };
        let running = state.rollbacks_of(id).find(|rollback| Some(rollback.id) == damage.rollback);
        found.require("I-82", running.is_some_and(|it| it.is_moving() && has_end(it)), || {
            format!("{id} {node} waits for a rollback that has ended, or might never end")
        });
    }
    // A rollback that is due may wait for those of other patches.
    let has_rollback = || state.open_tasks().any(|other| other.is_active() && other.target.is_automatic_rollback());
    found.require("I-82", !task.awaits_own_rollback() || has_rollback(), || {
        format!("{id} hides its pause, and no rollback runs")
    });
    if let Some(suspects) = state.suspects.get(&id).filter(|_| task.is_active()) {
        let is_open = suspects.retries.values().any(|retry| *retry == Retry::Open);
        let is_broken = || task.machines_to_repair().any(|node| suspects.broken_nodes.contains(&node));
        found.require("I-93", !is_open || !is_broken(), || format!("{id} allows a retry on a machine that is broken"));
    }
    if let Some(suspects) = state.suspects.get(&id).filter(|suspects| suspects.needs_nobody) {
        let is_settled = !suspects.is_undecided && !suspects.broken_nodes.iter().any(|node| task.has_broken(*node));
        found.require("I-83", is_settled, || format!("{id} counts as repaired, and a retry could free its versions"));
    }
}

fn check_units(state: &State, task: &Task, found: &mut Findings) {
    let (id, checks) = (task.id, &task.machines.unit_checks);
    let has_deadline = state.deadline(&DeadlineKey::UnitChecks(id)).is_some();
    let is_open = !checks.awaited.is_empty();
    found.require("I-65", is_open == has_deadline && (!is_open || task.is_moving()), || {
        format!("{id} waits for units without a deadline, or while it does not move")
    });
    for step in task.steps.values() {
        let is_awaited = checks.awaited.contains_key(&step.node);
        let is_asked = step.machine().unit_check.is_some() && step.phase != Phase::Verifying;
        found
            .require("I-65", is_awaited == is_asked, || format!("{id} {} is asked about its units in vain", step.node));
    }
    found.require("I-65", checks.broken.is_none() || !task.is_moving(), || {
        format!("{id} goes on although a unit is broken")
    });
}

fn check_steps(state: &State, task: &Task, found: &mut Findings) {
    let (id, mut queue, mut tally) = (task.id, TaskQueue::default(), Tally::default());
    for step in task.steps.values() {
        let (node, phase) = (step.node, step.phase);
        tally.add(phase);
        let place = TaskStep::new(state, task, node).and_then(|step| step.place());
        found.require("I-19", step.machine().place == place, || format!("{id} {node} is in the wrong place"));
        place.iter().for_each(|place| queue.put(place, Some(())));
        let open = state.disruptions.get(&node).filter(|_| state.task_of(node) == Some(id));
        let fits = match open.map(|open| open.stage) {
            None if !task.kind.takes_turns() => {
                !phase.holds_token() || matches!(phase, Phase::Preparing | Phase::Installing)
            }
            Some(_) if !task.kind.takes_turns() => false,
            None | Some(Stage::Ended) => !phase.holds_token(),
            Some(Stage::Ready) => phase == Phase::Preparing,
            Some(Stage::Drain) => phase == Phase::Draining,
            Some(Stage::Act) => matches!(phase, Phase::Installing | Phase::Rebooting),
            Some(Stage::Verify | Stage::Undrain) => phase == Phase::Verifying,
        };
        found.require("I-01", fits, || format!("{id} {node} is {phase}, and its disruption is not"));
        let is_uncommitted = phase.holds_token() && !phase.is_past_b();
        found.require("I-08", !is_uncommitted || task.is_moving(), || {
            format!("{id} {node} may pass a commit point while its task is {}", task.status)
        });
        let is_watched = task.is_active() && !task.pause_causes.contains(&PauseCause::MemberUnhealthy);
        let worst = state.nodes.get(&node).filter(|_| is_watched).and_then(|it| worst_service(state, task, it));
        let is_awaited = |(it, _): (Aftermath, _)| !it.needs_repair() && task.machines.unwell.contains_key(&node);
        found.require("I-61", worst.is_none_or(is_awaited), || format!("{id} goes on although {node} is not well"));
        found.require("I-53", phase != Phase::Succeeded || step.neighbours.is_empty(), || {
            format!("{id} {node} succeeded before its neighbours had passed their checks")
        });
    }
    found.require("I-19", (&queue, tally) == (&task.machines.queue, task.tally), || {
        format!("the queue or the counts of {id} are out of date")
    });
}
