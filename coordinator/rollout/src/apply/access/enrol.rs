//! Enrolment: an invitation admits the key of a node, a person or a peer.

use rollcall_ident::{Feature, KeyId, NodeId, NodeName, PeerId, SecretHash, SessionEpoch, UserName};

use super::limits::{KEYS_OF_USER, NODES};
use crate::apply::Transition;
use crate::model::access::{
    AccessCommand, AccessRejection, Applicant, Enrolment, Invitee, KeyHolder, NodeAccess, Patterns, SecurityMode,
};
use crate::model::answer::{Rejection, Reply};
use crate::model::log::{Actor, Stamp};
use crate::model::state::State;
use crate::rules::access::refuse_unless;

impl State {
    /// Tries an enrolment on a copy, so that unauthenticated callers can't fill the log. Returns the holder if the key is
    /// already enrolled, and `None` if the enrolment must be proposed.
    ///
    /// # Errors
    /// The rejection that the entry would get.
    pub fn check_enrolment(&self, enrolment: &Enrolment, now: Stamp) -> Result<Option<KeyHolder>, Rejection> {
        let (mut copy, actor) = (self.clone(), Actor::coordinator());
        let revision = rollcall_ident::Revision(self.revision.0 + 1);
        let mut transition = Transition::begin(&mut copy, revision, now, &actor, None, None);
        match transition.run_or_undo(&AccessCommand::Enrol(enrolment.clone()).into()) {
            _ if !transition.events.is_empty() => Ok(None),
            Ok(Reply::Enrolled(holder)) => Ok(Some(holder)),
            outcome => outcome.map(|_| None),
        }
    }
}

/// The command that makes an invitation for this applicant.
fn invite_command(applicant: &Applicant) -> String {
    let kind = match applicant {
        Applicant::Node { .. } => "node",
        Applicant::User => "user NAME",
        Applicant::Peer { .. } => "peer",
    };
    format!("rollcall invite {kind}")
}

