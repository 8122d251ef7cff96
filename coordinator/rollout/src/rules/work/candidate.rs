//! A step together with the records that the rules read for it.

use std::sync::Arc;

use rollcall_ident::{Feature, GroupName, NodeId, NodeName};

use crate::model::disruption::{Cost, Scope, Stage};
use crate::model::placement::domain_of;
use crate::model::schedule::UpgradeTerms;
use crate::model::state::{
    Group, Node, PackagePlan, Prefetch, Rollout, RolloutKind, Service, State, Step, Urgency, Way,
};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::needed_units::{add_needing_groups, has_needs};

/// A step with everything that the gates read.
#[derive(Clone, Copy)]
pub(crate) struct Candidate<'a> {
    pub state: &'a State,
    pub group: &'a Group,
    pub rollout: &'a Rollout,
    pub step: &'a Step,
    pub node: &'a Node,
    pub service: &'a Service,
}

impl<'a> Candidate<'a> {
    /// The step of `node` in `rollout`, if the node is still a member.
    pub fn new(state: &'a State, rollout: &'a Rollout, node: NodeId) -> Option<Self> {
        Self::with_step(state, rollout, rollout.steps.get(&node)?)
    }

    /// Like `new`, for a step that the caller already has.
    pub fn with_step(state: &'a State, rollout: &'a Rollout, step: &'a Step) -> Option<Self> {
        let group = state.groups.get(&rollout.group)?;
        let node = state.nodes.get(&step.node)?;
        let service = node.services.get(&rollout.group)?;
        Some(Self { state, group, rollout, step, node, service })
    }

    /// The node's step in flight.
    pub fn in_flight(state: &'a State, node: NodeId) -> Option<Self> {
        Self::new(state, state.rollouts.get(&state.step_of(node)?.1)?, node)
    }

    /// The queued step whose turn it is.
    pub fn first(state: &'a State, rollout: &'a Rollout) -> Option<Self> {
        rollout.next_in_turn().and_then(|(_, node)| Self::new(state, rollout, *node))
    }

