//! Group commit: appends that arrive during a sync share the next sync.
//!
//! If no sync is running, the appender starts one. The `raft-log` thread performs it and notifies the waiters, so no
//! other thread wakes up. That thread cannot call back into the log, so a separate thread starts the sync for appends
//! that arrived meanwhile.
//!
//! This batches under load and adds no delay when idle, so the batching delay of `raft-log` is disabled.
//!
//! # Invariants
//! - A waiter gets `Ok` only after a sync that began after its records were appended.
//! - After the first failure, all current and future waiters get that error. The disk's content is then unknown until a
//!   restart reads it back.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Condvar, Mutex, PoisonError, RwLock};
use std::thread::JoinHandle;

use openraft::storage::IOFlushed;
use raft_log::RaftLog;
use raft_log::api::raft_log_writer::RaftLogWriter;
use rollcall_rollout::{Planted, is_planted};
use tokio::sync::Notify;

use super::sync_times::SyncTimes;
use super::types::TypeConfig;
use super::wal::{SyncDone, Wal};
use crate::host::environment::{Environment, simulated};
use crate::host::task::spawn;

/// A callback for when all records appended so far are durable.
pub(super) type Waiter = IOFlushed<TypeConfig>;

#[derive(Default)]
struct Queue {
    /// Waiters for the next sync.
    waiting: Vec<Waiter>,
    /// Waiters for the running sync.
    in_flight: Vec<Waiter>,
    is_syncing: bool,
    times: SyncTimes,
    stopping: bool,
    failure: Option<Failure>,
}

impl Queue {
    /// Claims the next sync if there are waiters and none is running. If this returns true, the caller must start it.
    fn begin(&mut self) -> bool {
        let begins = !self.is_syncing && !self.waiting.is_empty();
        if begins {
            // ORDER: take the waiters before the sync starts, so that it covers all their records.
            self.in_flight = std::mem::take(&mut self.waiting);
            self.is_syncing = true;
            self.times.begin();
        }
        begins
    }
}

/// The queue, and the condition variable that wakes the sync thread.
type Shared = (Mutex<Queue>, Condvar);

/// A cloneable `io::Error`.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    kind: io::ErrorKind,
    message: String,
}

impl Failure {
    pub(super) fn of(error: &io::Error) -> Self {
        Self { kind: error.kind(), message: error.to_string() }
    }

    pub(super) fn to_error(&self) -> io::Error {
        io::Error::new(self.kind, self.message.clone())
    }
}

/// Schedules the log's syncs. Dropping it completes the remaining waiters and stops the thread.
pub(super) struct GroupCommit {
    queue: Arc<Shared>,
    log: Arc<RwLock<RaftLog<Wal>>>,
    syncer: Syncer,
}

/// Starts the next sync for waiters that arrived during the previous one.
enum Syncer {
    /// `None` only during drop.
    Thread(Option<JoinHandle<()>>),
    /// Used in simulations, where the simulator controls time.
    Task(Simulated),
}

impl GroupCommit {
    pub(super) fn start(log: Arc<RwLock<RaftLog<Wal>>>, dir: &Path) -> io::Result<Self> {
        let queue = Arc::<Shared>::default();
        let (shared, written) = (queue.clone(), log.clone());
        let syncer = match simulated() {
            Some(environment) => Syncer::Task(Simulated::start(environment, dir.to_owned(), shared, written)),
            None => {
                let thread = std::thread::Builder::new().name("rollcall-log-sync".into());
                Syncer::Thread(Some(thread.spawn(move || run(&shared, &written))?))
            }
        };
        Ok(Self { queue, log, syncer })
    }

    pub(super) fn times(&self) -> SyncTimes {
        lock(&self.queue.0).times.clone()
    }

    /// Completes `waiter` after a sync. Its records must already be appended.
    pub(super) fn sync(&self, waiter: Waiter) {
        let mut queue = lock(&self.queue.0);
        if let Some(failure) = &queue.failure {
            let error = failure.to_error();
            drop(queue);
            return waiter.io_completed(Err(error));
        }
        if is_planted(Planted::AckBeforeSync) {
            drop(queue);
            return waiter.io_completed(Ok(()));
        }
        queue.waiting.push(waiter);
        match &self.syncer {
            Syncer::Thread(_) => {
                let begins = queue.begin();
                drop(queue);
                if begins {
                    start_sync(&self.queue, &self.log);
                }
            }
            Syncer::Task(task) => task.wake(),
        }
    }

    /// The first failure, if any. No write is allowed after it.
    pub(super) fn failure(&self) -> Option<Failure> {
        lock(&self.queue.0).failure.clone()
    }

    /// Marks the log as failed after a write error.
    pub(super) fn fail(&self, error: &io::Error) {
        lock(&self.queue.0).failure.get_or_insert_with(|| Failure::of(error));
    }
}

