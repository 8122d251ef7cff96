//! The quorum guard, which keeps steps from taking down a majority of the peers.
//!
//! A node hosts a peer if its config says so (`hosts_peer`), or else if their machine ids match. A claim is ignored while
//! it names no peer or awaits an admin's confirmation.
//!
//! Cloned machines share an id, and a node is matched to one of their peers by its IP address. Where that fails, as with DNS
//! names or a NAT, the node is *unmatched*: it counts as hosting any one of those peers that has no matched node.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, NodeId, NodeName, PeerId, StableSort as _, is_same_machine};

use crate::legacy;
use crate::model::answer::WaitingOn;
use crate::model::disruption::Disruption;
use crate::model::state::{Node, Peer, PeerStanding, State};
use crate::rules::cluster::host_address::Host;

/// Whether `peer` runs on the machine of `node`.
pub(crate) fn hosts(state: &State, node: &Node, peer: &Peer) -> bool {
    if has_valid_claim(state, node) { is_named_by(node, peer) } else { relation(state, node, peer) == Relation::Hosts }
}

/// Whether the node's `hosts_peer` names `peer`.
pub(crate) fn is_named_by(node: &Node, peer: &Peer) -> bool {
    node.hosts_peer.as_ref().is_some_and(|named| *named == peer.address || *named == peer.id.0.to_string())
}

/// What their machine ids and addresses say about a node and a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Relation {
    Hosts,
    Apart,
    Unknown,
}

fn relation(state: &State, node: &Node, peer: &Peer) -> Relation {
    let is_among_clones = state.has(Feature::UnmatchedHosts)
        && is_same_machine(machine_of(peer), &node.machine_id)
        && clones_of(state, peer).next().is_some();
    let connects_from = |peer: &Peer| Host::of(&node.address).is_same_as(Host::of(&peer.address));
    if !is_among_clones {
        if has_same_id(state, node, peer) { Relation::Hosts } else { Relation::Apart }
    } else if connects_from(peer) {
        Relation::Hosts
    } else if clones_of(state, peer).any(connects_from) {
        Relation::Apart
    } else {
        Relation::Unknown
    }
}

/// Whether the machine ids match, and no two IP addresses say that the machines are clones of each other.
fn has_same_id(state: &State, node: &Node, peer: &Peer) -> bool {
    if !state.has(Feature::HashedMachineIds) {
        return legacy::hosts(node, peer);
    }
    is_same_machine(machine_of(peer), &node.machine_id)
        && (clones_of(state, peer).next().is_none()
            || !Host::of(&node.address).is_other_ip_than(Host::of(&peer.address)))
}

/// The cloned peers that the node's address neither matches nor rules out.
pub(crate) fn unmatched_peers<'a>(state: &'a State, node: &'a Node) -> impl Iterator<Item = &'a Peer> {
    state.peers.values().filter(|peer| relation(state, node, peer) == Relation::Unknown)
}

/// Whether the access rules take an unmatched node for a peer's machine. Another node's claim does not change that,
/// because it needs no admin.
pub(crate) fn may_reach_a_peers_key(state: &State, node: &Node) -> bool {
    unmatched_peers(state, node).any(|peer| has_same_id(state, node, peer))
}

/// The peers of which an unmatched node may host any one. A claim that several nodes make may come from their template,
/// and rules nothing out.
fn possibly_hosted<'a>(state: &'a State, node: &'a Node) -> impl Iterator<Item = &'a Peer> {
    let is_only_host = |peer: &Peer| nodes_of(state, peer.id).eq([node.id]);
    let without_node = unmatched_peers(state, node).filter(|peer| nodes_of(state, peer.id).next().is_none());
    without_node.filter(move |_| !state.peers.values().any(is_only_host))
}

/// Whether the node is unmatched, and a peer with its machine id has no matched node.
pub(crate) fn may_host_a_peer(state: &State, node: &Node) -> bool {
    possibly_hosted(state, node).next().is_some()
}

/// Whether a cloned peer has no matched node. Unless one has none, no node [`may_host_a_peer`].
pub(crate) fn has_unmatched_peer(state: &State) -> bool {
    let is_unmatched =
        |peer: &Peer| clones_of(state, peer).next().is_some() && nodes_of(state, peer.id).next().is_none();
    state.has(Feature::UnmatchedHosts) && state.peers.values().any(is_unmatched)
}