    /// The terms of a schedule's upgrade. They bind neither a rollback nor the retry of a step that has broken its member.
    pub fn upgrade_terms(&self) -> Option<&'a UpgradeTerms> {
        let is_bound = self.rollout.going_back.is_none() && !(self.step.is_disturbed && self.step.failures > 0);
        self.rollout.upgrade_terms.as_deref().filter(|_| is_bound)
    }

    /// Whether its health before the step says anything: it is connected, has a release, and is not drained.
    pub fn has_own_checks(&self) -> bool {
        self.node.session().is_some()
            && self.service.release.as_ref().is_some_and(|release| !release.is_placeholder())
            && !self.node.returns_for(&self.group.name)
    }

    /// Whether the service is broken. Such a step goes first.
    pub fn is_repair(&self) -> bool {
        self.state.needs_repair(self.group, self.node)
    }

    pub fn urgency(&self) -> Urgency {
        if self.node.returns_for(&self.group.name) {
            return Urgency::Returning;
        }
        if !self.is_repair() {
            return Urgency::Healthy;
        }
        match Cost::of(self.state, self.group, self.node) {
            Cost::Warning => Urgency::Warning,
            Cost::Critical => Urgency::Critical,
            Cost::Free | Cost::Healthy | Cost::Unhealthy | Cost::Repair | Cost::Unprovisioned => Urgency::Broken,
        }
    }

    /// Whether the member is under repair, so that its step waits.
    pub fn is_set_aside(&self) -> bool {
        self.state.is_set_aside(self.group, self.node) && !self.node.returns_for(&self.group.name)
    }

    /// Whether the current batch has room for the step, and is for its failure domain.
    pub fn fits_batch(&self) -> bool {
        let policy = &self.group.policy;
        let of_batch = self.rollout.batch_domain.as_deref();
        let is_its_domain = |domain: &str| domain == domain_of(policy, self.node).unwrap_or_default();
        self.rollout.batch.room > 0 && (!policy.batch_per_domain || of_batch.is_none_or(is_its_domain))
    }

    /// Whether the step may take over the open disruption of its node.
    pub fn may_take_over(&self) -> bool {
        let Some(open) = self.state.disruptions.get(&self.node.id) else { return false };
        let is_rollback = self.step.way == Way::Back || self.rollout.kind == RolloutKind::Rollback;
        // An older agent would undrain for the lock while it drains for the step.
        let ends_lock = || open.is_work_over() && self.node.runs_sequences && (is_rollback || self.is_repair());
        (open.stage == Stage::Ended || ends_lock()) && !is_planted(Planted::NoTakeOver)
    }

    /// Whether the step is known to reboot its machine: its release says so, or has asked for a reboot before.
    pub fn reboots(&self) -> bool {
        if self.rollout.kind.is_restart() {
            return self.rollout.kind == RolloutKind::Reboot;
        }
        let known = &self.state.rebooting_releases;
        !known.is_empty() && known.contains_key(&self.rollout.target_of(self.step).bare())
    }

    /// What the step takes down.
    pub fn scope(&self) -> Scope {
        if self.reboots() && !is_planted(Planted::RebootUnasked) { Scope::Machine } else { self.scope_without_reboot() }
    }

    /// Its own service, those that systemd stops with it, those that its packages affect, and those that need any of them.
    pub fn scope_without_reboot(&self) -> Scope {
        let dependents = self.service.facts.dependent_groups.iter().filter(|_| !is_planted(Planted::DependentsUnasked));
        let mut groups: Vec<GroupName> = std::iter::once(&self.group.name).chain(dependents).cloned().collect();
        for group in self.affected_groups() {
            if !groups.contains(group) {
                groups.push(group.clone());
            }
        }
        if has_needs(self.state, self.node) {
            let restarted = self.plan().map_or(&[][..], |plan| &plan.restarted_units);
            add_needing_groups(self.state, self.node, restarted, &mut groups);
        }
        Scope::Services(groups)
    }

    /// Whether the step may take down more than its own service.
    pub fn has_wide_scope(&self) -> bool {
        self.reboots()
            || !self.service.facts.dependent_groups.is_empty()
            || !self.affected_groups().is_empty()
            || has_needs(self.state, self.node)
    }

    /// Whether the step takes down the node's service of another `group`.
    pub fn takes_down(&self, group: &GroupName) -> bool {
        let is_named = || self.service.facts.dependent_groups.contains(group) || self.affected_groups().contains(group);
        let needs_it = || has_needs(self.state, self.node) && self.scope_without_reboot().contains(group);
        *group != self.group.name && (self.reboots() || is_named() || needs_it())
    }

    fn affected_groups(&self) -> &'a [GroupName] {
        self.plan().filter(|_| !is_planted(Planted::PlanIgnored)).map_or(&[], |plan| &plan.affected_groups)
    }

    /// What the step does to the machine's packages. From commit point B on, the agent's reports don't change it.
    pub fn plan(&self) -> Option<&'a Arc<PackagePlan>> {
        if self.step.phase.is_past_b() {
            return self.state.disruptions.get(&self.node.id)?.plan.as_ref();
        }
        self.reported_plan()
    }

    /// The plan that the node has last reported for this step.
    pub fn reported_plan(&self) -> Option<&'a Arc<PackagePlan>> {
        self.service.fetched.plan.as_ref().filter(|_| self.has_result() && self.state.has(Feature::PackagePlans))
    }

    /// Whether the node has reported a result of fetching the step's release for this rollout, also before an approval.
    pub fn has_result(&self) -> bool {
        self.service.fetched.rollout == Some(self.rollout.id)
            && self.service.prefetch.as_ref().is_some_and(|it| it.release == *self.rollout.target_of(self.step))
    }

    /// Whether the member takes the step's release without a turn, because that changes only its hooks.
    pub fn is_swap(&self) -> bool {
        self.service.fetched.is_swap && self.has_result()
    }

    /// Whether the step would take down another group's primary.
    pub(in crate::rules) fn takes_another_primary(&self) -> bool {
        self.has_wide_scope()
            && self.other_groups().any(|(group, service)| group.policy.primary_last && service.primary)
    }

    /// The other groups whose member the step takes down, with the node's service in each.
    pub fn other_groups(&self) -> impl Iterator<Item = (&'a Group, &'a Service)> {
        self.state.groups_of(self.node).filter(|(group, _)| self.takes_down(&group.name))
    }

    pub(in crate::rules) fn is_own_primary(&self) -> bool {
        self.group.policy.primary_last && self.service.primary
    }

    /// Whether the step must wait for the replicas that are as well off as its member. A rollback ignores roles and runs in reverse order.
    pub fn is_held_back_as_primary(&self) -> bool {
        // The replicas wait for the end of its turn.
        let blocks_replicas = || {
            let open = self.state.disruptions.get(&self.node.id).filter(|_| self.state.orders_retries_by_role());
            open.is_some_and(|open| open.has_disturbed(&self.group.name))
        };
        (self.is_own_primary() || self.takes_another_primary())
            && self.step.way == Way::Forward
            && self.urgency() != Urgency::Broken
            && !blocks_replicas()
    }

    /// The node's result of fetching the step's release. One for an earlier rollout, or from before the approval, is outdated.
    pub fn prefetch(&self) -> Option<&'a Prefetch> {
        let fetched = &self.service.fetched;
        let is_current = fetched.rollout.is_none_or(|id| id == self.rollout.id) && !fetched.is_before_approval;
        self.service.prefetch.as_ref().filter(|it| is_current && it.release == *self.rollout.target_of(self.step))
    }

    /// Whether the node has fetched the step's release.
    pub fn is_fetched(&self) -> bool {
        self.rollout.kind.is_restart() || self.prefetch().is_some_and(|fetched| fetched.outcome.is_ok())
    }

    pub(in crate::rules) fn name_of(&self, node: &NodeId) -> Option<&'a NodeName> {
        self.state.nodes.get(node).map(|node| &node.name)
    }
}

impl State {
    /// Whether the retry of a failed step goes first only among the members of its own health and role. It then needs a
    /// new place in a batch.
    pub(crate) fn orders_retries_by_role(&self) -> bool {
        self.has(Feature::OneQueue) && !is_planted(Planted::RetryBeforeReplicas)
    }
}
