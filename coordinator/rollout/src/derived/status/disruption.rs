//! What agents are told about a disruption.

use rollcall_ident::{ClusterTime, Fence, GroupName, Millis, NodeId, Revision};

use crate::model::disruption::{Disruption, Soak, Stage};
use crate::model::state::{Node, State};
use crate::model::testing::planted::{Planted, is_planted};

/// The orders for the passive services of a disruption.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SequenceOrder {
    /// The grant, or zero if there are no such services.
    pub fence: Fence,
    /// One order for each.
    pub services: Box<[ServiceOrder]>,
}

/// The order for one passive service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceOrder {
    /// The service.
    pub group: GroupName,
    /// How far it may go. Never `Ended`.
    pub stage: Stage,
    /// The cluster does not wait for its `ready-to-update` or `drain`.
    pub skips_hook: bool,
    /// Requests a health check.
    pub confirm: Option<Revision>,
}

impl SequenceOrder {
    /// The orders of a node without a disruption. Only one that `node drain` has taken out has any.
    pub(crate) fn at_rest(node: &Node) -> Self {
        let Some(fence) = node.drained_under else { return Self::default() };
        let provisioned = node.services.iter().filter(|(_, service)| service.release.is_some());
        let stay_drained = |group: &GroupName| ServiceOrder {
            group: group.clone(),
            stage: Stage::Act,
            skips_hook: false,
            confirm: None,
        };
        Self { fence, services: provisioned.map(|(group, _)| stay_drained(group)).collect() }
    }
}

impl State {
    /// The elapsed and the required soak time of that service in the node's turn which has the most left.
    #[must_use]
    pub fn longest_soak(&self, node: NodeId, now: ClusterTime) -> Option<(Millis, Millis)> {
        let soaks = self.disruptions.get(&node)?.in_scope().filter_map(|(group, service)| {
            let needed = self.groups.get(group)?.policy.min_healthy_time;
            let soaked = match service.soak {
                Soak::NotNeeded => return None,
                Soak::NotBegun | Soak::FirstCheck(_) => Millis(0),
                Soak::Running(since) => now.since(since.cluster_time).min(needed),
                Soak::LastCheck(_) | Soak::Complete => needed,
            };
            Some((soaked, needed))
        });
        soaks.max_by_key(|(soaked, needed)| (needed.0 - soaked.0, *needed))
    }
}

impl Disruption {
    pub(crate) fn order(&self, state: &State, node: &Node) -> SequenceOrder {
        let skips_all =
            |id| state.step_in(id, node.id).is_some_and(|it| it.skips_hooks) || is_planted(Planted::VetoIgnored);
        let order_for = |group: &GroupName| {
            Some(ServiceOrder {
                stage: self.stage_of(node, group)?,
                group: group.clone(),
                skips_hook: self.timed_out.contains(group) || state.work_of(node.id).is_some_and(skips_all),
                confirm: self.check_request(group),
            })
        };
        let services: Box<[ServiceOrder]> = node.services.keys().filter_map(order_for).collect();
        SequenceOrder { fence: if services.is_empty() { Fence(0) } else { self.fence }, services }
    }
}
