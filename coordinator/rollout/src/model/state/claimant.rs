//! An agent that came with the identity of a live node and another name: a copy of that node, or the node itself after a rename.

use rollcall_ident::{BootId, ClusterTime, NodeId, NodeName, Revision};

use super::State;

/// One refused name. Since feature level 9.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Claimant {
    pub name: NodeName,
    /// Where it last connected from.
    pub address: String,
    /// The revision of its first refusal.
    pub first_refusal: Revision,
    /// Its boot, if that and its locus were the node's own, as after a rename or in a copy of a running machine.
    pub shared_boot: Option<BootId>,
    /// The boot in which it was last refused.
    pub last_boot: Option<BootId>,
    /// The node has answered under its own name since the first refusal, so there are two machines.
    pub is_copy: bool,
    /// When it was last refused as a copy.
    pub refused_as_copy_at: Option<ClusterTime>,
}

impl State {
    /// The latest refusal of another name for this node, unless the node has answered since.
    #[must_use]
    pub fn unanswered_claim(&self, node: NodeId) -> Option<Revision> {
        let claimants = self.claimants.get(&node)?.iter();
        claimants.filter(|claimant| !claimant.is_copy).map(|claimant| claimant.first_refusal).max()
    }
}
