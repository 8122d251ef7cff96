//! The transitions of a task's step. `apply/turn` has the rules of its turn.

use rollcall_ident::{NodeId, RolloutId};

use super::terms::NOT_PREPARED;
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::disruption::{Stage, Work};
use crate::model::notify::NoticeKind;
use crate::model::state::{DeadlineKey, NEIGHBOUR_UNHEALTHY, PauseCause, Phase, RolloutStatus, SkipCause, StepFailure};
use crate::model::task::{Harm, Job, JobKind, Remedy, StepChange, TaskChange, TaskPlace};
use crate::rules::concerns::notices::{coded, task_failure_facts, task_notice};
use crate::rules::gates::task_step::TaskStep;

/// The failures that mean a broken service.
const OF_SERVICES: [&str; 4] = ["restart_failed", "unit_failed", "healthy_deadline", NEIGHBOUR_UNHEALTHY];

impl Transition<'_> {
    pub(in crate::apply) fn grant_task_turn(&mut self, id: RolloutId, node: NodeId) -> Result<Reply, Rejection> {
        let step = TaskStep::new(self.state, &self.state.tasks[&id], node).filter(|it| it.step.phase == Phase::Queued);
        let step = step.ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        let takes_turn = step.task.kind.takes_turns();
        let fence = if takes_turn { self.begin_turn(node, Work::Task(id))? } else { self.grant_without_turn(&step)? };
        let task = self.task_mut(id);
        task.begun = true;
        task.change_step(node, |step| {
            step.begin_attempt(fence);
            let machine = step.machine_mut();
            (machine.is_accepted, machine.needs_turn, machine.owes_pause) = (false, false, false);
            machine.trial_deadline = None;
        });
        self.emit_task_step(id, node, StepChange::Granted(fence));
        self.enter_task_phase(id, node, Phase::Preparing);
        if takes_turn {
            self.set_hook_deadline(node);
            self.touch_node(node);
        }
        Ok(Reply::Granted(fence))
    }

    /// Lets the job begin, at commit point B.
    pub(in crate::apply) fn begin_job(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).is_disturbed = true;
        let job = self.state.tasks[&id].target.clone();
        if let Job::Drain(drain) = &*job {
            return self.leave_drained(id, node, drain);
        }
        self.expose_to_alerts(id, node);
        self.enter_stage(node, Stage::Act);
        self.enter_task_phase(id, node, Phase::Installing);
        self.touch_node(node);
    }

    pub(super) fn begin_task_verification(&mut self, id: RolloutId, node: NodeId) {
        self.enter_stage(node, Stage::Verify);
        self.enter_task_phase(id, node, Phase::Verifying);
        self.touch_node(node);
        self.verify(node);
    }

    /// Handles a turn that is done.
    pub(in crate::apply) fn finish_task_step(&mut self, id: RolloutId, node: NodeId) {
        if self.step(id, node).machine().needs_turn {
            return self.end_task_turn(id, node, Phase::Queued);
        }
        // A turn that has restarted no service says nothing about the turns that do.
        let takes_down = |place: &TaskPlace| place.kind.groups.iter().any(|(_, goes_down)| *goes_down);
        let is_idle = self.state.disruptions[&node].in_scope().next().is_none();
        // Nor does a fallback say anything about the new kernel.
        let runs_all = self.step(id, node).machine().unbooted.is_empty();
        let machines = &mut self.task_mut(id).machines;
        machines.is_proven |= runs_all && (!is_idle || !machines.queue.first_of_each_kind().any(takes_down));
        self.note_success_to_watch(id, node);
        self.end_task_turn(id, node, Phase::Succeeded);
        self.note_machine_well(id, node);
    }

    /// Fails a step, with or without a turn, and pauses its task. `run --now` goes on with the other machines.
    ///
    /// - `retry_expired`: The retry got no turn before the time of its patch was over. Remedy: Retry when the machine can take
    ///   its turn.
    /// - `too_many_turns`: The machine has had four turns in this patch, and still has something to install or restart. Remedy:
    ///   Find what keeps changing its packages or processes.
    /// - `versions_changed`: Somebody has replaced a version during the turn, so it is unknown whether that works. Remedy: Retry
    ///   to install it again, or skip the machine to go on without that version.
    /// - `until_passed`: The `--until` time of a drain passed while the drain still waited for its turn. Remedy: Stop it, and
    ///   drain the node again.
    pub(in crate::apply) fn fail_task_step(
        &mut self,
        id: RolloutId,
        node: NodeId,
        reason: &str,
        detail: Reason,
        output: String,
    ) {
        if self.is_setback(id, node, reason) {
            return self.set_back_for_failure(id, node, &detail);
        }
        if self.step(id, node).phase.is_past_b() && reason != NOT_PREPARED {
            self.note_planned_versions(id, node);
        }
        let damage = coded(reason, &detail, &output);
        let is_of_service = OF_SERVICES.contains(&reason) && detail != Cause::UnitsUnknown.into();
        let is_of_packages = is_of_service || !self.step(id, node).machine().blamed.is_empty();
        let harm = if is_of_packages { Harm::OfPackages } else { Harm::Other };
        // A step without a turn fails while it is planned.
        let phase = self.step(id, node).phase.max(Phase::Preparing);
        let failure = StepFailure { phase, reason: reason.to_owned(), detail, output };
        let step = self.step_mut(id, node);
        (step.failure, step.failures) = (Some(failure.clone()), step.failures + 1);
        self.emit_task_step(id, node, StepChange::Failed(failure));
        if !self.state.tasks[&id].kind.takes_turns() {
            return self.enter_task_phase(id, node, Phase::Failed);
        }
        self.end_silences_of_node(node);
        if self.leave_if_not_repaired(id, node, &damage, harm) {
            return;
        }
        let was_hidden = self.state.tasks[&id].awaits_own_rollback();
        self.end_task_turn(id, node, Phase::Failed);
        self.suspect_versions_of(id, node, &damage, harm);
        let task = &self.state.tasks[&id];
        let is_taken_care_of = task.target.is_automatic_rollback()
            || task.machines.broken.get(&node).is_some_and(|damage| damage.remedy != Remedy::Person);
        if !is_taken_care_of && (was_hidden || !task.pause_causes.contains(&PauseCause::StepFailed)) {
            self.tell_of_failure(id, node, was_hidden || (task.is_active() && task.status != RolloutStatus::Paused));
        }
        self.add_pause_cause(id, PauseCause::StepFailed);
    }

    /// The message about a new pause names the failure too, so its receivers get no second one.
    pub(super) fn tell_of_failure(&mut self, id: RolloutId, node: NodeId, is_pause_new: bool) {
        let task = &self.state.tasks[&id];
        let notice = task_notice(NoticeKind::Failed, task, task_failure_facts(self.state, task, node));
        self.queue_notice_unless(is_pause_new.then_some(NoticeKind::Paused), notice);
    }

    pub(in crate::apply) fn skip_task_step(&mut self, id: RolloutId, node: NodeId, cause: SkipCause) {
        self.step_mut(id, node).skipped = Some(cause);
        self.emit_task_step(id, node, StepChange::Skipped(cause));
        self.end_task_turn(id, node, Phase::Skipped);
    }

    /// INVARIANT I-08: no step of a task that does not move passes a commit point.
    pub(super) fn give_back_uncommitted_turns(&mut self, id: RolloutId) {
        let uncommitted = self.state.tasks[&id].steps_in_flight().filter(|step| !step.phase.is_past_b());
        for node in uncommitted.map(|step| step.node).collect::<Vec<_>>() {
            self.end_task_turn(id, node, Phase::Queued);
        }
    }

    /// Moves a step to a phase without a turn. The disruption stays for the services that are not back.
    pub(in crate::apply) fn end_task_turn(&mut self, id: RolloutId, node: NodeId, phase: Phase) {
        let has_turn = self.state.task_of(node) == Some(id);
        self.forget_unit_check(id, node);
        self.enter_task_phase(id, node, phase);
        if has_turn {
            self.state.deadlines.clear(&DeadlineKey::TaskTimeout(node));
            self.state.deadlines.clear(&DeadlineKey::RebootTimeout(id, node));
            self.end_work(node);
            self.touch_node(node);
            self.note_if_unwell_after_turn(id, node);
        }
    }

    pub(in crate::apply) fn enter_task_phase(&mut self, id: RolloutId, node: NodeId, phase: Phase) {
        let (now, revision) = (self.now, self.revision);
        let task = self.task_mut(id);
        (task.progress_at, task.modified_revision) = (now, revision);
        task.change_step(node, |step| {
            step.enter(phase, now);
            step.hook_says.clear();
        });
        let takes_all_updates = task.target.rollback().is_none() && !task.target.names_packages();
        if phase == Phase::Succeeded && task.kind == JobKind::Patch && takes_all_updates {
            self.note_patched(id, node);
        }
        // These two have events of their own.
        if !matches!(phase, Phase::Failed | Phase::Skipped) {
            self.emit_task_step(id, node, StepChange::Entered(phase));
        }
        self.place_task_step(id, node);
        self.release_to_later_patches(id, node);
    }

    pub(in crate::apply) fn emit_task_step(&mut self, id: RolloutId, node: NodeId, change: StepChange) {
        self.emit_task(id, TaskChange::Step { node, name: self.state.name_of(node), change });
    }
}
