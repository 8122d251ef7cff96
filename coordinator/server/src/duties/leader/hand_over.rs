//! Transfers leadership when the next step is on the leader's machine. That machine is updated last, and only once its
//! peer is no longer the leader.

use std::time::Duration;

use rollcall_rollout::next_leaders;
use tokio::time::sleep;

use crate::consensus::raft::Consensus;

/// Delay after a failed transfer, for example to a successor that lags more than the state records.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs while this peer is the leader. [`super::lead`] aborts it afterwards.
pub(super) async fn run(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        let mut transfer_failed = false;
        // Until the state records this peer as the leader, `next_leaders` refers to the previous leader.
        let is_recorded_leader = view.state.leader() == Some(consensus.peer_id());
        for successor in next_leaders(&view.state).into_iter().filter(|_| is_recorded_leader) {
            tracing::info!(successor = successor.0, "the next step is on this peer's machine; transferring leadership");
            match consensus.transfer_leader(successor).await {
                Ok(()) => {
                    transfer_failed = false;
                    break;
                }
                Err(error) => tracing::warn!(%error, successor = successor.0, "leadership transfer failed"),
            }
            transfer_failed = true;
        }
        let pause = async {
            if transfer_failed {
                sleep(RETRY_DELAY).await;
            } else {
                std::future::pending().await
            }
        };
        view = tokio::select! {
            changed = applied.changed() => match changed {
                Some(next) => next,
                None => return,
            },
            () = pause => applied.current(),
        };
    }
}
