//! The read path. A linearizable read gets a read index from the leader and waits until this peer has applied it.

mod read_index;

use rollcall_ident::{PeerId, Revision};
use rollcall_rollout::{Planted, is_planted};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

use super::api::{Leadership, ReadError};
use super::tuning::{RETRY_FIRST, RETRY_LAST};
use super::wire::Directory;
use crate::consensus::raft::{StateWatch, View};
use crate::consensus::storage::types::Raft;
use crate::host::task::spawn;
use read_index::{PendingRead, QUEUE, QuorumCheck, ReadForwarder, request_read_index};

/// Serves linearizable reads.
#[derive(Clone)]
pub struct Reader {
    leadership: watch::Receiver<Option<Leadership>>,
    applied: StateWatch,
    /// Reads that this peer confirms as the leader.
    confirmations: mpsc::Sender<PendingRead>,
    /// Reads that this peer forwards as a follower.
    reads: mpsc::Sender<PendingRead>,
}

impl Reader {
    /// Starts the tasks that drain the queues, and adds them to `tasks`.
    pub fn start(
        raft: Raft,
        directory: Directory,
        leadership: watch::Receiver<Option<Leadership>>,
        applied: StateWatch,
        tasks: &mut Vec<JoinHandle<()>>,
    ) -> Self {
        let (confirmations, confirmation_queue) = mpsc::channel(QUEUE);
        let (reads, read_queue) = mpsc::channel(QUEUE);
        let check = QuorumCheck { me: PeerId(*raft.node_id()), raft };
        let forwarder = ReadForwarder { leadership: leadership.clone(), directory, here: confirmations.clone() };
        tasks.extend([spawn(check.run(confirmation_queue)), spawn(forwarder.run(read_queue))]);
        Self { leadership, applied, confirmations, reads }
    }

    /// Returns a state that includes every write acknowledged before this call. Retries until `deadline`.
    pub async fn read(&self, deadline: Instant) -> Result<View, ReadError> {
        let mut leadership = self.leadership.clone();
        let mut pause = RETRY_FIRST;
        let mut last = ReadError::TimedOut;
        let needed = loop {
            leadership.mark_unchanged();
            let error = match timeout_at(deadline, self.read_index()).await {
                Ok(Ok(index)) => break index,
                Ok(Err(error)) => error,
                // The previous attempt's error is more useful than a timeout.
                Err(_) => return Err(last),
            };
            if error == ReadError::Stopping || Instant::now() + pause >= deadline {
                return Err(error);
            }
            tokio::select! {
                () = sleep(pause) => {}
                changed = leadership.changed() => if changed.is_err() {
                    return Err(ReadError::Stopping);
                },
            }
            last = error;
            pause = (pause * 2).min(RETRY_LAST);
        };
        let mut watch = self.applied.clone();
        watch.wait_for(needed, deadline).await.ok_or_else(|| ReadError::Behind { applied: watch.revision(), needed })
    }

    async fn read_index(&self) -> Result<Revision, ReadError> {
        if is_planted(Planted::StaleRead) {
            return Ok(Revision(0));
        }
        let leads = self.leadership.borrow().is_some_and(|leadership| leadership.is_me);
        match leads {
            true => self.confirm_here().await,
            false => request_read_index(&self.reads).await,
        }
    }

    /// Returns the read index only if this peer is the leader.
    pub async fn confirm_here(&self) -> Result<Revision, ReadError> {
        request_read_index(&self.confirmations).await
    }
}