fn has_valid_claim(state: &State, node: &Node) -> bool {
    let is_valid = || state.peers.values().any(|peer| is_named_by(node, peer)) && !awaits_confirmation(state, node);
    node.hosts_peer.is_some() && (!state.has(Feature::ConfirmedHosts) || is_valid())
}

/// Whether neither an admin nor the machine id supports the node's `hosts_peer`. For a claim that names no peer, the id of
/// any peer will do.
pub(crate) fn awaits_confirmation(state: &State, node: &Node) -> bool {
    node.is_claim_unconfirmed
        && match state.peers.values().find(|peer| is_named_by(node, peer)) {
            Some(peer) => !has_same_id(state, node, peer),
            None => !state.peers.values().any(|peer| has_same_id(state, node, peer)),
        }
}

fn machine_of(peer: &Peer) -> &str {
    peer.facts.as_ref().map_or("", |facts| &facts.machine_id)
}

/// The peers with the same machine id on another host. Their machines are clones.
pub(crate) fn clones_of<'a>(state: &'a State, peer: &'a Peer) -> impl Iterator<Item = &'a Peer> {
    let has_its_id = |other: &&Peer| other.id != peer.id && is_same_machine(machine_of(other), machine_of(peer));
    let are_apart = if state.has(Feature::UnmatchedHosts) { Host::is_apart_from } else { Host::is_other_ip_than };
    let is_elsewhere = move |other: &&'a Peer| are_apart(Host::of(&other.address), Host::of(&peer.address));
    state.peers.values().filter(has_its_id).filter(is_elsewhere)
}

/// The peers that go down with `node`. Empty if all peers share its machine, as on a laptop, because nothing can be
/// guarded then.
pub(crate) fn hosted(state: &State, node: &Node) -> Vec<PeerId> {
    if state.hosts.is_empty() {
        return Vec::new();
    }
    let hosted: Vec<PeerId> =
        state.peers.values().filter(|peer| hosts(state, node, peer)).map(|peer| peer.id).collect();
    let is_whole_cluster = !has_valid_claim(state, node) && hosted.len() == state.peers.len();
    if is_whole_cluster { Vec::new() } else { hosted }
}

impl State {
    /// The peers that run on the machine of `node`, and go down with it.
    #[must_use]
    pub fn peers_on(&self, node: &Node) -> Vec<PeerId> {
        hosted(self, node)
    }

    /// The name of a peer's machine: that of the one node there, or else the peer's own host name.
    #[must_use]
    pub fn host_name_of(&self, peer: PeerId) -> Option<&NodeName> {
        let mut nodes = nodes_of(self, peer).filter_map(|id| self.nodes.get(&id));
        let only_node = nodes.next().filter(|_| nodes.next().is_none());
        only_node.map(|node| &node.name).or_else(|| self.peer_names.get(&peer))
    }

    /// `17 on m2`, or `17` if the host is unknown.
    #[must_use]
    pub fn label_of(&self, peer: PeerId) -> String {
        self.host_name_of(peer).map_or_else(|| peer.to_string(), |host| format!("{peer} on {host}"))
    }
}

/// The nodes on whose machines `peer` runs.
pub(crate) fn nodes_of(state: &State, peer: PeerId) -> impl Iterator<Item = NodeId> {
    let all = (peer, NodeId([0; 16]))..=(peer, NodeId([u8::MAX; 16]));
    state.hosts.range(all).map(|((_, node), ())| *node)
}

/// Whether a turn may take the node down, or it is drained to be switched off.
fn may_stop(state: &State, node: NodeId) -> bool {
    state.disruptions.get(&node).is_some_and(Disruption::may_stop_services)
        || state.nodes.get(&node).is_some_and(Node::is_drained)
}

/// Whether a node other than `but` may take the peer down.
fn is_at_risk(state: &State, peer: PeerId, but: NodeId) -> bool {
    nodes_of(state, peer).any(|node| node != but && may_stop(state, node))
}

/// The unmatched nodes other than `but` that may take a peer down. It scans the nodes while a peer is unmatched.
pub(crate) fn unmatched_at_risk(state: &State, but: NodeId) -> impl Iterator<Item = &Node> {
    let nodes = has_unmatched_peer(state).then(|| state.nodes.values()).into_iter().flatten();
    nodes.filter(move |node| node.id != but && may_stop(state, node.id) && may_host_a_peer(state, node))
}