impl Drop for GroupCommit {
    fn drop(&mut self) {
        lock(&self.queue.0).stopping = true;
        self.queue.1.notify_one();
        if let Syncer::Thread(thread) = &mut self.syncer
            && let Some(thread) = thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that syncs the log panicked");
        }
        if self.failure().is_none() {
            // Write the buffered records that have no waiter. A restart does not need them, so ignore errors.
            let _ = write(&self.log, None);
        }
    }
}

fn lock(queue: &Mutex<Queue>) -> std::sync::MutexGuard<'_, Queue> {
    // Nothing that can panic runs under this lock.
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

fn run(queue: &Arc<Shared>, log: &RwLock<RaftLog<Wal>>) {
    while wait_for_next_sync(queue) {
        start_sync(queue, log);
    }
}

/// Blocks until it has claimed the next sync. Returns false on shutdown, once no waiter is left.
fn wait_for_next_sync(queue: &Shared) -> bool {
    let mut guard = lock(&queue.0);
    loop {
        if guard.begin() {
            return true;
        }
        if guard.stopping && !guard.is_syncing {
            return false;
        }
        guard = queue.1.wait(guard).unwrap_or_else(PoisonError::into_inner);
    }
}

/// Starts a sync whose callback completes the waiters in `in_flight`.
fn start_sync(queue: &Arc<Shared>, log: &RwLock<RaftLog<Wal>>) {
    let in_flight = queue.clone();
    // On an error the callback is dropped, which reports the failure.
    let _ = flush(log, SyncDone::new(move |result| finish(&in_flight, result)));
}

/// Completes the waiters of the finished sync, and wakes the sync thread if needed.
fn finish(queue: &Shared, result: io::Result<()>) {
    let failure = result.err().map(|error| {
        tracing::error!(%error, "the Raft log can't be written; this peer stops taking part");
        Failure::of(&error)
    });
    let in_flight = {
        let mut queue = lock(&queue.0);
        queue.times.end();
        let mut in_flight = std::mem::take(&mut queue.in_flight);
        if let Some(failure) = &failure {
            queue.failure.get_or_insert_with(|| failure.clone());
            in_flight.append(&mut queue.waiting);
        }
        in_flight
    };
    for waiter in in_flight {
        // CRASH: the records are durable but not acknowledged. The leader resends them and finds that they match.
        waiter.io_completed(failure.as_ref().map_or(Ok(()), |failure| Err(failure.to_error())));
    }
    let wakes_thread = {
        let mut queue = lock(&queue.0);
        queue.is_syncing = false;
        queue.stopping || !queue.waiting.is_empty()
    };
    if wakes_thread {
        queue.1.notify_one();
    }
}

/// Replaces the sync thread in simulations. The simulated disk decides each sync's duration and result.
struct Simulated {
    wake_up: Arc<Notify>,
    task: tokio::task::JoinHandle<()>,
}

impl Simulated {
    fn start(
        environment: Arc<dyn Environment>,
        dir: PathBuf,
        queue: Arc<Shared>,
        log: Arc<RwLock<RaftLog<Wal>>>,
    ) -> Self {
        let wake_up = Arc::new(Notify::new());
        let woken = wake_up.clone();
        let task = spawn(async move {
            loop {
                woken.notified().await;
                if !lock(&queue.0).begin() {
                    continue;
                }
                // CRASH: the records are written but not synced. The simulator decides how many survive.
                let written = write(&log, None);
                let result = match environment.sync(&dir).await {
                    Ok(()) => written.and_then(|()| sync_now(&log)).inspect(|()| environment.synced(&dir)),
                    Err(error) => Err(error),
                };
                finish(&queue, result);
            }
        });
        Self { wake_up, task }
    }

    fn wake(&self) {
        self.wake_up.notify_one();
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Writes and syncs the buffered records, and blocks until that is done.
pub(super) fn sync_now(log: &RwLock<RaftLog<Wal>>) -> io::Result<()> {
    let (done, wait) = sync_channel(1);
    flush(log, SyncDone::new(move |result| drop(done.send(result))))?;
    wait.recv().expect("`SyncDone` always runs its callback")
}

/// Starts to write and sync the buffered records. Fully purged files are unlinked afterwards.
fn flush(log: &RwLock<RaftLog<Wal>>, done: SyncDone) -> io::Result<()> {
    log.write().map_err(|_| half_written())?.flush(true, Some(done))
}

/// Starts to write the buffered records, without a sync.
fn write(log: &RwLock<RaftLog<Wal>>, done: Option<SyncDone>) -> io::Result<()> {
    log.write().map_err(|_| half_written())?.flush(false, done)
}

/// The error for a poisoned log lock: the log's memory may no longer match its files.
pub(super) fn half_written() -> io::Error {
    io::Error::other("an earlier write to the Raft log was interrupted by a panic")
}
