//! Handles shared by all sessions of a peer.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::close::Closer;
use super::dispatch::Dispatcher;
use super::peer_list::PeerList;
use super::queries::Queries;
use super::registry::Registry;
use super::renewal::Renewals;
use super::reports::{self, Batcher, PendingReport};
use crate::consensus::raft::Consensus;
use crate::host::task::spawn;

/// Handles shared by all sessions of a peer. Clones share the same state.
#[derive(Clone)]
pub(super) struct Hub {
    pub consensus: Consensus,
    pub registry: Arc<Registry>,
    pub reports: mpsc::Sender<PendingReport>,
    pub renewals: Renewals,
    pub peers: PeerList,
    pub closer: Closer,
    pub dispatcher: Dispatcher,
    pub queries: Arc<Queries>,
}

impl Hub {
    /// Starts the report batcher and the dispatcher.
    pub fn start(consensus: Consensus, stopping: &CancellationToken) -> Self {
        let registry = Arc::new(Registry::default());
        let (reports, queue) = mpsc::channel(reports::QUEUE_CAPACITY);
        let closer = Closer::new(consensus.clone(), stopping.clone());
        let dispatcher = Dispatcher::new(consensus.peer_id(), registry.clone(), closer.clone());
        spawn(Batcher::new(consensus.clone(), stopping.clone()).run(queue));
        spawn(dispatcher.clone().run(consensus.applied(), stopping.clone()));
        let renewals = Renewals::start(&consensus, stopping);
        let peers = PeerList::start(&consensus, stopping);
        Self { consensus, renewals, peers, registry, reports, closer, dispatcher, queries: Arc::default() }
    }
}
