//! Facts about peers, and the index of the nodes whose machines host them.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, NodeId, NodeName, PeerId};

use crate::apply::Transition;
use crate::model::access::SecurityMode;
use crate::model::answer::{Cause, Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{Group, Node, PeerFacts, PeerStanding, State};
use crate::rules::cluster::quorum::{awaits_confirmation, has_unmatched_peer, hosts, may_host_a_peer, nodes_of};

impl State {
    /// Marks the nodes on the machine of a peer that is about to leave.
    pub(in crate::apply) fn note_lost_peer(&mut self, peer: PeerId) {
        if !self.has(Feature::LostPeers) {
            return;
        }
        let hosts = nodes_of(self, peer).filter(|id| self.peers_on(&self.nodes[id]).contains(&peer));
        for id in hosts.collect::<Vec<NodeId>>() {
            self.nodes.get_mut(&id).expect("the index has only nodes").lost_peer = Some(peer);
        }
    }
}

impl Transition<'_> {
    pub(in crate::apply) fn describe_peer(&mut self, id: PeerId, facts: &PeerFacts) -> Result<Reply, Rejection> {
        let peer = self.state.peers.get_mut(&id).ok_or(Rejection::UnknownPeer(id))?;
        if peer.facts.as_ref() == Some(facts) {
            return Ok(Reply::Done);
        }
        peer.facts = Some(facts.clone());
        let PeerFacts { machine_id, version, .. } = facts.clone();
        self.emit(Event::PeerDescribed { peer: id, machine_id, version });
        self.find_hosts();
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn name_peer(&mut self, id: PeerId, host: &NodeName) -> Result<Reply, Rejection> {
        if !self.state.peers.contains_key(&id) {
            return Err(Rejection::UnknownPeer(id));
        }
        self.state.peer_names.insert(id, host.clone());
        Ok(Reply::Done)
    }

    /// Records the leader and the standing of each voter. A peer that is not listed is a learner.
    pub(in crate::apply) fn note_peers(
        &mut self,
        leader: PeerId,
        standings: &[(PeerId, PeerStanding)],
    ) -> Result<Reply, Rejection> {
        if !self.state.peers.contains_key(&leader) {
            return Err(Rejection::UnknownPeer(leader));
        }
        let standing_of = |id: PeerId| standings.iter().find(|(peer, _)| *peer == id).map(|(_, standing)| *standing);
        let ids: Vec<PeerId> = self.state.peers.keys().copied().collect();
        for id in ids {
            let standing = standing_of(id).unwrap_or(PeerStanding::Learner);
            let Some(peer) = self.state.peers.get_mut(&id).filter(|peer| peer.standing != standing) else { continue };
            peer.standing = standing;
            self.emit(Event::PeerStandingChanged { peer: id, standing });
        }
        let before = self.state.leader;
        if before != Some(leader) {
            self.state.leader = Some(leader);
            self.emit(Event::LeaderChanged { peer: leader });
        }
        let hosts: Vec<NodeId> = before.into_iter().chain([leader]).flat_map(|it| nodes_of(self.state, it)).collect();
        hosts.into_iter().for_each(|node| self.touch_services(node));
        self.touch_hosts();
        Ok(Reply::Done)
    }

    /// Marks a node's `hosts_peer` for confirmation if it is new and the machine id does not support it.
    pub(in crate::apply) fn note_peer_claim(&mut self, id: NodeId, before: Option<&Node>) -> Result<(), Rejection> {
        let is_checked = self.state.has(Feature::ConfirmedHosts) && self.state.access().mode == SecurityMode::Secure;
        let node = self.node_mut(id)?;
        let is_known = before.is_some_and(|it| it.hosts_peer == node.hosts_peer && !it.is_claim_unconfirmed);
        if is_checked && node.hosts_peer.is_some() && !is_known {
            node.is_claim_unconfirmed = true;
            self.node_mut(id)?.is_claim_unconfirmed = awaits_confirmation(self.state, &self.state.nodes[&id]);
        }
        Ok(())
    }

    pub(in crate::apply) fn confirm_peer_host(&mut self, id: NodeId) -> Result<Reply, Rejection> {
        self.expect_node_unchanged(id)?;
        let revision = self.revision;
        let node = self.node_mut(id)?;
        let (name, Some(peer)) = (node.name.clone(), node.hosts_peer.clone().filter(|_| node.is_claim_unconfirmed))
        else {
            return Err(Rejection::AlreadySo(Cause::NothingToConfirm { node: node.name.clone() }.into()));
        };
        (node.is_claim_unconfirmed, node.modified_revision) = (false, revision);
        self.emit(Event::PeerHostConfirmed { node: id, name, peer });
        self.find_hosted(id);
        self.touch_node(id);
        self.refresh_lock(id);
        Ok(Reply::Done)
    }

    /// Updates which peers run on the machine of `id`, after the node has changed.
    pub(in crate::apply) fn find_hosted(&mut self, id: NodeId) {
        let node = self.state.nodes.get(&id);
        let found: Vec<(PeerId, bool)> = self
            .state
            .peers
            .values()
            .map(|peer| (peer.id, node.is_some_and(|node| hosts(self.state, node, peer))))
            .filter(|(peer, is_host)| self.state.hosts.contains_key(&(*peer, id)) != *is_host)
            .collect();
        for (peer, is_host) in found {
            // The match decides whether other nodes may host the peer.
            if has_unmatched_peer(self.state) {
                self.touch_hosts();
            }
            self.state.hosts.put((peer, id), is_host.then_some(()));
            // The last peer with a machine id matches all its clones, which says nothing about them.
            let state = &*self.state;
            let hosts_again = is_host
                && state.nodes[&id].lost_peer.is_some()
                && state
                    .nodes
                    .values()
                    .filter(|node| state.peers_on(node).contains(&peer))
                    .map(|node| node.id)
                    .eq([id]);
            if hosts_again && let Some(node) = self.state.nodes.get_mut(&id) {
                node.lost_peer = None;
            }
        }
    }

    /// Updates the hosts of all peers, after a peer was added, removed, moved or described.
    pub(in crate::apply) fn find_hosts(&mut self) {
        let before = self.all_hosts();
        let gone: Vec<_> =
            self.state.hosts.keys().filter(|(peer, _)| !self.state.peers.contains_key(peer)).copied().collect();
        for key in gone {
            self.state.hosts.remove(&key);
        }
        let nodes: Vec<NodeId> = self.state.nodes.keys().copied().collect();
        nodes.into_iter().for_each(|node| self.find_hosted(node));
        // The index lacks the nodes that can't be matched, and their locks have queues of their own too.
        if self.state.has(Feature::UnmatchedHosts) {
            self.state.locks.clone().keys().for_each(|node| self.refresh_lock(*node));
            self.touch_hosts();
        }
        // Former hosts are touched too, because they may move up in the queue.
        for node in before.into_iter().chain(self.all_hosts()).collect::<BTreeSet<_>>() {
            self.touch_services(node);
            // A node without services can wait for a lock too.
            if self.state.has(Feature::Disruptions) && self.state.nodes.contains_key(&node) {
                self.refresh_lock(node);
            }
        }
    }

    /// Marks the groups that the quorum guard may block for reconciliation.
    pub(in crate::apply) fn touch_hosts(&mut self) {
        let state = &*self.state;
        // Every node is a host if all share one machine id, so search the smaller set.
        let has_host = |group: &&Group| {
            if state.hosts.len() < group.members.len() {
                state.hosts.keys().any(|(_, node)| group.members.contains_key(node))
            } else {
                group.members.keys().any(|node| is_host(state, *node))
            }
        };
        let is_unknown = has_unmatched_peer(state);
        let groups = state.groups.values().filter(|group| is_unknown || has_host(group));
        self.touched.extend(groups.map(|group| group.name.clone()));
    }

    /// Calls `touch_hosts` if `node` hosts a peer. Used when the node's step begins or ends.
    pub(in crate::apply) fn touch_other_hosts(&mut self, node: NodeId) {
        if is_host(self.state, node)
            || self.state.nodes.get(&node).is_some_and(|node| may_host_a_peer(self.state, node))
        {
            self.touch_hosts();
        }
    }

    fn all_hosts(&self) -> Vec<NodeId> {
        self.state.hosts.keys().map(|(_, node)| *node).collect()
    }
}

fn is_host(state: &State, node: NodeId) -> bool {
    state.peers.keys().any(|peer| state.hosts.contains_key(&(*peer, node)))
}
