//! Registers and revokes keys.
//!
//! INVARIANT I-26: every key has one holder, and that holder lists it. Only `register_key` and `drop_key` change this link.

use rollcall_ident::{KeyId, Millis, NodeId, SecretHash, UserName};

use super::limits::{BEARER_KEYS, MAX_REVOKED, check_grant, check_ttl, expect_valid};
use crate::apply::Transition;
use crate::model::access::{AccessEvent, AccessRejection, Expiry, Grant, Key, KeyHolder, Proof, Role};
use crate::model::answer::{Cause, Rejection};
use crate::rules::access::refuse_unless;

impl Transition<'_> {
    /// Registers a key for a holder that exists.
    pub(super) fn register_key(
        &mut self,
        id: KeyId,
        holder: KeyHolder,
        invitation: Option<SecretHash>,
    ) -> Result<(), Rejection> {
        let (actor, created_at, described) = (self.actor, self.now.wall_time, self.describe(&holder));
        let access = self.access_mut();
        refuse_unless(!access.revoked.contains_key(&id), || AccessRejection::KeyRevoked)?;
        refuse_unless(!access.keys.contains_key(&id), || AccessRejection::KeyInUse)?;
        let ca_pin = access.ca.as_ref().ok_or(AccessRejection::ClusterOpen)?.pin;
        match &holder {
            KeyHolder::Peer(peer) => access.peer_keys.insert(*peer, id),
            KeyHolder::Node(node) => access.nodes.get_mut(node).expect("the holder exists").key = Some(id),
            KeyHolder::User(name) => access.users.get_mut(name).expect("the holder exists").keys.extend([id]),
            KeyHolder::Bearer { name, .. } => access.bearer_keys.insert(name.clone(), id),
        }
        let inviter = invitation.and_then(|secret| access.invitations.get(&secret)).map(|it| &it.invited_by);
        let invited_by = inviter.unwrap_or(actor).clone();
        access.keys.insert(id, Key { holder, invitation, invited_by: invited_by.clone(), created_at, ca_pin });
        self.emit_access(AccessEvent::KeyRegistered { id: id.to_string(), holder: described, invited_by });
        Ok(())
    }

    fn describe(&self, holder: &KeyHolder) -> String {
        match holder {
            KeyHolder::Bearer { name, grant, .. } => format!("bearer {name} ({grant})"),
            _ => format!("{} {}", holder.kind(), self.access().name_of(holder)),
        }
    }

    /// Removes a key, and closes its node's session. The key may enrol again.
    pub(super) fn drop_key(&mut self, id: KeyId) -> Option<KeyHolder> {
        let access = self.access_mut();
        let holder = access.keys.remove(&id)?.holder;
        match &holder {
            KeyHolder::Peer(peer) => access.peer_keys.put(*peer, None),
            KeyHolder::Bearer { name, .. } => access.bearer_keys.put(name.clone(), None),
            KeyHolder::User(name) => access.users.get_mut(name)?.keys.retain(|key| *key != id),
            KeyHolder::Node(node) => {
                let enrolled = access.nodes.get_mut(node)?;
                (enrolled.key, enrolled.second_key, enrolled.allows_clear) = (None, None, false);
                self.end_session(*node);
            }
        }
        Some(holder)
    }

    /// Removes a key permanently.
    pub(super) fn revoke_key(&mut self, id: KeyId) {
        let Some(holder) = self.drop_key(id) else { return };
        self.emit_access(AccessEvent::KeyRevoked { id: id.to_string(), holder: self.describe(&holder) });
        let revoked = &mut self.state.access.revoked;
        revoked.insert(id, self.revision);
        // Trimming reads the whole map, so it runs in batches.
        if revoked.len() > MAX_REVOKED + MAX_REVOKED / 10 {
            let mut by_age: Vec<_> = revoked.iter().map(|(key, at)| (*at, *key)).collect();
            for (_, key) in by_age.select_nth_unstable(revoked.len() - MAX_REVOKED).0 {
                revoked.remove(key);
            }
        }
    }

    /// Revokes a key whose holder is no longer trusted with it, and pauses the tasks that it has started.
    pub(super) fn withdraw_key(&mut self, id: KeyId) {
        let holder = self.access().keys.get(&id).map(|key| key.holder.clone());
        self.revoke_key(id);
        holder.iter().for_each(|holder| self.pause_tasks_started_with(Some(id), holder));
    }

    pub(super) fn revoke_key_by_request(&mut self, id: KeyId) -> Result<(), Rejection> {
        if self.access().revoked.contains_key(&id) {
            return Err(Rejection::AlreadySo(Cause::KeyRevoked { key: id.to_string() }.into()));
        }
        match self.access().keys.get(&id).ok_or(AccessRejection::NoSuchKey)?.holder.clone() {
            KeyHolder::Peer(peer) => return Err(AccessRejection::KeyOfPeer(peer).into()),
            // The node never connected, so nothing else would free its name.
            KeyHolder::Node(node) if !self.state.nodes.contains_key(&node) => self.revoke_node(node),
            KeyHolder::User(name) => {
                self.withdraw_key(id);
                // A thief may have used the key to invite another.
                self.void_invitations(|invitation| invitation.invited_by.0 == name.as_str());
            }
            KeyHolder::Node(_) | KeyHolder::Bearer { .. } => self.withdraw_key(id),
        }
        Ok(())
    }

    /// Revokes a node's key and frees its name.
    pub(in crate::apply) fn revoke_node(&mut self, node: NodeId) {
        if let Some(key) = self.access().nodes.get(&node).and_then(|enrolled| enrolled.key) {
            self.revoke_key(key);
        }
        let access = self.access_mut();
        access.migrating_nodes.remove(&node);
        if let Some(enrolled) = access.nodes.remove(&node) {
            access.node_names.remove(&enrolled.name);
        }
    }

    /// Closes the node's session, so that reports already on their way are rejected.
    pub(super) fn end_session(&mut self, node: NodeId) {
        if let Some(epoch) = self.state.nodes.get(&node).and_then(|node| node.session()).map(|session| session.epoch) {
            self.close_session(node, epoch, Millis(0)).expect("this is the current session");
        }
    }

    pub(super) fn create_bearer_key(
        &mut self,
        id: KeyId,
        name: &UserName,
        grant: &Grant,
        ttl: Option<Millis>,
    ) -> Result<(), Rejection> {
        expect_valid("role", !grant.has(Role::Approver), Cause::RoleNotForBearer)?;
        check_grant(grant)?;
        ttl.map_or(Ok(()), check_ttl)?;
        if let Some(former) = self.access().bearer_keys.get(name).copied() {
            let has_expired = self.state.identify(Proof::Bearer(former), self.now).is_err();
            refuse_unless(has_expired, || AccessRejection::KeyNameTaken(name.clone()))?;
            self.revoke_key(former);
        }
        BEARER_KEYS.expect_room(self.access().bearer_keys.len())?;
        let expiry = ttl.map(|ttl| Expiry::after(self.now, ttl));
        self.register_key(id, KeyHolder::Bearer { name: name.clone(), grant: grant.clone(), expiry }, None)
    }
}
