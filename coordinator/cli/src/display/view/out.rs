//! Nodes that an operator has taken out.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, time, wall};
use super::node::NodeView;

/// Who took a node out, and until when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OutView {
    pub by: String,
    pub reason: Option<String>,
    pub since_at: Option<String>,
    pub since_at_cluster_ms: Option<u64>,
    /// `None`: until it is brought in.
    pub until_at: Option<String>,
    pub majority_waived: bool,
}

/// A member of a group whose node is out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OutMemberView {
    pub node_name: String,
    /// It is unavailable, and does not use the group's budgets.
    pub discounted: bool,
    #[serde(flatten)]
    pub out: OutView,
}

/// The result of `node out`.
#[derive(Debug, Serialize)]
pub struct TakenOutView {
    #[serde(flatten)]
    pub node: NodeView,
    /// What stays up without the node.
    pub remaining: Vec<RedundancyView>,
    /// The node's sets that `remaining` leaves out.
    pub more_sets: u32,
}

/// What stays up of a group, a set, a service's voters or the peers.
#[derive(Debug, Serialize)]
pub struct RedundancyView {
    /// `group`, `set`, `voters` or `peers`.
    pub kind: String,
    pub group: Option<String>,
    pub set: Option<String>,
    /// Counted with the node.
    pub members: u32,
    /// The others that are known to be healthy.
    pub up: u32,
    /// How many must stay up. 0 if the majority is waived.
    pub needed: u32,
}

impl From<v1::Out> for OutView {
    fn from(out: v1::Out) -> Self {
        Self {
            since_at: wall(out.since.as_ref()),
            since_at_cluster_ms: cluster_ms(out.since.as_ref()),
            until_at: time(out.until.as_ref()),
            by: out.by,
            reason: empty_as_none(out.reason),
            majority_waived: out.majority_waived,
        }
    }
}

impl OutMemberView {
    /// `None` unless the node is out.
    pub fn of(node: NodeView, group: &str) -> Option<Self> {
        let discounted = node.services.iter().any(|service| service.group == group && service.discounted);
        Some(Self { node_name: node.name, discounted, out: node.out? })
    }
}

impl From<v1::Redundancy> for RedundancyView {
    fn from(v1::Redundancy { kind, group, set, members, up, needed }: v1::Redundancy) -> Self {
        Self { kind, group: empty_as_none(group), set: empty_as_none(set), members, up, needed }
    }
}
