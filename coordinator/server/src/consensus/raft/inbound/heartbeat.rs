//! Answers the leader's heartbeats.
//!
//! A heartbeat is an append without entries, sent outside the append stream. Its `prev_log_id` is the last entry that this
//! peer has acknowledged to that leader.

use std::time::Duration;

use openraft::raft::AppendError;

use crate::consensus::raft::consensus::Consensus;
use crate::consensus::raft::wire::{AppendV1, AppendedV1};
use crate::host::environment::run_blocking;

/// Passes the heartbeat to openraft and answers it. A peer with a stalled disk does not answer.
pub async fn handle(consensus: &Consensus, request: AppendV1) -> Result<AppendedV1, String> {
    if !request.entries.is_empty() {
        return Err(String::from("entries must be sent in the append stream"));
    }
    let result = consensus.inner.raft.append_entries(request.try_into()?).await.map_err(|error| error.to_string())?;
    match result {
        Err(AppendError::Conflict { .. }) => Err(stop_as_outdated(consensus).await),
        // openraft answers without waiting for later entries, so the quorum guard would count on a peer that can't store
        // them. The request's deadline ends this wait.
        Ok(_) if is_disk_stalled(consensus) => std::future::pending().await,
        Ok(_) | Err(AppendError::HigherVote(_)) => Ok(result.into()),
    }
}

fn is_disk_stalled(consensus: &Consensus) -> bool {
    let limit = Duration::from_millis(consensus.inner.tuning.election_max_ms);
    consensus.sync_times().in_progress_for().is_some_and(|time| time > limit)
}

/// Stops this peer for good and returns the reason. It has lost entries that it acknowledged, and may have lost votes too.
async fn stop_as_outdated(consensus: &Consensus) -> String {
    let inner = &consensus.inner;
    let reason = inner.dir.outdated_error().to_string();
    if !inner.stopping.swap(true, std::sync::atomic::Ordering::Relaxed) {
        inner.raft.runtime_config().elect(false);
        let (dir, identity, fatal, reason) = (inner.dir.clone(), inner.identity, inner.fatal.clone(), reason.clone());
        // This closure runs to its end even if the heartbeat's deadline cancels the request.
        let _ = run_blocking(move || {
            if let Err(error) = dir.mark_outdated(identity) {
                tracing::error!(%error, "could not mark the data directory as outdated");
            }
            fatal.send_replace(Some(reason));
        })
        .await;
    }
    reason
}
