//! The sort key of a rollout's queue.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, NodeName};

use crate::model::map::boxed_keys;

/// A step's place in the queue. The lowest goes first, and the fields compare in their order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Rank {
    /// Nodes that are held or out, can't be drained or await an admin's confirmation go last, so that they don't block the
    /// others.
    pub(crate) is_held: bool,
    /// Below level 7, false for the retry of a failed step, which then sorts before worse members and before replicas.
    /// Also false for the next try after a setback, which is then the first of those that go last.
    pub(crate) is_new: bool,
    /// The worst off go first.
    pub(crate) urgency: Urgency,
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

boxed_keys!(Rank);

/// How badly a member needs its step.
///
/// FORMAT: the first two variants have the bytes of the `bool` that earlier levels store here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Urgency {
    /// It is stopped, its own turn has broken it, or an operator has let it go or brought it in.
    /// Below level 7, any unhealthy member.
    Broken,
    Healthy,
    Critical,
    Warning,
    /// It is drained and owes this step. It needs no budget, and a broken member may need it for a majority.
    Returning,
}

impl Ord for Urgency {
    fn cmp(&self, other: &Self) -> Ordering {
        let position = |urgency: &Self| match urgency {
            Self::Returning => 0,
            Self::Broken => 1,
            Self::Critical => 2,
            Self::Warning => 3,
            Self::Healthy => 4,
        };
        position(self).cmp(&position(other))
    }
}

impl PartialOrd for Urgency {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Rank {
    /// Whether the step is behind all that could run now.
    pub(crate) fn goes_last(&self) -> bool {
        self.is_held
    }

    /// Whether the primaries with this urgency wait for the step.
    pub(crate) fn is_replica(&self, urgency: Urgency) -> bool {
        !self.is_held && self.urgency == urgency && !self.is_primary
    }

    /// The ranks of the replicas with this urgency that aren't held.
    pub(crate) fn of_replicas(is_new: bool, urgency: Urgency) -> Range<Self> {
        let first = Self { is_new, urgency, ..Self::lowest() };
        first.clone()..Self { is_primary: true, ..first }
    }

    fn lowest() -> Self {
        Self {
            is_held: false,
            is_new: false,
            urgency: Urgency::Returning,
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
