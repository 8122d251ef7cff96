//! The Raft log, the vote and the committed index behind openraft's traits, in one [`raft_log`].
//!
//! # Invariants
//! - All writes go into one sequence of records, in the order in which openraft made them, under one lock. So a vote for
//!   a term can't become durable after an entry of that term, and no crash leaves a hole.
//! - [`save_vote`](RaftLogStorage::save_vote) returns, and the callback of [`append`](RaftLogStorage::append) completes,
//!   only after a sync that covers it.
//! - After the first failed write nothing is written any more: the peer has to be restarted.
//!
//! # Deliberately absent
//! Any knowledge of what a command means.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use futures::Stream;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use openraft::{OptionalSend, type_config::alias::OneshotReceiverOf};
use raft_log::RaftLog;
use raft_log::api::raft_log_writer::RaftLogWriter;

use super::disk::{EntryV1, LogIdV1, VoteV1};
use super::error::{IoContext as _, StorageError};
use super::log_open;
use super::log_sync::{GroupCommit, half_written};
use super::sync_times::SyncTimes;
use super::types::{Entry, LogId, LogState, TypeConfig, Vote};
use super::wal::{SealedPayload, Wal, check_size};

/// BOUND: bytes read under one lock, which blocks appends.
const READ_BATCH_BYTES: usize = 1 << 20;

/// BOUND: the same in entries, for many small ones.
const READ_BATCH_ENTRIES: u64 = 4096;

/// The durable log of a peer. A clone is a handle on the same log, and a reader of it.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
}

/// Statistics since the log was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogMetrics {
    /// Bytes of its files.
    pub disk_bytes: u64,
    /// The number of syncs. Concurrent appends share one.
    pub sync_count: u64,
    /// The duration of the slowest sync.
    pub slowest_sync: Duration,
}

struct Shared {
    /// Declared first, so that it completes pending syncs before the log is dropped.
    commit: GroupCommit,
    log: Arc<RwLock<RaftLog<Wal>>>,
    dir: PathBuf,
}

impl LogStore {
    /// Opens the log in `dir`, or makes an empty one. Whatever it holds afterwards is on disk.
    ///
    /// # Errors
    /// [`StorageError`] says what to do: damage, a full or read-only disk, a folder in use.
    pub fn open(dir: &Path) -> Result<Self, StorageError> {
        Self::open_chunked(dir, log_open::CHUNK_BYTES)
    }

    /// [`open`](Self::open) with files of another size: tests want many of them from a few entries.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    #[doc(hidden)]
    pub fn open_chunked(dir: &Path, chunk_bytes: usize) -> Result<Self, StorageError> {
        let log = log_open::open(dir, chunk_bytes)?;
        let commit = GroupCommit::start(log.clone(), dir)
            .map_err(|error| StorageError::io("start the thread that syncs", dir, error))?;
        Ok(Self { shared: Arc::new(Shared { commit, log, dir: dir.to_owned() }) })
    }

    /// Numbers for the metrics page.
    pub fn metrics(&self) -> LogMetrics {
        // The lock is poisoned only while the peer is failing.
        let Ok(log) = self.shared.log.read() else { return LogMetrics::default() };
        let flushes = log.stat().flush_metrics;
        LogMetrics {
            disk_bytes: log.on_disk_size(),
            sync_count: flushes.sync_batch_count,
            slowest_sync: Duration::from_micros(flushes.sync_max_us),
        }
    }

    /// The durations of the log's syncs.
    pub fn sync_times(&self) -> SyncTimes {
        self.shared.commit.times()
    }

    /// The highest index that was purged, and the last one in the log.
    pub fn bounds(&self) -> io::Result<(Option<LogId>, Option<LogId>)> {
        let log = self.read()?;
        let state = log.log_state();
        Ok((state.purged().copied().map(LogId::from), state.last().copied().map(LogId::from)))
    }

    /// Truncates the log from the index of the committed entry `by` if it holds a different entry there. Returns
    /// whether it did.
    ///
    /// # Errors
    /// [`StorageError::Damaged`] if the conflicting entry is marked as committed too.
    pub(super) fn drop_overruled(&self, by: LogId) -> Result<bool, StorageError> {
        let dir = &self.shared.dir;
        let (by, from) = (LogIdV1::from(&by), by.index);
        let here = self.load_sealed(from, from + 1, false).at("read", dir)?;
        let Some(found) = here.first().map(|(log_id, _)| *log_id).filter(|found| *found != by) else {
            return Ok(false);
        };
        if self.read().at("read", dir)?.log_state().committed().is_some_and(|committed| committed.index >= from) {
            let what = format!("entry {from} was committed in term {}, and elsewhere in term {}", found.term, by.term);
            return Err(StorageError::damaged(dir, what));
        }
        self.truncate_from(from).at("truncate", dir)?;
        Ok(true)
    }

    fn truncate_from(&self, from: u64) -> io::Result<()> {
        let mut log = self.write()?;
        if log.log_state().last().is_none_or(|last| from > last.index) {
            return Ok(());
        }
        // CRASH: one record. Before it is on disk the old tail is back, after it the tail is gone: never a hole. It needs
        // no sync of its own, since what is appended next comes behind it in the same file.
        log.truncate(from).map_err(|error| self.failed("truncate the Raft log in", error))?;
        Ok(())
    }

