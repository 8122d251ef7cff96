//! The sort key of a rollout's queue.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, NodeName, natural_key};

use crate::gate::Candidate;
use crate::placement::domain_of;
use crate::quorum::{awaits_confirmation, hosts_leader};
use crate::state::Way;
use crate::{Order, legacy};

/// A step's place in the queue. The lowest goes first, and the fields compare in their order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Rank {
    /// Nodes that are held, out or await an admin's confirmation go last, so that they don't block the others.
    is_held: bool,
    /// The step has no batch yet. Retries of failed steps go first.
    is_new: bool,
    /// The service is not broken. Broken ones are updated first.
    is_sound: bool,
    /// It is the primary.
    is_primary: bool,
    /// The leader runs on its machine.
    hosts_leader: bool,
    /// The policy's order.
    place: u64,
    /// The label's value. In natural order: the sort keys of that value and of the name. A failure domain must sort before
    /// the two fields above, so it is a prefix here, followed by their values.
    label: Arc<str>,
    name: NodeName,
    node: NodeId,
    /// The node has departed. This does not affect the order; it is cached here because every entry reads it.
    pub(crate) is_departed: bool,
}

impl Rank {
    /// The current rank of a step.
    pub(crate) fn of(candidate: &Candidate<'_>) -> Self {
        let (place, mut label) = place(candidate);
        if !legacy::sorts_by_bytes(candidate.rollout) {
            // The plain value keeps "rack-01" and "rack-1" apart, which have the same key.
            label = [&natural_key(&label), label.as_str(), &natural_key(candidate.node.name.as_str())].join("\0");
        }
        let node = candidate.node;
        // The node uses the budget already, and other members may be unhealthy only because of it.
        let goes_first = candidate.may_take_over()
            && candidate.state.disruptions[&node.id].has_disturbed(&candidate.group.name)
            && node.session().is_some()
            && (candidate.step.way == Way::Forward || candidate.is_repair());
        let is_forward = candidate.step.way == Way::Forward;
        let hosts_leader = is_forward && hosts_leader(candidate.state, node);
        let (hosts_leader, place, label) = if goes_first {
            Default::default()
        } else if is_forward && !candidate.group.policy.failure_domain.is_empty() {
            let domain = domain_of(&candidate.group.policy, node).unwrap_or_default();
            (false, 0, format!("{}\0{domain}\0{}{place:016x}{label}", natural_key(domain), u8::from(hosts_leader)))
        } else {
            (hosts_leader, place, label)
        };
        Self {
            is_held: node.hold.is_some() || candidate.is_set_aside() || awaits_confirmation(candidate.state, node),
            is_new: candidate.step.batch.is_none(),
            is_sound: !candidate.is_repair(),
            is_primary: candidate.is_held_back_as_primary(),
            hosts_leader,
            place,
            label: label.into(),
            name: node.name.clone(),
            node: node.id,
            is_departed: node.is_departed(),
        }
    }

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

fn place(candidate: &Candidate<'_>) -> (u64, String) {
    if candidate.step.way == Way::Back {
        // A rollback reverses the order of the grants, so the failed step goes first.
        return (u64::MAX - candidate.step.fence.map_or(0, |fence| fence.0), String::new());
    }
    match &candidate.group.policy.order {
        Order::Name => (0, String::new()),
        Order::Inventory => {
            (candidate.group.places.get(&candidate.node.name.to_string()).copied().unwrap_or(u64::MAX), String::new())
        }
        Order::Label(key) => match candidate.node.labels.get(key) {
            Some(value) => (0, value.clone()),
            None => (1, String::new()),
        },
        Order::Priority => (candidate.service.priority.unwrap_or(u64::MAX), String::new()),
    }
}
