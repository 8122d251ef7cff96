//! The results of saving, inspecting and restoring snapshots.

use std::path::Path;

use rollcall_proto::v1;
use serde::{Deserialize, Serialize};

/// A snapshot with valid checksums.
#[derive(Debug, Serialize, Deserialize)]
pub struct SnapshotView {
    pub file: String,
    pub bytes: u64,
    /// The last entry that is in it.
    pub revision: u64,
    /// The term of that entry.
    pub term: u64,
    pub cluster_id: Option<String>,
    pub feature_level: u32,
    pub now_at: Option<String>,
    pub now_at_cluster_ms: Option<u64>,
    pub voter_peer_ids: Vec<String>,
    pub learner_peer_ids: Vec<String>,
    pub counts: StateCountsView,
    pub history: HistoryRangeView,
    pub audit: AuditRangeView,
}

/// The number of objects in the state.
#[derive(Debug, Serialize, Deserialize)]
pub struct StateCountsView {
    pub peers: u64,
    pub groups: u64,
    pub nodes: u64,
    pub channels: u64,
    pub rollouts: u64,
    pub tokens: u64,
}

/// The range of events in the snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub struct HistoryRangeView {
    /// Everything after this revision is there.
    pub floor_revision: u64,
    pub first_revision: Option<u64>,
    pub last_revision: Option<u64>,
    /// Revisions in which something happened.
    pub record_count: u64,
}

/// The audit chain in the snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub struct AuditRangeView {
    /// Whether the records are intact and end at the state's head.
    pub verified: bool,
    /// The first altered record.
    pub broken_revision: Option<u64>,
    /// Before the first record.
    pub anchor_revision: Option<u64>,
    pub anchor_hash: Option<String>,
    /// In the state.
    pub head_revision: u64,
    pub head_hash: String,
}

/// A saved snapshot.
#[derive(Debug, Serialize)]
pub struct SavedSnapshotView {
    pub file: String,
    pub bytes: u64,
    /// Everything up to it is in the file.
    pub revision: u64,
    pub cluster_id: String,
    /// The peer that wrote it.
    pub peer_id: String,
    /// `None` without `--releases`.
    pub releases: Option<SavedReleasesView>,
}

/// The stored releases beside a saved snapshot.
#[derive(Debug, Serialize)]
pub struct SavedReleasesView {
    pub folder: String,
    /// The releases on record.
    pub count: u64,
    /// Those that could not be saved.
    pub missing: Vec<MissingReleaseView>,
}

impl SavedSnapshotView {
    pub fn new(file: &Path, head: v1::SnapshotHead) -> Self {
        let v1::SnapshotHead { cluster_id, revision, bytes, answering_peer_id } = head;
        Self {
            file: file.display().to_string(),
            bytes,
            revision,
            cluster_id,
            peer_id: answering_peer_id.to_string(),
            releases: None,
        }
    }
}

/// A new cluster, recovered from another cluster's data.
#[derive(Debug, Serialize, Deserialize)]
pub struct RefoundedView {
    pub data_dir: String,
    pub cluster_id: String,
    /// The cluster that it was recovered from.
    pub former_cluster_id: String,
    /// Its only peer, which votes.
    pub peer_id: String,
    pub address: Option<String>,
    /// Where the new cluster begins.
    pub revision: u64,
    /// The last revision kept from the former cluster.
    pub former_revision: u64,
    pub former_term: u64,
    /// The former peers that are no longer members.
    pub given_up_peer_ids: Vec<String>,
    /// The freeze that blocks all updates until an operator lifts it.
    pub freeze_id: String,
    /// Where the previous files were moved.
    pub former_files: Option<String>,
    /// `None` for an open cluster.
    pub security: Option<RecoveredAccessView>,
    /// The stored releases on record.
    #[serde(default)]
    pub release_count: u64,
    /// Those whose file the peer lacks.
    #[serde(default)]
    pub missing_releases: Vec<MissingReleaseView>,
    /// The receivers of notifications that must be added again.
    #[serde(default)]
    pub removed_receivers: Vec<RemovedReceiverView>,
    #[serde(default)]
    pub halted_schedules: Vec<HaltedScheduleView>,
}

/// A schedule that does nothing until somebody sets it again.
#[derive(Debug, Serialize, Deserialize)]
pub struct HaltedScheduleView {
    pub name: String,
    /// The command that sets it as it was.
    pub command: String,
    /// The key of the ping's URL is not in a snapshot, so the URL must be given again.
    pub had_ping: bool,
}

/// What a receiver had subscribed to.
#[derive(Debug, Serialize, Deserialize)]
pub struct RemovedReceiverView {
    pub name: String,
    pub format: String,
    pub groups: Vec<String>,
    pub kinds: Vec<String>,
}

/// A stored release without its file.
#[derive(Debug, Serialize, Deserialize)]
pub struct MissingReleaseView {
    pub ident: String,
    pub digest: String,
    pub problem: String,
}

/// What a recovery did to credentials.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecoveredAccessView {
    /// Whether the CA key was lost, so that nodes and people must join again.
    pub ca_replaced: bool,
    /// The file with the invitation for all nodes.
    pub invitation_file: Option<String>,
    /// The nodes that had a key.
    pub nodes: Vec<String>,
    pub suspended_users: Vec<String>,
    pub voided_invitation_count: u64,
    pub voided_key_count: u64,
}
