//! Operator commands for a rollout. A test generates the tables in `docs/internals/state-machines.md` from these rules.
//!
//! A rollout is paused while it has at least one [`PauseCause`]. `rollout pause` arrives as [`RolloutVerb::Pause`], and
//! `pause_by_operator` calls `add_pause_cause`, as every automatic pause does. `remove_pause_causes` resumes the
//! rollout when it removes the last cause.

use rollcall_ident::{Feature, NodeId, RolloutId, WallTime};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply, Time};
use crate::model::history::Event;
use crate::model::log::RolloutVerb;
use crate::model::policy::Mode;
use crate::model::state::{
    AfterTurnBack, AlarmKey, DeadlineKey, EndRequest, Node, OfGroup, PauseCause, PausedBy, Phase, Rollout, RolloutOf,
    RolloutStatus, SkipCause, Step,
};
use crate::rules::gates::waiting::bad_members;
use crate::rules::work::candidate::Candidate;

/// Describes the rollout's state if the command would not change it.
fn already_done<Of: RolloutOf>(verb: &RolloutVerb, rollout: &Rollout<Of>) -> Option<Cause> {
    use RolloutStatus::{AwaitingPromotion, Denied, RolledBack, RollingBack, Running, Stopped};
    let (id, status, is_active) = (rollout.id, rollout.status, rollout.is_active());
    let (is_so, cause) = match verb {
        RolloutVerb::Approve => {
            let is_approved = rollout.approved_by.is_some() && rollout.awaited_groups.is_empty();
            (is_active && is_approved, Cause::Approved { rollout: id })
        }
        RolloutVerb::Deny => (status == Denied, Cause::RolloutIs { rollout: id, status }),
        RolloutVerb::Resume { until: None } => {
            (matches!(status, Running | AwaitingPromotion | RollingBack), Cause::NotPaused { rollout: id })
        }
        RolloutVerb::Stop => (status == Stopped, Cause::RolloutIs { rollout: id, status }),
        RolloutVerb::Abort if is_active => (rollout.going_back.is_some(), Cause::RollingBack { rollout: id }),
        RolloutVerb::Abort => (status == RolledBack, Cause::RolledBack { rollout: id }),
        // These commands detect a no-op themselves.
        RolloutVerb::Pause { .. }
        | RolloutVerb::Resume { until: Some(_) }
        | RolloutVerb::Promote { .. }
        | RolloutVerb::Next
        | RolloutVerb::Retry { .. }
        | RolloutVerb::Skip { .. }
        | RolloutVerb::PassAlert { .. }
        | RolloutVerb::RetryPast { .. } => return None,
    };
    is_so.then_some(cause)
}

/// Checks that the rollout's status allows the command. The error says what to do instead.
fn check_allowed<Of: RolloutOf>(verb: &RolloutVerb, rollout: &Rollout<Of>) -> Result<(), Reason> {
    use RolloutStatus::{AwaitingApproval, AwaitingPromotion, Paused, RollingBack, Running};
    let id = rollout.id;
    let is_allowed = match verb {
        RolloutVerb::Approve | RolloutVerb::Deny => rollout.status == AwaitingApproval,
        RolloutVerb::Pause { .. } => !rollout.awaits_own_approval(),
        RolloutVerb::Resume { .. } => rollout.status == Paused,
        RolloutVerb::Promote { full } => rollout.status == AwaitingPromotion || (*full && rollout.status == Running),
        RolloutVerb::Next => matches!(rollout.status, Running | AwaitingPromotion | RollingBack),
        RolloutVerb::Retry { .. } | RolloutVerb::Skip { .. } | RolloutVerb::RetryPast { .. } => {
            !rollout.awaits_own_approval()
        }
        RolloutVerb::Stop | RolloutVerb::Abort | RolloutVerb::PassAlert { .. } => true,
    };
    if is_allowed {
        return Ok(());
    }
    Err(match (verb, rollout.status) {
        (RolloutVerb::Approve | RolloutVerb::Deny, _) if rollout.awaited_groups.is_empty() => {
            Cause::NoApprovalNeeded { rollout: id }.into()
        }
        (_, AwaitingApproval) => Cause::ApproveFirst { rollout: id }.into(),
        (RolloutVerb::Promote { full: false }, Running) => Cause::NoBatchWaits.into(),
        (_, Paused) => Cause::ResumeFirst { rollout: id }.into(),
        (RolloutVerb::Resume { .. }, _) => Cause::NothingToResume { rollout: id }.into(),
        _ => Cause::SeeExplain { rollout: id }.into(),
    })
}

