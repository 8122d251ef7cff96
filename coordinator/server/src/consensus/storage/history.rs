//! A peer's event history, indexed by revision. It serves watches and the audit trail.
//!
//! The history is derived from the log and included in snapshots. Suspect files are therefore moved aside and rebuilt,
//! and a failure here never stops the state machine.
//!
//! A dedicated thread owns the files ([`history_thread`](super::history_thread)). This module is the async handle to
//! it.
//!
//! # Invariants
//! - The history is complete between [`floor`](HistoryPage::floor) and [`applied`](HistoryPage::applied). A revision in
//!   that range without a record had no events.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use rollcall_ident::Revision;
use rollcall_rollout::{ChainHead, ChainedRecord};
use tokio::sync::{mpsc, oneshot, watch};

use super::history_index::Topic;
use super::history_packs::Sealed;
use super::history_thread::HistoryWorker;

/// BOUND: the default retention, which limits how far back watches and the audit trail reach. At a few hundred bytes
/// per revision, the history adds tens of MiB to each snapshot.
pub const RETAINED_REVISIONS: u64 = 100_000;

/// BOUND: records per page, whatever limit the reader requests.
pub const MAX_PAGE_RECORDS: usize = 1024;

/// BOUND: commands queued for the thread, mostly appends. When the queue is full, the state machine waits.
pub(super) const QUEUED_COMMANDS: usize = 64;

/// Consecutive records of the history.
#[derive(Debug, Clone, PartialEq)]
pub struct HistoryPage {
    /// The requested records in order, with their audit chain links.
    pub records: Vec<ChainedRecord>,
    /// The revision to read next: the one after the last record, or after [`applied`](Self::applied) on the last page.
    pub next: Revision,
    /// Everything after this revision is kept.
    pub floor: Revision,
    /// Everything up to this revision has been recorded.
    pub applied: Revision,
    /// The audit chain's head after the newest record in the history.
    pub head: ChainHead,
}

/// Why the history can't be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// The requested revisions are no longer retained.
    #[error("the history up to revision {floor} has been compacted: restart from a fresh read, or from {floor} + 1")]
    Compacted {
        /// The newest compacted revision.
        floor: Revision,
    },
    /// This peer's history has failed and is being rebuilt.
    #[error("the history of this peer is being rebuilt ({reason}): ask another peer, or again in a few seconds")]
    Unavailable {
        /// The cause of the failure.
        reason: String,
    },
}

/// A request to the history thread.
pub(super) enum Command {
    /// Appends records.
    Append(HistoryBatch),
    /// Reads records, starting at `from`, or at the first later one that may be about all `topics`.
    Read { topics: Vec<Topic>, from: Revision, limit: usize, reply: oneshot::Sender<Result<HistoryPage, HistoryError>> },
    /// Finds the last revision up to `up_to` that may be about all `topics`.
    FindLast { topics: Vec<Topic>, up_to: Revision, reply: oneshot::Sender<Revision> },
    /// Discards everything and restarts after `floor`, with `anchor` as the audit chain's head.
    Reset { floor: Revision, anchor: ChainHead },
    /// Syncs everything to disk.
    Flush { reply: oneshot::Sender<()> },
}

/// The records of entries up to `applied`, and the audit chain's head after them. Revisions that are already recorded
/// are skipped.
#[derive(Debug)]
pub(super) struct HistoryBatch {
    pub records: Vec<Sealed>,
    pub applied: Revision,
    pub head: ChainHead,
}

/// The range of revisions in this peer's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HistoryBounds {
    /// Everything after this revision is kept.
    pub floor: Revision,
    /// Everything up to this revision has been recorded.
    pub applied: Revision,
    /// The audit chain's head at `applied`.
    pub head: ChainHead,
}

impl HistoryBounds {
    /// Advances the end of the range and returns whether it moved. Ignores older revisions, which are replayed after a
    /// restart.
    pub(super) fn advance_to(&mut self, applied: Revision, head: ChainHead) -> bool {
        let is_further = applied > self.applied;
        if is_further {
            (self.applied, self.head) = (applied, head);
        }
        is_further
    }
}

/// A shared handle to the history. Dropping the last clone blocks until the files are closed.
#[derive(Debug, Clone)]
pub struct History {
    worker: Arc<Executor>,
    bounds: Arc<watch::Sender<HistoryBounds>>,
}

/// Executes the commands.
#[derive(Debug)]
enum Executor {
    /// A dedicated thread, because sled blocks.
    Thread {
        /// `None` only during drop. Closing the queue ends the thread.
        commands: Option<mpsc::Sender<Command>>,
        thread: Option<JoinHandle<()>>,
    },
    /// The caller executes each command directly. This keeps simulations deterministic.
    Inline(Box<Mutex<HistoryWorker>>),
}

