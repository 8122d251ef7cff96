//! The CA and the keys of peers.

use rollcall_ident::{Feature, KeyId, PeerId};

use crate::apply::Transition;
use crate::model::access::{AccessEvent, AccessRejection, CaCertificates, KeyHolder};
use crate::model::answer::{Cause, Rejection};
use crate::rules::access::refuse_unless;

impl Transition<'_> {
    pub(super) fn set_ca(&mut self, ca: &CaCertificates) {
        let access = self.access_mut();
        (access.ca, access.is_ca_exported, access.needs_rotation) = (Some(ca.clone()), false, false);
    }

    fn expect_ca(&self, pin: KeyId) -> Result<(), Rejection> {
        refuse_unless(self.access().ca.as_ref().is_some_and(|ca| ca.pin == pin), || AccessRejection::CaChanged)
    }

    pub(super) fn rotate_ca(&mut self, previous: KeyId, ca: &CaCertificates) -> Result<(), Rejection> {
        self.expect_ca(previous)?;
        self.set_ca(ca);
        self.emit_access(AccessEvent::CaRotated { pin: ca.pin });
        Ok(())
    }

    pub(super) fn note_ca_exported(&mut self, pin: KeyId) -> Result<(), Rejection> {
        self.expect_ca(pin)?;
        self.access_mut().is_ca_exported = true;
        self.emit_access(AccessEvent::CaKeyExported { pin });
        Ok(())
    }

    pub(super) fn note_ca_followed(&mut self, pin: KeyId, keys: &[KeyId]) -> Result<(), Rejection> {
        self.expect_ca(pin)?;
        for id in keys {
            if let Some(key) = self.access_mut().keys.get_mut(id) {
                key.ca_pin = pin;
            }
        }
        Ok(())
    }

    pub(super) fn set_peer_key(&mut self, peer: PeerId, key: KeyId) -> Result<(), Rejection> {
        if !self.state.peers.contains_key(&peer) {
            return Err(Rejection::UnknownPeer(peer));
        }
        match self.access().peer_keys.get(&peer).copied() {
            Some(known) if known == key => return Err(Rejection::AlreadySo(Cause::PeerHasKey { peer }.into())),
            Some(former) => self.revoke_key(former),
            None => {}
        }
        self.register_key(key, KeyHolder::Peer(peer), None)
    }

    /// Revokes a removed peer's key. The peer may have kept the CA key, so the leader must rotate it.
    pub(in crate::apply) fn revoke_peer(&mut self, peer: PeerId) {
        if self.has_ca() {
            self.access_mut().removed_peers.insert(peer, ());
        }
        if let Some(key) = self.access().peer_keys.get(&peer).copied() {
            if self.state.has(Feature::LapsingCredentials) {
                self.void_invitations_of_peer(peer);
            }
            self.revoke_key(key);
            self.access_mut().needs_rotation = true;
        }
    }
}
