//! Writes to the log for the leader's own tasks.

use std::time::Duration;

use rollcall_rollout::{Command, Proposal};
use tokio::time::{Instant, sleep};

use crate::consensus::raft::{Consensus, View, WriteOutcome};

/// Delay after a failed proposal. A leader that has lost its majority steps down within a second or two.
pub const RETRY_DELAY: Duration = Duration::from_millis(250);

/// BOUND: the wait for an applied entry to appear in the published state. The two are published together.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

/// Proposes `command` and waits until the local state includes it. Returns `None`, after a delay, if either fails.
pub async fn propose(consensus: &Consensus, command: Command) -> Option<(WriteOutcome, View)> {
    match consensus.propose(Proposal::internal(command)).await {
        Ok(applied) => {
            let seen = consensus.applied().wait_for(applied.revision, Instant::now() + PUBLISH_TIMEOUT).await;
            seen.map(|view| (applied, view))
        }
        Err(error) => {
            tracing::debug!(%error, "a leader task's proposal failed");
            sleep(RETRY_DELAY).await;
            None
        }
    }
}
