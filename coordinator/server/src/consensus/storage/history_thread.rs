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
use tokio::sync::{mpsc, oneshot, watch};

use super::error::StorageError;
use super::history::{
    Command, History, HistoryBatch, HistoryBounds, HistoryError, HistoryPage, MAX_PAGE_RECORDS, QUEUED_COMMANDS,
};
use super::history_book::{HistoryDb, HistoryDbError};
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
        while let Some(command) = queue.blocking_recv() {
            self.execute(command);
        }
        self.flush();
        self.close();
    }

    pub(super) fn execute(&mut self, command: Command) {
        match command {
            Command::Append(batch) => self.append(batch),
            Command::Read { from, limit, reply } => self.answer(from, limit, reply),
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

    fn answer(&mut self, from: Revision, limit: usize, reply: oneshot::Sender<Result<HistoryPage, HistoryError>>) {
        let result = self.read(from, limit);
        // The reader may have been cancelled.
        let _ = reply.send(result);
    }

    fn read(&mut self, from: Revision, limit: usize) -> Result<HistoryPage, HistoryError> {
        self.retry();
        let db = self.db.as_ref().map_err(|reason| HistoryError::Unavailable { reason: reason.clone() })?;
        let HistoryBounds { floor, .. } = db.bounds();
        // Entry 0 sets the first membership and has no events, so a full read starts at 1.
        let from = Revision(from.0.max(1));
        if from <= floor {
            return Err(HistoryError::Compacted { floor });
        }
        match catch_panic(|| db.read(from, limit.clamp(1, MAX_PAGE_RECORDS))) {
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
    use super::*;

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
        assert!(unavailable(worker.read(Revision(8), 10)), "no retry before the delay");
        worker.retry_at = Some(Instant::now());
        assert!(worker.read(Revision(8), 10).is_ok());
        let HistoryBounds { floor, applied, .. } = *bounds.borrow();
        assert_eq!((floor, applied), (Revision(7), Revision(7)), "older revisions count as compacted");
        let before = worker.read(Revision(7), 10);
        assert!(matches!(before, Err(HistoryError::Compacted { floor: Revision(7) })), "{before:?}");
    }
}
