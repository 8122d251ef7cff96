//! Tells connected agents when the peers change, so that they can reach the cluster without the peers that they began with.

use std::sync::Arc;
use std::time::Duration;

use rollcall_rollout::{Planted, State, is_planted};
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::{Consensus, StateWatch};
use crate::host::task::spawn;

/// Agents before 0.6 must say hello again. Their hellos are spread over this time, within the limits below.
const RECONNECT_SPREAD: Duration = Duration::from_secs(3);

/// BOUND: the time between two of those hellos at one peer. Each costs a handshake and a log entry.
const SHORTEST_GAP: Duration = Duration::from_millis(5);
const LONGEST_GAP: Duration = Duration::from_millis(100);

/// The addresses of all peers that have one.
pub fn addresses_of_peers(state: &State) -> Vec<String> {
    state.peers().values().map(|peer| peer.address.clone()).filter(|address| !address.is_empty()).collect()
}

/// The peers' addresses, for all sessions of this peer.
#[derive(Clone)]
pub(super) struct PeerList {
    addresses: watch::Receiver<Vec<String>>,
    reconnect_queue: Arc<Mutex<()>>,
}

impl PeerList {
    pub fn start(consensus: &Consensus, stopping: &CancellationToken) -> Self {
        let applied = consensus.applied();
        let (publish, addresses) = watch::channel(addresses_of_peers(&applied.current().state));
        spawn(stopping.clone().run_until_cancelled_owned(publish_changes(applied, publish)));
        Self { addresses, reconnect_queue: Arc::default() }
    }

    /// The addresses now. [`Self::changed`] waits for other ones.
    pub fn current(&mut self) -> Vec<String> {
        self.addresses.borrow_and_update().clone()
    }

    /// Returns when the addresses have changed.
    pub async fn changed(&mut self) {
        if is_planted(Planted::PeersOnlyInWelcome) || self.addresses.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns when the next agent may reconnect.
    pub async fn pace_reconnect(&self, session_count: usize) {
        let gap = RECONNECT_SPREAD / u32::try_from(session_count).unwrap_or(u32::MAX).max(1);
        let _head_of_queue = self.reconnect_queue.lock().await;
        sleep(gap.clamp(SHORTEST_GAP, LONGEST_GAP)).await;
    }
}

async fn publish_changes(mut applied: StateWatch, publish: watch::Sender<Vec<String>>) {
    while let Some(view) = applied.changed().await {
        let addresses = addresses_of_peers(&view.state);
        if *publish.borrow() != addresses {
            publish.send_replace(addresses);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test]
    async fn reconnects_follow_each_other() {
        let peers = PeerList { addresses: watch::channel(Vec::new()).1, reconnect_queue: Arc::default() };
        let reconnect = async |_| {
            peers.pace_reconnect(10_000).await;
            Instant::now()
        };
        let times = join_all((0..10).map(reconnect)).await;
        assert!(times.windows(2).all(|pair| pair[1] - pair[0] >= SHORTEST_GAP), "{times:?}");
    }
}
