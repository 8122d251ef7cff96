//! Decides who is a peer, for incoming and outgoing connections alike. Dates are never checked.
//!
//! A peer is admitted if the roster has its key. A peer that the roster can't know yet is admitted if its certificate
//! leads to the current CA. So a replaced CA key admits nobody, and a peer that was off still hears the newer ones.

use std::io;
use std::net::IpAddr;

use futures::TryFutureExt as _;
use hyper_util::rt::TokioIo;
use rollcall_ident::PeerId;
use rollcall_tls::{Chain, Holder, KeyId, PeerTrust, TrustError, UnixTime};
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use super::{ConnectionInfo, Security};
use crate::host::environment::simulated;
use crate::host::mutex::lock;

/// What a connection proves about the peer that sends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// Nothing, and this peer asks for no proof: its cluster is open, or it has not run `join`.
    Unchecked,
    /// Nothing. It may speak only for a peer that has not run `join`.
    WithoutKey,
    /// It has a certificate of the current CA.
    Certified(PeerId),
    /// It has this peer's registered key.
    Registered(PeerId),
}

/// Why a connection may not carry a peer's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum NotAdmitted {
    #[error("this peer accepts other peers only by mutual TLS; run `rollcall-coordinator join` on the sending peer")]
    NeedsTls,
    #[error("the certificate isn't that of a peer of this cluster, or comes from a replaced CA key")]
    NotAPeer,
    #[error("peer {0} was removed from the cluster; stop it and move its data directory away")]
    Removed(PeerId),
    #[error(
        "this peer is blank and joins a cluster only through its local socket; run `rollcall-coordinator join` there"
    )]
    NotAdoptable,
}

/// How to connect to another peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    /// Without TLS.
    Plain,
    /// By mutual TLS under this CA. A rotation changes the route, so the other side is verified again.
    Tls(KeyId),
}

impl Security {
    /// Checks a connection against the current roster.
    pub fn sender(&self, connection: &ConnectionInfo) -> Result<Sender, NotAdmitted> {
        if let Some(chain) = connection.chain() {
            return self.admit(chain, |pin| connection.leads_to(pin));
        }
        let roster = self.roster();
        match self.registered_key() {
            _ if roster.requires_tls => Err(NotAdmitted::NeedsTls),
            None if self.0.identity.get().is_none() && !self.adopts_from_network() => Err(NotAdmitted::NotAdoptable),
            None => Ok(Sender::Unchecked),
            Some(_) if roster.peers.values().any(Option::is_none) => Ok(Sender::WithoutKey),
            Some(_) => Err(NotAdmitted::NeedsTls),
        }
    }

    /// The peer that has authenticated itself on `connection`.
    pub fn peer_of(&self, connection: &ConnectionInfo) -> Option<PeerId> {
        match self.sender(connection).ok()? {
            Sender::Certified(peer) | Sender::Registered(peer) => Some(peer),
            Sender::Unchecked | Sender::WithoutKey => None,
        }
    }

    fn admit(&self, chain: &Chain, leads_to: impl FnOnce(KeyId) -> bool) -> Result<Sender, NotAdmitted> {
        let keys = self.0.keys.load();
        if let Some(peer) = keys.roster.peer_with(chain.first().key_id) {
            return Ok(Sender::Registered(peer));
        }
        let subject = chain.first().subject.as_ref().ok_or(NotAdmitted::NotAPeer)?;
        let Holder::Peer(id) = subject.holder else { return Err(NotAdmitted::NotAPeer) };
        let peer = PeerId(id);
        // A recovered cluster keeps its CA, but not the peers of the former cluster.
        if self.0.identity.get().is_none_or(|me| me.cluster.to_string() != subject.cluster) {
            return Err(NotAdmitted::NotAPeer);
        }
        if keys.roster.was_removed(peer) {
            return Err(NotAdmitted::Removed(peer));
        }
        let is_new = keys.roster.key_of(peer).is_none() && keys.pin().is_some_and(leads_to);
        if is_new { Ok(Sender::Certified(peer)) } else { Err(NotAdmitted::NotAPeer) }
    }

    /// Two peers use TLS once both have a key.
    pub fn route(&self, to: PeerId) -> Route {
        let keys = self.0.keys.load();
        let is_plain = !keys.roster.requires_tls
            && (self.registered_key().is_none()
                || (keys.roster.lacks_key(to) && !lock(&self.0.asked_for_tls).contains(&to)));
        keys.pin().filter(|_| !is_plain).map_or(Route::Plain, Route::Tls)
    }

    /// Records that `peer` has refused a message without TLS. Without a leader, the roster can't learn its key.
    pub fn note_asked_for_tls(&self, peer: PeerId) {
        lock(&self.0.asked_for_tls).insert(peer);
    }

    /// Records a new connection from `peer`.
    pub fn note_connected(&self, peer: PeerId, connection: &ConnectionInfo) {
        lock(&self.0.peer_addresses).extend(connection.address().map(|address| (peer, address.ip())));
        self.0.peer_connected.notify_one();
    }

    /// Waits until a peer has opened a connection. Only one task may wait.
    pub async fn peer_connected(&self) {
        self.0.peer_connected.notified().await;
    }

    /// The addresses from which other peers connect.
    pub(crate) fn peer_addresses(&self) -> Vec<IpAddr> {
        lock(&self.0.peer_addresses).values().copied().collect()
    }

    /// A channel to `peer` at `address`, for calls outside Raft.
    pub fn channel(&self, peer: PeerId, address: &str) -> Result<Channel, String> {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|error| error.to_string())?;
        Ok(self.connect(&endpoint, self.route(peer)))
    }

    /// A channel that connects and reconnects on demand.
    pub fn connect(&self, endpoint: &Endpoint, route: Route) -> Channel {
        let address = |to: Uri| to.authority().map(ToString::to_string).unwrap_or_default();
        let this = self.clone();
        match (simulated(), route) {
            (Some(environment), _) => endpoint.connect_with_connector_lazy(service_fn(move |to| {
                environment.connect(address(to)).map_ok(TokioIo::new)
            })),
            (None, Route::Plain) => endpoint.connect_lazy(),
            (None, Route::Tls(_)) => endpoint.connect_with_connector_lazy(service_fn(move |to| {
                let connector = this.connector().map_err(io::Error::other);
                async move { connector?.connect(&address(to)).await.map(TokioIo::new) }
            })),
        }
    }
}

impl PeerTrust for Security {
    fn check(&self, chain: &Chain, _: UnixTime) -> Result<(), TrustError> {
        self.admit(chain, |pin| chain.leads_to(pin)).map(drop).map_err(|_| match &chain.first().subject {
            Some(subject) => TrustError::OtherAuthority { cluster: subject.cluster.clone() },
            None => TrustError::NotAPeer,
        })
    }
}
