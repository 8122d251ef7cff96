//! The queues of waiting locks.
//!
//! Nodes for which the gates must give the same answer share a queue. The planner checks only the first of each, so a
//! whole fleet can ask at once, and no lock waits behind one that is blocked for another reason.

use std::ops::Bound;

use bincode::Kind;
use rollcall_ident::{ClusterTime, Feature, NodeId, StableSort as _};

use crate::model::disruption::Cost;
use crate::model::placement::SetReport;
use crate::model::placement::shared_domain_of;
use crate::model::state::{DeadlineKey, Lock, LockPhase, Node, Queue, QueuePlace, Service, State};
use crate::rules::cluster::quorum;
use crate::rules::gates::hooks::lacks_hooks;

impl QueuePlace {
    /// The place that a lock should have now, if it can be granted at all.
    pub fn of(state: &State, node: &Node, lock: &Lock) -> Option<Self> {
        let has_yielded = state.deadline(&DeadlineKey::LockTimeout(node.id)).is_some();
        if lock.phase != LockPhase::Waiting || has_yielded || !node.has_capable_agent() {
            return None;
        }
        let groups = state.groups_of(node).map(|(group, _)| (group.name.clone(), Cost::of(state, group, node)));
        let has_unreadable_sets = |service: &Service| matches!(service.facts.sets, SetReport::Unreadable(_));
        let is_special = (node.services.is_empty() && !state.has(Feature::Disruptions))
            || node.hold.is_some()
            || node.out.is_some()
            || node.is_claim_unconfirmed
            || node.services.values().any(|service| service.facts.is_voter() || !service.facts.cannot_drain.is_empty())
            || (state.has(Feature::UnreadableSetsBesideOut) && node.services.values().any(has_unreadable_sets))
            || (state.has(Feature::DrainFacts) && node.services.values().any(|service| lacks_hooks(node, service)))
            || node.services.values().any(|service| service.missed_recheck.is_some())
            || state.disruptions.contains_key(&node.id)
            || quorum::unmatched_peers(state, node).next().is_some()
            || !quorum::hosted(state, node).is_empty();
        let queue = Queue {
            groups: groups.collect(),
            only: if is_special { Some(node.id) } else { placement_digest(state, node) },
        };
        Some(Self { queue, requested_at: lock.phase_since.cluster_time, node: node.id })
    }

    pub fn is_first(&self, state: &State) -> bool {
        state.lock_queues.range(..self).next_back().is_none_or(|(before, ())| before.queue != self.queue)
    }
}

/// A digest of the node's sets and failure domains, if it has any.
fn placement_digest(state: &State, node: &Node) -> Option<NodeId> {
    let places = state.groups_of(node).map(|(group, _)| (group.layout.sets_of(node.id), shared_domain_of(group, node)));
    let places: Vec<_> = places.collect();
    let digest = || blake3::hash(&bincode::seal(Kind::SNAPSHOT, &places));
    let is_placed = places.iter().any(|(sets, domain)| sets.is_some() || domain.is_some());
    is_placed.then(digest).and_then(|digest| digest.as_bytes().first_chunk().copied()).map(NodeId)
}

/// The first node of each queue, oldest request first.
pub(crate) fn first_in_queues(state: &State) -> impl Iterator<Item = &Node> {
    let queues = &state.lock_queues;
    let next_queue = |place: &&QueuePlace| {
        let end = QueuePlace { requested_at: ClusterTime(u64::MAX), ..(*place).clone() };
        queues.range((Bound::Excluded(end), Bound::Unbounded)).next().map(|(place, ())| place)
    };
    let mut firsts: Vec<_> = std::iter::successors(queues.first().map(|(place, ())| place), next_queue).collect();
    firsts.stable_sort_by_key(|place| place.requested_at);
    firsts.into_iter().filter_map(|place| state.nodes.get(&place.node))
}
