//! The peers.

use crate::display::output::{Page, Tone, View, cell, key_values, millis, table_with_optional};
use crate::display::table::{NONE, or_none};
use crate::display::view::{At, ClusterView, PeerView, PeersView};

impl View for At<ClusterView> {
    fn to_table(&self, page: &Page) -> String {
        let cluster = &self.item;
        let head = key_values(
            page,
            [
                ("condition", Tone::of(&cluster.condition).paint(&cluster.condition.replace('_', " "))),
                ("cluster", or_none(cluster.cluster_id.as_deref()).to_owned()),
                ("name", cluster.cluster_name.clone().unwrap_or_default()),
                ("page", cluster.page_url.clone().unwrap_or_default()),
                ("leader", leader_text(cluster)),
                ("may lose", margin_text(cluster.quorum_margin)),
                ("revision", self.revision.to_string()),
                ("version", version_text(cluster, page)),
                ("log", log_text(cluster)),
                ("security", cluster.security_mode.as_deref().map(security_text).unwrap_or_default()),
            ],
        );
        let pending = cluster.security.as_ref().map(|security| security.pending_sections(page)).unwrap_or_default();
        if cluster.peers.is_empty() {
            head
        } else {
            format!("{head}\n\n{}{pending}", peers_table(page, &cluster.peers))
        }
    }
}

impl View for PeersView {
    fn to_table(&self, page: &Page) -> String {
        peers_table(page, &self.peers)
    }
}

/// Describes a security mode and the next step.
pub fn security_text(mode: &str) -> String {
    let advice = match mode {
        "open" => "anyone who reaches a peer controls it; run `sudo rollcall cluster secure` on a peer",
        "securing" => "callers without a key still work; `rollcall cluster secure --finish` ends that",
        _ => return Tone::Good.paint(mode),
    };
    format!("{}: {advice}", Tone::Warning.paint(mode))
}

fn leader_text(cluster: &ClusterView) -> String {
    let id = or_none(cluster.leader_peer_id.as_deref());
    cluster.peers.iter().find(|peer| peer.peer_id == id).map_or_else(|| id.to_owned(), PeerView::label)
}

fn version_text(cluster: &ClusterView, page: &Page) -> String {
    let ClusterView { version, feature_level, .. } = cluster;
    if page.is_brief() { version.clone() } else { format!("{version} (feature level {feature_level})") }
}

fn margin_text(margin: i32) -> String {
    match margin {
        ..0 => Tone::Bad.paint("nothing moves: no majority"),
        0 => Tone::Warning.paint("no voter"),
        1 => "1 voter".to_owned(),
        more => format!("{more} voters"),
    }
}

fn log_text(cluster: &ClusterView) -> String {
    let snapshot = cluster.snapshot_revision.map_or(NONE.to_owned(), |revision| revision.to_string());
    let peer = or_none(cluster.answering_peer_id.as_deref());
    format!("{} entries, snapshot at {snapshot} (peer {peer})", cluster.log_entries)
}

pub(super) fn peers_table(page: &Page, peers: &[PeerView]) -> String {
    let rows = peers.iter().map(|peer| {
        let role = match (peer.leader, peer.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) => "learner",
        };
        let reachable = if peer.reachable { "reachable" } else { "unreachable" };
        // A pipe gets the host last, so that the other columns keep their places.
        let host_if = |is_here: bool| cell(peer.host.as_deref().filter(|_| is_here).unwrap_or_default(), Tone::Plain);
        [
            cell(&peer.peer_id, Tone::Plain),
            host_if(page.is_terminal),
            cell(&peer.address, Tone::Plain),
            cell(role, Tone::Plain),
            cell(reachable, Tone::of(reachable)),
            cell(peer.last_heard_ms.map_or(NONE.to_owned(), |ms| format!("{} ago", millis(ms))), Tone::Plain),
            cell(peer.matched_revision.map_or(NONE.to_owned(), |revision| revision.to_string()), Tone::Plain),
            cell(or_none(peer.version.as_deref()), Tone::Plain),
            cell(peer.feature_level.map_or(NONE.to_owned(), |level| level.to_string()), Tone::Plain),
            host_if(!page.is_terminal),
        ]
    });
    table_with_optional(
        page,
        ["PEER", "HOST", "ADDRESS", "ROLE", "STATE", "HEARD", "HOLDS", "VERSION", "LEVEL", "HOST"],
        &["HOST"],
        &["HOLDS", "HEARD", "LEVEL", "VERSION"],
        rows,
    )
}
