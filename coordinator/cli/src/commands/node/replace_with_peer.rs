//! `rollcall node replace --with-peer`: replaces a lost machine that ran both an agent and a peer.
//!
//! The peer is removed first, because that rotates the CA and the invitations must pin the new one. Repeating the command
//! after that step only makes new invitations, which void the earlier ones.

use rollcall_proto::v1;
use rollcall_tls::InvitationKind;
use serde::Serialize;

use crate::commands::access::secret_output::{NewSecret, OutArgs};
use crate::commands::access::{grant, invite};
use crate::commands::cluster::{ROTATION_NOTE, request_removal, status_of_serving_peer};
use crate::commands::token;
use crate::display::output::{View as _, wrap};
use crate::display::view::{NodeView, PeerView, SecretView};
use crate::input::args::{ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// The answer of the command. Its file holds the line to paste.
#[derive(Debug, Serialize)]
struct ReplacementView {
    /// The node's invitation.
    #[serde(flatten)]
    invitation: SecretView,
    peer_invitation_id: String,
    /// `None` if it had been removed before.
    removed_peer_id: Option<String>,
    rotates_ca: bool,
}

/// Runs the command.
pub async fn run(old: String, force: bool, groups: Vec<String>, out: &OutArgs, write: WriteArgs, app: &App) -> Outcome {
    let status = status_of_serving_peer(&ReadArgs::default(), None, app).await?;
    if app.client.is_plain() || status.security_mode == "open" {
        return Err(Failure::Usage(
            "--with-peer needs a secure cluster and `rollcall login`; in an open one, use `rollcall cluster remove-peer` \
             and `rollcall cluster add-peer`"
                .to_owned(),
        ));
    }
    let mut node = crate::remote::nodes::fetch(&old, &ReadArgs::default(), app).await?.item;
    let elsewhere = peers_of_other_present_nodes(&node, app).await?;
    node.hosted_peer_ids.retain(|id| !elsewhere.contains(id));
    let lost_peer = lost_peer(&node, &status)?;
    let tokens = token::fetch_all(&ReadArgs::default(), app).await?.items;
    // A lock that still waits has no fence.
    let has_turn = tokens.iter().any(|token| token.node_id == node.node_id && token.fence != 0);
    if has_turn && !force {
        return Err(Failure::Refused {
            reason: "node_in_turn".to_owned(),
            message: format!("{} went away during its turn, and may only be rebooting", node.name),
            hint: Some("if the machine is off for good, repeat the command with --force".to_owned()),
        });
    }
    let file = out.reserve(app)?;
    let note = |text: &str| app.output.note(&wrap(text, app.output.page().width).join("\n"));

    let mut rotates_ca = false;
    if let Some(id) = lost_peer {
        rotates_ca = request_removal(id, false, write.clone(), app).await?.rotates_ca;
        note(&format!("Peer {id} on {} is removed. {}", node.name, if rotates_ca { ROTATION_NOTE } else { "" }));
    } else {
        let name = &node.name;
        note(&match &node.lost_peer_id {
            Some(id) => format!("Peer {id} on {name} was removed earlier. The line below adds a new one."),
            None => format!("The cluster knows of no peer on {name}, and lacks a voter. The line below adds one."),
        });
        note(
            "A removal rotates the CA, but after a recovery only `rollcall cluster rotate-ca` does. Save the new CA key with \
             `rollcall cluster export-ca-key FILE`.",
        );
    }
    for peer in status.peers.iter().filter(|peer| !peer.reachable && Some(peer.peer_id) != lost_peer) {
        let (id, label) = (peer.peer_id, PeerView::from(peer.clone()).label());
        note(&format!(
            "warning: peer {label} does not answer, and stays in the cluster; if it is lost too, remove it with \
             `rollcall cluster remove-peer {id}`"
        ));
    }
    // The new machine could not join while the old one has a turn.
    if has_turn {
        token::request_revocation(old.clone(), true, write.for_follow_up(), app).await?;
        note(&format!("The turn of {0} is revoked. `rollcall status` shows the work that it has paused.", node.name));
    }
    let node_secret = NewSecret::unreserved(InvitationKind::Node);
    let of_peer = v1::InviteRequest { replaces: old.clone(), ..Default::default() };
    // ORDER: the node's invitation voids the earlier one for the peer, and would also void the new one.
    let request = v1::InviteRequest { replaces: old, grant: grant(&[], groups), ..Default::default() };
    let for_node = invite::register(&node_secret, request, write.for_follow_up(), app).await?;
    let peer_secret = NewSecret::unreserved(InvitationKind::Peer);
    let for_peer = invite::register(&peer_secret, of_peer, write.for_follow_up(), app).await?;
    let line = format!("{} && {}", peer_secret.into_line(&for_peer)?, node_secret.into_line(&for_node)?);

    if !node.labels.is_empty() {
        let labels: Vec<_> = node.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        note(&format!("Labels come from the agent's config. The old node had {}.", labels.join(", ")));
    }
    let file = file.map(|file| file.write(&line)).transpose()?;
    let view = ReplacementView {
        invitation: SecretView::new(InvitationKind::Node, Some(1), &for_node, file),
        peer_invitation_id: SecretView::new(InvitationKind::Peer, Some(1), &for_peer, None).id,
        removed_peer_id: lost_peer.map(|id| id.to_string()),
        rotates_ca,
    };
    let terms = view.invitation.to_table(app.output.page());
    if view.invitation.file.is_some() {
        app.output.show_change(&view, &terms)?;
    } else {
        app.output
            .note(&format!("{terms}\n# Install Rollcall's packages on the new machine, and paste this line there:"));
        app.output.line(&line)?;
    }
    Ok(Exit::Done)
}

/// Clones share a machine id, so a peer can match a node on another machine too. A machine whose agent answers is not lost.
async fn peers_of_other_present_nodes(node: &NodeView, app: &App) -> Result<Vec<String>, Failure> {
    let all = crate::remote::nodes::fetch_all(None, &ListArgs::default(), app).await?.items;
    let others = all.into_iter().filter(|other| other.node_id != node.node_id);
    Ok(others.filter(|other| other.presence == "present").flat_map(|other| other.hosted_peer_ids).collect())
}

/// The peer to remove. `None` if an earlier attempt, `cluster remove-peer` or a recovery has removed it.
fn lost_peer(node: &NodeView, status: &v1::ClusterStatusResponse) -> Result<Option<u64>, Failure> {
    let peers = &status.peers;
    let name = &node.name;
    let refusal = |reason: &str, message: String, hint: String| {
        Err(Failure::Refused { reason: reason.to_owned(), message, hint: Some(hint) })
    };
    let alone = format!("`rollcall node replace {name}` replaces only the node");
    match peers.iter().filter(|peer| node.hosted_peer_ids.contains(&peer.peer_id.to_string())).collect::<Vec<_>>()[..] {
        [peer] if peer.reachable => refusal(
            "peer_answers",
            format!("peer {} on {name} answers, so its machine is not lost", peer.peer_id),
            format!("switch the machine off first; {alone}"),
        ),
        _ if node.presence == "present" => refusal(
            "node_present",
            format!("the agent of {name} is connected, so its machine is not lost"),
            "to replace only a peer, run `rollcall cluster remove-peer ID` and `rollcall invite peer`".to_owned(),
        ),
        _ if node.lost_peer_id.is_some() => Ok(None),
        [peer] => Ok(Some(peer.peer_id)),
        [] => refusal(
            "no_peer_on_node",
            format!("the cluster knows of no peer on the machine of {name}"),
            format!("{}{alone}, and `rollcall invite peer` adds a peer", removal_hint(peers)),
        ),
        _ => refusal(
            "several_peers_on_node",
            format!("peers {} run on the machine of {name}", node.hosted_peer_ids.join(", ")),
            format!("remove them one at a time with `rollcall cluster remove-peer ID`; {alone}"),
        ),
    }
}

/// The cluster can't match a peer to one of several clones without `hosts_peer`.
fn removal_hint(peers: &[v1::Peer]) -> String {
    let hint = |v1::Peer { peer_id, address, .. }: &v1::Peer| {
        format!(
            "peer {peer_id} at {address} does not answer; if it ran there, run `rollcall cluster remove-peer {peer_id}` first; "
        )
    };
    peers.iter().filter(|peer| !peer.reachable).map(hint).collect()
}

/// The ids of the peers on a node's machine. The caller's own request reports any error.
pub async fn peers_on(node: &str, app: &App) -> Vec<String> {
    let found = crate::remote::nodes::fetch(node, &ReadArgs { stale: true }, app).await;
    found.map(|node| node.item.hosted_peer_ids).unwrap_or_default()
}

/// Names the peers that stay in the cluster without their node. `replaceable` is that node, if it still exists.
pub fn note_peers_left(peers: &[String], replaceable: Option<&String>, app: &App) {
    for id in peers {
        let remedy = match replaceable {
            Some(node) => format!("run `rollcall node replace {node} --with-peer` instead"),
            None => format!("remove it with `rollcall cluster remove-peer {id}`"),
        };
        app.output
            .note(&format!("warning: peer {id} of that machine stays in the cluster; if it is lost too, {remedy}"));
    }
}
