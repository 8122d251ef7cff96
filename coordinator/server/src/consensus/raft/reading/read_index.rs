//! Linearizable reads: the leader's committed index, confirmed by a majority after the read began.
//!
//! Pending reads share one confirmation: a follower sends one call for all its reads, and the leader sends one round of
//! heartbeats for all calls. A read that arrives during a round joins the next one, because the current round may
//! predate a write that the reader has seen.

use std::time::Duration;

use openraft::LinearizerOption;
use openraft::errors::{LinearizableReadError, RaftError};
use rollcall_ident::{PeerId, Revision};
use tokio::sync::{mpsc, oneshot, watch};

use crate::consensus::raft::api::{Leadership, ReadError};
use crate::consensus::raft::wire::{BodyV1, Directory, Lane, ReplyV1};
use crate::consensus::storage::types::Raft;

/// BOUND: one confirmation. Callers with a later deadline retry.
const ROUND: Duration = Duration::from_secs(1);

/// BOUND: reads that wait for the same confirmation.
pub const QUEUE: usize = 16_384;

pub type PendingRead = oneshot::Sender<Result<Revision, ReadError>>;

/// Queues a read and waits for its read index.
pub async fn request_read_index(queue: &mpsc::Sender<PendingRead>) -> Result<Revision, ReadError> {
    let (done, index) = oneshot::channel();
    queue.send(done).await.map_err(|_| ReadError::Stopping)?;
    index.await.map_err(|_| ReadError::Stopping)?
}

/// Waits for pending reads and takes them all. `None` once the queue is closed.
async fn next_batch(queue: &mut mpsc::Receiver<PendingRead>) -> Option<Vec<PendingRead>> {
    let mut waiting = Vec::new();
    while waiting.is_empty() {
        if queue.recv_many(&mut waiting, QUEUE).await == 0 {
            return None;
        }
        waiting.retain(|waiting| !waiting.is_closed());
    }
    Some(waiting)
}

fn answer(waiting: Vec<PendingRead>, index: &Result<Revision, ReadError>) {
    for waiting in waiting {
        // The caller may have timed out.
        let _ = waiting.send(index.clone());
    }
}

/// Gets read indexes from the leader for a follower's reads.
pub struct ReadForwarder {
    pub leadership: watch::Receiver<Option<Leadership>>,
    pub directory: Directory,
    /// The queue to use once this peer is the leader.
    pub here: mpsc::Sender<PendingRead>,
}

impl ReadForwarder {
    pub async fn run(self, mut queue: mpsc::Receiver<PendingRead>) {
        while let Some(waiting) = next_batch(&mut queue).await {
            answer(waiting, &self.ask().await);
        }
    }

    async fn ask(&self) -> Result<Revision, ReadError> {
        let Some(leadership) = *self.leadership.borrow() else { return Err(ReadError::NoLeader) };
        if leadership.is_me {
            return request_read_index(&self.here).await;
        }
        let leader = leadership.peer;
        let not_confirmed = |what| ReadError::NotConfirmed { leader, what };
        let client = self.directory.client(leader).map_err(not_confirmed)?;
        let timeout_ms = u64::try_from(ROUND.as_millis()).unwrap_or(u64::MAX);
        match client.call(Lane::Control, BodyV1::ReadIndex { timeout_ms }, ROUND).await {
            Ok(ReplyV1::ReadIndex(index)) => index,
            Ok(other) => Err(not_confirmed(client.unexpected(&other).to_string())),
            Err(error) => Err(not_confirmed(error.to_string())),
        }
    }
}

/// Confirms this peer's leadership with a majority for each batch of reads.
pub struct QuorumCheck {
    pub raft: Raft,
    pub me: PeerId,
}

impl QuorumCheck {
    pub async fn run(self, mut queue: mpsc::Receiver<PendingRead>) {
        while let Some(waiting) = next_batch(&mut queue).await {
            answer(waiting, &self.confirm().await);
        }
    }

    async fn confirm(&self) -> Result<Revision, ReadError> {
        // With a maximum age of zero, only replies to heartbeats sent from now on count.
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(ROUND);
        let not_confirmed = |what: &str| Err(ReadError::NotConfirmed { leader: self.me, what: what.to_owned() });
        match self.raft.get_read_log_id(option).await {
            Ok((read, _)) => Ok(Revision(read.index())),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
                not_confirmed("it doesn't lead any more")
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                not_confirmed("it doesn't reach a majority of the peers")
            }
            Err(RaftError::Fatal(_)) => Err(ReadError::Stopping),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    /// The current round's index may predate a write that a later reader has seen.
    #[tokio::test]
    async fn read_that_arrives_during_a_round_joins_the_next() {
        let (queue, mut asked) = mpsc::channel(QUEUE);
        let ask = || {
            let mut read = Box::pin(request_read_index(&queue));
            assert!((&mut read).now_or_never().is_none());
            read
        };
        let (mut first, mut second, gone) = (ask(), ask(), ask());
        drop(gone);
        let round = next_batch(&mut asked).await.unwrap();
        assert_eq!(round.len(), 2, "nobody waits for the third any more");
        let mut late = ask();
        answer(round, &Ok(Revision(7)));
        let answers = [&mut first, &mut second, &mut late].map(FutureExt::now_or_never);
        assert_eq!(answers, [Some(Ok(Revision(7))), Some(Ok(Revision(7))), None]);
        answer(next_batch(&mut asked).await.unwrap(), &Ok(Revision(8)));
        assert_eq!(late.await, Ok(Revision(8)));
    }
}
