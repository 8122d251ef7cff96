//! A machine's turn in a task, from the grant to the end of its verification.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::disruption::{Affected, Stage, Work};
use crate::model::notify::NoticeKind;
use crate::model::state::{
    DeadlineKey, NEIGHBOUR_UNHEALTHY, PackageChange, PauseCause, Phase, Presence, RolloutStatus, SkipCause, StepFailure,
};
use crate::model::task::{Job, StepChange, TaskChange, TaskPlace};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gate::{Point, is_drain_outdated};
use crate::rules::notices::{task_failure_facts, task_notice};
use crate::rules::task_step::TaskStep;

impl Transition<'_> {
    pub(in crate::apply) fn grant_task_turn(&mut self, id: RolloutId, node: NodeId) -> Result<Reply, Rejection> {
        let step = TaskStep::new(self.state, &self.state.tasks[&id], node).filter(|it| it.step.phase == Phase::Queued);
        let step = step.ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        step.admit(Point::Grant).map_err(Rejection::NotGrantable)?;
        let fence = self.open_disruption(node, Work::Task(id), step.scope());
        let task = self.task_mut(id);
        task.begun = true;
        task.change_step(node, |step| {
            step.begin_attempt(fence);
            (step.machine_mut().is_accepted, step.machine_mut().needs_turn) = (false, false);
        });
        self.emit_task_step(id, node, StepChange::Granted(fence));
        self.enter_task_phase(id, node, Phase::Preparing);
        self.set_hook_deadline(node);
        self.touch_node(node);
        Ok(Reply::Granted(fence))
    }

    /// Passes the commit points that the node's turn has reached. A closed gate gives the turn back.
    pub(in crate::apply) fn pass_task_commit_points(&mut self, node: NodeId) {
        while let Some(step) = TaskStep::in_flight(self.state, node) {
            let (id, open) = (step.task.id, &self.state.disruptions[&node]);
            let has_hooks = step.node.services.keys().any(|group| open.stage_of(step.node, group) == Some(open.stage));
            if open.stage > Stage::Drain || !step.step.machine().is_accepted || (has_hooks && !open.is_stage_done) {
                return;
            }
            let lacks_handover = !step.step.skips_hooks && is_drain_outdated(self.state, step.node);
            if lacks_handover || step.admit(Point::Commit).is_err() {
                return self.end_task_turn(id, node, Phase::Queued);
            }
            if open.stage == Stage::Ready {
                if self.awaits_silence(node) {
                    return;
                }
                self.enter_stage(node, Stage::Drain);
                self.enter_task_phase(id, node, Phase::Draining);
                self.set_hook_deadline(node);
                self.touch_node(node);
            } else {
                self.begin_job(id, node);
            }
        }
    }

    fn begin_job(&mut self, id: RolloutId, node: NodeId) {
        self.state.deadlines.clear(&DeadlineKey::TaskTimeout(node));
        let (job, member) = (self.state.tasks[&id].target.clone(), &self.state.nodes[&node]);
        let is_checked = |group: &&GroupName| {
            matches!(*job, Job::Patch(_))
                && !is_planted(Planted::NeighboursUnchecked)
                && (self.is_healthy(member, group) || self.state.disruptions[&node].scope.contains(group))
        };
        let checked: Vec<GroupName> = member.services.keys().filter(is_checked).cloned().collect();
        let step = self.step_mut(id, node);
        step.is_disturbed = true;
        // A retry checks those of earlier turns afresh, so that a service which one has broken is not forgotten.
        let earlier = std::mem::take(&mut step.neighbours).into_keys();
        step.neighbours = earlier.chain(checked).map(|group| (group, Affected::default())).collect();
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

    /// Undrains the services once all have soaked, and ends the turn when they and the neighbours are back.
    pub(in crate::apply) fn conclude_task_turn(&mut self, node: NodeId) {
        let Some(id) = self.state.task_of(node).filter(|_| self.state.disruptions[&node].stage >= Stage::Verify) else {
            return;
        };
        let (open, member) = (&self.state.disruptions[&node], &self.state.nodes[&node]);
        let is_verified = member.session().is_some() && open.in_scope().all(|(_, service)| service.soak.has_passed());
        if is_verified != (open.stage == Stage::Undrain) {
            self.enter_stage(node, if is_verified { Stage::Undrain } else { Stage::Verify });
            return self.verify(node);
        }
        let is_back = is_verified && open.in_scope().all(|(_, service)| service.is_back(member));
        self.check_neighbours(id, node, is_back);
        let (open, member, step) = (&self.state.disruptions[&node], &self.state.nodes[&node], self.step(id, node));
        let awaited = if is_back {
            step.awaited_neighbour()
        } else {
            open.in_scope().filter(|(_, service)| service.due.is_some()).min_by_key(|(_, service)| service.due)
        };
        match awaited {
            None if is_back => self.finish_task_turn(id, node),
            Some((group, late)) if late.due.is_some_and(|due| due <= self.clock()) => {
                let (reason, detail) = if is_back {
                    (NEIGHBOUR_UNHEALTHY, self.neighbour_problem(member, group))
                } else {
                    ("healthy_deadline", Cause::StillWaitsFor.because(open.waits_for_service(member, group).causes()))
                };
                let (group, output) = (group.clone(), member.services[group].facts.log_tail.clone());
                if let Some(plan) = step.machine().plan.as_ref().filter(|plan| !plan.changes.is_empty())
                    && !self.is_healthy(member, &group)
                {
                    let changes = plan.changes.iter().map(PackageChange::from).collect();
                    self.note_breaking_changes(node, &group, changes);
                }
                self.fail_task_step(id, node, reason, detail, output);
            }
            _ => self.state.deadlines.put(DeadlineKey::TaskTimeout(node), awaited.and_then(|(_, it)| it.due)),
        }
    }

    fn finish_task_turn(&mut self, id: RolloutId, node: NodeId) {
        self.note_neighbours_passed(id, node);
        if self.step(id, node).machine().needs_turn {
            return self.end_task_turn(id, node, Phase::Queued);
        }
        // A turn that has restarted no service says nothing about the turns that do.
        let takes_down = |place: &TaskPlace| place.kind.groups.iter().any(|(_, goes_down)| *goes_down);
        let is_idle = self.state.disruptions[&node].in_scope().next().is_none();
        let machines = &mut self.task_mut(id).machines;
        machines.is_proven |= !is_idle || !machines.queue.first_of_each_kind().any(takes_down);
        self.note_success_to_watch(id, node);
        self.end_task_turn(id, node, Phase::Succeeded);
    }

    pub(in crate::apply) fn time_out_task_turn(&mut self, node: NodeId) {
        let Some(id) = self.state.task_of(node) else { return };
        match self.state.disruptions[&node].stage {
            _ if self.awaits_passive_hook(node) => self.time_out_passive_hook(node),
            Stage::Ready => self.fail_task_step(id, node, "ready_timeout", Cause::NotAccepted.into(), String::new()),
            Stage::Drain => self.pass_task_commit_points(node),
            Stage::Act | Stage::Verify | Stage::Undrain | Stage::Ended => self.verify(node),
        }
    }

    /// INVARIANT I-07: a node that is away keeps its turn. The timeout only pauses the task.
    pub(super) fn follow_presence(&mut self, id: RolloutId, node: NodeId) {
        let member = &self.state.nodes[&node];
        let due = match member.presence {
            Presence::Present(_) => None,
            Presence::Away { since } | Presence::Departed { since } => {
                Some(since.cluster_time + self.shortest_timeout(node, |policy| policy.reboot_timeout))
            }
        };
        let is_lost = member.is_departed() && !self.step(id, node).phase.is_past_b();
        let is_overdue = due.is_some_and(|due| due <= self.clock());
        self.state.deadlines.put(DeadlineKey::RebootTimeout(id, node), due.filter(|_| !is_overdue));
        if is_lost || is_overdue {
            self.add_pause_cause(id, PauseCause::NodeAway);
        }
    }

    /// Fails a step, with or without a turn, and pauses its task.
    pub(in crate::apply) fn fail_task_step(
        &mut self,
        id: RolloutId,
        node: NodeId,
        reason: &str,
        detail: Reason,
        output: String,
    ) {
        // A step without a turn fails while it is planned.
        let phase = self.step(id, node).phase.max(Phase::Preparing);
        let failure = StepFailure { phase, reason: reason.to_owned(), detail, output };
        let step = self.step_mut(id, node);
        (step.failure, step.failures) = (Some(failure.clone()), step.failures + 1);
        self.emit_task_step(id, node, StepChange::Failed(failure));
        self.end_silences_of_node(node);
        self.end_task_turn(id, node, Phase::Failed);
        let task = &self.state.tasks[&id];
        if !task.pause_causes.contains(&PauseCause::StepFailed) {
            // The message about a new pause names the failure too.
            let same_news = (task.is_active() && task.status != RolloutStatus::Paused).then_some(NoticeKind::Paused);
            let notice = task_notice(NoticeKind::Failed, task, task_failure_facts(self.state, task, node));
            self.queue_notice_unless(same_news, notice);
        }
        self.add_pause_cause(id, PauseCause::StepFailed);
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
        self.enter_task_phase(id, node, phase);
        if has_turn {
            self.state.deadlines.clear(&DeadlineKey::TaskTimeout(node));
            self.state.deadlines.clear(&DeadlineKey::RebootTimeout(id, node));
            self.end_work(node);
            self.touch_node(node);
        }
    }

    pub(super) fn enter_task_phase(&mut self, id: RolloutId, node: NodeId, phase: Phase) {
        let (now, revision) = (self.now, self.revision);
        let task = self.task_mut(id);
        (task.progress_at, task.modified_revision) = (now, revision);
        task.change_step(node, |step| step.enter(phase, now));
        // These two have events of their own.
        if !matches!(phase, Phase::Failed | Phase::Skipped) {
            self.emit_task_step(id, node, StepChange::Entered(phase));
        }
        self.place_task_step(id, node);
    }

    pub(in crate::apply) fn emit_task_step(&mut self, id: RolloutId, node: NodeId, change: StepChange) {
        self.emit_task(id, TaskChange::Step { node, name: self.state.name_of(node), change });
    }
}
