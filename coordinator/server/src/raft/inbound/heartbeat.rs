//! Answers the leader's heartbeats.
//!
//! A heartbeat is an append without entries, sent outside the append stream. Its `prev_log_id` is the last entry that this
//! peer has acknowledged to that leader.

use std::time::Duration;

use openraft::raft::AppendEntriesResponse;

use crate::environment::run_blocking;
use crate::raft::consensus::Consensus;
use crate::raft::wire::{AppendV1, AppendedV1};
use crate::storage::LogIdV1;
use crate::storage::types::{LogId, Vote};

/// Passes the heartbeat to openraft and answers it.
///
/// openraft answers only after all earlier appends are synced, which on a slow disk is after the heartbeat's deadline. The
/// answer says nothing about those appends, so it is sent without waiting for them.
pub async fn handle(consensus: &Consensus, request: AppendV1) -> Result<AppendedV1, String> {
    if !request.entries.is_empty() {
        return Err(String::from("entries must be sent in the append stream"));
    }
    let (leader, acknowledged) = (Vote::from(request.vote), request.prev_log_id);
    let request = request.try_into()?;
    let response = tokio::select! {
        // ORDER: openraft gets the heartbeat first, since it renews the lease and carries the commit index.
        biased;
        response = consensus.inner.raft.append_entries(request) => response.map_err(|error| error.to_string())?,
        true = can_answer_early(consensus, leader, acknowledged) => AppendEntriesResponse::Success,
    };
    match response {
        AppendEntriesResponse::Success | AppendEntriesResponse::PartialSuccess(_) => Ok(AppendedV1::Upto(acknowledged)),
        AppendEntriesResponse::HigherVote(vote) => Ok(AppendedV1::HigherVote((&vote).into())),
        AppendEntriesResponse::Conflict => Err(stop_as_outdated(consensus).await),
    }
}

/// Whether the vote for `leader` and the log up to `acknowledged` are on disk, and this peer has seen no newer vote.
/// Linearizable reads rely on the last condition.
async fn can_answer_early(consensus: &Consensus, leader: Vote, acknowledged: Option<LogIdV1>) -> bool {
    let inner = &consensus.inner;
    // A peer with a stalled disk must look silent, or the quorum guard would count on it.
    let stalled_after = Duration::from_millis(inner.tuning.election_max_ms);
    if consensus.sync_times().in_progress_for().is_some_and(|time| time > stalled_after) {
        return false;
    }
    let synced = inner.raft.watch_log_progress().get();
    synced.is_some_and(|synced| synced.vote == leader && synced.last_log_id >= acknowledged.map(LogId::from))
        && inner.raft.with_raft_state(move |state| *state.vote_ref() == leader).await.unwrap_or(false)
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
