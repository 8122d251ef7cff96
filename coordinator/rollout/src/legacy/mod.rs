//! What exists only to apply earlier feature levels as the released versions do.
//!
//! In a cluster that began at today's level, a call into this module has no effect or is never reached.

mod digests;
mod disruptions;
mod lock_soak;
mod occurrences;
mod requests;
mod slow_members;
mod step_soak;
mod steps;
mod wording;

use bincode::{Decode, Encode};
use rollcall_ident::{Feature, NodeId, RolloutId};

pub(crate) use digests::reached_digest;
pub(crate) use disruptions::{cost, reboots, stored_scope};
pub(crate) use lock_soak::{LockSoak, lock_waits_for};
pub(crate) use occurrences::{has_trouble, names_no_obstacle, result_needs_person};
pub(crate) use requests::Requests;
pub(crate) use step_soak::StepSoak;
pub(crate) use steps::{forget_removed_steps, keep_removed_step, restore_step, scan_steps, sorts_by_bytes};
pub(crate) use wording::{stored_event, stored_reason, stored_rejection};

use crate::model::map::Map;
use crate::model::state::{Deletions, Node, Peer, State};
use crate::released::StepNotes;

/// State that only earlier levels fill.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Tables {
    pub requests: Requests,
    /// What remains of steps that their rollouts have dropped.
    pub removed_steps: Map<(RolloutId, NodeId), StepNotes>,
}

/// Converts the state for the level that it has just reached. Returns whether the peers' machines must be found again.
pub(crate) fn migrate(state: &mut State) -> bool {
    let level = state.feature_level;
    let begins = |feature: Feature| feature.level() == level;
    if begins(Feature::ExactRevisions) {
        state.deletions = Deletions::after(state.revision);
    }
    if begins(Feature::TimedOutcomes) {
        std::mem::take(&mut state.legacy.requests).move_into(&mut state.outcomes, state.now);
    }
    if begins(Feature::TaggedRecords) {
        state.legacy.removed_steps = Map::default();
    }
    if begins(Feature::PinnedDigests) {
        digests::pin_retained_digests(state);
    }
    begins(Feature::HashedMachineIds) || begins(Feature::ConfirmedHosts)
}

/// Level 1 compares machine ids as they are.
pub(crate) fn hosts(node: &Node, peer: &Peer) -> bool {
    peer.facts.as_ref().is_some_and(|facts| !facts.machine_id.is_empty() && facts.machine_id == node.machine_id)
}
