//! Machines that run the agent.

use std::collections::BTreeMap;

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, time, wall, zero_as_none};
use super::group::MemberView;
use super::out::OutView;
use super::patch::PendingView;
use super::updates::LastPatchView;

/// A node as the log knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeView {
    pub node_id: String,
    pub name: String,
    pub presence: String,
    pub presence_since_at: Option<String>,
    pub presence_since_at_cluster_ms: Option<u64>,
    /// The peer that hosts its session.
    pub host_peer_id: Option<String>,
    pub session_epoch: Option<u64>,
    pub address: Option<String>,
    pub boot_id: Option<String>,
    pub machine_id: Option<String>,
    pub agent_version: Option<String>,
    pub labels: BTreeMap<String, String>,
    pub highest_fence: Option<u64>,
    pub services: Vec<NodeServiceView>,
    /// The peers that run on its machine and go down with it.
    pub hosted_peer_ids: Vec<String>,
    /// The peer that ran on its machine until a removal or a recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_peer_id: Option<String>,
    /// Set while an operator holds the node.
    pub hold: Option<HoldView>,
    /// Set while an operator overrides the node's health.
    pub health_override: Option<HealthOverrideView>,
    /// Set while an operator has taken the node out.
    pub out: Option<OutView>,
    /// `node drain` has taken it out, and its services stay drained until it is brought in.
    pub drained: bool,
    /// Why it may serve all the same.
    pub drain_problem: Option<String>,
    /// It was brought in, and stays out until it has done the work that it has missed.
    pub returning: bool,
    /// A turn on it has not ended with verified and undrained services.
    pub disruption_open: bool,
    /// `None` unless its agent reports on system packages.
    pub pending: Option<PendingView>,
    pub last_patch: Option<LastPatchView>,
}

/// An operator's hold on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HoldView {
    pub by: String,
    pub reason: Option<String>,
    pub since_at: Option<String>,
    pub since_at_cluster_ms: Option<u64>,
    /// `None`: until it is released.
    pub until_at: Option<String>,
}

/// An operator's override of a node's health.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HealthOverrideView {
    /// `healthy` or `unhealthy`.
    pub health: String,
    pub by: String,
    pub reason: Option<String>,
    pub since_at: Option<String>,
    pub since_at_cluster_ms: Option<u64>,
}

/// One service on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeServiceView {
    pub group: String,
    pub member: Option<MemberView>,
    /// The agent's config names a group that does not exist.
    pub group_unknown: bool,
    pub similar_group: Option<String>,
    /// The service had to be killed in the node's latest step.
    pub service_killed: bool,
    /// The node is out and this member is unavailable, so it does not use the budgets.
    pub discounted: bool,
}

impl From<v1::Node> for NodeView {
    fn from(node: v1::Node) -> Self {
        Self {
            presence_since_at: wall(node.presence_since.as_ref()),
            presence_since_at_cluster_ms: cluster_ms(node.presence_since.as_ref()),
            pending: node.pending.map(|pending| PendingView::of(pending, node.presence != "present")),
            node_id: node.node_id,
            name: node.name,
            presence: node.presence,
            host_peer_id: zero_as_none(node.host_peer_id).map(|id| id.to_string()),
            session_epoch: zero_as_none(node.session_epoch),
            address: empty_as_none(node.address),
            boot_id: empty_as_none(node.boot_id),
            machine_id: empty_as_none(node.machine_id),
            agent_version: empty_as_none(node.agent_version),
            labels: node.labels.into_iter().collect(),
            highest_fence: zero_as_none(node.highest_fence),
            services: node
                .services
                .into_iter()
                .map(|service| NodeServiceView {
                    group: service.group,
                    member: service.member.map(MemberView::from),
                    group_unknown: service.group_unknown,
                    similar_group: empty_as_none(service.similar_group),
                    service_killed: service.service_killed,
                    discounted: service.discounted,
                })
                .collect(),
            lost_peer_id: (node.lost_peer_id != 0).then(|| node.lost_peer_id.to_string()),
            hosted_peer_ids: node.hosted_peer_ids.iter().map(ToString::to_string).collect(),
            hold: node.hold.map(HoldView::from),
            health_override: node.health_override.map(HealthOverrideView::from),
            out: node.out.map(OutView::from),
            drained: node.drained,
            drain_problem: empty_as_none(node.drain_problem),
            returning: node.returning,
            disruption_open: node.disruption_open,
            last_patch: node.last_patch.map(LastPatchView::from),
        }
    }
}

impl From<v1::Hold> for HoldView {
    fn from(hold: v1::Hold) -> Self {
        Self {
            since_at: wall(hold.since.as_ref()),
            since_at_cluster_ms: cluster_ms(hold.since.as_ref()),
            until_at: time(hold.until.as_ref()),
            by: hold.by,
            reason: empty_as_none(hold.reason),
        }
    }
}

impl From<v1::HealthOverride> for HealthOverrideView {
    fn from(health: v1::HealthOverride) -> Self {
        Self {
            since_at: wall(health.since.as_ref()),
            since_at_cluster_ms: cluster_ms(health.since.as_ref()),
            health: health.health,
            by: health.by,
            reason: empty_as_none(health.reason),
        }
    }
}
