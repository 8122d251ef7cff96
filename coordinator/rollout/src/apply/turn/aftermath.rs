//! A member that breaks after its turn, while its rollout or task is still active. `rules/work/aftermath.rs` judges it.
//!
//! INVARIANT I-61: such a member stops the rest of the work, and nothing succeeds while other work has it down.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::history::Event;
use crate::model::policy::FailureAction;
use crate::model::state::{PauseCause, Phase, RolloutStatus};
use crate::model::task::{Harm, StepChange};
use crate::rules::concerns::notices::{health_detail, service_detail};
use crate::rules::work::aftermath::{Aftermath, machine_gone_bad, worst_service};
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Records the services that a task's turn has found well. A rollout watches only the service of its own group.
    pub(super) fn note_verified_services(&mut self, owner: Owner, node: NodeId) {
        let Owner::Task(id) = owner else { return };
        if self.owner_follows(owner, TurnRule::WatchesFinishedMembers) {
            let soaked = self.state.disruptions[&node].in_scope().map(|(group, _)| group);
            let step = self.step(id, node);
            let verified: BTreeSet<GroupName> =
                soaked.chain(step.neighbours.keys()).chain(&step.machine().verified).cloned().collect();
            self.step_mut(id, node).machine_mut().verified = verified.into_iter().collect();
        }
    }

    /// A task does not watch a machine during a turn, and no change of the machine need follow the end of that turn.
    pub(in crate::apply) fn note_if_unwell_after_turn(&mut self, id: RolloutId, node: NodeId) {
        let is_unfinished =
            self.state.has(Feature::DamageBetweenTurns) && self.step(id, node).phase != Phase::Succeeded;
        let machine = self.state.nodes.get(&node).filter(|_| is_unfinished);
        if machine.is_some_and(|it| worst_service(self.state, &self.state.tasks[&id], it).is_some()) {
            self.unwell_after_turn.insert(node);
        }
    }

    /// Looks at the task's finished machines that have changed or were not well, and pauses it if one needs a repair.
    pub(in crate::apply) fn watch_finished_machines(&mut self, id: RolloutId, changed: &BTreeSet<NodeId>) {
        let task = &self.state.tasks[&id];
        if !task.is_active() || (task.tally.of(Phase::Succeeded) == 0 && !task.ends_by_itself()) {
            return;
        }
        // BOUND: without this pause, all that are not well are in turns, which the budgets limit.
        let is_noted = task.pause_causes.contains(&PauseCause::MemberUnhealthy);
        let earlier = task.machines.unwell.keys().take_while(|_| !is_noted);
        let is_unwell =
            |node: &NodeId| self.state.nodes.get(node).is_some_and(|it| worst_service(self.state, task, it).is_some());
        let is_outdated = |node: &&NodeId| is_unwell(node) != task.machines.unwell.contains_key(node);
        let outdated: BTreeSet<NodeId> = changed.iter().chain(earlier).filter(is_outdated).copied().collect();
        for &node in &outdated {
            let unwell = &mut self.task_mut(id).machines.unwell;
            unwell.put(node, (!unwell.contains_key(&node)).then_some(()));
        }
        if !is_noted && let Some((node, group)) = machine_gone_bad(self.state, &self.state.tasks[&id]) {
            self.fail_finished_member(id, node.id, &group.clone(), health_detail(self.state, group, node.id));
        }
        // The pause names one machine, but each broken one may have got other versions.
        for node in outdated {
            let worst =
                self.state.nodes.get(&node).and_then(|it| worst_service(self.state, &self.state.tasks[&id], it));
            if let Some((_, group)) = worst.filter(|(aftermath, _)| aftermath.needs_repair()) {
                self.suspect_versions_of(id, node, &service_detail(self.state, group, node), Harm::OfPackages);
            }
        }
    }

    /// Stops a rollout or task because of a member that it has finished with.
    pub(super) fn fail_finished_member(&mut self, id: RolloutId, node: NodeId, group: &GroupName, health: Reason) {
        let Some(task) = self.state.tasks.get(&id) else { return self.fail_updated_member(id, node, health) };
        let detail = Cause::OfGroup { group: group.clone() }.because(health.causes());
        if !task.pause_causes.contains(&PauseCause::MemberUnhealthy) {
            self.emit_task_step(id, node, StepChange::WentBad(detail.clone()));
            self.pause_task(id, PauseCause::MemberUnhealthy);
        }
        self.suspect_versions_of(id, node, &detail, Harm::OfPackages);
    }

    /// Notes whether an updated member is down because of other work. That lasts until it is well again.
    pub(in crate::apply) fn note_other_work(&mut self, id: RolloutId, name: &GroupName, node: NodeId) {
        if !self.owner_follows(Owner::Rollout(id), TurnRule::AwaitsOtherWork) {
            return;
        }
        let step = self.step(id, node);
        let member = &self.state.nodes[&node];
        let is_down = match Aftermath::of(self.state, &self.state.groups[name], member) {
            Aftermath::InOtherTurn | Aftermath::LeftDown => true,
            Aftermath::Broken => step.is_down_by_other_work,
            Aftermath::Well => step.is_down_by_other_work && member.session().is_none(),
        };
        if is_down != step.is_down_by_other_work {
            self.step_mut(id, node).is_down_by_other_work = is_down;
        }
    }

    /// Fails an updated member that became unhealthy, unless it soaks again after a planned stop.
    pub(in crate::apply) fn handle_unhealthy_member(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.resoaks.contains_key(&(id, node)) {
            self.fail_updated_member(id, node, self.health_detail(id, node));
        }
    }

    /// Treats the member as a failure of the rollout. If other work is the cause, or the node is away, the rollout only
    /// pauses, and the release is not blamed.
    fn fail_updated_member(&mut self, id: RolloutId, node: NodeId, health: Reason) {
        if !self.state.disruptions.contains_key(&node) {
            self.end_silences_of_node(node);
        }
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let (status, is_noted) = (rollout.status, rollout.pause_causes.contains(&PauseCause::MemberUnhealthy));
        let is_tolerated = self.policy_of(id).failure_action == FailureAction::Continue
            && rollout.going_back.is_none()
            && !self.exceeds_failure_ratio(rollout);
        let is_out = self.state.groups[&rollout.group].discounted.contains_key(&node);
        if is_noted || is_tolerated || is_out || rollout.awaits_own_approval() {
            return;
        }
        let group = rollout.group.clone();
        let is_by_other_work = self.step(id, node).is_down_by_other_work;
        let is_left_down =
            || Aftermath::of(self.state, &self.state.groups[&group], &self.state.nodes[&node]) == Aftermath::LeftDown;
        let is_in_other_turn = self.state.is_disrupted(node, &group) && !self.state.disruptions[&node].updates(&group);
        if is_in_other_turn && !(is_by_other_work && is_left_down()) {
            // The member is checked again when the disruption ends.
            return;
        }
        let detail = if is_by_other_work { Cause::DownByOtherWork.because(health.causes()) } else { health };
        let name = self.state.name_of(node);
        let why = Cause::MemberUnhealthy { node: name.clone() }.because(detail.causes());
        self.emit(Event::MemberWentBad { rollout: id, group, node, name, detail });
        if status == RolloutStatus::Paused || is_by_other_work || !self.is_connected(node) {
            self.add_pause_cause(id, PauseCause::MemberUnhealthy);
        } else {
            self.apply_failure_action(id, PauseCause::MemberUnhealthy, why);
        }
    }
}
