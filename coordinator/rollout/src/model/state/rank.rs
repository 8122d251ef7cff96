//! The sort key of a rollout's queue.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, NodeName};

/// A step's place in the queue. The lowest goes first, and the fields compare in their order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Rank {
    /// Nodes that are held, out or await an admin's confirmation go last, so that they don't block the others.
    pub(crate) is_held: bool,
    /// The step has no batch yet. Retries of failed steps go first.
    pub(crate) is_new: bool,
    /// The service is not broken. Broken ones are updated first.
    pub(crate) is_sound: bool,
    /// It is the primary.
    pub(crate) is_primary: bool,
    /// The leader runs on its machine.
    pub(crate) hosts_leader: bool,
    /// The policy's order.
    pub(crate) place: u64,
    /// The label's value. In natural order: the sort keys of that value and of the name. A failure domain must sort before
    /// the two fields above, so it is a prefix here, followed by their values.
    pub(crate) label: Arc<str>,
    pub(crate) name: NodeName,
    pub(crate) node: NodeId,
    /// The node has departed. This does not affect the order; it is cached here because every entry reads it.
    pub(crate) is_departed: bool,
}

impl Rank {
    /// Whether the step is behind all that could run now.
    pub(crate) fn goes_last(&self) -> bool {
        self.is_held
    }

    /// Whether primaries wait for the step.
    pub(crate) fn is_replica(&self) -> bool {
        !self.is_held && self.is_sound && !self.is_primary
    }

    /// Below all sound replicas that aren't held, of the first batch or a later one.
    pub(crate) fn before_replicas(is_new: bool) -> Self {
        Self { is_new, is_sound: true, ..Self::lowest() }
    }

    /// Below all sound primaries that aren't held, and above the replicas.
    pub(crate) fn before_primaries(is_new: bool) -> Self {
        Self { is_primary: true, ..Self::before_replicas(is_new) }
    }

    fn lowest() -> Self {
        Self {
            is_held: false,
            is_new: false,
            is_sound: false,
            is_primary: false,
            hosts_leader: false,
            place: 0,
            label: Arc::default(),
            name: "0".parse().expect("a well-formed name"),
            node: NodeId::default(),
            is_departed: false,
        }
    }
}