    fn read(&self) -> io::Result<RwLockReadGuard<'_, RaftLog<Wal>>> {
        self.shared.log.read().map_err(|_| half_written())
    }

    /// Locks the log for writing. Fails after any write has failed.
    fn write(&self) -> io::Result<RwLockWriteGuard<'_, RaftLog<Wal>>> {
        if let Some(failure) = self.shared.commit.failure() {
            return Err(failure.to_error());
        }
        self.shared.log.write().map_err(|_| half_written())
    }

    /// Marks the log as failed and adds the path to the error.
    fn failed(&self, action: &'static str, error: io::Error) -> io::Error {
        let error = io::Error::from(StorageError::io(action, &self.shared.dir, error));
        self.shared.commit.fail(&error);
        error
    }

    /// A sync that covers everything written before this call.
    fn sync(&self) -> OneshotReceiverOf<TypeConfig, io::Result<()>> {
        let (done, wait) = TypeConfig::oneshot();
        self.shared.commit.sync(IOFlushed::signal(done));
        wait
    }

    /// Entries from `from` up to `to`, exclusive; with `limited`, at least one and no more than a batch.
    fn load_entries(&self, from: u64, to: u64, limited: bool) -> io::Result<Vec<Entry>> {
        let sealed = self.load_sealed(from, to, limited)?;
        // Decoding happens here, after the lock is gone.
        let mut entries = Vec::with_capacity(sealed.len());
        for (log_id, payload) in sealed {
            let payload = payload.open().map_err(|error| StorageError::codec(&self.shared.dir, error))?;
            let entry = EntryV1 { log_id, payload }.into_entry();
            entries.push(entry.map_err(|what| StorageError::damaged(&self.shared.dir, what))?);
        }
        Ok(entries)
    }

    fn load_sealed(&self, from: u64, to: u64, limited: bool) -> io::Result<Vec<(LogIdV1, SealedPayload)>> {
        if from >= to {
            return Ok(Vec::new());
        }
        let log = self.read()?;
        let (mut entries, mut bytes) = (Vec::<(LogIdV1, SealedPayload)>::new(), 0);
        for entry in log.read(from, to) {
            let (log_id, payload) =
                entry.map_err(|error| StorageError::damaged(&self.shared.dir, error.to_string()))?;
            if entries.last().is_some_and(|(previous, _)| log_id.index != previous.index + 1) {
                let what = format!("the log has a hole before entry {}", log_id.index);
                return Err(StorageError::damaged(&self.shared.dir, what).into());
            }
            bytes += payload.bytes();
            entries.push((log_id, payload));
            if limited && (bytes >= READ_BATCH_BYTES || entries.len() as u64 >= READ_BATCH_ENTRIES) {
                break;
            }
        }
        Ok(entries)
    }

    fn load_vote(&self) -> io::Result<Option<Vote>> {
        Ok(self.read()?.log_state().vote().copied().map(Vote::from))
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = half_open(&range);
        self.load_entries(from, to, false)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.load_entries(start, end, true)
    }

    /// Committed entries for the state machine, a batch at a time, so that a long range doesn't block appends.
    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = half_open(&range);
        let reader = self.clone();
        Box::pin(async_stream::try_stream! {
            let mut next = from;
            while next < to {
                let batch = reader.load_entries(next, to, true)?;
                let Some(last) = batch.last() else { break };
                next = last.log_id.index + 1;
                for entry in batch {
                    yield entry;
                }
            }
        })
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.load_vote()
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState, io::Error> {
        let (last_purged_log_id, last_log_id) = self.bounds()?;
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.write()?.save_vote(VoteV1::from(vote)).map_err(|error| self.failed("write the vote to", error))?;
        // ORDER: answered after the sync. A vote that is given and forgotten lets two leaders be elected in one term.
        self.sync().await.map_err(|_| io::Error::other("the thread that syncs the log has ended"))?
    }

    /// The commit index is synced only with later entries. After a restart with an older one, the leader supplies the
    /// rest.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(committed) = committed.as_ref().map(LogIdV1::from) else { return Ok(()) };
        let mut log = self.write()?;
        let state = log.log_state();
        if Some(&committed) <= state.committed() || Some(&committed) > state.last() {
            // A snapshot already covers this entry.
            return Ok(());
        }
        log.commit(committed).map_err(|error| self.failed("write the committed index to", error))?;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.read()?.log_state().committed().copied().map(LogId::from))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut sealed = Vec::new();
        for entry in entries {
            let entry = EntryV1::from(entry);
            let payload = SealedPayload::seal(entry.payload);
            check_size(&payload, &self.shared.dir)?;
            sealed.push((entry.log_id, payload));
        }
        self.write()?.append(sealed).map_err(|error| self.failed("append to the Raft log in", error))?;
        // ORDER: readable now, acknowledged after the sync.
        self.shared.commit.sync(callback);
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.truncate_from(last_log_id.map_or(0, |last| last.index + 1))
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.write()?.purge(LogIdV1::from(&log_id)).map_err(|error| self.failed("purge the Raft log in", error))?;
        // ORDER: `raft-log` unlinks the emptied files after the sync that makes this record durable. Nobody waits for it.
        self.shared.commit.sync(IOFlushed::noop());
        Ok(())
    }
}

/// Any range as `from..to`.
fn half_open(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(to) => *to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}
