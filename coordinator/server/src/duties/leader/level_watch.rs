//! Raises the feature level once every peer supports the next one. This completes an upgrade of Rollcall itself.

use rollcall_rollout::{Command, first_of_level, next_level};

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;

/// Checks each new state, which records the levels that the peers support.
pub async fn run(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        if let Some(level) = next_level(&view.state) {
            tracing::info!(level, "every peer supports the next feature level; raising the level");
            let Some((_, raised)) = propose(&consensus, Command::RaiseFeatureLevel { level }).await else {
                // Below the serving level, no other entry would prompt another try.
                view = applied.current();
                continue;
            };
            if let Some(command) = first_of_level(raised.state.feature_level()) {
                propose(&consensus, command).await;
            }
        }
        match applied.changed().await {
            Some(next) => view = next,
            None => return,
        }
    }
}
