//! Transfers leadership to another voter.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::{PeerId, Revision};
use tokio::time::{Instant, sleep, timeout};

use super::Membership;
use crate::consensus::raft::api::MembershipError;

/// BOUND: for a successor to be elected once it was asked to take over.
const HAND_OVER: Duration = Duration::from_secs(3);

impl Membership {
    /// The live voter with the longest log.
    pub fn best_successor(&self) -> Option<PeerId> {
        let members = self.members_here();
        let live = self.live_peers();
        let others = members
            .iter()
            .filter(|member| member.voter && member.peer != self.peer_id() && live.contains(&member.peer));
        others.max_by_key(|member| member.matched).map(|member| member.peer)
    }

    /// Hands leadership to a peer, and returns once it leads.
    pub async fn move_leader_here(&self, to: PeerId) -> Result<(), MembershipError> {
        let cant = |what: &str| MembershipError::CantLead { peer: to, what: what.to_owned() };
        if to == self.peer_id() {
            return Ok(());
        }
        let deadline = Instant::now() + HAND_OVER;
        // Wait for the follower to catch up: it would refuse the transfer, and openraft doesn't retry.
        loop {
            let members = self.members_here();
            let member = members.iter().find(|member| member.peer == to);
            let member = member.ok_or(MembershipError::NoSuchPeer { peer: to })?;
            if !member.voter {
                return Err(cant("it doesn't vote"));
            }
            self.await_first_answers(&[to].into()).await;
            if !self.live_peers().contains(&to) {
                return Err(cant("it has not answered the leader lately"));
            }
            if member.matched >= self.raft.metrics().borrow_watched().last_log_index.map(Revision) {
                break;
            }
            if Instant::now() >= deadline {
                return Err(cant("it has not caught up with the log"));
            }
            sleep(Duration::from_millis(5)).await;
        }
        let mut leadership = self.leadership.clone();
        let term = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        self.raft.trigger().transfer_leader(to.0).await.map_err(|error| cant(&error.to_string()))?;
        let moved = leadership.wait_for(|now| now.is_some_and(|now| now.term > term));
        match timeout(HAND_OVER, moved).await {
            Ok(Ok(now)) if now.is_some_and(|now| now.peer == to) => Ok(()),
            Ok(Ok(now)) if now.is_some_and(|now| now.is_me) => Err(cant("it did not take over")),
            Ok(Ok(_)) => Err(cant("another peer was elected meanwhile")),
            Ok(Err(_)) => Err(cant("this peer is stopping")),
            Err(_) => Err(cant("it was not elected in time")),
        }
    }
}
