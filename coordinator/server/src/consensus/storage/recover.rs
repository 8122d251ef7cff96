//! Opens a peer's log, snapshots and history at start-up and makes them consistent. After a crash, any of them may be
//! behind the others or damaged.

use futures::executor::block_on;
use rollcall_ident::Revision;
use rollcall_rollout::{ChainHead, ChainedRecord};
use tokio::sync::watch;

use super::error::StorageError;
use super::history::{History, HistoryBatch, HistoryBounds, RETAINED_REVISIONS};
use super::history_packs::Sealed;
use super::identity::DataDir;
use super::log_open;
use super::log_store::LogStore;
use super::snapshot_build::restorable_floor;
use super::snapshot_file::{Loaded, SnapshotFile};
use super::snapshot_store::SnapshotStore;
use super::state_machine::{AppliedState, StateMachine};
use super::upgrade_backup::UpgradeBackup;
use crate::host::environment::simulated;

pub(super) const LOG_DIR: &str = "log";
pub(super) const SNAPSHOT_DIR: &str = "snapshots";
pub(super) const HISTORY_DIR: &str = "history";

/// Size limits for the log files and the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    /// The size of one log file. Tests lower it to get many files from a few entries.
    pub log_chunk_bytes: usize,
    /// BOUND: the number of revisions whose events are kept.
    pub history_revisions: u64,
}

impl Default for Sizes {
    fn default() -> Self {
        Self { log_chunk_bytes: log_open::CHUNK_BYTES, history_revisions: RETAINED_REVISIONS }
    }
}

/// All of a peer's durable storage.
pub struct Storage {
    /// For openraft: entries, vote, committed index.
    pub log: LogStore,
    /// For openraft: applies entries, makes and installs snapshots. It starts at the newest snapshot; openraft re-applies
    /// the log up to the committed index before it takes part.
    pub state_machine: StateMachine,
    /// Publishes this peer's applied state.
    pub applied: watch::Receiver<AppliedState>,
    /// The event history of this peer.
    pub history: History,
    /// Sends and receives snapshots.
    pub snapshots: SnapshotStore,
}

impl Storage {
    /// Opens or creates the storage in the data directory. Blocks while it reads the whole log, so call it before
    /// serving.
    ///
    /// # Errors
    /// [`StorageError`], which names the remedy. Damaged data is never used.
    pub fn open(dir: &DataDir, sizes: Sizes) -> Result<Self, StorageError> {
        if simulated().is_some() {
            return Self::open_on_this_thread(dir, sizes);
        }
        // Use a separate thread: opening blocks on the history thread, which tokio forbids on runtime threads.
        std::thread::scope(|scope| {
            let opening = scope.spawn(|| Self::open_on_this_thread(dir, sizes));
            opening.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    fn open_on_this_thread(dir: &DataDir, sizes: Sizes) -> Result<Self, StorageError> {
        let log = LogStore::open_chunked(&dir.path().join(LOG_DIR), sizes.log_chunk_bytes)?;
        let (snapshots, loaded) = SnapshotStore::open(&dir.path().join(SNAPSHOT_DIR))?;
        let history = History::open(&dir.path().join(HISTORY_DIR), sizes.history_revisions)?;
        let start = match (snapshots.current(), &loaded) {
            (Some(current), Some(loaded)) => AppliedState::from_snapshot(&current.meta, loaded.state.clone()),
            _ => AppliedState::default(),
        };
        drop_overruled(&log, &start)?;
        check_snapshot_covers_purged(dir, &log, &start)?;
        rebuild_history_if_needed(&history, sizes.history_revisions, &log, &snapshots, loaded.as_ref(), &start)?;
        let backup = UpgradeBackup::in_data_dir(dir.path());
        let state_machine = StateMachine::new(start, history.clone(), snapshots.clone(), backup);
        let applied = state_machine.subscribe();
        Ok(Self { log, state_machine, applied, history, snapshots })
    }
}

/// Drops log entries that conflict with the newest snapshot.
///
/// CRASH: an entry can be committed by other peers, applied here and saved in a snapshot before the local log syncs it.
/// The log may then still hold an older, uncommitted entry at that index, and openraft would refuse to start.
fn drop_overruled(log: &LogStore, start: &AppliedState) -> Result<(), StorageError> {
    let Some(applied) = start.last_applied else { return Ok(()) };
    if log.drop_overruled(applied)? {
        tracing::info!(%applied, "the log lost its last writes; dropped uncommitted entries that conflict with the newest snapshot");
    }
    Ok(())
}

/// INVARIANT: a snapshot covers every purged entry. If that snapshot is damaged or missing, the state cannot be rebuilt
/// from this disk.
fn check_snapshot_covers_purged(dir: &DataDir, log: &LogStore, start: &AppliedState) -> Result<(), StorageError> {
    let path = dir.path();
    let (purged, _) = log.bounds().map_err(|error| StorageError::io("read the Raft log in", path, error))?;
    if purged <= start.last_applied {
        return Ok(());
    }
    let index = purged.map_or(0, |purged| purged.index);
    let reached = start.revision();
    let what = format!(
        "the log begins after entry {index}, but the newest intact snapshot reaches only to {reached}: a snapshot \
         was damaged or removed"
    );
    Err(StorageError::damaged(path.join(SNAPSHOT_DIR), what))
}

/// Rebuilds the history from the snapshot unless it covers all retained revisions up to the snapshot. Log replay adds
/// the later ones.
fn rebuild_history_if_needed(
    history: &History,
    retained: u64,
    log: &LogStore,
    snapshots: &SnapshotStore,
    loaded: Option<&Loaded>,
    start: &AppliedState,
) -> Result<(), StorageError> {
    let HistoryBounds { floor, applied, .. } = history.bounds();
    let expected_floor = restorable_floor(snapshots.coverage(), applied, retained);
    // Entries are committed before they are recorded, so a history that is ahead of the log is suspect.
    let (_, last) = log.bounds().map_err(|error| StorageError::io("read", "the Raft log", error))?;
    let log_end = Revision(last.map_or(0, |last| last.index)).max(start.revision());
    if applied >= start.revision() && applied <= log_end && floor <= expected_floor {
        return Ok(());
    }
    tracing::warn!(
        floor = floor.0,
        applied = applied.0,
        snapshot = start.revision().0,
        "the event history doesn't match the snapshot; rebuilding it"
    );
    match (snapshots.current(), loaded) {
        (Some(current), Some(loaded)) => fill_history(history, &current.snapshot, loaded),
        _ => {
            block_on(history.reset(Revision(0), ChainHead::default()));
            Ok(())
        }
    }
}

/// Replaces the history with the one in a snapshot.
pub(super) fn fill_history(history: &History, file: &SnapshotFile, contents: &Loaded) -> Result<(), StorageError> {
    let last = Revision(contents.head.last_log_id.map_or(0, |last| last.index));
    let Loaded { history_floor, anchor, .. } = *contents;
    block_on(history.reset(history_floor, anchor));
    file.load(|records: Vec<ChainedRecord>| {
        if let Some((applied, head)) = records.last().map(|record| (record.record.revision, record.head())) {
            let records = records.iter().map(Sealed::from).collect();
            block_on(history.append(HistoryBatch { records, applied, head }));
        }
        Ok(())
    })?;
    let head = contents.state.audit_head();
    block_on(history.append(HistoryBatch { records: Vec::new(), applied: last, head }));
    Ok(())
}
