//! Failure handling and rollback. Updated members return to their earlier release in reverse order, through the same
//! gates.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::history::Event;
use crate::model::policy::FailureAction;
use crate::model::state::{
    AfterTurnBack, DeadlineKey, GoingBack, NEIGHBOUR_WAS_UNHEALTHY, PauseCause, Phase, Rollout, RolloutStatus,
    SkipCause, Step, StepFailure, StepSet, Way,
};
use crate::rules::blame::bad_way_back;
use crate::rules::gates::waiting::bad_members;
use crate::rules::schedule::way_back::goes_back_by_itself;

impl Transition<'_> {
    /// Starts the rollback of a rollout. It never moves forward again.
    ///
    /// # Errors
    /// The release forbids a rollback, and a node has passed commit point B.
    pub(in crate::apply) fn begin_rollback(&mut self, id: RolloutId, why: Reason) -> Result<(), Rejection> {
        let (now, revision, why) = (self.now, self.revision, self.stored(why));
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return Err(Rejection::UnknownRollout(id)) };
        assert!(rollout.is_active() && rollout.going_back.is_none(), "{id} is {} and can't go back", rollout.status);
        if !rollout.can_go_back() {
            return Err(Rejection::RollbackForbidden { release: rollout.target.clone(), rollout: id });
        }
        rollout.going_back = Some(GoingBack { at: now, why: why.clone() });
        // Only an operator's pause survives the start of a rollback.
        rollout.pause_causes.retain(|cause| *cause == PauseCause::Operator);
        rollout.pause_origins.clear();
        if rollout.pause_causes.is_empty() {
            rollout.status = RolloutStatus::RollingBack;
        }
        rollout.modified_revision = revision;
        rollout.progress_at = now;
        let group = rollout.group.clone();
        let nodes: Vec<NodeId> = rollout.steps.keys().copied().collect();
        self.state.deadlines.clear(&DeadlineKey::Delay(id));
        self.emit(Event::RollbackBegun { rollout: id, group: group.clone(), why });
        for node in nodes.iter().copied() {
            self.turn_back_if_uncommitted(id, node);
            self.end_obsolete_step(id, node);
            self.advance_resoaks(id, node);
        }
        nodes.iter().for_each(|node| self.reconcile_rollback_step(id, &group, *node));
        self.touch(&group);
        Ok(())
    }

    /// During a rollback, queues a step to the earlier release for a member that passed commit point B.
    pub(in crate::apply) fn reconcile_rollback_step(&mut self, id: RolloutId, name: &GroupName, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let Some(step) = rollout.steps.get(&node) else { return };
        let service = self.state.nodes.get(&node).and_then(|node| node.services.get(name));
        let release = service.and_then(|service| service.release.clone());
        let on_warning = self.policy_of(id).on_warning;
        let is_broken = self.state.nodes.get(&node).is_some_and(|node| node.is_broken(name, on_warning));
        let is_open = matches!(step.phase, Phase::Queued | Phase::Failed);
        match (step.way, step.phase) {
            // A skipped member still rolls back if the rollout has changed or broken it.
            (Way::Forward, Phase::Skipped) if !step.is_disturbed || (release == step.origin && !is_broken) => {}
            (Way::Forward, Phase::Queued | Phase::Failed | Phase::Succeeded | Phase::Skipped) => {
                let has_origin = step.origin.as_ref().is_some_and(|origin| *origin != rollout.target);
                if step.is_disturbed && has_origin {
                    self.queue_rollback_step(id, node);
                } else if is_open {
                    let cause = if step.is_disturbed { SkipCause::NothingBefore } else { SkipCause::NotBegun };
                    self.skip_step(id, node, cause);
                }
            }
            (Way::Back, Phase::Succeeded) if release != step.origin => self.queue_rollback_step(id, node),
            (Way::Back, Phase::Succeeded) if is_broken && !step.is_swap => self.handle_unhealthy_member(id, node),
            _ => {}
        }
    }

    pub(in crate::apply) fn queue_rollback_step(&mut self, id: RolloutId, node: NodeId) {
        let Some(earlier) = self.state.rollouts.get(&id).and_then(|rollout| rollout.steps.get(&node)) else { return };
        let back = Step {
            way: Way::Back,
            attempt: earlier.attempt,
            fence: earlier.fence,
            origin: earlier.origin.clone(),
            is_disturbed: true,
            failure: earlier.failure.clone(),
            history: earlier.history.clone(),
            ..Step::queued(node, Some(self.state.rollouts[&id].target.clone()), self.now)
        };
        self.put_queued(id, back);
    }

    /// Ends a step past commit point B whose rollout was superseded or rolls back.
    ///
    /// Before the start, the agent turns back at the next phase boundary. A process that is starting may start. A
    /// verification ends at once if the node is connected.
    pub(crate) fn end_obsolete_step(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let (reason, detail) = if rollout.going_back.is_some() {
            ("turned_back", Cause::CancelledByRollback.into())
        } else {
            ("superseded", Cause::CancelledByNewRollout.into())
        };
        let reason = reason.to_owned();
        let step = self.step(id, node);
        let is_verified = step.is_soaked && step.awaited_neighbour().is_none();
        match step.phase {
            Phase::Stopping | Phase::Installing | Phase::Rebooting => {
                self.turn(id, node, AfterTurnBack::Fail { reason, detail })
            }
            // INVARIANT I-07: a node that is away keeps its token. The step ends when the node returns.
            Phase::Verifying if !self.is_connected(node) => {}
            // An agent that was told to finish must first report that its last hook has ended.
            Phase::Verifying if !is_verified && (!step.is_finishing || step.timings.is_some()) => {
                self.fail_step_for(id, node, &reason, detail);
            }
            _ => {}
        }
    }

    /// Whether the step's rollout was superseded, or rolls back while the step leads forward. A step of a restart
    /// always runs to its end, which brings its service back soonest.
    pub(crate) fn is_obsolete(&self, id: RolloutId, node: NodeId) -> bool {
        self.state.rollouts.get(&id).filter(|rollout| !rollout.kind.is_restart()).is_some_and(|rollout| {
            let leads_forward = || rollout.steps.get(&node).is_some_and(|step| step.way == Way::Forward);
            rollout.status == RolloutStatus::Superseded || (rollout.going_back.is_some() && leads_forward())
        })
    }

    /// Applies the policy's `failure_action`.
    pub(in crate::apply) fn apply_failure_action(&mut self, id: RolloutId, cause: PauseCause, why: Reason) {
        self.suspect_upgraded_versions(id, &why);
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active()) else { return };
        if rollout.going_back.is_some() {
            return self.add_pause_cause(id, PauseCause::RollbackFailed);
        }
        let by_itself = goes_back_by_itself(self.state, rollout, cause);
        match if by_itself { FailureAction::Rollback } else { self.policy_of(id).failure_action } {
            FailureAction::Pause => self.add_pause_cause(id, cause),
            FailureAction::Rollback if rollout.kind.is_restart() => self.add_pause_cause(id, cause),
            FailureAction::Rollback => {
                // If a rollback is impossible, the rollout pauses for an operator.
                let has_way_back = rollout.can_go_back()
                    && StepSet::WithoutOrigin.members(self.state, rollout).is_empty()
                    && bad_way_back(self.state, rollout).is_none();
                if !has_way_back {
                    return self.add_pause_cause(id, cause);
                }
                let is_release_at_fault = cause != PauseCause::StepFailed || self.has_failed_by_release(rollout);
                let ban = self.ban_on_target(id, why.clone()).filter(|_| is_release_at_fault);
                if rollout.upgrade_terms.is_some() && self.state.has(Feature::OneWayBack) {
                    let failure = rollout.failed.keys().find_map(|node| rollout.steps[node].failure.as_ref());
                    self.terms_mut(id).went_back_for = Some(failure.map_or(&why, |it| &it.detail).clone());
                }
                self.begin_rollback(id, why).expect("it can go back");
                self.impose_ban(id, ban);
            }
            FailureAction::Continue if self.exceeds_failure_ratio(rollout) => {
                self.add_pause_cause(id, PauseCause::FailureRatio)
            }
            FailureAction::Continue => {}
        }
    }

    /// Whether too many steps have failed, or updated members have become unhealthy.
    pub(in crate::apply) fn exceeds_failure_ratio(&self, rollout: &Rollout) -> bool {
        let bad = rollout.tally.of(Phase::Failed) + bad_members(self.state, rollout.id).len();
        self.policy_of(rollout.id).max_failure_ratio.is_exceeded_by(bad, rollout.steps.len() + rollout.unchanged.len())
    }

    /// After a failed installation, the agent starts the earlier release again. An automatic rollback can't know yet whether
    /// that member stays broken.
    fn has_failed_by_release(&self, rollout: &Rollout) -> bool {
        rollout.failed.keys().any(|node| self.blames_release(rollout.steps[node].failure.as_ref()))
            && (!self.records_culprits() || self.ban_before_rollback(rollout.id).is_some())
    }

    /// Whether a failure counts against the release: it was started and did not become healthy.
    pub(in crate::apply) fn blames_release(&self, failure: Option<&StepFailure>) -> bool {
        let was_started = |failure: &StepFailure| matches!(failure.phase, Phase::Starting | Phase::Verifying);
        let failure = failure.filter(|failure| failure.reason != NEIGHBOUR_WAS_UNHEALTHY);
        failure.is_some_and(|failure| !self.state.has(Feature::QuarantineOnlyStarted) || was_started(failure))
    }
}
