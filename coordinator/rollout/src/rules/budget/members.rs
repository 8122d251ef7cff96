//! How a member counts in its group: as disrupted, broken, set aside, or as one of two primaries.

use rollcall_ident::{Feature, GroupName, Millis, NOT_CHECKED_YET, NodeId};

use crate::legacy;
use crate::model::answer::Cause;
use crate::model::disruption::Stage;
use crate::model::map::Map;
use crate::model::policy::{Policy, WarningPolicy};
use crate::model::state::{Group, Health, Node, Service, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::releases::downgrade;

impl State {
    /// The shortest value of `timeout` among the node's groups, or the default if it has none.
    pub(crate) fn shortest_timeout(&self, id: NodeId, timeout: fn(&Policy) -> Millis) -> Millis {
        let names = self.nodes.get(&id).into_iter().flat_map(|node| node.services.keys());
        let timeouts = names.filter_map(|name| self.groups.get(name)).map(|group| timeout(&group.policy));
        timeouts.min().unwrap_or_else(|| timeout(&Policy::default()))
    }

    /// Whether an open disruption counts the node's service of `group` as down.
    pub(crate) fn is_disrupted(&self, node: NodeId, group: &GroupName) -> bool {
        self.disruptions.get(&node).is_some_and(|open| open.covers(group) || legacy::reboots(self, node))
    }

    /// Whether the node is connected, and its service is unhealthy or can't be undrained.
    pub(crate) fn needs_repair(&self, group: &Group, node: &Node) -> bool {
        let affected = self.disruptions.get(&node.id).and_then(|open| open.services.get(&group.name));
        node.is_broken(&group.name, group.policy.on_warning)
            || (affected.is_some_and(|service| service.undrain_fails) && node.session().is_some())
    }

    /// Whether the node is out, and its member of `group` is unavailable or away without an open disruption. Such a
    /// member gets no step, and uses only the budgets that protect a majority.
    pub(crate) fn is_set_aside(&self, group: &Group, node: &Node) -> bool {
        node.out.is_some()
            && (node.session().is_none()
                || node.is_drained()
                || node.is_unavailable(&group.name, group.policy.on_warning))
            && !self.is_disrupted(node.id, &group.name)
            && !group.updated_while_out.contains_key(&node.id)
    }

    /// Whether the member's check fails or its agent is dead, and neither a turn nor `node out` explains that.
    ///
    /// A member that only warns still serves. A turn that takes too long pauses its rollout or makes its lock stuck.
    /// While its agent is briefly away or has no result yet, a member stays what it was.
    fn is_down_unplanned(&self, group: &GroupName, node: &Node, service: &Service) -> bool {
        if node.out.is_some() || service.release.is_none() {
            return false;
        }
        let turn = || self.disruptions.get(&node.id).filter(|open| open.stage != Stage::Ended);
        if node.is_departed() {
            return turn().is_none();
        }
        let was_down = || self.groups.get(group).is_some_and(|group| group.down.contains_key(&node.id));
        let is_down = if node.session().is_none() || node.awaits_first_check(service) {
            was_down()
        } else {
            node.is_broken(group, WarningPolicy::Pass)
        };
        is_down && !turn().is_some_and(|open| open.scope.contains(group))
    }

    /// The members whose check fails or whose agent is dead, except those that are out or in a turn.
    ///
    /// Below feature level 7, this reads every unavailable member.
    #[must_use]
    pub fn down_members(&self, group: &Group) -> Map<NodeId, ()> {
        if self.has(Feature::Concerns) {
            return group.down.clone();
        }
        let unavailable = group.unavailable.keys().filter_map(|id| self.nodes.get(id));
        let is_down = |node: &&Node| self.is_down_unplanned(&group.name, node, &node.services[&group.name]);
        unavailable.filter(is_down).map(|node| (node.id, ())).collect()
    }

    /// Whether the node has a turn that should end without an operator.
    #[must_use]
    pub fn has_running_turn(&self, id: NodeId) -> bool {
        self.disruptions.get(&id).is_some_and(|open| open.stage != Stage::Ended)
            && !self.held_lock(id).is_some_and(|lock| lock.is_overdue)
            && !self.nodes[&id].is_departed()
    }

    /// The members of `group` that say that they are the only primary of `cluster`.
    pub(crate) fn sole_primaries_of(&self, group: &GroupName, cluster: &str) -> impl Iterator<Item = NodeId> + use<'_> {
        let key = |node| (group.clone(), cluster.to_owned(), NodeId(node));
        self.sole_primaries.range(key([0; 16])..=key([u8::MAX; 16])).map(|((.., node), ())| *node)
    }

    /// Whether the member and another one are both primaries of one cluster.
    pub(crate) fn has_rival(&self, id: NodeId, group: &GroupName) -> bool {
        let cluster = &self.nodes[&id].services[group].facts.sole_primary_of;
        !cluster.is_empty() && self.sole_primaries_of(group, cluster).any(|other| other != id)
    }
}

impl Node {
    /// Whether the service's health is unknown only because its new process has had no check yet.
    pub(crate) fn awaits_first_check(&self, service: &Service) -> bool {
        self.health_of(service) == Health::Unknown
            && matches!(service.health_detail.causes(), [Cause::Text { text }] if text == NOT_CHECKED_YET)
    }
}