impl Transition<'_> {
    /// Checks that the rollout is as the caller expects, and that its status allows the command.
    pub(in crate::apply) fn check_steering<Of: RolloutOf>(
        &self,
        id: RolloutId,
        verb: &RolloutVerb,
    ) -> Result<(), Rejection> {
        let rollout = Of::table(self.state).get(&id).ok_or(Rejection::UnknownRollout(id))?;
        self.expect_unchanged_since(rollout.modified_revision)?;
        if let Some(cause) = already_done(verb, rollout) {
            return Err(Rejection::AlreadySo(cause.into()));
        }
        if !rollout.is_active() {
            return Err(Rejection::RolloutEnded { rollout: id, status: rollout.status });
        }
        check_allowed(verb, rollout).map_err(|instead| self.not_in_this_state(id, verb, instead))
    }

    pub(in crate::apply) fn steer(&mut self, id: RolloutId, verb: &RolloutVerb) -> Result<Reply, Rejection> {
        self.check_steering::<OfGroup>(id, verb)?;
        let awaits_own_approval = self.state.rollouts[&id].awaits_own_approval();
        self.record_verb::<OfGroup>(id, verb);
        match verb {
            RolloutVerb::Approve => self.approve(id)?,
            RolloutVerb::Deny => self.deny(id, self.with_reason(Cause::Denied)),
            RolloutVerb::Pause { until } => self.pause_by_operator::<OfGroup>(id, *until)?,
            RolloutVerb::Resume { until } => self.resume(id, *until)?,
            RolloutVerb::Promote { full } => self.promote_batch(id, *full),
            RolloutVerb::Next => self.allow_next(id)?,
            RolloutVerb::Retry { node } => self.retry_steps(id, *node)?,
            RolloutVerb::Skip { node } => self.skip_by_operator(id, *node)?,
            RolloutVerb::RetryPast { node, skips_hooks, kills } => self.retry_past(id, *node, *skips_hooks, *kills)?,
            RolloutVerb::PassAlert { name } => self.pass_alert(id, name)?,
            RolloutVerb::Stop => self.end_rollout(id, RolloutStatus::Stopped, self.with_reason(Cause::Stopped)),
            RolloutVerb::Abort if awaits_own_approval => {
                self.end_rollout(id, RolloutStatus::Denied, self.with_reason(Cause::Aborted));
            }
            RolloutVerb::Abort if self.is_restart(id) => {
                self.end_rollout(id, RolloutStatus::Stopped, self.with_reason(Cause::Aborted));
            }
            RolloutVerb::Abort => self.abort(id)?,
        }
        if let Some(rollout) = self.state.rollouts.get_mut(&id) {
            rollout.modified_revision = self.revision;
            let group = rollout.group.clone();
            self.touch(&group);
            if matches!(verb, RolloutVerb::Retry { .. } | RolloutVerb::RetryPast { .. }) {
                self.add_starter(&group);
            }
        }
        Ok(Reply::Done)
    }

    /// Records who has given the command, and why.
    pub(in crate::apply) fn record_verb<Of: RolloutOf>(&mut self, id: RolloutId, verb: &RolloutVerb) {
        let (by, reason) = (self.actor.clone(), self.reason.map(str::to_owned));
        let request = EndRequest { verb: verb.clone(), by, at: self.now, reason };
        let has_decisions = self.state.has(Feature::Decisions);
        let records_end = matches!(verb, RolloutVerb::Deny | RolloutVerb::Stop | RolloutVerb::Abort)
            && self.state.has(Feature::RecordedOperators);
        let Some(rollout) = Of::table_mut(self.state).get_mut(&id) else { return };
        if has_decisions {
            rollout.note_decision(request.clone());
        }
        if records_end {
            rollout.end_request = Some(request);
        }
    }

    /// Appends the operator's reason to `cause`.
    pub(in crate::apply) fn with_reason(&self, cause: Cause) -> Reason {
        cause.because(self.reason.map(|text| Cause::Text { text: text.to_owned() }).as_slice())
    }

    pub(in crate::apply) fn not_in_this_state(&self, id: RolloutId, verb: &RolloutVerb, instead: Reason) -> Rejection {
        let status = self.state.status_of(id).unwrap_or(RolloutStatus::Stopped);
        Rejection::NotInThisState { rollout: id, status, verb: verb.name().to_owned(), instead }
    }

    pub(in crate::apply) fn pause_by_operator<Of: RolloutOf>(
        &mut self,
        id: RolloutId,
        until: Option<WallTime>,
    ) -> Result<(), Rejection> {
        self.expect_future("until", until)?;
        let key = AlarmKey::ResumeRollout(id);
        let is_paused =
            Of::table(self.state).get(&id).is_some_and(|it| it.pause_causes.contains(&PauseCause::Operator));
        if is_paused && self.state.alarms.get(&key) == until {
            return Err(Rejection::AlreadySo(Cause::RolloutIs { rollout: id, status: RolloutStatus::Paused }.into()));
        }
        self.state.alarms.put(key, until);
        self.state.alarms.clear(&AlarmKey::PauseRollout(id));
        let paused_by = PausedBy { by: self.actor.clone(), at: self.now, reason: self.reason.map(str::to_owned) };
        if let Some(rollout) = Of::table_mut(self.state).get_mut(&id) {
            rollout.paused_by = Some(paused_by);
            // A pause with a new end time gets a new event.
            rollout.pause_causes.remove(&PauseCause::Operator);
        }
        self.add_pause_cause(id, PauseCause::Operator);
        Ok(())
    }

    pub(in crate::apply) fn expect_future(&self, field: &str, at: Option<WallTime>) -> Result<(), Rejection> {
        match at.filter(|at| *at <= self.now.wall_time) {
            Some(at) => {
                let (at, now) = (Time(at), Time(self.now.wall_time));
                let problem = Cause::InThePast { at, now }.into();
                Err(Rejection::InvalidTime { field: field.to_owned(), problem })
            }
            None => Ok(()),
        }
    }

    /// Pauses an active rollout for `cause`.
    ///
    /// INVARIANT I-08: from this entry on, no step begins or passes a commit point.
    pub(in crate::apply) fn add_pause_cause(&mut self, id: RolloutId, cause: PauseCause) {
        if self.state.tasks.contains_key(&id) {
            return self.pause_task(id, cause);
        }
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        if !rollout.add_pause_cause(cause, self.revision) {
            return;
        }
        let group = rollout.group.clone();
        self.note_pause_origin::<OfGroup>(id, cause);
        self.emit(Event::RolloutPaused { rollout: id, group: group.clone(), cause });
        self.touch(&group);
        self.turn_back_uncommitted(id);
        if cause != PauseCause::Operator {
            self.end_silences_of_rollout(id);
        }
    }

    fn resume(&mut self, id: RolloutId, until: Option<WallTime>) -> Result<(), Rejection> {
        self.expect_future("until", until)?;
        self.expect_pause_causes_resolved(id)?;
        self.state.alarms.put(AlarmKey::PauseRollout(id), until);
        let rollout = self.rollout_mut(id);
        rollout.accepts_no_way_back |= rollout.pause_causes.contains(&PauseCause::NoWayBack);
        self.remove_pause_causes(id, |_| true);
        Ok(())
    }

    /// Rejects the command if a pause cause is still unresolved.
    fn expect_pause_causes_resolved(&self, id: RolloutId) -> Result<(), Rejection> {
        let rollout = self.state.rollouts.get(&id).ok_or(Rejection::UnknownRollout(id))?;
        let mut causes = rollout.pause_causes.iter();
        let holds =
            causes.find_map(|cause| self.unresolved_pause_cause(rollout, *cause).map(|instead| (*cause, instead)));
        match holds {
            Some((cause, instead)) => Err(Rejection::CauseHolds { rollout: id, cause, instead }),
            None => Ok(()),
        }
    }

    /// Returns advice if the pause cause is unresolved, and `None` if it is resolved.
    fn unresolved_pause_cause(&self, rollout: &Rollout, cause: PauseCause) -> Option<Reason> {
        let id = rollout.id;
        match cause {
            PauseCause::Operator | PauseCause::ProgressDeadline | PauseCause::ServiceKilled => None,
            // Only tasks have it.
            PauseCause::StarterRemoved => None,
            // Only `resume` accepts it. After any other command, the gate pauses the rollout again.
            PauseCause::NoWayBack => None,
            PauseCause::AlertFiring => self.unresolved_alert(rollout),
            PauseCause::StepFailed | PauseCause::RollbackFailed => {
                (rollout.tally.of(Phase::Failed) > 0).then(|| Cause::RetryOrSkip { rollout: id }.into())
            }
            PauseCause::MemberUnhealthy => {
                let bad = bad_members(self.state, id);
                let name = bad.first().map(|(node, ())| self.state.name_of(*node))?;
                Some(Cause::RepairMember { node: name }.into())
            }
            PauseCause::FailureRatio => {
                self.exceeds_failure_ratio(rollout).then(|| Cause::RetryOrSkip { rollout: id }.into())
            }
            PauseCause::NodeAway => {
                let first = Candidate::first(self.state, rollout);
                let first = first.filter(|first| !first.is_set_aside()).map(|first| first.node);
                // An expired `reboot_timeout` does not fire again, so the node must be dealt with now.
                let is_overdue = |node: &&Node| {
                    let key = DeadlineKey::RebootTimeout(id, node.id);
                    node.session().is_none() && self.state.deadlines.get(&key).is_none()
                };
                let mut in_flight = rollout.in_flight.values().filter_map(|node| self.state.nodes.get(node));
                let away = in_flight.find(is_overdue).or(first.filter(|first| first.is_departed()))?;
                let name = &away.name;
                Some(Cause::BringNodeBack { rollout: id, node: name.clone() }.into())
            }
        }
    }

    /// Removes the matching pause causes, and resumes the rollout if none remains.
    pub(in crate::apply) fn remove_pause_causes(&mut self, id: RolloutId, gone: impl Fn(PauseCause) -> bool) {
        if self.state.tasks.contains_key(&id) {
            return self.unpause_task(id, gone);
        }
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        let (has_resumed, group) = (rollout.remove_pause_causes(gone, self.now, self.revision), rollout.group.clone());
        self.touch(&group);
        if has_resumed {
            self.state.alarms.clear(&AlarmKey::ResumeRollout(id));
            self.emit(Event::RolloutResumed { rollout: id, group });
        }
    }

    /// Removes one pause cause, if the rollout has it and it is resolved.
    pub(in crate::apply) fn end_pause_if_resolved(&mut self, id: RolloutId, cause: PauseCause) {
        let rollout = &self.state.rollouts[&id];
        if rollout.pause_causes.contains(&cause) && self.unresolved_pause_cause(rollout, cause).is_none() {
            self.remove_pause_causes(id, |it| it == cause);
        }
    }

    /// Removes the pause causes that are resolved. An operator's pause stays.
    pub(in crate::apply) fn remove_resolved_pause_causes(&mut self, id: RolloutId) {
        let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) else { return };
        self.sort_lanes(&group);
        let rollout = &self.state.rollouts[&id];
        let resolved: Vec<PauseCause> = rollout
            .pause_causes
            .iter()
            .copied()
            .filter(|cause| *cause != PauseCause::Operator && self.unresolved_pause_cause(rollout, *cause).is_none())
            .collect();
        self.remove_pause_causes(id, |cause| resolved.contains(&cause));
    }

    fn promote_batch(&mut self, id: RolloutId, full: bool) {
        let now = self.now;
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        rollout.batch.awaits_promotion = false;
        rollout.batch.is_promoted_in_full |= full;
        rollout.status = rollout.unpaused();
        rollout.progress_at = now;
        let (group, batch) = (rollout.group.clone(), rollout.batch.number);
        self.emit(Event::BatchPromoted { rollout: id, group, batch });
    }

    /// Permits one step in manual mode. Also promotes the batch if it awaits promotion.
    fn allow_next(&mut self, id: RolloutId) -> Result<(), Rejection> {
        let is_manual = self.policy_of(id).mode == Mode::Manual;
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return Err(Rejection::UnknownRollout(id)) };
        if !is_manual {
            return Err(Rejection::NotManual { group: rollout.group.clone() });
        }
        if rollout.permits > 0 {
            return Err(Rejection::AlreadySo(Cause::NextAllowed { rollout: id }.into()));
        }
        rollout.permits = 1;
        let awaits_promotion = rollout.batch.awaits_promotion;
        let group = rollout.group.clone();
        self.emit(Event::NextAllowed { rollout: id, group });
        if awaits_promotion {
            self.promote_batch(id, false);
        }
        Ok(())
    }

    fn retry_steps(&mut self, id: RolloutId, node: Option<NodeId>) -> Result<(), Rejection> {
        let Some(rollout) = self.state.rollouts.get(&id) else { return Err(Rejection::UnknownRollout(id)) };
        if let Some(node) = node.filter(|node| !rollout.steps.contains_key(node)) {
            return Err(Rejection::NoSuchStep { node, rollout: id });
        }
        let failed: Vec<NodeId> =
            rollout.failed.keys().copied().filter(|failed| node.is_none_or(|node| node == *failed)).collect();
        if failed.is_empty() {
            // Without a failed step, `retry` resumes the rollout, unless an operator paused it.
            let causes = &rollout.pause_causes;
            let would_resume = !causes.is_empty() && !causes.contains(&PauseCause::Operator);
            let is_over = |node| rollout.steps.get(&node).is_some_and(|step| step.phase.is_settled());
            if !would_resume || node.is_some_and(is_over) {
                let instead = Cause::NoFailedStep.into();
                return Err(self.not_in_this_state(id, &RolloutVerb::Retry { node }, instead));
            }
            self.expect_pause_causes_resolved(id)?;
        }
        for node in &failed {
            self.enter(id, *node, Phase::Queued);
        }
        self.remove_resolved_pause_causes(id);
        Ok(())
    }

    /// Handles `retry --skip-drain` and `retry --kill`: unblocks steps in flight and retries failed ones.
    fn retry_past(
        &mut self,
        id: RolloutId,
        node: Option<NodeId>,
        skips_hooks: bool,
        kills: bool,
    ) -> Result<(), Rejection> {
        let killed = if kills { self.ask_for_kill(id, node) } else { 0 };
        let Some(rollout) = self.state.rollouts.get(&id) else { return Err(Rejection::UnknownRollout(id)) };
        let chosen = node.or_else(|| rollout.next_in_turn().map(|(_, first)| *first));
        let cannot_drain = |step: &Step| {
            chosen == Some(step.node)
                && Candidate::with_step(self.state, rollout, step).is_some_and(|it| it.needs_skip_drain())
        };
        let waits = |step: &&Step| match step.phase {
            Phase::Preparing | Phase::Draining | Phase::Failed => true,
            Phase::Queued => cannot_drain(step),
            _ => false,
        };
        let held_up: Vec<NodeId> = rollout
            .steps
            .values()
            .filter(|step| skips_hooks && node.is_none_or(|node| node == step.node))
            .filter(waits)
            .map(|step| step.node)
            .collect();
        held_up.iter().for_each(|node| self.skip_hooks_of(id, *node));
        let has_failed = held_up.iter().any(|node| self.step(id, *node).phase == Phase::Failed);
        match (has_failed, killed + held_up.len()) {
            (true, _) => self.retry_steps(id, node),
            (false, 0) => {
                let instead = Cause::NoBlockedStep.into();
                Err(self.not_in_this_state(id, &RolloutVerb::RetryPast { node, skips_hooks, kills }, instead))
            }
            (false, _) => Ok(()),
        }
    }

    fn skip_by_operator(&mut self, id: RolloutId, node: NodeId) -> Result<(), Rejection> {
        let rollout = self.state.rollouts.get(&id).ok_or(Rejection::UnknownRollout(id))?;
        let step = rollout.steps.get(&node).ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        let (phase, name) = (step.phase, self.state.name_of(node));
        let is_away = self.state.nodes.get(&node).is_none_or(|node| node.session().is_none());
        match phase {
            Phase::Succeeded | Phase::Skipped => {
                return Err(Rejection::AlreadySo(Cause::StepEnded { node: name, phase }.into()));
            }
            Phase::Draining if !is_away => match step.turn {
                Some(AfterTurnBack::Skip) => {
                    return Err(Rejection::AlreadySo(Cause::BeingSkipped { node: name }.into()));
                }
                Some(AfterTurnBack::Fail { .. }) => return Err(Rejection::StepNotSkippable { node: name, phase }),
                Some(AfterTurnBack::GiveBack) | None => self.turn(id, node, AfterTurnBack::Skip),
            },
            phase if phase.is_past_b() && !is_away => return Err(Rejection::StepNotSkippable { node: name, phase }),
            _ => self.skip_step(id, node, SkipCause::Operator),
        }
        self.remove_resolved_pause_causes(id);
        Ok(())
    }

    fn abort(&mut self, id: RolloutId) -> Result<(), Rejection> {
        let Some(rollout) = self.state.rollouts.get(&id) else { return Err(Rejection::UnknownRollout(id)) };
        let ban = if self.records_culprits() {
            self.ban_before_rollback(id)
        } else if rollout.steps.values().any(|step| self.blames_release(step.failure.as_ref())) {
            self.ban_on_target(id, Cause::AbortedAfterFailure { rollout: id }.into())
        } else {
            None
        };
        self.begin_rollback(id, self.with_reason(Cause::Aborted))?;
        self.remove_pause_causes(id, |_| true);
        self.impose_ban(id, ban);
        Ok(())
    }
}
