//! Tells connected agents when the peers change, so that they can reach the cluster without the peers that they began with.

use rollcall_rollout::{Planted, State, is_planted};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::{Consensus, StateWatch};
use crate::host::task::spawn;

/// The addresses of all peers that have one.
pub fn addresses_of_peers(state: &State) -> Vec<String> {
    state.peers().values().map(|peer| peer.address.clone()).filter(|address| !address.is_empty()).collect()
}

/// The peers' addresses, for all sessions of this peer.
#[derive(Clone)]
pub(super) struct PeerList {
    addresses: watch::Receiver<Vec<String>>,
}

impl PeerList {
    pub fn start(consensus: &Consensus, stopping: &CancellationToken) -> Self {
        let applied = consensus.applied();
        let (publish, addresses) = watch::channel(addresses_of_peers(&applied.current().state));
        spawn(stopping.clone().run_until_cancelled_owned(publish_changes(applied, publish)));
        Self { addresses }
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
}

async fn publish_changes(mut applied: StateWatch, publish: watch::Sender<Vec<String>>) {
    while let Some(view) = applied.changed().await {
        let addresses = addresses_of_peers(&view.state);
        if *publish.borrow() != addresses {
            publish.send_replace(addresses);
        }
    }
}