/// How well a provisioned member is, from best to worst. A member that runs may serve, whatever its check says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    Healthy,
    Warning,
    /// Its check fails, or has no result.
    Critical,
    /// It is stopped, has no session, or is held or drained.
    Down,
}

impl Condition {
    pub fn of(group: &Group, node: &Node) -> Self {
        let health = node.health_of(&node.services[&group.name]);
        if node.session().is_none() || node.hold.is_some() || node.is_drained() || node.is_down(&group.name) {
            Self::Down
        } else if health.is_good(group.policy.on_warning) && node.services[&group.name].missed_recheck.is_some() {
            Self::Critical
        } else if health.is_good(group.policy.on_warning) {
            Self::Healthy
        } else if health == Health::Warning {
            Self::Warning
        } else {
            Self::Critical
        }
    }
}

/// Which of a group's index sets contain a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct MemberSets {
    pub is_unavailable: bool,
    pub is_updater: bool,
    pub is_open: bool,
    pub is_disrupted: bool,
    pub is_worse_than_warning: bool,
    pub is_worse_than_critical: bool,
    pub is_down: bool,
    pub is_discounted: bool,
    pub is_guarded: bool,
    pub is_unprovisioned: bool,
    pub is_voter: bool,
    pub is_astray: bool,
    pub is_deferred: bool,
    pub is_not_serving: bool,
}

impl MemberSets {
    /// Computes the sets that `id` belongs in.
    pub fn of(state: &State, group: &Group, id: NodeId) -> Self {
        // A node is a member of each group that its agent declares.
        let node = state.nodes.get(&id).and_then(|node| Some((node, node.services.get(&group.name)?)));
        let Some((node, service)) = node else { return Self::default() };
        let is_taken_for_healthy =
            is_planted(Planted::UnknownIsHealthy) && (service.health == Health::Unknown || node.session().is_none());
        let is_unavailable = node.is_unavailable(&group.name, group.policy.on_warning) && !is_taken_for_healthy;
        let is_updater = state.step_of(id).is_some_and(|(own, _)| *own == group.name);
        let is_open = service.release.is_some() && state.is_disrupted(id, &group.name);
        // INVARIANT I-45: an open disruption counts whether or not its node is out.
        let is_set_aside = state.is_set_aside(group, node);
        let is_discounted = is_unavailable && is_set_aside;
        let is_disrupted = (is_unavailable && !is_discounted) || is_open;
        let is_worse_than = |condition: Condition| {
            is_disrupted && state.has(Feature::OrderedHealth) && (is_open || Condition::of(group, node) > condition)
        };
        let is_astray = node.session().is_some()
                && group.target.is_some()
                && service.release != group.target
                // A catch-up would skip it, and the next one would start at once.
                && (!is_set_aside || node.returns_for(&group.name))
                && !group.left_out.contains_key(&id)
                && !downgrade::is_kept(state, group, id, service);
        Self {
            is_unavailable,
            is_updater,
            is_open: is_open && state.has(Feature::Disruptions),
            is_disrupted,
            is_worse_than_warning: is_worse_than(Condition::Warning),
            is_worse_than_critical: is_worse_than(Condition::Critical),
            is_down: is_unavailable
                && state.has(Feature::Concerns)
                && state.is_down_unplanned(&group.name, node, service),
            is_discounted,
            is_guarded: is_discounted && node.out.as_ref().is_some_and(|out| !out.waives_majority),
            is_unprovisioned: service.release.is_none() && state.has(Feature::NodesOut),
            is_voter: service.release.is_some() && service.facts.is_voter(),
            is_not_serving: service.release.is_some()
                && !is_unavailable
                && !is_open
                && !service.facts.cannot_serve.is_empty(),
            is_astray,
            is_deferred: is_astray && awaits_occurrence(group, node, service),
        }
    }

    /// Reads the sets that currently contain `id`.
    pub fn indexed(group: &Group, id: NodeId) -> Self {
        Self {
            is_unavailable: group.unavailable.contains_key(&id),
            is_updater: group.updaters.contains_key(&id),
            is_open: group.open.contains_key(&id),
            is_disrupted: group.disrupted.contains_key(&id),
            is_worse_than_warning: group.worse_than_warning.contains_key(&id),
            is_worse_than_critical: group.worse_than_critical.contains_key(&id),
            is_down: group.down.contains_key(&id),
            is_discounted: group.discounted.contains_key(&id),
            is_guarded: group.guarded.contains_key(&id),
            is_unprovisioned: group.unprovisioned.contains_key(&id),
            is_voter: group.voters.contains_key(&id),
            is_not_serving: group.not_serving.contains_key(&id),
            is_astray: group.astray.contains_key(&id),
            is_deferred: group.deferred.contains_key(&id),
        }
    }
}

/// Whether the member's catch-up waits for a schedule. A rollback does not, and neither does a member that runs nothing yet.
pub(crate) fn awaits_occurrence(group: &Group, node: &Node, service: &Service) -> bool {
    let Some((from, target)) = service.release.as_ref().zip(group.target.as_ref()) else { return false };
    group.releases.get(target).is_some_and(|known| known.is_scheduled)
        && (service.instance.is_some() || !from.is_placeholder())
        && !downgrade::is_downgrade(group, from, target)
        && !node.returns_for(&group.name)
}

/// Any limited key can declare an empty group with any package, so such a group neither grants nor withholds a right.
pub(crate) fn has_say(group: &&Group) -> bool {
    !(group.has_limited_author && group.members.is_empty())
}
