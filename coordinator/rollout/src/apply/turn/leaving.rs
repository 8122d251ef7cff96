//! Leaves the waiting machines for later, once the time of work that goes on past trouble is over.

use rollcall_ident::{NodeId, RolloutId, StableSort as _};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::{Cause, NameList, WaitingOn};
use crate::model::map::Map;
use crate::model::state::{DeadlineKey, Phase, SkipCause, Step};
use crate::model::task::{PatchTime, PatchWait, StepChange};
use crate::rules::unattended::leaving::steps_to_leave;
use crate::rules::unattended::passing_over::members_to_leave;
use crate::rules::unattended::slow_turn::UncommittedTurn;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Ends the work's time. Turns past commit point B go on, and a pause for damage or a rollback stays.
    pub(in crate::apply) fn leave_waiting_machines(&mut self, id: RolloutId) {
        let owner = self.owner_with(id);
        let waiting = match (self.state.tasks.get(&id), self.state.rollouts.get(&id)) {
            (Some(task), _) => steps_to_leave(self.state, task),
            (None, Some(upgrade)) if upgrade.is_active() => members_to_leave(self.state, upgrade),
            (None, _) => return,
        };
        match owner {
            Owner::Task(_) => self.task_mut(id).machines.time = PatchTime::Over,
            Owner::Rollout(_) | Owner::Lock => self.terms_mut(id).is_over = true,
        }
        waiting.into_iter().for_each(|(node, reason)| self.give_up_on_machine(id, node, reason));
        if !self.owner_follows(owner, TurnRule::EndsWithoutAgent) {
            // Each is left once its agent has turned back.
            for node in self.in_flight(id) {
                if let Some(member) = self.state.uncommitted_member(id, node) {
                    let delay = UncommittedTurn::Member(member).delay();
                    self.set_back(id, node, Cause::TurnNotReady.because(delay.causes()));
                }
            }
        }
        match owner {
            Owner::Task(_) => self.unpause_for_left_machines(id),
            Owner::Rollout(_) | Owner::Lock => self.end_waits_for_consent(id),
        }
    }

    /// Leaves a step that has no further try. One whose node is out is only skipped.
    pub(in crate::apply) fn give_up_on_machine(&mut self, id: RolloutId, node: NodeId, reason: WaitingOn) {
        let step = self.step(id, node);
        let is_out = self.state.nodes[&node].out.is_some() && !step.is_changed_by_patch();
        match self.owner_with(id) {
            Owner::Task(_) if step.is_changed_by_patch() && step.failures > 0 => {
                // Its damage is not repaired.
                self.fail_task_step(id, node, "retry_expired", Cause::TurnNotReady.into(), String::new());
            }
            Owner::Task(_) if is_out => self.skip_task_step(id, node, SkipCause::Out),
            Owner::Rollout(_) if is_out => self.skip_step(id, node, SkipCause::Out),
            Owner::Task(_) | Owner::Rollout(_) | Owner::Lock => self.leave_for_later(id, node, reason),
        }
    }

    pub(in crate::apply) fn leave_for_later(&mut self, id: RolloutId, node: NodeId, reason: WaitingOn) {
        self.step_mut(id, node).machine_mut().left_for = Some(reason.clone());
        if self.owner_with(id) == Owner::Rollout(id) {
            self.rollout_mut(id).upgrade_terms.iter_mut().for_each(|terms| terms.left_count += 1);
            return self.skip_step(id, node, SkipCause::LeftForLater);
        }
        let step = self.step_mut(id, node);
        step.skipped = Some(SkipCause::LeftForLater);
        let is_between_turns = step.is_between_turns();
        self.task_mut(id).machines.left_count += 1;
        if let Ok(member) = self.node_mut(node) {
            let left = member.left_by_patch.get_or_insert_default();
            left.rollout = id;
            if matches!(reason, WaitingOn::Patch(PatchWait::OutOfTime) | WaitingOn::PrimaryLast { .. }) {
                left.out_of_time_in.get_or_insert(id);
            }
        }
        self.emit_task_step(id, node, StepChange::Left(reason));
        self.end_task_turn(id, node, Phase::Skipped);
        if is_between_turns {
            self.include_in_unit_rounds(id, node);
        }
    }

    /// The machines of those steps that were left for later.
    pub(in crate::apply) fn names_left(&self, steps: &Map<NodeId, Step>) -> NameList {
        let left = steps.values().filter(|step| step.machine().left_for.is_some());
        let mut names: Vec<_> = left.map(|step| self.state.name_of(step.node)).collect();
        names.stable_sort();
        NameList::of(&names, names.len())
    }

    /// Clears the deadlines of work that has ended.
    pub(in crate::apply) fn clear_deadlines_of_terms(&mut self, id: RolloutId, nodes: Vec<NodeId>) {
        let of_work = [DeadlineKey::IdlePatch(id), DeadlineKey::Downloads(id), DeadlineKey::PassedOver(id)];
        for key in nodes.into_iter().map(|node| DeadlineKey::Patience(id, node)).chain(of_work) {
            self.state.deadlines.clear(&key);
        }
    }
}
