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
    /// The first revision after the cluster's latest restore. The orders may not know a drain from before that.
    pub restored_at: Option<Revision>,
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
    /// The grant under which the cluster has recorded its drain, until the agent has reported the `undrain`. Otherwise zero.
    pub drained_under: Fence,
    /// It has become a primary since its drain, so its hooks must run whatever its health is.
    pub serves_again: bool,
}

impl SequenceOrder {
    pub(crate) fn of(state: &State, node: &Node) -> Self {
        let order = state.disruptions.get(&node.id).map_or_else(|| Self::at_rest(node), |open| open.order(state, node));
        Self { restored_at: state.restored_at(), ..order }
    }

    /// The orders of a node without a disruption. Only one that `node drain` has taken out has any.
    fn at_rest(node: &Node) -> Self {
        let Some(fence) = node.drained_under else { return Self::default() };
        let provisioned = node.services.iter().filter(|(_, service)| service.release.is_some());
        let stay_drained = |group: &GroupName| ServiceOrder {
            group: group.clone(),
            stage: Stage::Act,
            skips_hook: false,
            confirm: None,
            drained_under: fence,
            serves_again: false,
        };
        Self { fence, services: provisioned.map(|(group, _)| stay_drained(group)).collect(), restored_at: None }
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
    fn order(&self, state: &State, node: &Node) -> SequenceOrder {
        let skips_all =
            |id| state.step_in(id, node.id).is_some_and(|it| it.skips_hooks) || is_planted(Planted::VetoIgnored);
        let order_for = |group: &GroupName| {
            let affected =
                self.services.get(group).filter(|it| it.is_drained && !is_planted(Planted::DrainsUnrecorded));
            let is_promoted = node.drain.as_ref().is_some_and(|drain| drain.promoted.contains(group));
            Some(ServiceOrder {
                stage: self.stage_of(node, group)?,
                group: group.clone(),
                skips_hook: self.timed_out.contains(group) || state.work_of(node.id).is_some_and(skips_all),
                confirm: self.check_request(group),
                drained_under: node.drained_under.or(affected.map(|it| it.drained_under)).unwrap_or_default(),
                serves_again: is_promoted && node.is_drained() && node.services[group].primary,
            })
        };
        let services: Box<[ServiceOrder]> = node.services.keys().filter_map(order_for).collect();
        SequenceOrder { fence: if services.is_empty() { Fence(0) } else { self.fence }, services, restored_at: None }
    }
}
