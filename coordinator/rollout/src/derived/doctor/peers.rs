//! Checks of the machines that host peers.

use std::collections::BTreeMap;

use super::{Context, Findings, Severity, few, of_node};
use crate::derived::explain::{confirmation_advice, hosts_peer_advice};
use crate::model::state::{Peer, PeerFacts};
use crate::rules::cluster::quorum::{awaits_confirmation, clones_of, is_named_by, may_host_a_peer};

/// An agent's `hosts_peer` matches no peer. Severity: warning.
///
/// Finds a `hosts_peer` that names no peer. The quorum guard then has only the node's machine id.
pub(super) fn hosts_no_peer(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values() {
        let Some(named) = &node.hosts_peer else { continue };
        if !context.state.peers.values().any(|peer| is_named_by(node, peer)) {
            let text = format!("its config says that peer {named} runs on its machine, and there is no such peer");
            let advice = "set `hosts_peer` in its config to the peer's id or address as `rollcall cluster status` shows \
                          it, or take it out";
            found.add(Severity::Warning, of_node(node), text, advice.to_owned());
        }
    }
}

/// An agent's `hosts_peer` needs an admin's confirmation. Severity: warning.
pub(super) fn hosts_peer_unconfirmed(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values().filter(|node| awaits_confirmation(context.state, node)) {
        let text = format!(
            "its config says that peer {} runs on its machine, but their machine ids differ; the node can't go down until \
             an admin confirms it",
            node.hosts_peer.as_deref().unwrap_or_default()
        );
        found.add(Severity::Warning, of_node(node), text, confirmation_advice(&node.name));
    }
}

fn has_clones(context: &Context<'_>, peer: &Peer) -> bool {
    clones_of(context.state, peer).next().is_some()
}

/// Different machines of peers have the same `/etc/machine-id`. Severity: warning.
///
/// Finds peers on machines that were cloned from one image and kept its machine id.
pub(super) fn peers_are_clones(context: &Context<'_>, found: &mut Findings) {
    let clones = context.state.peers.values().filter(|peer| has_clones(context, peer));
    let clones: Vec<String> = clones.map(|peer| format!("{} at {}", peer.id, peer.address)).collect();
    if !clones.is_empty() {
        let text = format!(
            "the machines of peers {} have one machine id: they are clones. Which node runs on which of them is told by IP \
             addresses and `hosts_peer` alone",
            clones.join(", ")
        );
        let advice = "on each machine but one: `rm /etc/machine-id && systemd-machine-id-setup`, and restart the peer and \
                      the agent; or set `machine_id` in their configs";
        found.add(Severity::Warning, "peers".to_owned(), text, advice.to_owned());
    }
}

/// Nodes have the machine id of several peers, and the quorum guard can't tell which hosts which. Severity: warning.
pub(super) fn peer_host_unknown(context: &Context<'_>, found: &mut Findings) {
    let nodes = context.state.nodes.values().filter(|node| may_host_a_peer(context.state, node));
    let Some(names) = few(nodes.map(|node| node.name.as_str())) else { return };
    let text = format!(
        "the machine id of {names} is that of several peers, and no address says which runs where; the quorum guard \
         counts each of these nodes as hosting any one of those peers"
    );
    found.add(Severity::Warning, "peers".to_owned(), text, hosts_peer_advice());
}

/// Several peers run on one machine, and would be lost together. The quorum guard may never allow a step there. Severity:
/// warning.
///
/// Finds peers that share a machine. If all of them do, the cluster is assumed to be for development.
pub(super) fn peers_share_a_machine(context: &Context<'_>, found: &mut Findings) {
    let mut machines = BTreeMap::<&str, Vec<String>>::new();
    for peer in context.state.peers.values() {
        let Some(PeerFacts { machine_id, .. }) = &peer.facts else { continue };
        if !machine_id.is_empty() {
            machines.entry(machine_id).or_default().push(peer.id.to_string());
        }
    }
    if machines.len() < 2 {
        return;
    }
    let is_clone =
        |id: &str| context.state.peers.values().any(|peer| peer.id.to_string() == id && has_clones(context, peer));
    machines.retain(|_, peers| !peers.iter().any(|id| is_clone(id)));
    for (machine, peers) in machines.into_iter().filter(|(_, peers)| peers.len() > 1) {
        let text = format!("peers {} run on one machine ({machine}): they are lost together", peers.join(", "));
        let advice = "give each peer a machine of its own: `rollcall cluster add-peer` there, then `rollcall cluster \
                      remove-peer` here";
        found.add(Severity::Warning, "peers".to_owned(), text, advice.to_owned());
    }
}
