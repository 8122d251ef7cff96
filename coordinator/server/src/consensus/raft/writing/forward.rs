//! Forwards the writes of a follower to the leader.
//!
//! Writes that wait share a call. While all [`CALLS`] are in flight, new writes wait for the next one.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::PeerId;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::Instant;

use super::batching::PendingWrite;
use crate::consensus::raft::api::{Leadership, NotProposed, ProposeError, Unknown};
use crate::consensus::raft::wire::{BodyV1, CallError, Directory, ForwardedV1, Lane, PeerClient, ProposedV1, ReplyV1};
use crate::host::task::spawn;

/// BOUND: calls in flight at once. With more, writes wait less; with fewer, more of them share a call.
const CALLS: usize = 4;

/// BOUND: writes per call.
const WRITES: usize = 128;
/// BOUND: bytes per call, far below the message limit. A larger write is sent alone.
const BYTES: usize = 1 << 20;

/// Extra time for the leader's reply to arrive after its own timeout.
const GRACE: Duration = Duration::from_millis(100);

/// Forwards batches from the queue until the queue is closed.
pub struct Forwarder {
    pub leadership: watch::Receiver<Option<Leadership>>,
    pub directory: Directory,
    /// The queue to use once this peer is the leader.
    pub here: mpsc::Sender<PendingWrite>,
}

impl Forwarder {
    pub async fn run(self, mut queue: mpsc::Receiver<PendingWrite>) {
        let this = Arc::new(self);
        let calls = Arc::new(Semaphore::new(CALLS));
        let mut waiting = Vec::new();
        // ORDER: wait for a free call first, so that the batch includes writes that arrive meanwhile.
        while let Ok(call) = calls.clone().acquire_owned().await {
            if waiting.is_empty() && queue.recv_many(&mut waiting, WRITES).await == 0 {
                return;
            }
            let (this, batch) = (this.clone(), take_batch(&mut waiting));
            let mut leadership = this.leadership.clone();
            leadership.mark_unchanged();
            spawn(async move {
                let mut forwarded = std::pin::pin!(this.forward(batch));
                tokio::select! {
                    () = &mut forwarded => return,
                    // A former leader may never answer, so free the slot for calls to the new one.
                    _ = leadership.changed() => drop(call),
                }
                forwarded.await;
            });
        }
    }

    async fn forward(&self, mut batch: Vec<PendingWrite>) {
        // Drop writes whose callers have timed out.
        batch.retain(PendingWrite::has_caller);
        let Some(last) = batch.iter().map(|queued| queued.until).max() else { return };
        let leader = match *self.leadership.borrow() {
            None => return fail(batch, &NotProposed::NoLeader.into()),
            Some(leadership) if leadership.is_me => None,
            Some(leadership) => Some(leadership.peer),
        };
        let Some(leader) = leader else {
            for queued in batch {
                // This fails only during shutdown. Dropping the write tells its caller.
                let _ = self.here.send(queued).await;
            }
            return;
        };
        let client = match self.directory.client(leader) {
            Ok(client) => client,
            Err(what) => return fail(batch, &NotProposed::LeaderUnreachable { leader, what }.into()),
        };
        match propose_there(&client, &batch, last.saturating_duration_since(Instant::now())).await {
            Ok(proposed) => {
                for (queued, proposed) in batch.into_iter().zip(proposed) {
                    queued.answer(match proposed {
                        ProposedV1::Answered(answer) => Ok(answer),
                        ProposedV1::NotProposed(reason) => Err(reason.into()),
                        ProposedV1::Unknown(reason) => Err(reason.into()),
                    });
                }
            }
            Err(error) => fail(batch, &lost(leader, &error)),
        }
    }
}

/// Takes as many writes as fit in one call, and at least one.
fn take_batch(waiting: &mut Vec<PendingWrite>) -> Vec<PendingWrite> {
    let mut bytes = 0;
    let fits = waiting.iter().take_while(|queued| {
        bytes += queued.bytes;
        bytes <= BYTES
    });
    let count = fits.count().max(1).min(waiting.len());
    waiting.drain(..count).collect()
}

fn fail(batch: Vec<PendingWrite>, error: &ProposeError) {
    batch.into_iter().for_each(|queued| queued.answer(Err(error.clone())));
}

/// Returns one outcome per write.
async fn propose_there(
    leader: &PeerClient,
    batch: &[PendingWrite],
    timeout: Duration,
) -> Result<Vec<ProposedV1>, CallError> {
    let writes =
        batch.iter().map(|queued| ForwardedV1 { proposal: queued.proposal.clone(), reserved: false }).collect();
    let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    match leader.call(Lane::Control, BodyV1::Propose { writes, timeout_ms }, timeout + GRACE).await? {
        ReplyV1::Proposed(proposed) if proposed.len() == batch.len() => Ok(proposed),
        other => Err(leader.unexpected(&other)),
    }
}

fn lost(leader: PeerId, error: &CallError) -> ProposeError {
    let what = error.to_string();
    match error {
        error if error.is_unsent() => NotProposed::LeaderUnreachable { leader, what }.into(),
        CallError::TimedOut { .. } => Unknown::TimedOut.into(),
        _ => Unknown::ConnectionLost { leader, what }.into(),
    }
}
