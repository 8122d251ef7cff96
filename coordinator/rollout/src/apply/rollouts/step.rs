//! Step transitions. Every command changes steps through these functions, which maintain tokens, deadlines and events.

use std::sync::Arc;

use rollcall_ident::{GroupName, Millis, NodeId, NodeName, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::disruption::{Stage, Work};
use crate::model::history::Event;
use crate::model::log::Stamp;
use crate::model::policy::{FailureAction, Policy};
use crate::model::state::{
    AfterTurnBack, DeadlineKey, Instance, NEIGHBOUR_UNHEALTHY, PauseCause, Phase, Rollout, Step, StepFailure, Way,
};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

/// The failure reason of a step whose token was revoked.
pub(in crate::apply) const REVOKED: &str = "revoked";

impl Transition<'_> {
    pub(in crate::apply) fn grant_token(&mut self, id: RolloutId, node: NodeId) -> Result<Reply, Rejection> {
        let rollout = self.state.rollouts.get(&id).ok_or(Rejection::UnknownRollout(id))?;
        let step = rollout.steps.get(&node).ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        if step.phase != Phase::Queued {
            return Err(Rejection::NotInThisPhase { event: "grant".to_owned(), phase: step.phase });
        }
        let candidate = Candidate::new(self.state, rollout, node)
            .ok_or_else(|| Rejection::NotAMember { node, group: rollout.group.clone() })?;
        let (group, from) = (rollout.group.clone(), candidate.service.release.clone());
        // A rollback has no batches.
        let is_forward = step.way == Way::Forward;
        let (batch, is_new) = (is_forward.then_some(rollout.batch.number), is_forward && step.batch.is_none());
        let fence = self.begin_turn(node, Work::Step(group.clone(), id))?;
        self.pin_contents(id, node);
        self.touch_member(&group, node);
        self.touch_other_hosts(node);
        self.take_batch_slot(id, node, is_new);
        let step = self.step_mut(id, node);
        step.begin_attempt(fence);
        if !step.is_disturbed {
            step.origin.clone_from(&from);
        }
        step.from = from;
        step.batch = step.batch.or(batch);
        self.touch_machine(node);
        let name = self.state.name_of(node);
        self.emit(Event::TokenGranted { rollout: id, group: group.clone(), node, name, fence });
        self.enter(id, node, Phase::Granted);
        let rollout = self.rollout_mut(id);
        (rollout.begun, rollout.has_only_swaps) = (true, false);
        Ok(Reply::Granted(fence))
    }

    /// Moves a step to `phase`, and updates its token, deadlines and indexes.
    ///
    /// # Panics
    /// If [`Phase::may_become`] forbids the transition. Callers check first.
    pub(crate) fn enter(&mut self, id: RolloutId, node: NodeId, phase: Phase) {
        let (now, revision) = (self.now, self.revision);
        let orders_retries_by_role = self.state.orders_retries_by_role();
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        let (left, is_given_back, had_batch_slot, granted_at) = rollout.change_step(node, |step| {
            assert!(step.phase.may_become(phase), "{id} {node}: {} can't become {phase}", step.phase);
            let left = step.phase;
            step.enter(phase, now);
            let is_given_back = phase == Phase::Queued && left != Phase::Failed;
            let leaves_batch = is_given_back || (phase == Phase::Queued && orders_retries_by_role);
            let had_batch_slot = leaves_batch && step.batch.take().is_some();
            // An agent that must turn back at the next phase boundary may first report the phase that it completed.
            let is_on_its_way = matches!(phase, Phase::Installing | Phase::Rebooting);
            step.turn = step.turn.take().filter(|turn| is_on_its_way && matches!(turn, AfterTurnBack::Fail { .. }));
            step.rank = None;
            step.is_disturbed |= phase == Phase::Stopping;
            let grant = step.history.iter().rev().find(|(phase, ..)| *phase == Phase::Granted);
            (left, is_given_back, had_batch_slot, grant.map(|(.., at)| *at))
        });
        rollout.unfetched.remove(&node);
        rollout.progress_at = now;
        rollout.modified_revision = revision;
        let group = rollout.group.clone();
        let is_in_batches = rollout.batch.is_limited() || rollout.batch_domain.is_some();
        let name = self.state.name_of(node);
        self.emit(Event::StepEntered { rollout: id, group: group.clone(), node, name, phase });
        self.reset_deadlines(id, node, left, phase);
        match phase {
            Phase::Draining => self.enter_stage(node, Stage::Drain),
            Phase::Verifying => self.enter_stage(node, Stage::Verify),
            _ if phase.is_past_b() => self.enter_stage(node, Stage::Act),
            _ if left.holds_token() && !phase.holds_token() => self.end_token(id, node),
            _ => {}
        }
        if had_batch_slot {
            self.return_batch_slot(id);
        }
        if is_given_back {
            self.return_permit(id);
        }
        self.follow_finalization(id, phase);
        if phase == Phase::Stopping {
            self.note_update_while_out(&group, node);
            self.expose_to_alerts(id, node);
        }
        if phase == Phase::Succeeded {
            self.note_success_to_watch(id, node);
            self.update_typical_step(&group, granted_at.filter(|_| !self.is_restart(id)));
            if !is_in_batches {
                self.begin_delay(id);
            }
        }
        self.touch_step(&group, node);
    }

    /// Updates the moving average of the group's step duration. A new step has a weight of 1/8.
    fn update_typical_step(&mut self, group: &GroupName, granted_at: Option<Stamp>) {
        let Some(took) = granted_at.map(|at| self.clock().since(at.cluster_time)) else { return };
        let Some(group) = self.state.groups.get_mut(group) else { return };
        group.typical_step = Some(group.typical_step.map_or(took, |typical| Millis((typical.0 * 7 + took.0) / 8)));
    }

    pub(in crate::apply) fn reset_deadlines(&mut self, id: RolloutId, node: NodeId, left: Phase, phase: Phase) {
        let ready = DeadlineKey::ReadyTimeout(id, node);
        let drain = DeadlineKey::DrainTimeout(id, node);
        let healthy = DeadlineKey::HealthyDeadline(id, node);
        let soak = DeadlineKey::MinHealthyTime(id, node);
        let policy = self.policy_of(id);
        let clock = self.clock();
        let deadlines = &mut self.state.deadlines;
        if phase == Phase::Granted {
            deadlines.set(ready, clock + policy.ready_timeout);
        } else if !phase.is_before_a() {
            deadlines.clear(&ready);
        }
        if phase == Phase::Draining {
            deadlines.set(drain, clock + policy.drain_timeout);
        } else {
            deadlines.clear(&drain);
        }
        deadlines.clear(&healthy);
        deadlines.clear(&soak);
        if left.holds_token() && !phase.holds_token() {
            deadlines.clear(&DeadlineKey::RebootTimeout(id, node));
        }
    }

    pub(in crate::apply) fn end_token(&mut self, id: RolloutId, node: NodeId) {
        let Some((group, rollout)) = self.state.step_of(node) else { return };
        assert!(rollout == id, "the token of {node} is {rollout}'s, not {id}'s");
        let (group, fence, name) = (group.clone(), self.state.disruptions[&node].fence, self.state.name_of(node));
        self.end_work(node);
        self.touch_member(&group, node);
        self.touch_machine(node);
        self.touch_other_hosts(node);
        self.emit(Event::TokenEnded { rollout, group, node, name, fence });
    }

    /// Orders a step to turn back. The agent undoes its work and reports that.
    pub(in crate::apply) fn turn(&mut self, id: RolloutId, node: NodeId, mut turn: AfterTurnBack) {
        if let AfterTurnBack::Fail { detail, .. } = &mut turn {
            *detail = self.stored(detail.clone());
        }
        let step = self.step_mut(id, node);
        // A skip or a failure overrides a give-back. Nothing else replaces an earlier turn.
        if step
            .turn
            .as_ref()
            .is_some_and(|earlier| *earlier != AfterTurnBack::GiveBack || turn == AfterTurnBack::GiveBack)
        {
            return;
        }
        step.turn = Some(turn.clone());
        if step.phase == Phase::Draining {
            self.enter_stage(node, Stage::Undrain);
        }
        let (group, name) = self.names_of(id, node);
        self.touch(&group);
        self.emit(Event::StepTurned { rollout: id, group, node, name, turn });
    }

    /// Fails the attempt in its current phase, for a cause that has no output.
    pub(crate) fn fail_step_for(&mut self, id: RolloutId, node: NodeId, reason: &str, detail: Reason) {
        let (phase, reason) = (self.step(id, node).phase, reason.to_owned());
        self.fail_step(id, node, StepFailure { phase, reason, detail, output: String::new() });
    }

    /// Fails the current attempt. Queues the step again if attempts remain, and otherwise applies `failure_action`.
    pub(in crate::apply) fn fail_step(&mut self, id: RolloutId, node: NodeId, mut failure: StepFailure) {
        failure.detail = self.stored(failure.detail);
        if failure.reason != REVOKED && self.set_back_unharmed_member(id, node, &failure) {
            return;
        }
        self.blame_failure(id, node, &failure);
        let rollout = &self.state.rollouts[&id];
        let is_late = rollout.going_back.is_none() && rollout.upgrade_terms.as_ref().is_some_and(|terms| terms.is_over);
        let max_attempts = if is_late { 0 } else { self.policy_of(id).max_attempts };
        let is_obsolete = self.is_obsolete(id, node);
        let is_revoked = failure.reason == REVOKED;
        // Another attempt would find the packages installed, and the next member would break its neighbour too.
        let broke_neighbour =
            failure.reason == NEIGHBOUR_UNHEALTHY && self.state.follows(WorkKind::Step, TurnRule::ChecksNeighbours);
        let would_continue = self.policy_of(id).failure_action == FailureAction::Continue
            && self.state.rollouts[&id].going_back.is_none();
        let why = Cause::StepFailed { node: self.state.name_of(node), failure: failure.reason.clone() }.into();
        let step = self.step_mut(id, node);
        step.failures += 1;
        let may_try_again = step.failures < max_attempts && !is_obsolete && !is_revoked && !broke_neighbour;
        step.turn = None;
        step.failure = Some(failure.clone());
        let ((group, name), is_active) = (self.names_of(id, node), self.state.rollouts[&id].is_active());
        let StepFailure { phase, reason, detail, output } = failure;
        self.emit(Event::StepFailed { rollout: id, group, node, name, phase, reason, detail, output });
        // The step that replaces an obsolete one follows at once, within the silence's grace.
        if !is_obsolete {
            self.end_silences_of_node(node);
        }
        self.enter(id, node, Phase::Failed);
        if !is_active || is_obsolete {
            return;
        }
        if may_try_again {
            self.enter(id, node, Phase::Queued);
        } else if is_revoked || (broke_neighbour && would_continue) {
            self.add_pause_cause(id, PauseCause::StepFailed);
        } else {
            self.apply_failure_action(id, PauseCause::StepFailed, why);
        }
    }

    /// Records the new process and starts its verification.
    pub(in crate::apply) fn note_started(&mut self, id: RolloutId, node: NodeId, instance: &Instance) {
        if let Some(failure) = self.missing_proof(id, node, instance) {
            return self.fail_step(id, node, failure);
        }
        let is_obsolete = self.is_obsolete(id, node);
        let step = self.step_mut(id, node);
        if step.phase == Phase::Starting {
            step.instance = Some(instance.clone());
            self.enter(id, node, Phase::Verifying);
            self.legacy_set_healthy_deadline(id, node);
        } else if step.instance.as_ref() != Some(instance) {
            step.instance = Some(instance.clone());
            self.observe_health(id, node);
        }
        if is_obsolete {
            self.end_obsolete_step(id, node);
        } else {
            self.observe_health(id, node);
        }
    }

    /// The group and the node's name, for an event about a step.
    pub(in crate::apply) fn names_of(&self, id: RolloutId, node: NodeId) -> (GroupName, NodeName) {
        (self.state.rollouts[&id].group.clone(), self.state.name_of(node))
    }

    /// Whether the step holds its node's token. This is cheaper than looking up the step.
    pub(in crate::apply) fn is_in_flight(&self, id: RolloutId, node: NodeId) -> bool {
        self.state.step_of(node).is_some_and(|(_, rollout)| rollout == id)
    }

    /// # Panics
    /// If the step does not exist.
    pub(crate) fn step(&self, id: RolloutId, node: NodeId) -> &Step {
        self.state.step_in(id, node).expect("the caller looked the step up")
    }

    /// Gives access to the fields that are not indexed. Use [`crate::Rollout::change_step`] for phase, fence and rank.
    ///
    /// # Panics
    /// If the step does not exist.
    pub(crate) fn step_mut(&mut self, id: RolloutId, node: NodeId) -> &mut Step {
        let is_task = self.state.tasks.contains_key(&id);
        let steps = if is_task { &mut self.task_mut(id).steps } else { &mut self.rollout_mut(id).steps };
        steps.get_mut(&node).expect("the caller looked the step up")
    }

    /// # Panics
    /// If the rollout does not exist.
    pub(in crate::apply) fn rollout_mut(&mut self, id: RolloutId) -> &mut Rollout {
        self.state.rollouts.get_mut(&id).expect("the caller looked the rollout up")
    }

    /// The policy of the rollout's group, or the default if the group does not exist.
    pub(crate) fn policy_of(&self, id: RolloutId) -> Arc<Policy> {
        let group = self.state.rollouts.get(&id).and_then(|rollout| self.state.groups.get(&rollout.group));
        group.map(|group| Arc::clone(&group.policy)).unwrap_or_default()
    }

    /// The current time minus `before`.
    pub(in crate::apply) fn ago(&self, before: Millis) -> Stamp {
        Stamp {
            cluster_time: rollcall_ident::ClusterTime(self.now.cluster_time.0.saturating_sub(before.0)),
            wall_time: rollcall_ident::WallTime(self.now.wall_time.0.saturating_sub(before.0)),
        }
    }
}