impl Transition<'_> {
    pub(super) fn enrol(&mut self, enrolment: &Enrolment) -> Result<KeyHolder, Rejection> {
        if let Some(holder) = self.earlier_answer(enrolment) {
            return Ok(holder);
        }
        let Enrolment { key, secret, applicant } = enrolment;
        let command = invite_command(applicant);
        let invitee = secret.map(|secret| self.use_invitation(secret, applicant)).transpose()?;
        let holder = match (applicant, &invitee) {
            (Applicant::Node { id, name, last_epoch }, None) => self.admit_migrating_node(*id, name, *last_epoch)?,
            (Applicant::Node { id, name, .. }, Some(Invitee::Node { names, groups })) => {
                self.admit_new_node(*id, name, names, groups)?
            }
            (Applicant::Node { id, name, .. }, Some(Invitee::Replacement { node, groups })) => {
                self.take_over_node(*node, *id, name, *key, groups)?
            }
            (Applicant::Node { id, name, .. }, Some(Invitee::RestoredNodes))
                if self.access().nodes.get(id).is_some_and(|node| node.must_rejoin && node.name == *name) =>
            {
                self.take_over_node(*id, *id, name, *key, &Patterns::default())?
            }
            (Applicant::User, Some(Invitee::User { name, .. })) => self.admit_user(name, *key)?,
            (Applicant::Peer { id, address }, Some(Invitee::Peer | Invitee::PeerOfReplacement(_))) => {
                self.admit_peer(*id, address)?
            }
            (_, Some(other)) => {
                return Err(AccessRejection::WrongInvitation { invitee: other.to_string(), command }.into());
            }
            (_, None) => return Err(AccessRejection::InvitationRequired { command }.into()),
        };
        self.register_key(*key, holder.clone(), *secret)?;
        Ok(holder)
    }

    /// The holder of a key that repeats its enrolment, perhaps because the first answer was lost.
    fn earlier_answer(&self, enrolment: &Enrolment) -> Option<KeyHolder> {
        let known = self.access().keys.get(&enrolment.key)?;
        let invitation = enrolment.secret.and_then(|secret| self.access().invitations.get(&secret));
        let is_repeated = match (&known.holder, &enrolment.applicant) {
            (KeyHolder::Node(holder), Applicant::Node { id, .. }) => {
                let replaces = invitation.is_some_and(|it| matches!(it.invitee, Invitee::Replacement { .. }));
                holder == id && (!replaces || known.invitation == enrolment.secret)
            }
            (KeyHolder::Peer(holder), Applicant::Peer { id, .. }) => id.is_none_or(|id| id == *holder),
            // Each answer has a new certificate. A person's must be able to expire, so repeating ends with the invitation.
            (KeyHolder::User(_), Applicant::User) => {
                known.invitation == enrolment.secret && invitation.is_some_and(|it| !it.expiry.has_passed(self.now))
            }
            _ => false,
        };
        is_repeated.then(|| known.holder.clone())
    }

    fn use_invitation(&mut self, secret: SecretHash, applicant: &Applicant) -> Result<Invitee, Rejection> {
        let now = self.now;
        let unknown = || AccessRejection::UnknownInvitation { command: invite_command(applicant) };
        let invitation = self.access_mut().invitations.get_mut(&secret).ok_or_else(unknown)?;
        let command = || invitation.invitee.command();
        refuse_unless(!invitation.expiry.has_passed(now), || AccessRejection::InvitationExpired {
            command: command(),
        })?;
        refuse_unless(invitation.uses_left > 0, || AccessRejection::InvitationUsed { command: command() })?;
        invitation.uses_left -= 1;
        Ok(invitation.invitee.clone())
    }

    fn admit_user(&mut self, name: &UserName, key: KeyId) -> Result<KeyHolder, Rejection> {
        if self.user_mut(name)?.keys.contains(&key) {
            // The person logs in again with the same key and a new invitation.
            self.drop_key(key);
        }
        KEYS_OF_USER.expect_room(self.user_mut(name)?.keys.len())?;
        Ok(KeyHolder::User(name.clone()))
    }

    fn admit_peer(&mut self, id: Option<PeerId>, address: &str) -> Result<KeyHolder, Rejection> {
        let id = match id {
            Some(id) if self.state.peers.contains_key(&id) => id,
            Some(id) => return Err(Rejection::UnknownPeer(id)),
            None => self.add_peer(address)?,
        };
        refuse_unless(!self.access().peer_keys.contains_key(&id), || AccessRejection::PeerHasKey(id))?;
        Ok(KeyHolder::Peer(id))
    }

    /// The name of a node that has enrolled or connected.
    pub(super) fn name_of_known_node(&self, id: NodeId) -> Option<NodeName> {
        let enrolled = || self.access().nodes.get(&id).map(|node| &node.name);
        self.state.nodes.get(&id).map(|node| &node.name).or_else(enrolled).cloned()
    }

    fn expect_new_node(&self, id: NodeId) -> Result<(), Rejection> {
        if self.state.removed_nodes.contains_key(&id) {
            return Err(Rejection::NodeRemoved(id));
        }
        self.name_of_known_node(id).map_or(Ok(()), |name| Err(AccessRejection::NodeExists(name).into()))
    }

    /// Admits a node of the formerly open cluster on its word. The first key wins.
    fn admit_migrating_node(
        &mut self,
        id: NodeId,
        name: &NodeName,
        epoch: SessionEpoch,
    ) -> Result<KeyHolder, Rejection> {
        let access = self.access();
        if let Some(enrolled) = access.nodes.get(&id).filter(|_| access.mode == SecurityMode::Securing) {
            // An invitation proved the first key, so only a key that came without one is in doubt.
            let is_in_doubt = enrolled.key.is_some_and(|key| access.keys[&key].invitation.is_none());
            refuse_unless(!is_in_doubt, || AccessRejection::SecondKey(enrolled.name.clone()))?;
        }
        let node =
            self.state.nodes.get(&id).filter(|node| node.name == *name && access.migrating_nodes.contains_key(&id));
        let node = node
            .ok_or_else(|| AccessRejection::InvitationRequired { command: format!("rollcall node replace {name}") })?;
        if let Some(session) = node.session().filter(|session| session.epoch != epoch) {
            return Err(Rejection::StaleSession { node: id, given: epoch, current: session.epoch });
        }
        self.put_node(id, name, Patterns::default(), Patterns::default())
    }

    fn admit_new_node(
        &mut self,
        id: NodeId,
        name: &NodeName,
        names: &Patterns,
        groups: &Patterns,
    ) -> Result<KeyHolder, Rejection> {
        refuse_unless(names.allow(name.as_str()), || AccessRejection::NameNotInvited {
            name: name.clone(),
            allowed: names.clone(),
        })?;
        // While the cluster is `securing`, a registered node that never had a key may use an ordinary invitation.
        let is_unclaimed = self.access().mode == SecurityMode::Securing
            && !self.access().nodes.contains_key(&id)
            && self.state.node_names.get(name) == Some(&id);
        if !is_unclaimed {
            self.expect_new_node(id)?;
        }
        self.put_node(id, name, names.clone(), groups.clone())
    }

    /// Gives the place of node `old` to the applicant, and revokes the old key.
    fn take_over_node(
        &mut self,
        old: NodeId,
        id: NodeId,
        name: &NodeName,
        key: KeyId,
        groups: &Patterns,
    ) -> Result<KeyHolder, Rejection> {
        self.name_of_known_node(old).ok_or_else(|| Rejection::UnknownNode(old.to_string()))?;
        let before = self.access().nodes.get(&old).cloned();
        if let Some(before) = before.as_ref().filter(|_| self.state.has(Feature::ReplacementNames)) {
            refuse_unless(before.name == *name || before.names.allow(name.as_str()), || {
                AccessRejection::NameNotInvited { name: name.clone(), allowed: before.names.clone() }
            })?;
        }
        if before.as_ref().is_some_and(|before| before.key == Some(key)) {
            self.drop_key(key);
        }
        if id != old {
            self.expect_new_node(id)?;
            if self.state.nodes.contains_key(&old) {
                self.replace_node_by(old, id, Some(name.clone()), false)?;
            }
        }
        self.end_session(old);
        // An admin has chosen which machine is the node.
        self.state.claimants.remove(&old);
        self.revoke_node(old);
        let (names, kept_groups) = before.map(|before| (before.names, before.groups)).unwrap_or_default();
        self.put_node(id, name, names, if groups.0.is_empty() { kept_groups } else { groups.clone() })
    }

    /// Reserves the node's name and stores its limits.
    fn put_node(
        &mut self,
        id: NodeId,
        name: &NodeName,
        names: Patterns,
        groups: Patterns,
    ) -> Result<KeyHolder, Rejection> {
        let owners = [self.state.node_names.get(name), self.access().node_names.get(name)];
        refuse_unless(owners.into_iter().flatten().all(|owner| *owner == id), || {
            AccessRejection::NodeExists(name.clone())
        })?;
        NODES.expect_room(self.access().nodes.len())?;
        let enrolled = NodeAccess {
            key: None,
            name: name.clone(),
            names,
            groups,
            allows_clear: false,
            is_clear: self.is_connected(id),
            must_rejoin: false,
            second_key: None,
        };
        let access = self.access_mut();
        access.migrating_nodes.remove(&id);
        access.node_names.insert(name.clone(), id);
        access.nodes.insert(id, enrolled);
        Ok(KeyHolder::Node(id))
    }
}
