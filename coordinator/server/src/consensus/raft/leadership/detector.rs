//! Detects a silent leader and starts an election.
//!
//! openraft uses one timeout both to detect a failed leader and to bound an election. Detection needs only the network and
//! should be fast. An election syncs votes to disk and must tolerate slow disks. So openraft runs with the long
//! `election_timeout`, and this module ends the leader's lease after the short `leader_timeout`.
//!
//! Ending a lease early affects liveness only: no read relies on a lease, and a majority must still grant a pre-vote.

use std::pin::pin;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::{Instant as _, ServerState};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::raft::tuning::Tuning;
use crate::consensus::storage::SyncTimes;
use crate::consensus::storage::types::{Raft, TypeConfig, Vote};

/// An id that no peer has.
const NO_PEER: u64 = 0;

/// Watches the contact between this peer and the leader. Clones share their state.
#[derive(Clone)]
pub struct FailureDetector {
    raft: Raft,
    tuning: Tuning,
    sync_times: SyncTimes,
    /// The term whose leader is silent or has lost its majority.
    lost_term: watch::Sender<Option<u64>>,
}

/// The leader that this peer follows.
struct Followed {
    vote: Vote,
    silence: Duration,
}

impl FailureDetector {
    pub fn new(raft: Raft, tuning: Tuning, sync_times: SyncTimes) -> Self {
        Self { raft, tuning, sync_times, lost_term: watch::Sender::new(None) }
    }

    /// Whether the leader of `term` is silent or has lost its majority.
    pub fn has_lost(&self, term: u64) -> bool {
        *self.lost_term.borrow() == Some(term)
    }

    /// Notifies when the answer of [`has_lost`](Self::has_lost) changes.
    pub fn subscribe(&self) -> watch::Receiver<Option<u64>> {
        self.lost_term.subscribe()
    }

    /// Runs until openraft stops.
    pub async fn run(self) {
        while let Ok(next_check) = self.check().await {
            sleep(next_check).await;
        }
    }

    /// Answers a pre-vote. Refuses it while this peer hears from its leader.
    pub async fn pre_vote(&self, request: VoteRequest<TypeConfig>) -> Result<VoteResponse<TypeConfig>, String> {
        if let Some(Followed { vote, silence }) = self.followed().await.map_err(|error| error.to_string())? {
            // The candidate may have missed the last heartbeat that this peer received.
            if silence + Duration::from_millis(self.tuning.heartbeat_ms) < self.leader_timeout() {
                return Ok(VoteResponse::new(vote, None, false));
            }
            self.end_lease(vote).await.map_err(|error| error.to_string())?;
        }
        self.raft.pre_vote(request).await.map_err(|error| error.to_string())
    }

    /// Starts an election if one is due. Returns the time until the next check.
    async fn check(&self) -> Result<Duration, Fatal<TypeConfig>> {
        let limit = self.leader_timeout();
        // Status pages and metrics wait twice as long as elections, so that they don't flap.
        let lost_after = limit * 2;
        let Some(Followed { vote, silence }) = self.report_if_blocked(self.followed()).await? else {
            self.publish(self.term_without_majority(lost_after));
            return Ok(limit);
        };
        self.publish((silence >= lost_after).then_some(vote.leader_id.term));
        // Followers start one after the other, which avoids split votes.
        let me = *self.raft.node_id();
        let ahead = self.raft.voter_ids().filter(|voter| *voter < me && *voter != vote.leader_id.voted_for);
        let due = ahead.fold(limit, |due, _| due + limit / 10);
        if silence < due {
            return Ok(due - silence);
        }
        self.end_lease(vote).await?;
        self.raft.trigger().elect(true).await?;
        Ok(limit / 2)
    }

    /// The configured timeout, extended on slow disks: a leader sends no heartbeat while it syncs its folder for a new log
    /// file, and an unnecessary election costs about four syncs.
    fn leader_timeout(&self) -> Duration {
        let extension = (self.sync_times.recent_median() * 4).min(Duration::from_millis(self.tuning.election_min_ms));
        Duration::from_millis(self.tuning.leader_timeout_ms) + extension
    }

    /// `None` on the leader and during an election.
    async fn followed(&self) -> Result<Option<Followed>, Fatal<TypeConfig>> {
        let (me, asked_at) = (*self.raft.node_id(), Instant::now());
        let query = self.raft.with_raft_state(move |state| {
            let vote = *state.vote_ref();
            // Time in openraft's queue is no silence: heartbeats may be queued behind this query.
            let silence = state.vote_last_modified()?.elapsed().saturating_sub(asked_at.elapsed());
            (vote.committed && vote.leader_id.voted_for != me).then_some(Followed { vote, silence })
        });
        query.await
    }

    /// openraft's core blocks while it syncs a vote. This peer then can't know whether its leader still leads.
    async fn report_if_blocked<T>(&self, query: impl Future<Output = T>) -> T {
        let mut query = pin!(query);
        if let Ok(result) = timeout(Duration::from_millis(self.tuning.election_min_ms), &mut query).await {
            return result;
        }
        tracing::warn!("consensus is blocked, probably by the disk");
        let term = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        self.publish(Some(term));
        query.await
    }

    /// A leadership transfer to another peer is openraft's way to end the lease. It has no effect if the vote has changed.
    async fn end_lease(&self, leader: Vote) -> Result<(), Fatal<TypeConfig>> {
        self.raft.handle_transfer_leader(TransferLeaderRequest::new(leader, NO_PEER, None)).await.map(drop)
    }

    /// The current term, if this peer leads and a majority has been silent for `limit`.
    fn term_without_majority(&self, limit: Duration) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_only_voter = metrics.membership_config.voter_ids().eq([metrics.id]);
        let is_silent = metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() >= limit);
        (metrics.state == ServerState::Leader && !is_only_voter && is_silent).then_some(metrics.current_term)
    }

    fn publish(&self, lost: Option<u64>) {
        self.lost_term.send_if_modified(|current| std::mem::replace(current, lost) != lost);
    }
}
