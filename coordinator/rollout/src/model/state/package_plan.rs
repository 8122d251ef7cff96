//! What installing a release's system packages does to a machine, and a rollout's index of these plans.

use std::ops::Bound::{Excluded, Included, Unbounded};

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeId};

use crate::model::map::Map;

/// One member's plan. It has at least one change.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PackagePlan {
    /// The first changes, those of the release's own packages first.
    pub changes: Vec<PackageChange>,
    /// The number of further changes.
    pub more_change_count: u32,
    /// The other running units that the installation restarts.
    pub restarted_units: Vec<String>,
    /// The node's other groups that go down with the step. They include `moved_groups`.
    pub affected_groups: Vec<GroupName>,
    /// The node's other groups whose own packages change their version.
    pub moved_groups: Vec<GroupName>,
    /// The other running units that keep the old files until their next start.
    pub stale_units: Vec<String>,
    /// The first changed packages that a person holds. Since feature level 9.
    pub held: Vec<String>,
}

/// One package of a [`PackagePlan`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct PackageChange {
    /// Its name.
    pub name: String,
    /// The installed version, unless the package is new.
    pub from: Option<String>,
    /// The new version, unless the package is removed.
    pub to: Option<String>,
}

/// What a plan does to another group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Effect {
    Affects,
    Moves,
}

/// What a [`PlanIndex`] knows of one queued step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum IndexedPlan {
    None,
    /// The approvers wait for the node's first result.
    Awaited,
    Known(Vec<(Effect, GroupName)>),
}

/// The plans of a rollout's queued steps, so that its gates scan no members.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct PlanIndex {
    by_node: Map<NodeId, Vec<(Effect, GroupName)>>,
    by_group: Map<(GroupName, Effect, NodeId), ()>,
    awaited: Map<NodeId, ()>,
}

const FIRST_NODE: NodeId = NodeId([0; 16]);
const LAST_NODE: NodeId = NodeId([u8::MAX; 16]);

impl PlanIndex {
    pub fn of(&self, node: NodeId) -> IndexedPlan {
        match self.by_node.get(&node) {
            Some(effects) => IndexedPlan::Known(effects.clone()),
            None if self.awaited.contains_key(&node) => IndexedPlan::Awaited,
            None => IndexedPlan::None,
        }
    }

    pub fn has_plan_of(&self, node: NodeId) -> bool {
        self.by_node.contains_key(&node)
    }

    pub fn put(&mut self, node: NodeId, plan: IndexedPlan) {
        for (effect, group) in self.by_node.remove(&node).unwrap_or_default() {
            self.by_group.remove(&(group, effect, node));
        }
        self.awaited.put(node, (plan == IndexedPlan::Awaited).then_some(()));
        if let IndexedPlan::Known(effects) = plan {
            effects.iter().for_each(|(effect, group)| self.by_group.insert((group.clone(), *effect, node), ()));
            self.by_node.insert(node, effects);
        }
    }

    /// Each group on which a plan has this effect, with one of its nodes. The cost grows with the number of groups.
    pub fn groups(&self, effect: Effect) -> impl Iterator<Item = (&GroupName, NodeId)> {
        let first = self.by_group.first().map(|(key, ())| key);
        let keys = std::iter::successors(first, |(group, effect, _)| {
            let last_alike = (group.clone(), *effect, LAST_NODE);
            self.by_group.range((Excluded(last_alike), Unbounded)).next().map(|(key, ())| key)
        });
        keys.filter(move |key| key.1 == effect).map(|(group, _, node)| (group, *node))
    }

    pub fn moves(&self, group: &GroupName) -> bool {
        let key = |node| Included((group.clone(), Effect::Moves, node));
        self.by_group.range((key(FIRST_NODE), key(LAST_NODE))).next().is_some()
    }

    /// Whether there is a plan, and no result is awaited.
    pub fn is_complete(&self) -> bool {
        !self.by_node.is_empty() && self.awaited.is_empty()
    }

    pub fn stop_awaiting(&mut self) {
        self.awaited = Map::default();
    }
}

impl PackageChange {
    /// The package's name with and without its architecture.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        [self.name.as_str()].into_iter().chain(self.name.split_once(':').map(|(name, _)| name))
    }
}
