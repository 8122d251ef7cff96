//! Creates and voids invitations. `enrol.rs` uses them.

use rollcall_ident::{Feature, Millis, PeerId, SecretHash};

use super::limits::{INVITATIONS, check_groups, check_patterns, check_ttl, expect_valid};
use crate::apply::Transition;
use crate::model::access::{AccessEvent, AccessRejection, Expiry, Invitation, Invitee};
use crate::model::answer::{Cause, Rejection};
use crate::rules::access::refuse_unless;

impl Transition<'_> {
    pub(super) fn invite(
        &mut self,
        secret: SecretHash,
        invitee: &Invitee,
        uses: u32,
        ttl: Millis,
    ) -> Result<(), Rejection> {
        check_ttl(ttl)?;
        expect_valid("uses", uses > 0, Cause::BelowOne)?;
        refuse_unless(!self.access().invitations.contains_key(&secret), || AccessRejection::KeyInUse)?;
        match invitee {
            Invitee::Node { names, groups } => check_patterns("names", names).and_then(|()| check_groups(groups))?,
            Invitee::Replacement { node, groups } => {
                check_groups(groups)?;
                expect_valid("uses", uses == 1, Cause::ReplacementHasOneUse)?;
                self.name_of_known_node(*node).ok_or_else(|| Rejection::UnknownNode(node.to_string()))?;
                // Two lines that are both pasted would add two voters.
                if self.state.has(Feature::SingleReplacement) {
                    self.void_invitations(|earlier| earlier.invitee.replaced_node() == Some(*node));
                }
            }
            Invitee::PeerOfReplacement(node) => {
                self.expect_feature(Feature::SingleReplacement)?;
                expect_valid("uses", uses == 1, Cause::ReplacementHasOneUse)?;
                self.name_of_known_node(*node).ok_or_else(|| Rejection::UnknownNode(node.to_string()))?;
                self.void_invitations(|earlier| earlier.invitee == *invitee);
            }
            Invitee::User { name, grant } => self.ensure_user(name, grant.as_ref())?,
            Invitee::Peer | Invitee::RestoredNodes => {}
        }
        let now = self.now;
        if self.access().invitations.len() >= INVITATIONS.rows {
            self.void_invitations(|invitation| !invitation.is_usable(now));
        }
        INVITATIONS.expect_room(self.access().invitations.len())?;
        let (expiry, invited_by) = (Expiry::after(now, ttl), self.actor.clone());
        let invitation = Invitation { invitee: invitee.clone(), uses_left: uses, expiry, ttl, invited_by };
        self.access_mut().invitations.insert(secret, invitation);
        self.emit_access(AccessEvent::InvitationCreated {
            id: secret.to_string(),
            invitee: invitee.clone(),
            uses,
            ttl,
        });
        Ok(())
    }

    pub(super) fn invite_at_peer(
        &mut self,
        peer: PeerId,
        secret: SecretHash,
        invitee: &Invitee,
        uses: u32,
        ttl: Millis,
    ) -> Result<(), Rejection> {
        if !self.state.peers.contains_key(&peer) {
            return Err(Rejection::UnknownPeer(peer));
        }
        self.invite(secret, invitee, uses, ttl)?;
        self.state.inviting_peers.insert(secret, peer);
        Ok(())
    }

    /// Voids the invitations that a peer's machine knows: the one that admitted it, and those made at its local socket.
    pub(super) fn void_invitations_of_peer(&mut self, peer: PeerId) {
        let access = self.access();
        let admitted_by = access.peer_keys.get(&peer).and_then(|key| access.keys.get(key)?.invitation);
        // A local invitation from before level 6 names no peer, so it may be this one's.
        let is_made_there = |secret| self.state.inviting_peers.get(secret).is_none_or(|inviting| *inviting == peer);
        let known = access.invitations.iter().filter(|(secret, invitation)| {
            admitted_by == Some(**secret) || (invitation.is_local() && is_made_there(*secret))
        });
        for secret in known.map(|(secret, _)| *secret).collect::<Vec<_>>() {
            self.void_invitation(secret);
        }
    }

    fn remove_invitation(&mut self, secret: SecretHash) -> Option<Invitation> {
        self.state.inviting_peers.remove(&secret);
        self.access_mut().invitations.remove(&secret)
    }

    pub(super) fn revoke_invitation(&mut self, secret: SecretHash) -> Result<(), Rejection> {
        self.remove_invitation(secret).ok_or(AccessRejection::NoSuchInvitation)?;
        self.emit_access(AccessEvent::InvitationRevoked { id: secret.to_string() });
        Ok(())
    }

    /// Removes the matching invitations, and returns how many of them were usable.
    pub(super) fn void_invitations(&mut self, matches: impl Fn(&Invitation) -> bool) -> usize {
        let all = self.access().invitations.clone();
        all.iter().filter(|(_, it)| matches(it)).map(|(secret, _)| usize::from(self.void_invitation(*secret))).sum()
    }

    /// Removes an invitation, and returns whether it was usable.
    fn void_invitation(&mut self, secret: SecretHash) -> bool {
        let was_usable = self.remove_invitation(secret).is_some_and(|invitation| invitation.is_usable(self.now));
        if was_usable {
            self.emit_access(AccessEvent::InvitationRevoked { id: secret.to_string() });
        }
        was_usable
    }
}
