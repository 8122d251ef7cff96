//! Batches the leader's writes. Followers [forward](super::forward) theirs.
//!
//! All pending writes form one batch, with one time stamp, one message to openraft and one log sync.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use openraft::errors::{ClientWriteError, Fatal, ForwardReason};
use openraft::raft::{WriteOption, WriteResult};
use rollcall_ident::PeerId;
use rollcall_rollout::{LogEntry, Proposal};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use crate::consensus::raft::api::{Leadership, NotProposed, ProposeError, Unknown};
use crate::consensus::raft::leadership::ClusterClock;
use crate::consensus::storage::AppliedState;
use crate::consensus::storage::types::{Raft, TypeConfig, WriteOutcome};
use crate::host::task::spawn;

/// BOUND: pending writes. Further writes are refused.
pub const QUEUE: usize = 4_096;

/// BOUND: writes per batch.
const BATCH: usize = 256;

/// BOUND: batches in flight. On a slow disk, further writes stay in the queue.
const IN_FLIGHT: usize = 64;

/// BOUND: the size of one write. The limits on log entries and peer messages are higher.
pub const MAX_PROPOSAL_BYTES: usize = 1 << 20;

/// Receives the time from queueing a write on the leader to its outcome.
pub type CommitObserver = Arc<dyn Fn(Duration) + Send + Sync>;

pub type Outcome = Result<WriteOutcome, ProposeError>;

/// A write in a queue.
pub struct PendingWrite {
    pub proposal: Arc<Proposal>,
    /// The encoded size.
    pub bytes: usize,
    /// The caller's deadline.
    pub until: tokio::time::Instant,
    queued_at: Instant,
    done: oneshot::Sender<Outcome>,
}

impl PendingWrite {
    pub fn answer(self, outcome: Outcome) {
        // The caller may have timed out.
        let _ = self.done.send(outcome);
    }

    /// Whether the caller still waits for the outcome.
    pub fn has_caller(&self) -> bool {
        !self.done.is_closed()
    }
}

/// Queues a write and waits for its outcome. Refuses it if it is too large or the queue is full.
pub async fn submit(queue: &mpsc::Sender<PendingWrite>, proposal: Arc<Proposal>, timeout: Duration) -> Outcome {
    let bytes = bincode::sealed_len(&*proposal);
    if bytes > MAX_PROPOSAL_BYTES {
        return Err(NotProposed::TooLarge { bytes: bytes as u64, limit: MAX_PROPOSAL_BYTES as u64 }.into());
    }
    let (done, answer) = oneshot::channel();
    let until = tokio::time::Instant::now() + timeout;
    let queued = PendingWrite { proposal, bytes, until, queued_at: Instant::now(), done };
    queue.try_send(queued).map_err(|error| match error {
        mpsc::error::TrySendError::Full(_) => NotProposed::Overloaded { waiting: QUEUE as u64 },
        mpsc::error::TrySendError::Closed(_) => NotProposed::Stopping,
    })?;
    match tokio::time::timeout_at(until, answer).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err(Unknown::Stopped.into()),
        Err(_) => Err(Unknown::TimedOut.into()),
    }
}

/// Proposes batches from the queue until the queue is closed.
pub struct Proposer {
    pub raft: Raft,
    pub me: PeerId,
    pub leadership: watch::Receiver<Option<Leadership>>,
    pub applied: watch::Receiver<AppliedState>,
    pub clock: Arc<ClusterClock>,
    pub observer: Option<CommitObserver>,
}

impl Proposer {
    pub async fn run(self, mut queue: mpsc::Receiver<PendingWrite>) {
        let mut batch = Vec::with_capacity(BATCH);
        let in_flight = Arc::new(Semaphore::new(IN_FLIGHT));
        while let Ok(permit) = in_flight.clone().acquire_owned().await {
            if queue.recv_many(&mut batch, BATCH).await == 0 {
                return;
            }
            self.propose(std::mem::take(&mut batch), permit).await;
        }
    }

    async fn propose(&self, mut batch: Vec<PendingWrite>, permit: OwnedSemaphorePermit) {
        // Drop writes whose callers have timed out.
        batch.retain(PendingWrite::has_caller);
        let leads = self.leadership.borrow().is_some_and(|leadership| leadership.is_me);
        if !leads {
            let reason = NotProposed::NotLeader { asked: self.me };
            return batch.into_iter().for_each(|queued| queued.answer(Err(reason.clone().into())));
        }
        let stamp = self.clock.stamp(&self.applied.borrow().state);
        let entries: Vec<_> = batch.iter().map(|queued| LogEntry::new(stamp, queued.proposal.clone()).into()).collect();
        let results = match self.raft.client_write_many(entries, WriteOption::default()).await {
            Ok(results) => results,
            // openraft has stopped and appended nothing.
            Err(_) => return batch.into_iter().for_each(|queued| queued.answer(Err(NotProposed::Stopping.into()))),
        };
        let answered = answer_all(batch.into(), results, self.observer.clone());
        spawn(async move {
            answered.await;
            drop(permit);
        });
    }
}

async fn answer_all(
    mut batch: VecDeque<PendingWrite>,
    mut results: openraft::base::BoxStream<'static, Result<WriteResult<TypeConfig>, Fatal<TypeConfig>>>,
    observer: Option<CommitObserver>,
) {
    while let Some(result) = results.next().await {
        let Some(queued) = batch.pop_front() else { return };
        let answer = outcome(result);
        if let (Ok(_), Some(observer)) = (&answer, &observer) {
            observer(queued.queued_at.elapsed());
        }
        queued.answer(answer);
    }
    for queued in batch {
        queued.answer(Err(Unknown::Stopped.into()));
    }
}

/// openraft returns `ForwardToLeader` only before it appends (`docs/adr/0002-openraft.md`). An entry that was
/// appended and then truncated or purged gets `LogEntryDiscarded`.
fn outcome(result: Result<WriteResult<TypeConfig>, Fatal<TypeConfig>>) -> Outcome {
    match result {
        Ok(Ok(written)) => written.response.ok_or_else(|| {
            tracing::error!(index = written.log_id.index, "a command was applied without an outcome");
            Unknown::LeaderChanged.into()
        }),
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) => Err(match forward.reason {
            ForwardReason::NotLeader => NotProposed::NoLeader,
            ForwardReason::LeadershipTransfer => NotProposed::HandingOver,
            ForwardReason::LeaseExpired => NotProposed::QuorumLost,
        }
        .into()),
        Ok(Err(ClientWriteError::LogEntryDiscarded(_))) => Err(Unknown::LeaderChanged.into()),
        Ok(Err(error @ (ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_)))) => {
            tracing::error!(%error, "openraft answers a write with an error of another request");
            Err(Unknown::LeaderChanged.into())
        }
        Err(_) => Err(Unknown::Stopped.into()),
    }
}
