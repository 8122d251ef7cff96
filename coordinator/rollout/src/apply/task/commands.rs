//! Operator commands for a task. `rollout_commands.rs` has the checks and the records that all rollouts share.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::apply::rollouts::step::REVOKED;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::log::RolloutVerb;
use crate::model::state::{AlarmKey, DeadlineKey, PauseCause, PausedBy, Phase, RolloutStatus, SkipCause, Step};
use crate::model::task::{OfMachines, StepChange, Task, TaskChange, TaskRejection};
use crate::rules::access::is_same_person;
use crate::rules::gates::task_step::TaskStep;
use crate::rules::work::aftermath::machine_gone_bad;

/// Whether only `resume` ends a pause with this cause.
fn needs_resume(cause: &PauseCause) -> bool {
    matches!(cause, PauseCause::Operator | PauseCause::StarterRemoved)
}

impl Transition<'_> {
    pub(in crate::apply) fn check_task_steering(&self, id: RolloutId, verb: &RolloutVerb) -> Result<(), Rejection> {
        let task = &self.state.tasks[&id];
        let unknown = match verb {
            RolloutVerb::Promote { .. } | RolloutVerb::Next => Some(verb.name()),
            RolloutVerb::RetryPast { kills: true, .. } => Some("--kill"),
            _ => None,
        };
        if let Some(verb) = unknown {
            return Err(TaskRejection::NotForTasks { rollout: id, kind: task.kind, verb: verb.to_owned() }.into());
        }
        self.check_steering::<OfMachines>(id, verb)?;
        if !matches!(verb, RolloutVerb::Stop | RolloutVerb::Abort | RolloutVerb::Pause { until: None }) {
            self.expect_no_rollback_of(task)?;
        }
        let mut starters = [&task.started_by].into_iter().chain(&task.machines.requested_by);
        let is_starter = starters.any(|by| by == self.actor || (self.has_ca() && is_same_person(&by.0, &self.actor.0)));
        if *verb == RolloutVerb::Approve && is_starter {
            return Err(Rejection::ApprovalBySamePerson { rollout: id, actor: self.actor.0.clone() });
        }
        Ok(())
    }

    pub(in crate::apply) fn steer_task(&mut self, id: RolloutId, verb: &RolloutVerb) -> Result<Reply, Rejection> {
        self.check_task_steering(id, verb)?;
        self.record_verb::<OfMachines>(id, verb);
        // ORDER: the time may end with this very entry. Only the steps that the verb queues may go after that.
        self.follow_terms(id);
        match verb {
            RolloutVerb::Approve => self.approve_task(id),
            RolloutVerb::Deny => {
                let status = if self.state.tasks[&id].begun { RolloutStatus::Stopped } else { RolloutStatus::Denied };
                self.end_task(id, status, self.with_reason(Cause::Denied));
            }
            RolloutVerb::Pause { until } => self.pause_by_operator::<OfMachines>(id, *until)?,
            RolloutVerb::Resume { until } => {
                self.expect_future("until", *until)?;
                self.expect_task_pauses_resolved(id)?;
                self.take_task_over(id)?;
                self.state.alarms.put(AlarmKey::PauseRollout(id), *until);
                self.remove_pause_causes(id, |_| true);
            }
            RolloutVerb::Stop => self.end_task(id, RolloutStatus::Stopped, self.with_reason(Cause::Stopped)),
            RolloutVerb::Abort => self.end_task(id, RolloutStatus::Stopped, self.with_reason(Cause::Aborted)),
            RolloutVerb::Retry { node } => self.retry_task(id, *node, false)?,
            RolloutVerb::RetryPast { node, skips_hooks, .. } => self.retry_task(id, *node, *skips_hooks)?,
            RolloutVerb::Skip { node } => self.skip_machine(id, *node)?,
            RolloutVerb::PassAlert { name } => self.pass_alert(id, name)?,
            RolloutVerb::Promote { .. } | RolloutVerb::Next => unreachable!("the check has refused them"),
        }
        if matches!(verb, RolloutVerb::Resume { .. } | RolloutVerb::Retry { .. } | RolloutVerb::RetryPast { .. }) {
            self.renew_time(id);
        }
        self.task_mut(id).modified_revision = self.revision;
        Ok(Reply::Done)
    }

    /// One approval counts for every awaited group within the approver's limit.
    fn approve_task(&mut self, id: RolloutId) {
        let covered = self.state.tasks[&id].awaited_groups.iter().filter(|group| self.limit.allow(group.as_str()));
        let (groups, actor): (Vec<GroupName>, _) = (covered.cloned().collect(), self.actor.clone());
        let task = self.task_mut(id);
        task.awaited_groups.retain(|group| !groups.contains(group));
        task.approved_groups.extend(groups.iter().cloned());
        (task.approved_by, task.status) = (Some(actor), task.unpaused());
        self.emit_task(id, TaskChange::Approved(groups));
    }

    pub(in crate::apply) fn pause_task(&mut self, id: RolloutId, cause: PauseCause) {
        let revision = self.revision;
        if self.task_mut(id).add_pause_cause(cause, revision) {
            self.note_pause_origin::<OfMachines>(id, cause);
            self.emit_task(id, TaskChange::Paused(cause));
            self.cancel_unit_checks(id);
            self.give_back_uncommitted_turns(id);
            if cause != PauseCause::Operator {
                self.end_silences_of_rollout(id);
            }
        }
    }

    pub(in crate::apply) fn unpause_task(&mut self, id: RolloutId, gone: impl Fn(PauseCause) -> bool) {
        let (now, revision) = (self.now, self.revision);
        if self.task_mut(id).remove_pause_causes(gone, now, revision) {
            self.state.alarms.clear(&AlarmKey::ResumeRollout(id));
            self.renew_unit_checks(id);
            self.forget_later_damage(id);
            self.emit_task(id, TaskChange::Resumed);
        }
    }

    /// Returns advice if the pause cause is unresolved.
    fn unresolved_task_pause(&self, task: &Task, cause: PauseCause) -> Option<Reason> {
        let rollout = task.id;
        match cause {
            PauseCause::StepFailed => (!task.failed.is_empty()).then(|| Cause::RetryOrSkipMachine { rollout }.into()),
            // An expired `reboot_timeout` does not fire again, so the node must be dealt with now.
            PauseCause::NodeAway => {
                let is_overdue = |id: &&NodeId| {
                    !self.is_connected(**id)
                        && self.state.deadline(&DeadlineKey::RebootTimeout(rollout, **id)).is_none()
                };
                let node = self.state.name_of(*task.in_flight.values().find(is_overdue)?);
                Some(Cause::BringNodeBack { rollout, node }.into())
            }
            PauseCause::AlertFiring => self.unresolved_alert(task),
            PauseCause::MemberUnhealthy => {
                let (node, group) = machine_gone_bad(self.state, task)?;
                Some(Cause::RepairMachine { node: node.name.clone(), group: group.clone() }.into())
            }
            _ => None,
        }
    }

    fn expect_task_pauses_resolved(&self, id: RolloutId) -> Result<(), Rejection> {
        let task = &self.state.tasks[&id];
        task.pause_causes.iter().try_for_each(|&cause| match self.unresolved_task_pause(task, cause) {
            Some(instead) => Err(Rejection::CauseHolds { rollout: id, cause, instead }),
            None => Ok(()),
        })
    }

    fn remove_resolved_task_pauses(&mut self, id: RolloutId) {
        let task = &self.state.tasks[&id];
        let is_resolved = |it: &PauseCause| !needs_resume(it) && self.unresolved_task_pause(task, *it).is_none();
        let resolved: Vec<PauseCause> = task.pause_causes.iter().copied().filter(is_resolved).collect();
        self.unpause_task(id, |cause| resolved.contains(&cause));
    }

    /// Queues the failed steps again. With `skips_hooks`, they and the steps that a hook holds up go on without it.
    fn retry_task(&mut self, id: RolloutId, only: Option<NodeId>, skips_hooks: bool) -> Result<(), Rejection> {
        let task = &self.state.tasks[&id];
        if let Some(node) = only.filter(|node| !task.steps.contains_key(node)) {
            return Err(Rejection::NoSuchStep { node, rollout: id });
        }
        let is_held_up = |step: &Step| match step.phase {
            _ if !task.kind.takes_turns() => false,
            Phase::Preparing | Phase::Draining => true,
            Phase::Queued if step.machine().setback.is_some() => true,
            Phase::Queued => TaskStep::new(self.state, task, step.node).is_some_and(|it| it.needs_skip_drain()),
            _ => false,
        };
        let named = task.steps.values().filter(|step| only.is_none_or(|node| node == step.node));
        let chosen =
            named.filter(|step| step.phase == Phase::Failed || (skips_hooks && !step.skips_hooks && is_held_up(step)));
        // A command without a turn keeps its failure on a node that was removed.
        let is_left = |node: &NodeId| !task.kind.takes_turns() && !self.state.nodes.contains_key(node);
        let chosen: Vec<NodeId> = chosen.map(|step| step.node).filter(|node| !is_left(node)).collect();
        if chosen.is_empty() {
            // Without a failed step, `retry` resumes the task, unless only `resume` may.
            if skips_hooks || task.pause_causes.is_empty() || task.pause_causes.iter().any(needs_resume) {
                let instead = if skips_hooks { Cause::NoBlockedStep } else { Cause::NoFailedStep };
                return Err(self.not_in_this_state(id, &RolloutVerb::Retry { node: only }, instead.into()));
            }
            self.expect_task_pauses_resolved(id)?;
        }
        for node in chosen {
            if skips_hooks {
                self.step_mut(id, node).skips_hooks = true;
                self.emit_task_step(
                    id,
                    node,
                    StepChange::Forced(Cause::HookSkipped { hook: "drain".to_owned() }.into()),
                );
            }
            let step = self.step_mut(id, node);
            if step.phase == Phase::Failed {
                let machine = step.machine_mut();
                machine.retries += 1;
                machine.killed.clear();
                machine.blamed.clear();
                (machine.is_planned, machine.unfinished_turns, machine.exit_code) = (false, 0, None);
                self.enter_task_phase(id, node, Phase::Queued);
            }
        }
        self.remove_resolved_task_pauses(id);
        Ok(())
    }

    fn skip_machine(&mut self, id: RolloutId, node: NodeId) -> Result<(), Rejection> {
        let step = self.state.step_in(id, node).ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        let (phase, name) = (step.phase, self.state.name_of(node));
        if phase.is_settled() {
            return Err(Rejection::AlreadySo(Cause::StepEnded { node: name, phase }.into()));
        }
        if phase.is_past_b() && self.is_connected(node) {
            return Err(Rejection::StepNotSkippable { node: name, phase });
        }
        self.skip_task_step(id, node, SkipCause::Operator);
        let was_moving = self.state.tasks[&id].is_moving();
        self.remove_resolved_task_pauses(id);
        if !was_moving && self.state.tasks[&id].is_moving() {
            self.keep_suspects(id);
        }
        Ok(())
    }

    /// Skips the step of a node that is being removed. Only one past commit point B needs `force`.
    pub(in crate::apply) fn end_task_turn_with_node(&mut self, node: NodeId, force: bool) -> Result<(), Rejection> {
        let Some(id) = self.state.task_of(node) else { return Ok(()) };
        if self.step(id, node).phase.is_past_b() && !force {
            let fence = self.state.disruptions[&node].fence;
            return Err(Rejection::TokenPastCommitPoint { node: self.state.name_of(node), fence });
        }
        self.skip_task_step(id, node, SkipCause::Left);
        Ok(())
    }

    /// Takes the turn away and pauses the task, so that the revocation does not take the next machine down.
    pub(in crate::apply) fn revoke_task_turn(
        &mut self,
        id: RolloutId,
        node: NodeId,
        force: bool,
    ) -> Result<Reply, Rejection> {
        self.expect_unchanged_since(self.state.tasks[&id].modified_revision)?;
        let (phase, fence) = (self.step(id, node).phase, self.state.disruptions[&node].fence);
        if !force {
            return Err(Rejection::RevokeNeedsForce { node: self.state.name_of(node), phase, fence });
        }
        self.emit_task_step(id, node, StepChange::Revoked(fence));
        if phase.is_past_b() || !self.is_connected(node) {
            self.waive_recovery(node);
        }
        if phase.is_past_b() {
            let detail = self.reason.map_or_else(|| Cause::TokenRevoked.into(), Reason::from);
            self.fail_task_step(id, node, REVOKED, detail, String::new());
        } else {
            self.pause_task(id, PauseCause::Operator);
            let paused_by = PausedBy { by: self.actor.clone(), at: self.now, reason: self.reason.map(str::to_owned) };
            self.task_mut(id).paused_by = Some(paused_by);
        }
        Ok(Reply::Done)
    }
}
