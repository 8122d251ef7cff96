//! Builds a snapshot from a copy of the state, without blocking `apply`.

use futures::executor::block_on;
use rollcall_ident::Revision;
use rollcall_rollout::{ChainHead, ChainedRecord, State};

use super::chain::ChainWalk;
use super::error::StorageError;
use super::history::{History, HistoryError, MAX_PAGE_RECORDS};
use super::snapshot_file::{HeadV1, SnapshotFile, SnapshotWriter};
use super::snapshot_store::{Coverage, SnapshotStore};
use super::state_machine::AppliedState;
use super::types::Snapshot;

/// BOUND: history records read at once. Writes to the history queue behind the read and eventually block `apply`.
const COPIED_AT_ONCE: usize = MAX_PAGE_RECORDS / 8;

/// A view of the state at one moment, to be written as a snapshot.
#[derive(Debug, Clone)]
pub struct SnapshotBuilder {
    view: AppliedState,
    history: History,
    snapshots: SnapshotStore,
}

impl SnapshotBuilder {
    /// A builder for `view`, whose events are in `history`.
    pub fn new(view: AppliedState, history: History, snapshots: SnapshotStore) -> Self {
        Self { view, history, snapshots }
    }

    /// Writes the snapshot and makes it the current one. Blocks.
    pub(super) fn build(&self) -> Result<Snapshot, StorageError> {
        let written = self.write(&self.snapshots, &self.view, &[])?;
        self.publish(&written)
    }

    /// Like [`build`](Self::build), unless the snapshot would lack history that a start could still restore from the current
    /// one and the log. The history keeps `retained` revisions. Returns whether the snapshot was made. Blocks.
    ///
    /// # Errors
    /// An I/O error. The current snapshot stays valid.
    pub fn build_if_history_is_whole(&self, retained: u64) -> Result<bool, StorageError> {
        let is_whole = |floor| floor <= restorable_floor(self.snapshots.coverage(), self.history.applied(), retained);
        if !is_whole(self.history.bounds().floor) {
            return Ok(false);
        }
        let written = self.write(&self.snapshots, &self.view, &[])?;
        if !is_whole(written.coverage.history_floor) {
            return Ok(false);
        }
        self.publish(&written).map(|_| true)
    }

    fn publish(&self, written: &Written) -> Result<Snapshot, StorageError> {
        // CRASH: the history's files must reach the snapshot, or a restart would have to rebuild them.
        block_on(self.history.flush());
        self.snapshots.publish(self.view.meta(), written.coverage, written.file.path())
    }

    /// Writes the snapshot to a temporary file that is removed with its last handle. The current snapshot is unchanged.
    /// Blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub fn export(&self) -> Result<SnapshotFile, StorageError> {
        self.write(&self.snapshots, &self.view, &[])?.file.reopened()
    }

    /// Writes a snapshot of a later state to `to`. `records` is the history between this view and that state. Blocks.
    pub(super) fn build_successor(
        &self,
        to: &SnapshotStore,
        successor: &AppliedState,
        records: &[ChainedRecord],
    ) -> Result<Snapshot, StorageError> {
        let written = self.write(to, successor, records)?;
        to.publish(successor.meta(), written.coverage, written.file.path())
    }

    /// Writes `applied` to a temporary file of `to`, with the history up to this view and then `later_records`.
    fn write(
        &self,
        to: &SnapshotStore,
        applied: &AppliedState,
        later_records: &[ChainedRecord],
    ) -> Result<Written, StorageError> {
        let path = to.temporary_path();
        let mut writer = SnapshotWriter::create(&path, head_of(applied), State::clone(&applied.state))?;
        let file = SnapshotFile::open_unfinished(&path)?;
        let Copied { floor, anchor } = self.copy_history(&mut writer)?;
        for page in later_records.chunks(MAX_PAGE_RECORDS) {
            writer.page(page.to_vec())?;
        }
        writer.finish(floor, anchor)?;
        let coverage = Coverage {
            revision: applied.revision(),
            feature_level: applied.state.feature_level(),
            history_floor: floor,
            apply_time: applied.apply_time,
        };
        Ok(Written { file, coverage })
    }

    /// Copies the history up to this view.
    fn copy_history(&self, writer: &mut SnapshotWriter) -> Result<Copied, StorageError> {
        let last = self.view.revision();
        let nothing = Copied { floor: last, anchor: self.view.state.audit_head() };
        let mut floor = self.history.bounds().floor;
        let mut chain = ChainWalk::default();
        let mut next = Revision(floor.0 + 1);
        while next <= last {
            match block_on(self.history.read(next, COPIED_AT_ONCE)) {
                Ok(page) if page.applied < last => return Ok(nothing),
                Ok(page) => {
                    next = page.next;
                    let records: Vec<_> =
                        page.records.into_iter().filter(|record| record.record.revision <= last).collect();
                    // INVARIANT I-18: only records that chain up to the state's audit head are copied.
                    for broken in records.iter().filter_map(|record| chain.take(record).err()) {
                        warn_of_broken_chain(broken);
                        floor = broken;
                    }
                    if !records.is_empty() {
                        writer.page(records)?;
                    }
                }
                // The history was trimmed during the copy, which is now complete only from this revision on.
                Err(HistoryError::Compacted { floor: trimmed }) => {
                    floor = trimmed;
                    chain = ChainWalk::default();
                    next = Revision(floor.0 + 1);
                }
                // A snapshot is valid without history. Its floor tells readers that there is none.
                Err(HistoryError::Unavailable { .. }) => return Ok(nothing),
            }
        }
        match chain.anchor(nothing.anchor) {
            Ok(anchor) => Ok(Copied { floor: floor.min(last), anchor }),
            Err(broken) => {
                warn_of_broken_chain(broken);
                Ok(nothing)
            }
        }
    }
}

fn head_of(view: &AppliedState) -> HeadV1 {
    HeadV1 { last_log_id: view.last_applied.as_ref().map(Into::into), membership: (&view.membership).into() }
}

/// The revision after which a start restores the history from this snapshot and the log, if `applied` is the last entry.
pub(super) fn restorable_floor(snapshot: Coverage, applied: Revision, retained: u64) -> Revision {
    snapshot.history_floor.max(Revision(applied.0.saturating_sub(retained)))
}

/// A finished snapshot under a temporary name. Dropping it removes the file, unless that was published.
struct Written {
    file: SnapshotFile,
    coverage: Coverage,
}

/// The revision after which the copied history is complete, and the audit head before its first record.
struct Copied {
    floor: Revision,
    anchor: ChainHead,
}

fn warn_of_broken_chain(revision: Revision) {
    tracing::error!(
        revision = revision.0,
        "the event history on this disk was changed at revision {revision}: snapshots don't carry it. `rollcall audit \
         --verify` with all peers as endpoints says which copies are whole; this one is filled again if the peer is \
         stopped, its `history` folder moved away, and the peer started"
    );
}