impl Drop for Executor {
    fn drop(&mut self) {
        let Self::Thread { commands, thread } = self else { return };
        drop(commands.take());
        // Wait until the folder is unlocked, so that it can be reopened at once.
        if let Some(thread) = thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread of the event history panicked");
        }
    }
}

impl History {
    pub(super) fn new(
        commands: mpsc::Sender<Command>,
        bounds: Arc<watch::Sender<HistoryBounds>>,
        thread: JoinHandle<()>,
    ) -> Self {
        Self { worker: Arc::new(Executor::Thread { commands: Some(commands), thread: Some(thread) }), bounds }
    }

    /// A history without a thread.
    pub(super) fn simulated(worker: HistoryWorker, bounds: Arc<watch::Sender<HistoryBounds>>) -> Self {
        Self { worker: Arc::new(Executor::Inline(Box::new(Mutex::new(worker)))), bounds }
    }

    /// Reads up to `limit` records, starting at `from`. Returns fewer if they are large.
    ///
    /// # Errors
    /// [`HistoryError::Compacted`] if events at or after `from` have been dropped.
    pub async fn read(&self, from: Revision, limit: usize) -> Result<HistoryPage, HistoryError> {
        self.read_about(&[], from, limit).await
    }

    /// Like [`read`](Self::read), but it may pass over records that have no event with all these topics.
    ///
    /// # Errors
    /// As `read`.
    pub async fn read_about(
        &self,
        topics: &[Topic],
        from: Revision,
        limit: usize,
    ) -> Result<HistoryPage, HistoryError> {
        let (reply, answer) = oneshot::channel();
        self.send(Command::Read { topics: topics.to_vec(), from, limit, reply }).await;
        answer.await.map_err(|_| ended())?
    }

    /// The last revision up to `up_to` that may have an event with all these topics.
    pub(super) async fn last_about(&self, topics: &[Topic], up_to: Revision) -> Result<Revision, HistoryError> {
        let (reply, answer) = oneshot::channel();
        self.send(Command::FindLast { topics: topics.to_vec(), up_to, reply }).await;
        answer.await.map_err(|_| ended())
    }

    /// The revision up to which events have been recorded.
    pub fn applied(&self) -> Revision {
        self.bounds.borrow().applied
    }

    /// The range of recorded revisions.
    pub fn bounds(&self) -> HistoryBounds {
        *self.bounds.borrow()
    }

    /// Subscribes to changes of that range.
    pub fn subscribe(&self) -> watch::Receiver<HistoryBounds> {
        self.bounds.subscribe()
    }

    /// Returns once everything recorded so far is on disk.
    pub async fn flush(&self) {
        let (reply, answer) = oneshot::channel();
        self.send(Command::Flush { reply }).await;
        // If the thread has ended, there is nothing to flush. The next start rebuilds the history.
        let _ = answer.await;
    }

    /// Discards everything and restarts after `floor`, with `anchor` as the audit chain's head.
    pub async fn reset(&self, floor: Revision, anchor: ChainHead) {
        self.send(Command::Reset { floor, anchor }).await;
    }

    /// Queues records, which later reads will see. Waits only if the queue is full.
    pub(super) async fn append(&self, batch: HistoryBatch) {
        self.send(Command::Append(batch)).await;
    }

    /// Sends a command, or drops it if the thread has ended and logged why. The state machine works without the
    /// history.
    async fn send(&self, command: Command) {
        match &*self.worker {
            Executor::Inline(worker) => {
                self.announce(&command);
                // sled's panics are caught, and nothing else panics under this lock.
                worker.lock().unwrap_or_else(PoisonError::into_inner).execute(command);
            }
            Executor::Thread { commands, .. } => {
                let Some(commands) = commands else { return };
                let Ok(permit) = commands.reserve().await else { return };
                self.announce(&command);
                permit.send(command);
            }
        }
    }

    /// Publishes the new bounds before the thread executes the command. Only a reset moves the end backwards.
    fn announce(&self, command: &Command) {
        match command {
            Command::Append(batch) => {
                self.bounds.send_if_modified(|bounds| bounds.advance_to(batch.applied, batch.head));
            }
            &Command::Reset { floor, anchor } => {
                self.bounds.send_replace(HistoryBounds { floor, applied: floor, head: anchor });
            }
            Command::Read { .. } | Command::FindLast { .. } | Command::Flush { .. } => {}
        }
    }
}

fn ended() -> HistoryError {
    HistoryError::Unavailable { reason: "its thread has ended; restart the peer".into() }
}
