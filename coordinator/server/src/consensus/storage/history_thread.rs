//! The thread that owns the history database and replaces it after a failure.
//!
//! sled blocks, and panics on damaged files, so it runs outside the async runtime with its panics caught. After any
//! error the folder is moved aside and an empty database starts at the current revision. Readers see older revisions as
//! compacted until the next start restores them from the snapshot.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rollcall_ident::Revision;
use rollcall_rollout::ChainHead;
use tokio::sync::{mpsc, watch};

use super::error::StorageError;
use super::history::{
    Command, History, HistoryBatch, HistoryBounds, HistoryError, HistoryPage, MAX_PAGE_RECORDS, QUEUED_COMMANDS,
};
use super::history_book::{HistoryDb, HistoryDbError};
use super::history_index::Topic;
use crate::host::environment::simulated;

/// Revisions between flushes. Log replay restores what a crash loses. Flushes are rare because their syncs delay those
/// of the Raft log.
const FLUSH_EVERY: u64 = 10_000;

/// Delay between attempts to create the database on a full or failing disk.
const RETRY_AFTER: Duration = Duration::from_secs(10);

impl History {
    /// Opens the history in `dir` and starts its thread. It keeps `retained` revisions. An unusable database is
    /// replaced by an empty one.
    ///
    /// # Errors
    /// Only if the thread can't be started.
    pub(super) fn open(dir: &Path, retained: u64) -> Result<Self, StorageError> {
        let (commands, queue) = mpsc::channel(QUEUED_COMMANDS);
        let bounds = Arc::new(watch::Sender::new(HistoryBounds::default()));
        if simulated().is_some() {
            return Ok(Self::simulated(HistoryWorker::open(dir.to_owned(), retained, bounds.clone()), bounds));
        }
        let (opened, wait) = std::sync::mpsc::sync_channel(1);
        let (path, publish) = (dir.to_owned(), bounds.clone());
        let thread = std::thread::Builder::new()
            .name("rollcall-history".into())
            .spawn(move || {
                let worker = HistoryWorker::open(path, retained, publish);
                // The caller may no longer be waiting.
                let _ = opened.send(());
                worker.run(queue);
            })
            .map_err(|error| StorageError::io("start the history thread for", dir, error))?;
        // If the thread has died, it logged why, and every read returns an error.
        let _ = wait.recv();
        Ok(Self::new(commands, bounds, thread))
    }
}

/// Executes history commands and replaces the database after a failure.
pub(super) struct HistoryWorker {
    dir: PathBuf,
    retained: u64,
    /// The open database, or why there is none.
    db: Result<HistoryDb, String>,
    publish: Arc<watch::Sender<HistoryBounds>>,
    /// The revision at the last periodic flush.
    flushed: Revision,
    /// The latest applied revision and chain head, tracked even without a database. A new database starts here.
    last: (Revision, ChainHead),
    retry_at: Option<Instant>,
}

impl std::fmt::Debug for HistoryWorker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HistoryWorker").field("dir", &self.dir).finish_non_exhaustive()
    }
}

impl HistoryWorker {
    fn open(dir: PathBuf, retained: u64, publish: Arc<watch::Sender<HistoryBounds>>) -> Self {
        let db = catch_panic(|| HistoryDb::open(&dir, retained));
        let (flushed, last) = (Revision(0), (Revision(0), ChainHead::default()));
        let mut worker =
            Self { dir, retained, db: Err("not opened yet".into()), publish, flushed, last, retry_at: None };
        match db {
            Ok(db) => {
                let HistoryBounds { applied, head, .. } = db.bounds();
                worker.last = (applied, head);
                worker.db = Ok(db);
            }
            Err(reason) => worker.replace_database(&reason),
        }
        worker.publish_bounds();
        worker.flushed = worker.publish.borrow().applied;
        worker
    }

    fn run(mut self, mut queue: mpsc::Receiver<Command>) {
        let mut is_indexing = true;
        loop {
            while is_indexing && queue.is_empty() && !queue.is_closed() {
                is_indexing = self.index_stored();
            }
            let Some(command) = queue.blocking_recv() else { break };
            self.execute(command);
        }
        self.flush();
        self.close();
    }

    pub(super) fn execute(&mut self, command: Command) {
        match command {
            Command::Append(batch) => self.append(batch),
            // A reader may have been cancelled.
            Command::Read { topics, from, limit, reply } => drop(reply.send(self.read(&topics, from, limit))),
            Command::FindLast { topics, up_to, reply } => {
                let _ = reply.send(self.db.as_ref().map_or(up_to, |db| db.last_about(&topics, up_to)));
            }
            Command::Reset { floor, anchor } => self.reset(floor, anchor),
            Command::Flush { reply } => {
                self.flush();
                let _ = reply.send(());
            }
        }
        let (applied, _) = self.last;
        if applied.0 >= self.flushed.0 + FLUSH_EVERY || applied < self.flushed {
            self.flush();
            self.flushed = applied;
        }
    }

