//! Collects each peer's version, clock, disk and limits for `doctor`.

use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::{Millis, PeerId, WallTime};

use super::api::{Capacity, Checkup, KeyReport, MemberStatus, PeerProblem};
use super::consensus::Consensus;
use super::wire::{BodyV1, Lane, ReplyV1};
use crate::host::environment::{run_blocking, wall_clock};
use crate::host::open_files;

/// BOUND: a peer that takes longer to answer is reported as unreachable.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of querying one peer. The times are from the querying peer's wall clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examined {
    /// The peer.
    pub peer: PeerId,
    /// Just before it was asked.
    pub asked_at: WallTime,
    /// Just after it answered.
    pub answered_at: WallTime,
    /// Its report, or the error.
    pub outcome: Result<Checkup, String>,
    /// The highest feature level that the peer has announced in the log.
    pub feature_level: Option<u32>,
    /// `None` if the peer is unreachable.
    pub capacity: Option<Capacity>,
    /// `None` if the peer is unreachable.
    pub keys: Option<KeyReport>,
}

impl Consensus {
    /// Reports on this peer.
    pub(super) async fn checkup(&self) -> Checkup {
        let dir = self.inner.dir.clone();
        // A hung file system must not block the runtime.
        let disk = run_blocking(move || dir.disk_space().map_err(|error| error.to_string()));
        Checkup {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            wall_clock: wall_clock(),
            applied: self.state().revision,
            disk: disk.await.unwrap_or_else(|error| Err(error.to_string())),
            slowest_sync_us: u64::try_from(self.log_metrics().slowest_sync.as_micros()).unwrap_or(u64::MAX),
        }
    }

    /// Reads the leader's clock for [`Security::wall_time`](crate::consensus::tls::Security::wall_time). Returns `false` if no
    /// leader answers.
    pub async fn read_leader_clock(&self) -> bool {
        if self.security().pin().is_none() {
            return true;
        }
        let Some(leadership) = *self.leadership().borrow() else { return false };
        let time = match leadership.is_me {
            true => None,
            false => match self.ask(leadership.peer, BodyV1::Checkup, QUERY_TIMEOUT).await {
                Some(ReplyV1::Checkup(checkup)) => Some(checkup.wall_clock),
                _ => return false,
            },
        };
        self.security().note_leader_clock(time);
        true
    }

    /// Queries all `members` concurrently, including this peer.
    pub async fn examine(&self, members: &[MemberStatus]) -> Vec<Examined> {
        join_all(members.iter().map(|member| self.examine_one(member))).await
    }

    /// Whether another peer has said in its last answer that this one was removed.
    pub fn is_removed(&self) -> bool {
        self.members_here().iter().any(|member| member.problem == Some(PeerProblem::WeAreRemoved))
    }

    async fn examine_one(&self, member: &MemberStatus) -> Examined {
        let asked_at = wall_clock();
        let outcome = if member.peer == self.peer_id() {
            tokio::time::timeout(QUERY_TIMEOUT, self.checkup())
                .await
                .map_err(|_| format!("it didn't answer within {QUERY_TIMEOUT:?}"))
        } else {
            self.ask_checkup(member).await
        };
        let answered_at = wall_clock();
        let capacity = if outcome.is_ok() { self.ask_capacity(member.peer).await } else { None };
        let keys = if outcome.is_ok() { self.ask_key_report(member.peer).await } else { None };
        let feature_level = self.feature_level_of(member.peer);
        Examined { peer: member.peer, asked_at, answered_at, outcome, feature_level, capacity, keys }
    }

    fn feature_level_of(&self, peer: PeerId) -> Option<u32> {
        Some(self.state().state.peers().get(&peer)?.facts.as_ref()?.feature_level)
    }

    pub(super) async fn key_report(&self) -> KeyReport {
        let security = self.security().clone();
        let has_ca_key = security.authority().is_some();
        let expires_at = run_blocking(move || security.http_certificate_expires_at()).await;
        KeyReport { has_ca_key, http_certificate_expires_at: expires_at.ok().flatten() }
    }

    async fn ask_key_report(&self, peer: PeerId) -> Option<KeyReport> {
        if peer == self.peer_id() {
            return Some(self.key_report().await);
        }
        let ReplyV1::KeyReport(report) = self.ask(peer, BodyV1::KeyReport, QUERY_TIMEOUT).await? else { return None };
        Some(report)
    }

    pub(super) fn capacity(&self) -> Capacity {
        Capacity {
            open_files: open_files::limit(),
            median_sync: Millis(u64::try_from(self.sync_times().recent_median().as_millis()).unwrap_or(u64::MAX)),
            election_timeout: Millis(self.inner.tuning.election_min_ms),
        }
    }

    async fn ask_capacity(&self, peer: PeerId) -> Option<Capacity> {
        if peer == self.peer_id() {
            return Some(self.capacity());
        }
        let ReplyV1::Capacity(capacity) = self.ask(peer, BodyV1::Capacity, QUERY_TIMEOUT).await? else { return None };
        Some(capacity)
    }

    async fn ask_checkup(&self, member: &MemberStatus) -> Result<Checkup, String> {
        let client = self.inner.directory.clients().to_member(member.peer, &member.address)?;
        match client.call(Lane::Control, BodyV1::Checkup, QUERY_TIMEOUT).await {
            Ok(ReplyV1::Checkup(checkup)) => Ok(*checkup),
            Ok(other) => Err(client.unexpected(&other).to_string()),
            Err(error) => Err(error.to_string()),
        }
    }
}
