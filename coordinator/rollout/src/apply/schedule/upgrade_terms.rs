//! What only the upgrade of a schedule decides. `apply/turn` sets its members back, and leaves them for later.
//!
//! A rollout has one order, so the upgrade passes over a first member that can't take its turn:
//!
//! ```text
//! first in the queue ─a gate of its own is closed→ passed over ─it reports, or a delay ends→ at its place again
//! ```

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, WaitingOn};
use crate::model::schedule::UpgradeTerms;
use crate::model::state::{AlarmKey, DeadlineKey, Phase, RolloutKind, RolloutStatus};
use crate::model::task::PatchWait;
use crate::rules::budget::members::awaits_occurrence;
use crate::rules::unattended::passing_over::{last_setback, own_obstacle};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::patch_terms::patience_after;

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
                self.give_up_on_machine(id, node, WaitingOn::Patch(wait));
            }
        } else if member.upgrade_terms().is_some_and(|terms| terms.is_over) {
            let reason = last_setback(&member).unwrap_or(WaitingOn::Patch(PatchWait::OutOfTime));
            self.give_up_on_machine(id, node, reason);
        } else if member.step.machine().passed_over_for.is_some() {
            self.pass_over(id, node, None);
        }
    }

    /// Runs in each reconciliation of the group, after its lanes are sorted.
    pub(in crate::apply) fn follow_upgrade_terms(&mut self, id: RolloutId) {
        let rollout = self.state.rollouts.get(&id).filter(|rollout| rollout.is_moving() && rollout.ends_by_itself());
        let Some(group) = rollout.map(|rollout| rollout.group.clone()) else { return };
        self.in_flight(id).into_iter().for_each(|node| self.follow_slow_turn(id, node));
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

    /// Ends the wait for a promotion or an approval, once the upgrade's time is over.
    pub(in crate::apply) fn end_waits_for_consent(&mut self, id: RolloutId) {
        let group = self.state.rollouts[&id].group.clone();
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

    /// Runs before a rollout succeeds. Returns the cause that names the members which it has left, if there are any.
    pub(in crate::apply) fn conclude_upgrade(&mut self, id: RolloutId) -> Option<Cause> {
        let rollout = Some(&self.state.rollouts[&id]).filter(|rollout| rollout.upgrade_terms.is_some())?;
        let nodes = self.names_left(&rollout.steps);
        let are_all_skipped = rollout.steps.values().all(|step| step.phase == Phase::Skipped && !step.is_disturbed);
        self.terms_mut(id).has_changed_nothing =
            rollout.awaits_own_approval() || (are_all_skipped && !rollout.steps.is_empty());
        (!nodes.named().is_empty()).then_some(Cause::MachinesLeft { nodes })
    }

    /// Clears the deadlines and the alarm of an upgrade that has ended.
    pub(in crate::apply) fn end_upgrade_terms(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.upgrade_terms.is_some()) else {
            return;
        };
        self.clear_deadlines_of_terms(id, rollout.steps.keys().chain(rollout.unchanged.keys()).copied().collect());
        self.state.alarms.clear(&AlarmKey::UpgradeTime(id));
    }

    /// # Panics
    /// If no schedule has started the rollout.
    pub(crate) fn terms_mut(&mut self, id: RolloutId) -> &mut UpgradeTerms {
        self.rollout_mut(id).upgrade_terms.as_mut().expect("a schedule has started it")
    }
}