    fn append(&mut self, HistoryBatch { records, applied, head }: HistoryBatch) {
        self.last = (applied, head);
        self.retry();
        let Ok(db) = &mut self.db else { return };
        if let Err(reason) = catch_panic(|| db.append(records, applied)) {
            self.replace_database(&reason);
        }
        self.publish_bounds();
    }

    /// Tries again to create the database if there is none and the retry delay has passed.
    fn retry(&mut self) {
        if self.db.is_err() && self.retry_at.is_some_and(|at| Instant::now() >= at) {
            self.replace_database("the previous attempt to create it failed");
            self.publish_bounds();
        }
    }

    /// Adds some stored records to the index. Returns whether more may follow.
    fn index_stored(&mut self) -> bool {
        let Ok(db) = &mut self.db else { return false };
        catch_panic(|| Ok(db.index_stored())).unwrap_or_else(|reason| {
            self.replace_database(&reason);
            self.publish_bounds();
            false
        })
    }

    fn read(&mut self, topics: &[Topic], from: Revision, limit: usize) -> Result<HistoryPage, HistoryError> {
        self.retry();
        let db = self.db.as_ref().map_err(|reason| HistoryError::Unavailable { reason: reason.clone() })?;
        let HistoryBounds { floor, .. } = db.bounds();
        // Entry 0 sets the first membership and has no events, so a full read starts at 1.
        let from = Revision(from.0.max(1));
        if from <= floor {
            return Err(HistoryError::Compacted { floor });
        }
        match catch_panic(|| db.read_about(topics, from, limit.clamp(1, MAX_PAGE_RECORDS))) {
            Ok(page) => Ok(page),
            Err(reason) => {
                self.replace_database(&reason);
                self.publish_bounds();
                Err(HistoryError::Unavailable { reason })
            }
        }
    }

    fn reset(&mut self, floor: Revision, anchor: ChainHead) {
        self.last = (floor, anchor);
        self.close();
        self.create(floor, anchor);
        self.publish_bounds();
    }

    fn flush(&mut self) {
        let Ok(db) = &mut self.db else { return };
        if let Err(reason) = catch_panic(|| db.flush()) {
            self.replace_database(&reason);
            self.publish_bounds();
        }
    }

    /// Moves the folder aside and starts an empty database after the latest revision.
    fn replace_database(&mut self, reason: &str) {
        let (floor, anchor) = self.last;
        tracing::warn!(
            folder = %self.dir.display(), reason, floor = floor.0,
            "the event history on this disk can't be used; moving it aside and starting an empty one. The next start \
             restores older events from the snapshot"
        );
        self.close();
        let aside = self.dir.with_extension("damaged");
        // BOUND: only the latest damaged folder is kept for inspection.
        let moved = if aside.exists() { fs::remove_dir_all(&aside) } else { Ok(()) };
        if let Err(error) = moved.and_then(|()| if self.dir.exists() { fs::rename(&self.dir, &aside) } else { Ok(()) })
        {
            tracing::warn!(folder = %self.dir.display(), %error, "could not move the damaged history aside");
        }
        self.create(floor, anchor);
    }

    fn create(&mut self, floor: Revision, anchor: ChainHead) {
        self.db = catch_panic(|| HistoryDb::create(&self.dir, self.retained, floor, anchor));
        self.retry_at = None;
        if let Err(reason) = &self.db {
            tracing::error!(
                folder = %self.dir.display(), reason,
                "no event history is kept on this peer; free or repair its disk"
            );
            self.retry_at = Some(Instant::now() + RETRY_AFTER);
        }
    }

    fn close(&mut self) {
        let db = std::mem::replace(&mut self.db, Err("it is being rebuilt".into()));
        // sled also accesses its files on drop.
        if let Err(reason) = catch_panic(move || {
            drop(db);
            Ok(())
        }) {
            tracing::warn!(folder = %self.dir.display(), reason, "the event history wasn't closed cleanly");
        }
    }

    fn publish_bounds(&self) {
        let Ok(db) = &self.db else { return };
        let HistoryBounds { floor, applied, head } = db.bounds();
        self.publish.send_if_modified(|known| {
            let was_trimmed = std::mem::replace(&mut known.floor, floor) != floor;
            // The published end may already be ahead, because it includes queued appends.
            known.advance_to(applied, head) | was_trimmed
        });
    }
}

