//! Proposes `CloseSession` for sessions whose stream has ended.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rollcall_ident::{Millis, NodeId, SessionEpoch};
use rollcall_rollout::{Command, Proposal};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::Consensus;
use crate::host::task::spawn;

/// BOUND: concurrent proposals. A failed network switch can end thousands of streams at once.
const MAX_IN_FLIGHT: usize = 64;

/// Delay between attempts. Without a leader, the session stays open in the log until one is elected.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Closes sessions in the log.
#[derive(Clone)]
pub(super) struct Closer {
    inner: Arc<Inner>,
}

struct Inner {
    consensus: Consensus,
    stopping: CancellationToken,
    /// BOUND: at most one entry per open session.
    closing: Mutex<BTreeSet<(NodeId, SessionEpoch)>>,
    permits: Semaphore,
}

impl Closer {
    pub fn new(consensus: Consensus, stopping: CancellationToken) -> Self {
        let permits = Semaphore::new(MAX_IN_FLIGHT);
        Self { inner: Arc::new(Inner { consensus, stopping, closing: Mutex::default(), permits }) }
    }

    /// Starts to close a session, unless it is already being closed. `last_heard` is when its last message arrived.
    pub fn close(&self, node: NodeId, epoch: SessionEpoch, last_heard: Instant) {
        let is_new = self.inner.closing.lock().unwrap_or_else(PoisonError::into_inner).insert((node, epoch));
        if is_new {
            let inner = self.inner.clone();
            spawn(async move {
                tokio::select! {
                    () = inner.close_in_log(node, epoch, last_heard) => {}
                    // The leader closes the sessions of a stopped peer.
                    () = inner.stopping.cancelled() => {}
                }
                inner.closing.lock().unwrap_or_else(PoisonError::into_inner).remove(&(node, epoch));
            });
        }
    }
}

impl Inner {
    async fn close_in_log(&self, node: NodeId, epoch: SessionEpoch, last_heard: Instant) {
        let Ok(_permit) = self.permits.acquire().await else { return };
        loop {
            let silent_for = Millis(u64::try_from(last_heard.elapsed().as_millis()).unwrap_or(u64::MAX));
            let proposal = Proposal::internal(Command::CloseSession { node, epoch, silent_for });
            match self.consensus.propose(proposal).await {
                // A rejection means that the session was replaced or the node removed. It is closed either way.
                Ok(applied) => {
                    let deadline = Instant::now() + Duration::from_secs(5);
                    // Wait for the local state, so the dispatcher does not see the session as open and close it again.
                    let _ = self.consensus.applied().wait_for(applied.revision, deadline).await;
                    return;
                }
                Err(error) => tracing::debug!(%node, %epoch, %error, "could not close a session; retrying"),
            }
            sleep(RETRY_DELAY).await;
        }
    }
}