/// At most how many of the `counted` peers go down with these nodes, beside those that they are known to host.
pub(crate) fn possible_loss<'a>(
    state: &'a State,
    nodes: impl Iterator<Item = &'a Node>,
    counted: impl Fn(&Peer) -> bool,
) -> usize {
    let mut exposed = BTreeSet::new();
    let mut loss = 0;
    for node in nodes {
        let peers: Vec<&Peer> = possibly_hosted(state, node).filter(|peer| counted(peer)).collect();
        let count_on = |host: Host<'_>| peers.iter().filter(|peer| Host::of(&peer.address).is_same_as(host)).count();
        loss += peers.iter().map(|peer| count_on(Host::of(&peer.address))).max().unwrap_or_default();
        exposed.extend(peers.iter().map(|peer| peer.id));
    }
    loss.min(exposed.len())
}

/// Checks that the machine of `node` is not needed for the quorum and does not host the leader.
///
/// INVARIANT I-20: a machine of a peer goes down only while the other live, caught-up voters, on machines that stay up,
/// are a majority, and the leader isn't known to be on it.
pub(crate) fn survives_without(state: &State, node: &Node) -> Result<(), WaitingOn> {
    // The claim may be true, so the node stays up. It may be false, so it holds up no other node.
    if awaits_confirmation(state, node) {
        return Err(WaitingOn::HostsPeerUnconfirmed { node: node.name.clone() });
    }
    let hosted = hosted(state, node);
    if hosted.is_empty() && !may_host_a_peer(state, node) {
        return Ok(());
    }
    let voters: Vec<&Peer> = state.peers.values().filter(|peer| peer.standing != PeerStanding::Learner).collect();
    let needed = voters.len() / 2 + 1;
    let stays = |peer: &Peer| {
        peer.standing == PeerStanding::CaughtUp && !hosted.contains(&peer.id) && !is_at_risk(state, peer.id, node.id)
    };
    let unmatched_loss = possible_loss(state, unmatched_at_risk(state, node.id).chain([node]), stays);
    let remaining = voters.iter().filter(|peer| stays(peer)).count() - unmatched_loss;
    let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    if remaining < needed {
        let missing = voters.iter().filter(|peer| !stays(peer) && !hosted.contains(&peer.id)).map(|peer| peer.id);
        return Err(WaitingOn::QuorumGuard {
            node: node.name.clone(),
            missing: missing.collect(),
            hosted,
            remaining: count(remaining),
            voters: count(voters.len()),
            needed: count(needed),
        });
    }
    match state.leader.filter(|leader| hosted.contains(leader)) {
        Some(leader) => Err(WaitingOn::LeaderMoves { node: node.name.clone(), leader }),
        None => Ok(()),
    }
}

/// Whether the leader goes down with `node`. That node goes last, so leadership moves only once.
pub(crate) fn hosts_leader(state: &State, node: &Node) -> bool {
    state.leader.is_some_and(|leader| hosted(state, node).contains(&leader))
}

/// The peers that can take over leadership: caught-up voters whose machines stay up. Those without a queued step come
/// first.
pub(crate) fn successors(state: &State, leaves: NodeId) -> Vec<PeerId> {
    let Some(node) = state.nodes.get(&leaves) else { return Vec::new() };
    let hosted = hosted(state, node);
    let is_fit = |peer: &&Peer| {
        peer.standing == PeerStanding::CaughtUp && !hosted.contains(&peer.id) && !is_at_risk(state, peer.id, leaves)
    };
    let mut fit: Vec<PeerId> = state.peers.values().filter(is_fit).map(|peer| peer.id).collect();
    fit.stable_sort_by_key(|peer| nodes_of(state, *peer).any(|node| is_queued(state, node)));
    fit
}

/// Whether the node has a queued step.
fn is_queued(state: &State, id: NodeId) -> bool {
    let Some(node) = state.nodes.get(&id) else { return false };
    let mut rollouts = node.services.keys().filter_map(|group| state.active_rollout(group));
    rollouts.any(|rollout| rollout.steps.get(&id).is_some_and(|step| step.rank.is_some()))
        || state.open_tasks().any(|task| task.steps.get(&id).is_some_and(|step| step.machine().place.is_some()))
}

impl State {
    /// Whether a turn may have stopped the peer, or rebooted its machine.
    #[must_use]
    pub fn is_peer_in_turn(&self, peer: PeerId) -> bool {
        let is_in_turn = |node| self.disruptions.get(&node).is_some_and(|open| open.may_stop_services());
        let in_turn = self.disruptions.keys().filter(|id| is_in_turn(**id)).map(|id| &self.nodes[id]);
        nodes_of(self, peer).any(is_in_turn) || possible_loss(self, in_turn, |other| other.id == peer) > 0
    }
}
