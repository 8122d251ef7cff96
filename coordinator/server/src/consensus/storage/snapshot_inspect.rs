//! Summarises a snapshot file for `snapshot inspect`. Needs no running peer.

use std::path::Path;

use rollcall_ident::{ClusterId, PeerId, Revision};
use rollcall_rollout::{ChainHead, Stamp, State};

use super::chain::ChainWalk;
use super::error::StorageError;
use super::snapshot_file::SnapshotFile;

/// The summary of a snapshot whose checksums have been verified.
#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotContents {
    /// The file's size.
    pub bytes: u64,
    /// The last entry that is in it.
    pub revision: Revision,
    /// The term of the leader that proposed that entry.
    pub term: u64,
    /// The peers that vote.
    pub voters: Vec<PeerId>,
    /// The peers that only learn.
    pub learners: Vec<PeerId>,
    /// The cluster id, or `None` for a snapshot taken before the first command.
    pub cluster_id: Option<ClusterId>,
    /// Both times of the last command.
    pub now: Stamp,
    /// The cluster's feature level.
    pub feature_level: u32,
    /// The number of objects in the state.
    pub counts: StateCounts,
    /// The retained history.
    pub history: HistoryContents,
    /// The state's audit head.
    pub audit_head: ChainHead,
    /// The start of the retained audit chain, or the revision of the first record that breaks it.
    pub audit_anchor: Result<ChainHead, Revision>,
}

/// The number of objects in a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateCounts {
    /// Registered peers.
    pub peers: usize,
    /// Declared groups.
    pub groups: usize,
    /// Registered nodes.
    pub nodes: usize,
    /// Channels.
    pub channels: usize,
    /// Rollouts, including the retained ended ones.
    pub rollouts: usize,
    /// Nodes that hold a token.
    pub tokens: usize,
}

/// The history in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryContents {
    /// The history is complete after this revision.
    pub floor: Revision,
    /// The number of entries with events.
    pub records: u64,
    /// The revision of the first and of the last of them.
    pub span: Option<(Revision, Revision)>,
}

/// Reads all of a snapshot's file.
///
/// # Errors
/// [`StorageError`] names the file and what is wrong with it.
pub fn inspect_snapshot(path: &Path) -> Result<SnapshotContents, StorageError> {
    let file = SnapshotFile::open(path)?;
    // The floor comes after the records in the file.
    let floor = file.load(|_| Ok(()))?.history_floor;
    let mut history = HistoryContents { floor, records: 0, span: None };
    let (mut chain, mut broken) = (ChainWalk::default(), None);
    let loaded = file.load(|page| {
        for chained in page.iter().filter(|chained| chained.record.revision > floor) {
            let revision = chained.record.revision;
            history.records += 1;
            history.span = Some((history.span.map_or(revision, |(first, _)| first), revision));
            broken = broken.or(chain.take(chained).err());
        }
        Ok(())
    })?;
    let meta = loaded.meta(path)?;
    let peers = |ids: &mut dyn Iterator<Item = u64>| ids.map(PeerId).collect();
    let state = &loaded.state;
    let audit_head = state.audit_head();
    Ok(SnapshotContents {
        bytes: file.bytes(),
        revision: Revision(meta.last_log_id.map_or(0, |last| last.index)),
        term: meta.last_log_id.map_or(0, |last| last.leader_id.term),
        voters: peers(&mut meta.last_membership.membership().voter_ids()),
        learners: peers(&mut meta.last_membership.membership().non_write_voter_ids()),
        cluster_id: state.cluster_id(),
        now: state.now(),
        feature_level: state.feature_level(),
        counts: StateCounts::of(state),
        history,
        audit_head,
        audit_anchor: broken.map_or_else(|| chain.anchor(audit_head), Err),
    })
}

impl StateCounts {
    fn of(state: &State) -> Self {
        Self {
            peers: state.peers().len(),
            groups: state.groups().len(),
            nodes: state.nodes().len(),
            channels: state.channels().len(),
            rollouts: state.rollouts().len(),
            tokens: state.tokens().len(),
        }
    }
}
