//! The checks of a step's *neighbours*: the other services on its machine, which its packages or its command may break.
//!
//! Commit point B records those that are healthy. After the `undrain`, each must pass a soak without a
//! `min_healthy_time`. Nothing takes them down, so they use a budget only in a turn that uses every one.

use std::sync::Arc;

use rollcall_ident::{GroupName, Millis, NodeId, Revision, RolloutId};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::disruption::{Affected, Soak};
use crate::model::policy::Policy;
use crate::model::state::{Node, PackageChange};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::soak::Observation;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Records the step's plan and its healthy neighbours at commit point B.
    pub(super) fn commit_to_plan(&mut self, id: RolloutId, node: NodeId) {
        let Some(step) = Candidate::new(self.state, &self.state.rollouts[&id], node) else { return };
        let Some(plan) = step.reported_plan().cloned() else { return };
        let others = step.node.services.keys().filter(|group| **group != step.group.name);
        let healthy: Vec<GroupName> = others.filter(|group| self.is_healthy(step.node, group)).cloned().collect();
        self.disruption_mut(node).plan = Some(plan);
        if self.checks_neighbours(Owner::Rollout(id)) {
            self.step_mut(id, node).neighbours.extend(healthy.into_iter().map(|group| (group, Affected::default())));
        }
    }

    /// Records the neighbours of a task's step at commit point B, and the services in its scope. A retry checks those of
    /// earlier turns afresh, so that a service which one has broken is not forgotten.
    pub(super) fn note_neighbours_of_job(&mut self, id: RolloutId, node: NodeId) {
        let (scope, member) = (&self.state.disruptions[&node].scope, &self.state.nodes[&node]);
        let groups = member.services.keys().filter(|_| self.checks_neighbours(Owner::Task(id)));
        let checked: Vec<GroupName> =
            groups.filter(|group| self.is_healthy(member, group) || scope.contains(group)).cloned().collect();
        let step = self.step_mut(id, node);
        let earlier = std::mem::take(&mut step.neighbours).into_keys();
        step.neighbours = earlier.chain(checked).map(|group| (group, Affected::default())).collect();
    }

    fn checks_neighbours(&self, owner: Owner) -> bool {
        self.owner_follows(owner, TurnRule::ChecksNeighbours) && !is_planted(Planted::NeighboursUnchecked)
    }

    /// Stores a neighbour's answer to its request for a health check.
    pub(super) fn note_neighbour_check(&mut self, node: NodeId, group: &GroupName, confirmed: Revision) {
        if self.state.neighbour_request(node, group).is_some()
            && let Some(id) = self.state.work_of(node)
            && let Some(check) = self.step_mut(id, node).neighbours.get_mut(group)
        {
            check.confirmed = confirmed;
            self.verify(node);
        }
    }

    /// Advances the checks while all services in the scope are back, and resets them otherwise.
    pub(super) fn check_neighbours(&mut self, id: RolloutId, node: NodeId, is_back: bool) {
        let (open, member) = (&self.state.disruptions[&node], &self.state.nodes[&node]);
        let mut neighbours = self.step(id, node).neighbours.clone();
        neighbours.retain(|group, _| member.services.get(group).is_some_and(|service| service.release.is_some()));
        for (group, check) in &mut neighbours {
            let has_soaked = open.in_scope().any(|(soaked, _)| soaked == group);
            if is_back && !has_soaked {
                self.advance_check(member, group, check);
            } else {
                *check = Affected::default();
            }
        }
        if neighbours != self.step(id, node).neighbours {
            self.step_mut(id, node).neighbours = neighbours;
            self.touched.extend(self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()));
        }
    }

    fn advance_check(&self, node: &Node, group: &GroupName, check: &mut Affected) {
        if check.soak == Soak::NotNeeded {
            check.soak = Soak::NotBegun;
        }
        let seen = Observation {
            is_good: self.is_healthy(node, group),
            is_new_process: false,
            // An operator's override replaces the checks.
            confirmed: (node.runs_sequences && node.health_override.is_none()).then_some(check.confirmed),
            min_healthy_time: Millis(0),
            now: self.now,
            revision: self.revision,
        };
        check.observe(node.services[group].instance.as_ref(), &seen);
        let due = check.due.unwrap_or(self.clock() + self.policy_of_group(group).healthy_deadline);
        check.due = (!check.soak.has_passed()).then_some(due);
    }

    pub(super) fn note_neighbours_passed(&mut self, id: RolloutId, node: NodeId) {
        for name in std::mem::take(&mut self.step_mut(id, node).neighbours).keys() {
            self.state.groups.get_mut(name).into_iter().for_each(|it| it.broken_by_packages.put(node, None));
        }
    }

    /// Whether the step's own service has passed its soak, and that of `group` has become unhealthy with its packages.
    pub(super) fn has_broken_neighbour(&self, id: RolloutId, node: NodeId, group: &GroupName) -> bool {
        let own = &self.state.disruptions[&node].services[&self.state.rollouts[&id].group];
        self.step(id, node).neighbours.contains_key(group)
            && own.soak.has_passed()
            && !self.is_healthy(&self.state.nodes[&node], group)
    }

    pub(super) fn neighbour_problem(&self, id: RolloutId, member: &Node, group: &GroupName) -> Reason {
        let service = &member.services[group];
        let problem: Reason = if self.is_healthy(member, group) {
            Cause::CheckMissing.into()
        } else {
            Cause::Health { health: member.health_of(service) }.because(service.health_detail.causes())
        };
        let is_run = self.state.tasks.get(&id).is_some_and(|task| task.kind.is_run());
        let group = group.clone();
        let cause = if is_run { Cause::NeighbourBrokenByCommand { group } } else { Cause::NeighbourBroken { group } };
        cause.because(problem.causes())
    }

    /// Until the member is well again, a step with one of these changes needs room in its group's budget. The member may
    /// still count as healthy, because its check is slow or `failure_threshold` tolerates its failures.
    pub(super) fn note_breaking_changes(&mut self, node: NodeId, name: &GroupName, changes: Vec<PackageChange>) {
        let Some(group) = self.state.groups.get_mut(name) else { return };
        group.broken_by_packages.insert(node, changes);
        self.touch(name);
    }

    /// Whether the node's service of `group` is healthy by that group's `on_warning`.
    pub(super) fn is_healthy(&self, node: &Node, group: &GroupName) -> bool {
        node.health_of(&node.services[group]).is_good(self.policy_of_group(group).on_warning)
    }

    pub(super) fn policy_of_group(&self, name: &GroupName) -> Arc<Policy> {
        self.state.groups.get(name).map(|group| Arc::clone(&group.policy)).unwrap_or_default()
    }
}
