//! The sort key of the queues of waiting locks.

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, GroupName, NodeId};

use crate::model::disruption::Cost;
use crate::model::map::boxed_keys;

/// The place of a waiting lock.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct QueuePlace {
    pub queue: Queue,
    pub requested_at: ClusterTime,
    pub node: NodeId,
}

boxed_keys!(QueuePlace);

/// What the gates read of a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct Queue {
    /// The node's groups, and its cost in the budget of each.
    pub groups: Vec<(GroupName, Cost)>,
    /// Set if a gate may stop this node alone. Nodes with the same sets and failure domains share a digest of those here.
    pub only: Option<NodeId>,
}

/// The place of a step or a lock among all that wait: repairs first, then steps, then locks, each by age.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub(crate) struct Seniority {
    /// It takes down no service that needs a repair.
    pub is_routine: bool,
    pub is_lock: bool,
    /// The id of a step's rollout, or the cluster time at which a lock began to wait.
    pub age: u64,
    pub node: NodeId,
}

impl QueuePlace {
    pub fn seniority(&self) -> Seniority {
        let is_routine = self.queue.groups.iter().all(|(_, cost)| matches!(cost, Cost::Healthy | Cost::Unprovisioned));
        Seniority { is_routine, is_lock: true, age: self.requested_at.0, node: self.node }
    }

    /// Its keys in [`State::locks_in_order`](super::State::locks_in_order).
    pub fn keys_in_order(&self) -> impl Iterator<Item = (GroupName, Seniority)> {
        self.queue.groups.iter().map(|(group, _)| (group.clone(), self.seniority()))
    }
}
