//! The sort key of the queues of waiting locks.

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, GroupName, NodeId};

use crate::model::disruption::Cost;

/// The place of a waiting lock.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct QueuePlace {
    pub queue: Queue,
    pub requested_at: ClusterTime,
    pub node: NodeId,
}

/// What the gates read of a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct Queue {
    /// The node's groups, and its cost in the budget of each.
    pub groups: Vec<(GroupName, Cost)>,
    /// Set if a gate may stop this node alone. Nodes with the same sets and failure domains share a digest of those here.
    pub only: Option<NodeId>,
}
