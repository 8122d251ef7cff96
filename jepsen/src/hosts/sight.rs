//! Polls each peer's status. Faults use it to choose targets, and the report uses it to show the leader. No verdict
//! depends on it.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;
use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;
use rollcall_proto::v1::token_service_client::TokenServiceClient;
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;

use crate::clock::Clock;
use crate::hosts::door::{Door, within};

/// The poll interval.
const EVERY: Duration = Duration::from_millis(200);

/// BOUND: timeout of one poll.
pub const POLL_TIMEOUT: Duration = Duration::from_millis(400);

/// A poll result that differs from the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sight {
    /// Nanoseconds since the run began.
    pub at: u64,
    /// The polled peer.
    pub peer: String,
    /// The leader's name according to this peer. `None` if it knows no leader or did not answer.
    pub leader: Option<String>,
    /// Whether the peer answered.
    pub answers: bool,
    /// The token holders according to this peer.
    pub holders: Vec<String>,
}

/// Polls all peers until it is dropped, and keeps the latest results.
#[derive(Debug)]
pub struct Lookout {
    latest: Arc<Mutex<BTreeMap<String, v1::ClusterStatusResponse>>>,
    tasks: Vec<JoinHandle<()>>,
}

impl Lookout {
    /// Starts polling. Changes are written to the file at `path`.
    pub fn start(doors: &[Door], path: &Path, clock: Clock) -> Result<Self> {
        let file = Arc::new(Mutex::new(std::fs::File::create(path)?));
        let latest = Arc::new(Mutex::new(BTreeMap::new()));
        let watch = |door: &Door| {
            let (door, names) = (door.clone(), doors.iter().map(|d| (d.address.clone(), d.name.clone())).collect());
            tokio::spawn(poll_peer(door, names, latest.clone(), file.clone(), clock))
        };
        let tasks = doors.iter().map(watch).collect();
        Ok(Self { latest, tasks })
    }

    /// The status of each peer that answered its latest poll.
    pub fn latest(&self) -> BTreeMap<String, v1::ClusterStatusResponse> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The address of the peer that claims to be the leader. If several do, the highest revision wins.
    pub fn leader_address(&self) -> Option<String> {
        let latest = self.latest();
        let leaders = latest.values().filter(|status| status.leader_peer_id == status.answering_peer_id);
        let leader = leaders.filter(|status| status.leader_peer_id != 0).max_by_key(|status| status.revision)?;
        leader.peers.iter().find(|peer| peer.peer_id == leader.leader_peer_id).map(|peer| peer.address.clone())
    }
}

impl Drop for Lookout {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn poll_peer(
    door: Door,
    names: BTreeMap<String, String>,
    latest: Arc<Mutex<BTreeMap<String, v1::ClusterStatusResponse>>>,
    file: Arc<Mutex<std::fs::File>>,
    clock: Clock,
) {
    let mut ticks = tokio::time::interval(EVERY);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    let mut before = None;
    loop {
        ticks.tick().await;
        let status = if door.is_in_use() { ask(&door).await } else { None };
        let holders = if status.is_some() { holders(&door).await } else { Vec::new() };
        let sight = Sight {
            at: u64::try_from(clock.now().as_nanos()).unwrap_or(u64::MAX),
            peer: door.name.clone(),
            leader: status.as_ref().and_then(leader_address).and_then(|address| names.get(&address).cloned()),
            answers: status.is_some(),
            holders,
        };
        let mut all = latest.lock().unwrap_or_else(PoisonError::into_inner);
        match status {
            Some(status) => all.insert(door.name.clone(), status),
            None => all.remove(&door.name),
        };
        drop(all);
        let what = (sight.leader.clone(), sight.answers, sight.holders.clone());
        if before.as_ref() != Some(&what)
            && let Ok(line) = serde_json::to_string(&sight)
        {
            // Only the report uses this file.
            let _ = writeln!(file.lock().unwrap_or_else(PoisonError::into_inner), "{line}");
        }
        before = Some(what);
    }
}

async fn ask(door: &Door) -> Option<v1::ClusterStatusResponse> {
    let request = v1::ClusterStatusRequest { options: Some(v1::ReadOptions { stale: true }) };
    let mut client = ClusterServiceClient::new(door.channel.clone());
    let answer = tokio::time::timeout(POLL_TIMEOUT, client.status(within(POLL_TIMEOUT, request))).await;
    Some(answer.ok()?.ok()?.into_inner())
}

async fn holders(door: &Door) -> Vec<String> {
    let request = v1::ListTokensRequest { options: Some(v1::ReadOptions { stale: true }) };
    let mut client = TokenServiceClient::new(door.channel.clone());
    let answer = tokio::time::timeout(POLL_TIMEOUT, client.list(within(POLL_TIMEOUT, request))).await;
    let Ok(Ok(answer)) = answer else { return Vec::new() };
    answer.into_inner().tokens.into_iter().map(|token| token.node_name).collect()
}

fn leader_address(status: &v1::ClusterStatusResponse) -> Option<String> {
    let leader = status.peers.iter().find(|peer| peer.peer_id == status.leader_peer_id)?;
    Some(leader.address.clone())
}
