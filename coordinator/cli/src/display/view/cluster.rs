//! The peers.

use rollcall_proto::v1;
use serde::Serialize;

use super::SecurityView;
use super::common::{cluster_ms, empty_as_none, wall, zero_as_none};

/// The cluster's status, as one peer sees it.
#[derive(Debug, Serialize)]
pub struct ClusterView {
    /// `uninitialized`, `serving`, `no_leader` or `upgrading`.
    pub condition: String,
    pub cluster_id: Option<String>,
    pub cluster_name: Option<String>,
    pub page_url: Option<String>,
    pub leader_peer_id: Option<String>,
    pub answering_peer_id: Option<String>,
    /// How many more voters can fail before the quorum is lost.
    pub quorum_margin: i32,
    pub feature_level: u32,
    /// The version of the answering peer.
    pub version: String,
    pub snapshot_revision: Option<u64>,
    /// Entries in the answering peer's log.
    pub log_entries: u64,
    pub now_at: Option<String>,
    pub now_at_cluster_ms: Option<u64>,
    /// `open`, `securing` or `secure`. `None` for a blank peer.
    pub security_mode: Option<String>,
    /// `None` for an open cluster, and without a leader.
    pub security: Option<SecurityView>,
    pub peers: Vec<PeerView>,
}

/// A permanent coordinator process.
#[derive(Debug, Serialize)]
pub struct PeerView {
    pub peer_id: String,
    pub address: String,
    pub voter: bool,
    pub leader: bool,
    pub reachable: bool,
    pub matched_revision: Option<u64>,
    pub last_heard_ms: Option<u64>,
    /// `None` until the peer has announced it.
    pub version: Option<String>,
    /// The highest feature level that the peer supports.
    pub feature_level: Option<u32>,
    /// The name of its machine, if the cluster knows it.
    pub host: Option<String>,
}

impl PeerView {
    /// `17 on m2`
    pub fn label(&self) -> String {
        self.host.as_ref().map_or_else(|| self.peer_id.clone(), |host| format!("{} on {host}", self.peer_id))
    }
}

/// The peers after a membership change.
#[derive(Debug, Serialize)]
pub struct PeersView {
    pub cluster_id: Option<String>,
    /// The peer that the change was about.
    pub peer_id: Option<String>,
    /// Only `cluster init` reports it.
    pub security_mode: Option<String>,
    pub peers: Vec<PeerView>,
}

/// The peers after a removal.
#[derive(Debug, Serialize)]
pub struct RemovedPeerView {
    #[serde(flatten)]
    pub peers: PeersView,
    /// Whether the cluster replaces the CA key, which outdates an exported one.
    pub rotates_ca: bool,
}

impl From<v1::ClusterStatusResponse> for ClusterView {
    fn from(status: v1::ClusterStatusResponse) -> Self {
        Self {
            now_at: wall(status.now.as_ref()),
            now_at_cluster_ms: cluster_ms(status.now.as_ref()),
            condition: status.condition,
            cluster_id: empty_as_none(status.cluster_id),
            cluster_name: empty_as_none(status.cluster_name),
            page_url: empty_as_none(status.page_url),
            leader_peer_id: zero_as_none(status.leader_peer_id).map(|id| id.to_string()),
            answering_peer_id: zero_as_none(status.answering_peer_id).map(|id| id.to_string()),
            quorum_margin: status.quorum_margin,
            feature_level: status.feature_level,
            version: status.version,
            snapshot_revision: zero_as_none(status.snapshot_revision),
            security_mode: empty_as_none(status.security_mode),
            security: None,
            log_entries: status.log_entries,
            peers: status.peers.into_iter().map(PeerView::from).collect(),
        }
    }
}

impl From<v1::Peer> for PeerView {
    fn from(peer: v1::Peer) -> Self {
        Self {
            peer_id: peer.peer_id.to_string(),
            address: peer.address,
            host: empty_as_none(peer.host),
            voter: peer.voter,
            leader: peer.leader,
            reachable: peer.reachable,
            matched_revision: peer.matched_revision,
            last_heard_ms: peer.last_heard_ms,
            version: empty_as_none(peer.version),
            feature_level: Some(peer.feature_level).filter(|level| *level > 0),
        }
    }
}
