//! Reports each peer's role, address and replication progress.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::{PeerId, Revision};

use super::Membership;
use crate::consensus::raft::api::MemberStatus;

impl Membership {
    /// This peer's view of the peers. Only the leader knows their replication progress.
    pub fn members_here(&self) -> Vec<MemberStatus> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let me = self.peer_id();
        let leader = metrics.current_leader.map(PeerId);
        let i_lead = leader == Some(me) && metrics.heartbeat.is_some();
        let leads_for_ms = self.leadership.borrow().map(|now| whole_ms(now.since.elapsed()));
        let heard_ms = |id: &u64| {
            let heard = metrics.heartbeat.as_ref()?.get(id)?.as_ref();
            // A follower that never answered has been silent since the election.
            heard.map(|heard| whole_ms(heard.elapsed())).or(leads_for_ms)
        };
        let matched = |id: &u64| metrics.replication.as_ref()?.get(id)?.as_ref().map(|matched| Revision(matched.index));
        let members = metrics.membership_config.nodes().map(|(id, node)| {
            let peer = PeerId(*id);
            let is_me = peer == me;
            MemberStatus {
                peer,
                address: node.grpc_addr.clone(),
                voter: voters.contains(id),
                leader: leader == Some(peer) && !self.detector.has_lost(metrics.current_term),
                last_heard_ms: if i_lead && is_me { Some(0) } else { heard_ms(id) },
                matched: if i_lead && is_me { metrics.last_log_index.map(Revision) } else { matched(id) },
                problem: if is_me { None } else { self.directory.clients().problem(peer) },
            }
        });
        members.collect()
    }

    /// The leader and the peers that answered it within `leader_timeout`. Empty on a follower.
    pub fn live_peers(&self) -> BTreeSet<PeerId> {
        let heard = self.raft.metrics().borrow_watched().heartbeat.clone().unwrap_or_default();
        let lately = Duration::from_millis(self.tuning.leader_timeout_ms);
        let live = heard.iter().filter(|(_, heard)| heard.as_ref().is_some_and(|heard| heard.elapsed() <= lately));
        let me = self.leads().then(|| self.peer_id());
        live.map(|(id, _)| PeerId(*id)).chain(me).collect()
    }

    /// Waits until these peers are live, or this peer has led for `leader_timeout`. A new leader has heard only from a majority.
    pub async fn await_first_answers(&self, peers: &BTreeSet<PeerId>) {
        let Some(leadership) = *self.leadership.borrow() else { return };
        let limit = Duration::from_millis(self.tuning.leader_timeout_ms).saturating_sub(leadership.since.elapsed());
        let mut metrics = self.raft.metrics();
        let answered = async { while !peers.is_subset(&self.live_peers()) && metrics.changed().await.is_ok() {} };
        let _ = tokio::time::timeout(limit, answered).await;
    }
}

fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
