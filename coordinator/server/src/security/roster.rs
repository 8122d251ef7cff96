//! The part of the state that decides which peers to trust.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{PeerId, Revision};
use rollcall_tls::KeyId;

/// The CA certificates and the peers' keys. The default is that of an open cluster.
///
/// A peer keeps a copy on disk. Its applied state can be older after a restart, and is empty while it joins.
/// This is a stored struct, so its fields never change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Roster {
    /// The revision that it was copied from.
    pub revision: Revision,
    /// Set by `init` and `join`. Only a state that knows this peer's key replaces such a roster.
    pub is_provisional: bool,
    /// Whether the cluster refuses callers without TLS.
    pub requires_tls: bool,
    /// DER, newest first.
    pub ca_certificates: Vec<Vec<u8>>,
    /// All peers. One that has not yet run `join` has no key.
    pub peers: BTreeMap<PeerId, Option<[u8; 32]>>,
}

impl Roster {
    /// The registered key of `peer`.
    pub fn key_of(&self, peer: PeerId) -> Option<KeyId> {
        self.peers.get(&peer).copied().flatten().map(KeyId)
    }

    /// The peer for which `key` is registered.
    pub fn peer_with(&self, key: KeyId) -> Option<PeerId> {
        self.peers.iter().find(|(_, known)| **known == Some(key.0)).map(|(peer, _)| *peer)
    }

    /// Whether `peer` is a member that has not yet run `join`.
    pub fn lacks_key(&self, peer: PeerId) -> bool {
        self.peers.get(&peer) == Some(&None)
    }

    /// Ids are log indexes, so an unknown id at or below the revision can't belong to a new peer.
    pub(super) fn was_removed(&self, peer: PeerId) -> bool {
        peer.0 <= self.revision.0 && !self.peers.contains_key(&peer)
    }
}
