//! Applies the commands of feature level 4. The rules for who may run a command are in [`crate::rules::access`].

mod approval;
mod authority;
mod enrol;
mod invitations;
mod keys;
mod limits;
mod migration;
mod recovery;
mod users;

pub use recovery::{NewCa, RecoveredAccess};

use super::Transition;
use crate::model::access::{Access, AccessCommand, AccessEvent, AccessRejection, Proof, SecurityMode};
use crate::model::answer::{Rejection, Reply};
use crate::model::history::Event;
use crate::rules::access::refuse_unless;

impl Transition<'_> {
    pub(super) fn change_access(&mut self, command: &AccessCommand) -> Result<Reply, Rejection> {
        refuse_unless(self.has_ca() || matches!(command, AccessCommand::Secure { .. }), || {
            AccessRejection::ClusterOpen
        })?;
        match command {
            AccessCommand::Enrol(enrolment) => return self.enrol(enrolment).map(Reply::Enrolled),
            AccessCommand::Secure { ca, peer, peer_key, at_once } => self.secure(ca, *peer, *peer_key, *at_once),
            AccessCommand::FinishSecuring { force } => self.finish_securing(*force),
            AccessCommand::AllowClear(node) => self.allow_clear(*node),
            AccessCommand::RotateCa { previous, ca } => self.rotate_ca(*previous, ca),
            AccessCommand::NoteCaExported { pin } => self.note_ca_exported(*pin),
            AccessCommand::NoteCaFollowed { pin, keys } => self.note_ca_followed(*pin, keys),
            AccessCommand::SetPeerKey { peer, key } => self.set_peer_key(*peer, *key),
            AccessCommand::Invite { secret, invitee, uses, ttl } => self.invite(*secret, invitee, *uses, *ttl),
            AccessCommand::RevokeInvitation(secret) => self.revoke_invitation(*secret),
            AccessCommand::CreateKey { key, name, grant, ttl } => self.create_bearer_key(*key, name, grant, *ttl),
            AccessCommand::RevokeKey(key) => self.revoke_key_by_request(*key),
            AccessCommand::SetRoles { user, grant } => self.set_roles(user, grant),
            AccessCommand::RemoveUser(user) => self.remove_user(user),
            AccessCommand::ConfirmUser(user) => self.confirm_user(user, &[]),
            AccessCommand::ConfirmUserKeeping { user, keys } => self.confirm_user(user, keys),
            AccessCommand::InviteAtPeer { peer, secret, invitee, uses, ttl } => {
                self.invite_at_peer(*peer, *secret, invitee, *uses, *ttl)
            }
            AccessCommand::AllowOperators { group, allow } => self.allow_operators(group, *allow),
        }?;
        Ok(Reply::Done)
    }

    /// Ends the entry's events with the proof of its actor.
    pub(super) fn note_proof(&mut self) {
        let is_open_claim = self.proof == Some(Proof::Claimed) && !self.has_ca();
        if let Some(proof) =
            self.proof.filter(|_| !self.events.is_empty() && !is_open_claim && !self.actor.is_coordinator())
        {
            self.emit_access(AccessEvent::ActorProved(proof));
        }
    }

    pub(super) fn is_proved(&self) -> bool {
        self.proof.is_some_and(|proof| proof != Proof::Claimed)
    }

    pub(super) fn has_ca(&self) -> bool {
        self.access().mode != SecurityMode::Open
    }

    fn access(&self) -> &Access {
        self.state.access()
    }

    fn access_mut(&mut self) -> &mut Access {
        &mut self.state.access
    }

    fn emit_access(&mut self, event: AccessEvent) {
        self.emit(Event::Access(event));
    }
}
