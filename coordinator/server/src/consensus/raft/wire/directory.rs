//! Looks up peers in the current membership and returns clients for them.

use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::PeerId;

use super::client::{Clients, PeerClient};
use crate::consensus::storage::types::{Raft, StoredMembership};

/// The peers of the current membership.
#[derive(Clone)]
pub struct Directory {
    raft: Raft,
    clients: Clients,
}

impl Directory {
    pub fn new(raft: Raft, clients: Clients) -> Self {
        Self { raft, clients }
    }

    pub fn membership(&self) -> std::sync::Arc<StoredMembership> {
        self.raft.server_metrics().borrow_watched().membership_config.clone()
    }

    /// A member's address.
    pub fn address(&self, peer: PeerId) -> Option<String> {
        self.membership().get_node(&peer.0).map(|node| node.grpc_addr.clone())
    }

    /// A client for a peer of the membership.
    pub fn client(&self, peer: PeerId) -> Result<PeerClient, String> {
        let address = self.address(peer).ok_or_else(|| format!("the address of peer {peer} is not known"))?;
        self.clients.to_member(peer, &address)
    }

    /// A client for a peer that may not be a member yet.
    pub fn client_at(&self, peer: PeerId, address: &str) -> Result<PeerClient, String> {
        self.clients.to(peer, address)
    }

    pub fn clients(&self) -> &Clients {
        &self.clients
    }

    /// Keeps the clients in line with the membership until openraft stops.
    pub async fn follow_members(self) {
        let mut metrics = self.raft.server_metrics();
        let mut last = None;
        while metrics.changed().await.is_ok() {
            let membership = metrics.borrow_and_update().membership_config.clone();
            if last.as_ref() == Some(&membership) {
                continue;
            }
            let peers = membership.nodes().map(|(id, node)| (PeerId(*id), node.grpc_addr.clone())).collect();
            self.clients.set_members(&peers);
            last = Some(membership);
        }
    }
}
