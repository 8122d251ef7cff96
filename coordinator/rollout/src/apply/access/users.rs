//! People and their roles.

use rollcall_ident::{Feature, GroupName, KeyId, UserName};

use super::limits::{USERS, check_grant};
use crate::apply::Transition;
use crate::model::access::{AccessEvent, AccessRejection, Grant, Invitee, KeyHolder, Proof, Role, User};
use crate::model::answer::{Cause, Rejection};
use crate::rules::access::refuse_unless;

impl Transition<'_> {
    pub(super) fn user_mut(&mut self, name: &UserName) -> Result<&mut User, Rejection> {
        Ok(self.access_mut().users.get_mut(name).ok_or_else(|| AccessRejection::UnknownUser(name.clone()))?)
    }

    /// Creates the person that an invitation names. An invitation never changes the roles of a person who has a key.
    pub(super) fn ensure_user(&mut self, name: &UserName, grant: Option<&Grant>) -> Result<(), Rejection> {
        if grant.is_some() && !self.access().users.contains_key(name) {
            USERS.expect_room(self.access().users.len())?;
            self.access_mut().users.insert(name.clone(), User::default());
        }
        grant.map_or(Ok(()), check_grant)?;
        let user = self.user_mut(name)?.clone();
        if let Some(grant) = grant.filter(|grant| **grant != user.grant) {
            refuse_unless(user.keys.is_empty(), || AccessRejection::UserExists(name.clone()))?;
            if !user.grant.roles.is_empty() {
                // The earlier invitations were meant for other roles.
                self.void_invitations_for(name);
            }
            self.set_roles(name, grant)?;
        }
        if user.is_suspended {
            refuse_unless(self.proof == Some(Proof::Local), || AccessRejection::LocalOnly)?;
            self.confirm_user(name, &[])?;
        }
        Ok(())
    }

    pub(super) fn set_roles(&mut self, name: &UserName, grant: &Grant) -> Result<(), Rejection> {
        check_grant(grant)?;
        let before = std::mem::replace(&mut self.user_mut(name)?.grant, grant.clone());
        if before == *grant {
            return Err(Rejection::AlreadySo(Cause::UserIs { user: name.clone(), grant: grant.clone() }.into()));
        }
        self.emit_access(AccessEvent::RolesSet { user: name.clone(), grant: grant.clone() });
        if before.has(Role::Admin) && !grant.has(Role::Admin) {
            self.void_invitations_by(name);
        }
        Ok(())
    }

    pub(super) fn remove_user(&mut self, name: &UserName) -> Result<(), Rejection> {
        for key in self.user_mut(name)?.keys.clone() {
            self.withdraw_key(key);
        }
        // A restore may have dropped the key that has started a task.
        self.pause_tasks_started_with(None, &KeyHolder::User(name.clone()));
        self.access_mut().users.remove(name);
        self.void_invitations_for(name);
        self.void_invitations_by(name);
        self.emit_access(AccessEvent::UserRemoved { user: name.clone() });
        Ok(())
    }

    fn void_invitations_for(&mut self, user: &UserName) {
        self.void_invitations(|invitation| matches!(&invitation.invitee, Invitee::User { name, .. } if name == user));
    }

    /// A former admin still knows the secrets of these invitations.
    fn void_invitations_by(&mut self, user: &UserName) {
        self.void_invitations(|invitation| invitation.invited_by.0 == user.as_str());
    }

    /// The lost entries may have revoked any of the person's keys, so only those in `kept` work again.
    pub(super) fn confirm_user(&mut self, name: &UserName, kept: &[KeyId]) -> Result<(), Rejection> {
        if !std::mem::take(&mut self.user_mut(name)?.is_suspended) {
            return Err(Rejection::AlreadySo(Cause::NotSuspended { user: name.clone() }.into()));
        }
        if self.state.has(Feature::LapsingCredentials) {
            let keys = self.user_mut(name)?.keys.clone();
            refuse_unless(kept.iter().all(|key| keys.contains(key)), || AccessRejection::NoSuchKey)?;
            keys.into_iter().filter(|key| !kept.contains(key)).for_each(|key| self.withdraw_key(key));
        }
        self.emit_access(AccessEvent::UserConfirmed { user: name.clone() });
        Ok(())
    }

    /// Accepts a repetition, because `group apply --allow-operators` may run many times.
    pub(super) fn allow_operators(&mut self, group: &GroupName, allow: bool) -> Result<(), Rejection> {
        if !self.state.groups.contains_key(group) {
            return Err(Rejection::UnknownGroup(group.clone()));
        }
        self.change_group_access(group, |access| access.allows_operators = allow);
        self.emit_access(AccessEvent::OperatorsAllowed { group: group.clone(), allow });
        Ok(())
    }
}
