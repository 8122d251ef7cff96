//! The upgrade of a schedule. As in a patch that keeps going, trouble before a member's stop concerns that member alone.
//!
//! ```text
//! first in the queue ─a gate of its own is closed→ passed over ─it reports, or a delay ends→ at its place again
//! before B ─a failure, or no progress→ set back ─a delay→ queued last
//! queued or before B ─the time is over→ left for later
//! ```

use rollcall_ident::{NodeId, RolloutId, StableSort as _};

use crate::apply::Transition;
use crate::model::answer::{Cause, NameList, Reason, WaitingOn};
use crate::model::schedule::UpgradeTerms;
use crate::model::state::{AlarmKey, DeadlineKey, Phase, RolloutKind, RolloutStatus, SkipCause, StepFailure};
use crate::model::task::{PatchWait, Setback};
use crate::rules::budget::members::awaits_occurrence;
use crate::rules::concerns::notices::coded;
use crate::rules::unattended::leaving::mark_of_turn;
use crate::rules::unattended::passing_over::{
    delay_of_turn, has_waiting_work, last_setback, members_to_leave, own_obstacle,
};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::patch_terms::{delay_after, patience_after};

impl Transition<'_> {
    /// Runs for each member that has changed, in any rollout.
    pub(in crate::apply) fn follow_terms_of_member(&mut self, id: RolloutId, node: NodeId) {
        let rollout = self.state.rollouts.get(&id).filter(|rollout| {
            rollout.is_active() && (rollout.upgrade_terms.is_some() || rollout.kind == RolloutKind::CatchUp)
        });
        let member = rollout.and_then(|rollout| Candidate::new(self.state, rollout, node));
        let Some(member) = member.filter(|member| member.step.phase == Phase::Queued) else { return };
        if member.rollout.kind == RolloutKind::CatchUp {
            if !member.step.is_disturbed && awaits_occurrence(member.group, member.node, member.service) {
                let wait = PatchWait::Setback { node: member.node.name.clone(), why: Cause::CatchUpDeferred.into() };
                self.leave_member(id, node, WaitingOn::Patch(wait));
            }
        } else if member.upgrade_terms().is_some_and(|terms| terms.is_over) {
            let reason = last_setback(&member).unwrap_or(WaitingOn::Patch(PatchWait::OutOfTime));
            self.leave_member(id, node, reason);
        } else if member.step.machine().passed_over_for.is_some() {
            self.pass_over(id, node, None);
        }
    }

    /// Runs in each reconciliation of the group, after its lanes are sorted.
    pub(in crate::apply) fn follow_upgrade_terms(&mut self, id: RolloutId) {
        let rollout = self.state.rollouts.get(&id).filter(|rollout| rollout.is_moving() && rollout.ends_by_itself());
        let Some(group) = rollout.map(|rollout| rollout.group.clone()) else { return };
        self.in_flight(id).into_iter().for_each(|node| self.follow_slow_member(id, node));
        self.sort_lanes(&group);
        while let Some(first) = Candidate::first(self.state, &self.state.rollouts[&id])
            && first.step.machine().passed_over_for.is_none()
            && let Some(obstacle) = own_obstacle(&first)
        {
            // A change in another group or of the peers may free the member without touching it.
            let key = DeadlineKey::PassedOver(id);
            let due = self.clock() + patience_after(first.group.policy.progress_deadline, 0);
            let due = (first.rollout.queue.len() > 1).then(|| self.state.deadline(&key).unwrap_or(due));
            self.pass_over(id, first.node.id, Some(obstacle));
            self.state.deadlines.put(key, due);
            self.sort_lanes(&group);
            self.touch(&group);
        }
    }

    fn pass_over(&mut self, id: RolloutId, node: NodeId, obstacle: Option<WaitingOn>) {
        self.step_mut(id, node).machine_mut().passed_over_for = obstacle;
        self.rank_step(id, node);
        self.index_step(id, node);
    }

    /// Has the members that go last checked again, if `id` is the rollout of a group.
    pub(in crate::apply) fn touch_last_members(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let last = rollout.queue.iter().rev().take_while(|(rank, _)| rank.goes_last());
        self.touched_members.extend(last.map(|(_, node)| (rollout.group.clone(), *node)));
        self.touched.insert(rollout.group.clone());
    }

    fn uncommitted_member(&self, id: RolloutId, node: NodeId) -> Option<Candidate<'_>> {
        let rollout = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active())?;
        let member = Candidate::new(self.state, rollout, node)?;
        member.upgrade_terms().filter(|_| !member.step.phase.is_past_b()).and(Some(member))
    }

    /// Gives a turn without progress back. Each such turn doubles the limit, so that slow members finish in the end.
    fn follow_slow_member(&mut self, id: RolloutId, node: NodeId) {
        let Some(member) = self.uncommitted_member(id, node).filter(|member| member.step.turn.is_none()) else {
            return;
        };
        let doublings = member.upgrade_terms().map_or(0, |terms| terms.slow_turn_count);
        let limit = patience_after(member.group.policy.progress_deadline, doublings);
        let mark = mark_of_turn(self.state, node, &[]);
        let key = DeadlineKey::Patience(id, node);
        let is_unchanged = mark == member.step.machine().progress_mark;
        if is_unchanged && self.state.deadline(&key).is_some() {
            return;
        }
        if is_unchanged && has_waiting_work(&member) {
            let why = Cause::NoProgress { limit }.because(delay_of_turn(&member).causes());
            self.terms_mut(id).slow_turn_count += 1;
            self.set_member_back(id, node, why);
        } else {
            self.step_mut(id, node).machine_mut().progress_mark = mark;
            self.state.deadlines.set(key, self.clock() + limit);
        }
    }

    /// Sets the member back instead of failing its step, if the step has not stopped it. Returns whether it has done so.
    pub(in crate::apply) fn set_back_unharmed_member(
        &mut self,
        id: RolloutId,
        node: NodeId,
        failure: &StepFailure,
    ) -> bool {
        if self.uncommitted_member(id, node).is_none() {
            return false;
        }
        self.end_silences_of_node(node);
        self.enter(id, node, Phase::Failed);
        self.enter(id, node, Phase::Queued);
        let detail = coded(&failure.reason, &failure.detail, &failure.output);
        self.set_member_back(id, node, Cause::TryFailed.because(detail.causes()));
        true
    }

    /// The same for a member that has left before its drain.
    pub(in crate::apply) fn set_back_absent_member(&mut self, id: RolloutId, node: NodeId) -> bool {
        let is_undrained = self.uncommitted_member(id, node).is_some_and(|member| member.step.phase.is_before_a());
        if is_undrained {
            self.set_member_back(id, node, Cause::NodeAway.into());
        }
        is_undrained
    }

    fn set_member_back(&mut self, id: RolloutId, node: NodeId, why: Reason) {
        let count = self.step(id, node).setback_count() + 1;
        let setback = Setback { why, at: self.revision, count, slow_count: 0, is_delayed: true };
        self.step_mut(id, node).machine_mut().setback = Some(setback);
        let due = self.clock() + delay_after(self.policy_of(id).progress_deadline, count);
        self.state.deadlines.set(DeadlineKey::Patience(id, node), due);
        self.turn_back_if_uncommitted(id, node);
        self.touch_step(&self.names_of(id, node).0, node);
    }

    /// Handles the end of a member's delay, or of the patience with its turn.
    pub(in crate::apply) fn end_delay_of_member(&mut self, id: RolloutId, node: NodeId) {
        if self.state.step_in(id, node).is_some() {
            self.step_mut(id, node).machine_mut().setback.iter_mut().for_each(|setback| setback.is_delayed = false);
            self.touch_step(&self.names_of(id, node).0, node);
        }
    }

    /// Ends the upgrade's time. Turns past commit point B go on, and a pause or a rollback stays.
    pub(in crate::apply) fn leave_waiting_members(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active()) else { return };
        let group = rollout.group.clone();
        let members = members_to_leave(self.state, rollout);
        self.terms_mut(id).is_over = true;
        members.into_iter().for_each(|(node, reason)| self.leave_member(id, node, reason));
        for node in self.in_flight(id) {
            if let Some(delay) = self.uncommitted_member(id, node).map(|member| delay_of_turn(&member)) {
                self.set_member_back(id, node, Cause::TurnNotReady.because(delay.causes()));
            }
        }
        let rollout = self.rollout_mut(id);
        rollout.batch.awaits_promotion = false;
        if rollout.status == RolloutStatus::AwaitingPromotion {
            rollout.status = rollout.unpaused();
        } else if rollout.awaits_own_approval() {
            let why = self.conclude_upgrade(id).unwrap_or(Cause::TurnNotReady);
            self.end_rollout(id, RolloutStatus::Succeeded, why.into());
        }
        self.touch(&group);
    }

    fn leave_member(&mut self, id: RolloutId, node: NodeId, reason: WaitingOn) {
        if self.state.nodes[&node].out.is_some() {
            return self.skip_step(id, node, SkipCause::Out);
        }
        self.step_mut(id, node).machine_mut().left_for = Some(reason);
        self.rollout_mut(id).upgrade_terms.iter_mut().for_each(|terms| terms.left_count += 1);
        self.skip_step(id, node, SkipCause::LeftForLater);
    }

    /// Runs before a rollout succeeds. Returns the cause that names the members which it has left, if there are any.
    pub(in crate::apply) fn conclude_upgrade(&mut self, id: RolloutId) -> Option<Cause> {
        let rollout = Some(&self.state.rollouts[&id]).filter(|rollout| rollout.upgrade_terms.is_some())?;
        let left = rollout.steps.values().filter(|step| step.machine().left_for.is_some());
        let mut names: Vec<_> = left.map(|step| self.state.name_of(step.node)).collect();
        names.stable_sort();
        let are_all_skipped = rollout.steps.values().all(|step| step.phase == Phase::Skipped && !step.is_disturbed);
        self.terms_mut(id).has_changed_nothing =
            rollout.awaits_own_approval() || (are_all_skipped && !rollout.steps.is_empty());
        (!names.is_empty()).then(|| Cause::MachinesLeft { nodes: NameList::of(&names, names.len()) })
    }

    /// Clears the deadlines and the alarm of an upgrade that has ended.
    pub(in crate::apply) fn end_upgrade_terms(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.upgrade_terms.is_some()) else {
            return;
        };
        let of_members =
            rollout.steps.keys().chain(rollout.unchanged.keys()).map(|node| DeadlineKey::Patience(id, *node));
        for key in of_members.chain([DeadlineKey::Downloads(id), DeadlineKey::PassedOver(id)]) {
            self.state.deadlines.clear(&key);
        }
        self.state.alarms.clear(&AlarmKey::UpgradeTime(id));
        self.settle_dependencies(id);
    }

    /// # Panics
    /// If no schedule has started the rollout.
    pub(in crate::apply) fn terms_mut(&mut self, id: RolloutId) -> &mut UpgradeTerms {
        self.rollout_mut(id).upgrade_terms.as_mut().expect("a schedule has started it")
    }
}
