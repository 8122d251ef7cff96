//! What to do after all peers were reverted to an old copy of their disks.

use rollcall_ident::NodeName;

use crate::derived::advice::{Advice, AdviceList};
use crate::model::answer::WaitingOn;
use crate::model::state::State;

pub(crate) fn revert_advice() -> Advice {
    Advice::manual(
        "stop all peers, compare them with `sudo rollcall cluster recover --data-dir DIR`, recover the newest, and join the \
         others again; the recovered cluster continues above all lost revisions",
    )
}

/// The advice for a wait on agents that may ignore their orders, if it is one.
pub(super) fn ignored_order_advice(state: &State, on: &WaitingOn) -> Option<AdviceList> {
    let awaits_agents =
        matches!(on, WaitingOn::Prefetching { .. } | WaitingOn::Planning { .. } | WaitingOn::StepRuns { .. });
    let is_ahead = |name: &NodeName| state.node_named(name).is_some_and(|node| node.forgotten_revision.is_some());
    let condition = "if the peers were reverted to a VM snapshot, as the agents' revisions suggest,";
    (awaits_agents && on.nodes().iter().any(is_ahead)).then(|| revert_advice().when(condition).into())
}