/// Runs a sled operation and turns a panic into an error. After an error the caller must drop the database.
fn catch_panic<T>(work: impl FnOnce() -> Result<T, HistoryDbError>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(panic) => Err(panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("sled panicked")
            .to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::NodeId;
    use rollcall_rollout::{Actor, ChainedRecord, Event, HistoryRecord, Stamp};

    use super::*;
    use crate::consensus::storage::Backwards;
    use crate::consensus::storage::history_packs::Sealed;

    /// The revisions that are about `web-1`. All others are about `web-2`.
    const RARE: [u64; 4] = [3, 31, 32, 400];

    fn open(dir: &Path) -> HistoryWorker {
        HistoryWorker::open(dir.to_owned(), 100_000, Arc::default())
    }

    fn filled(dir: &Path, count: u64) -> HistoryWorker {
        let mut head = ChainHead::default();
        let sealed = |revision| {
            let number = if RARE.contains(&revision) { 1 } else { 2 };
            let event = Event::NodeHeld { node: NodeId([number; 16]), name: format!("web-{number}").parse().unwrap() };
            let actor = Actor("ann".into());
            let record = HistoryRecord {
                revision: Revision(revision),
                stamp: Stamp::default(),
                actor,
                reason: None,
                events: vec![event],
            };
            let chained = ChainedRecord::new(head, record);
            head = chained.head();
            Sealed::from(&chained)
        };
        let records = (1..=count).map(sealed).collect();
        let mut worker = open(dir);
        worker.append(HistoryBatch { records, applied: Revision(count), head });
        worker
    }

    /// Finds the records of `web-1` in both directions, by name and by id. Returns how many records that has read.
    async fn count_reads(worker: HistoryWorker) -> usize {
        let bounds = worker.publish.clone();
        let history = History::simulated(worker, bounds);
        let applied = history.applied();
        let mut read = Vec::new();
        let by_name = [Topic::node("WEB-1")];
        let mut windows = Backwards::new(&history, &by_name, applied.0, 0);
        while let Some(records) = windows.next().await.unwrap() {
            read.extend(records.iter().rev().map(|record| record.revision.0));
        }
        let by_id = [Topic::node(&NodeId([1; 16]).to_string())];
        let mut next = Revision(1);
        while next <= applied {
            let page = history.read_about(&by_id, next, 512).await.unwrap();
            read.extend(page.records.iter().map(|chained| chained.record.revision.0));
            next = page.next;
        }
        let found: Vec<u64> = read.iter().copied().filter(|revision| RARE.contains(revision)).collect();
        assert_eq!(found, [400, 32, 31, 3, 3, 31, 32, 400]);
        history.flush().await;
        read.len()
    }

    /// sled's threads keep the file locked for a moment after the database is dropped.
    fn reopen(dir: &Path) -> HistoryWorker {
        fs::File::open(dir.join("db")).unwrap().lock().unwrap();
        open(dir)
    }

    #[tokio::test]
    async fn search_for_a_node_reads_as_many_records_at_each_size_and_after_a_start() {
        let [small, large] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let expected = count_reads(filled(small.path(), 500)).await;
        assert_eq!(count_reads(filled(large.path(), 5_000)).await, expected);
        assert_eq!(count_reads(reopen(large.path())).await, 2 * 5_000, "without the index, it passes over nothing");
        let mut worker = reopen(large.path());
        while worker.index_stored() {}
        assert_eq!(count_reads(worker).await, expected);
    }

    #[test]
    fn read_recreates_the_history_once_the_disk_has_room() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("disk/history");
        // A file in place of the parent folder makes creation fail, as a full disk would.
        fs::write(parent.path().join("disk"), "").unwrap();
        let bounds = Arc::new(watch::Sender::new(HistoryBounds::default()));
        let mut worker = HistoryWorker::open(dir, 1_000, bounds.clone());
        let head = ChainHead { revision: Revision(7), ..ChainHead::default() };
        worker.append(HistoryBatch { records: Vec::new(), applied: Revision(7), head });
        fs::remove_file(parent.path().join("disk")).unwrap();
        let unavailable = |found| matches!(found, Err(HistoryError::Unavailable { .. }));
        assert!(unavailable(worker.read(&[], Revision(8), 10)), "no retry before the delay");
        worker.retry_at = Some(Instant::now());
        assert!(worker.read(&[], Revision(8), 10).is_ok());
        let HistoryBounds { floor, applied, .. } = *bounds.borrow();
        assert_eq!((floor, applied), (Revision(7), Revision(7)), "older revisions count as compacted");
        let before = worker.read(&[], Revision(7), 10);
        assert!(matches!(before, Err(HistoryError::Compacted { floor: Revision(7) })), "{before:?}");
    }
}
