//! Checks whether this peer can serve linearizable reads.
//!
//! A known leader isn't enough: without a majority, a follower keeps naming the dead leader.

use std::time::Duration;

use tokio::time::Instant;

use crate::consensus::raft::Consensus;

/// BOUND: longer than a slow disk's sync, and shorter than a probe's timeout.
const READ_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Whether a linearizable read on this peer is answered now.
pub async fn serves(consensus: &Consensus) -> bool {
    consensus.leadership().borrow().is_some() && consensus.read(Instant::now() + READ_TIMEOUT).await.is_ok()
}
