//! Checks whether this peer can serve linearizable reads.
//!
//! A known leader isn't enough: without a majority, a follower keeps naming the dead leader.

use std::time::Duration;

use rollcall_ident::SERVING_LEVEL;
use rollcall_rollout::State;
use tokio::time::{Instant, timeout};

use crate::consensus::raft::{Consensus, LevelTooLow};

/// BOUND: longer than a slow disk's sync, and shorter than a probe's timeout.
const READ_TIMEOUT: Duration = Duration::from_millis(1_500);

/// BOUND: how long a call waits for the serving level. A peer that has just joined or started reaches it sooner.
const LEVEL_WAIT: Duration = Duration::from_secs(1);

/// Whether a peer serves, or why it does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Serving,
    /// No leader answers with a majority behind it, or this peer is behind.
    NoLeader,
    /// A leader answers, and the cluster is below the serving level.
    Upgrading(LevelTooLow),
}

impl Condition {
    /// Finds out by a linearizable read.
    pub async fn confirmed(consensus: &Consensus) -> Self {
        if consensus.leadership().borrow().is_none() {
            return Self::NoLeader;
        }
        consensus
            .read(Instant::now() + READ_TIMEOUT)
            .await
            .map_or(Self::NoLeader, |view| Self::with_leader(&view.state))
    }

    /// What this peer knows without asking another.
    pub fn local(consensus: &Consensus) -> Self {
        consensus.active_leader().map_or(Self::NoLeader, |_| Self::with_leader(&consensus.state().state))
    }

    fn with_leader(state: &State) -> Self {
        LevelTooLow::check(state, SERVING_LEVEL).map_or_else(Self::Upgrading, |()| Self::Serving)
    }

    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::NoLeader => "no_leader",
            Self::Upgrading(_) => "upgrading",
        }
    }
}

/// Checks that this peer has reached the serving level, after a short wait if it has not.
///
/// # Errors
/// Names the level and the remedy.
pub async fn expect_serving_level(consensus: &Consensus) -> Result<(), LevelTooLow> {
    let mut applied = consensus.applied();
    if applied.current().state.is_at_serving_level() {
        return Ok(());
    }
    let _ = timeout(LEVEL_WAIT, applied.wait_until(State::is_at_serving_level)).await;
    LevelTooLow::check(&applied.current().state, SERVING_LEVEL)
}
