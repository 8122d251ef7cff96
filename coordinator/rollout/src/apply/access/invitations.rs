//! Creates and voids invitations. `enrol.rs` uses them.

use rollcall_ident::{Millis, SecretHash};

use super::limits::{INVITATIONS, check_groups, check_patterns, check_ttl, expect_valid};
use crate::access::refuse_unless;
use crate::apply::Transition;
use crate::{AccessEvent, AccessRejection, Cause, Expiry, Invitation, Invitee, Rejection};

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

    pub(super) fn revoke_invitation(&mut self, secret: SecretHash) -> Result<(), Rejection> {
        self.access_mut().invitations.remove(&secret).ok_or(AccessRejection::NoSuchInvitation)?;
        self.emit_access(AccessEvent::InvitationRevoked { id: secret.to_string() });
        Ok(())
    }

    /// Removes the matching invitations, and returns how many of them were usable.
    pub(super) fn void_invitations(&mut self, matches: impl Fn(&Invitation) -> bool) -> usize {
        let mut usable = 0;
        for (secret, invitation) in self.access().invitations.clone().iter().filter(|(_, it)| matches(it)) {
            self.access_mut().invitations.remove(secret);
            if invitation.is_usable(self.now) {
                self.emit_access(AccessEvent::InvitationRevoked { id: secret.to_string() });
                usable += 1;
            }
        }
        usable
    }
}
