//! The part of the state that decides which peers to trust.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{PeerId, Revision};
use rollcall_rollout::{SecurityMode, State};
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
    /// Copies the roster from a state.
    pub fn of(state: &State) -> Self {
        Self {
            revision: state.revision(),
            is_provisional: false,
            requires_tls: state.access().mode == SecurityMode::Secure,
            ca_certificates: state.access().ca.as_ref().map(|ca| ca.chain.clone()).unwrap_or_default(),
            peers: peers_in(state).collect(),
        }
    }

    /// The roster of a peer whose state is still empty.
    pub fn provisional(me: PeerId, key: KeyId, ca_certificates: Vec<Vec<u8>>) -> Self {
        let peers = [(me, Some(key.0))].into();
        Self { revision: Revision(0), is_provisional: true, requires_tls: true, ca_certificates, peers }
    }

    /// Whether `state` has a newer roster for the peer `me`.
    pub(crate) fn is_outdated_by(&self, state: &State, me: PeerId) -> bool {
        let access = state.access();
        let Some(ca) = access.ca.as_ref().filter(|_| state.revision() >= self.revision) else { return false };
        if self.is_provisional {
            return access.peer_keys.get(&me).map(|key| KeyId(key.0)) == self.key_of(me);
        }
        self.requires_tls != (access.mode == SecurityMode::Secure)
            || self.ca_certificates.first() != ca.chain.first()
            || peers_in(state).ne(self.peers.iter().map(|(peer, key)| (*peer, *key)))
    }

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
    pub(crate) fn was_removed(&self, peer: PeerId) -> bool {
        peer.0 <= self.revision.0 && !self.peers.contains_key(&peer)
    }
}

fn peers_in(state: &State) -> impl Iterator<Item = (PeerId, Option<[u8; 32]>)> {
    state.peers().keys().map(|peer| (*peer, state.access().peer_keys.get(peer).map(|key| key.0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_bytes_of_version_1() {
        let roster = Roster::provisional(PeerId(5), KeyId([7; 32]), vec![vec![8, 9]]);
        let roster = Roster { revision: Revision(6), is_provisional: false, ..roster };
        let sealed = bincode::seal(bincode::Kind::PEER_ROSTER, &roster);
        assert_eq!(sealed[..4], [0xC5, 9, 1, 0]);
        assert_eq!(sealed[12..], [&[6, 0, 1, 1, 2, 8, 9, 1, 5, 1][..], &[7; 32]].concat());
    }
}
