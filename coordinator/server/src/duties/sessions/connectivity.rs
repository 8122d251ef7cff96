//! Detects that this peer is disconnected from its cluster.
//!
//! A peer that is partitioned, or was removed without being told, receives no new entries. Its agents would see a
//! working session but get no orders, while the cluster counts them as away.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::hub::Hub;
use crate::consensus::raft::Consensus;
use crate::host::mutex::lock;

/// Interval between checks. Each check costs the leader one round of messages.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// BOUND: timeout of one check.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay after a failed check.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// BOUND: time without a successful check after which the peer counts as disconnected. It covers several elections and
/// still lets agents reach another peer before their health becomes unknown.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(6);

/// When a leader last confirmed this peer's state. Clones share it.
#[derive(Clone, Default)]
pub struct LeaderContact(Arc<Mutex<Option<Instant>>>);

impl LeaderContact {
    /// Records a successful linearizable read.
    pub fn confirm(&self) {
        *lock(&self.0) = Some(Instant::now());
    }

    /// The time since the last confirmation, if one is overdue. A peer that has just started may have been off for any time.
    pub fn missing_for(&self) -> Option<Duration> {
        Some(lock(&self.0).map_or(Duration::MAX, |at| at.elapsed()))
            .filter(|time| *time > CHECK_INTERVAL + READ_TIMEOUT)
    }
}

/// Returns once this peer is disconnected.
pub(super) async fn lost(consensus: &Consensus, contact: &LeaderContact) {
    let mut confirmed_at = Instant::now();
    while confirmed_at.elapsed() < DISCONNECT_TIMEOUT {
        // A linearizable read proves that the leader has a majority and that its entries reach this peer.
        match consensus.read(Instant::now() + READ_TIMEOUT).await {
            Ok(_) => {
                confirmed_at = Instant::now();
                contact.confirm();
                sleep(CHECK_INTERVAL).await;
            }
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

/// Returns once this peer hosts no sessions. One that hosts none yet, as after its start, first gets the time to connect.
pub(super) async fn reported_lost(mut hub: watch::Receiver<Option<Hub>>) {
    if timeout(DISCONNECT_TIMEOUT, hub.wait_for(Option::is_some)).await.is_ok() {
        // An error means that the peer stops.
        let _ = hub.wait_for(Option::is_none).await;
    }
}
