//! Checks that each request took effect only with its sender's role (S1), and under the sender's name (S2).
//!
//! The roles come from what the people really asked for, in the order of the log. The state's own tables are never read.

use std::collections::BTreeMap;

use rollcall_rollout::{HistoryRecord, Proof, Role};

use super::Violation;
use crate::access::people::Request;
use crate::access::{first_roles, key_of};

/// The people's requests, and the records of those that took effect.
#[derive(Default)]
pub struct Rights {
    /// Each request with its sender, by the unique reason that it carries.
    asked: BTreeMap<String, (&'static str, Request)>,
    applied: BTreeMap<u64, (&'static str, Request, HistoryRecord)>,
}

impl Rights {
    /// Records that `sender` is about to send `request` with the reason `tag`.
    pub fn asked(&mut self, tag: &str, sender: &'static str, request: Request) {
        self.asked.insert(tag.to_owned(), (sender, request));
    }

    /// Takes a record from any peer's history, in any order.
    pub fn recorded(&mut self, record: &HistoryRecord) {
        let Some(&(sender, request)) = record.reason.as_ref().and_then(|tag| self.asked.get(tag)) else { return };
        // A rejected request has a record too if a deadline fired in its entry.
        let effect = match request {
            Request::Write => "channel_created",
            Request::SetRole(..) => "roles_set",
            Request::Revoke(_) => "key_revoked",
        };
        if record.events.iter().any(|event| event.name() == effect) {
            self.applied.insert(record.revision.0, (sender, request, record.clone()));
        }
    }

    /// The first violation. Call it once the whole history was seen.
    #[must_use]
    pub fn broken(&self) -> Option<Violation> {
        let mut roles: BTreeMap<_, _> = first_roles().collect();
        for (revision, (sender, request, record)) in &self.applied {
            let role = roles.get(sender);
            if !matches!((role, request), (Some(Role::Admin), _) | (Some(Role::Operator), Request::Write)) {
                let what = format!("{request:?} of {sender} took effect at {revision} with the role {role:?}");
                return Some(Violation::new("S1", what));
            }
            if record.actor.0 != *sender || record.proof() != Some(Proof::Key(key_of(sender))) {
                let what = format!(
                    "{sender} sent revision {revision}, which names {} by {:?}",
                    record.actor.0,
                    record.proof()
                );
                return Some(Violation::new("S2", what));
            }
            match *request {
                Request::Write => {}
                Request::SetRole(person, role) => roles.get_mut(person).into_iter().for_each(|held| *held = role),
                Request::Revoke(person) => roles.retain(|name, _| *name != person),
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::Revision;
    use rollcall_rollout::{AccessEvent, Actor, Event, Stamp};

    use super::*;

    /// The rule that this history of senders, recorded actors and requests breaks.
    fn broken(history: &[(&'static str, &str, Request)]) -> Option<String> {
        let mut rights = Rights::default();
        for (revision, &(sender, actor, request)) in (1..).zip(history) {
            let effect = match request {
                Request::Write => Event::ChannelCreated { channel: "c".parse().unwrap() },
                Request::SetRole(user, role) => {
                    Event::Access(AccessEvent::RolesSet { user: user.parse().unwrap(), grant: role.into() })
                }
                Request::Revoke(user) => {
                    Event::Access(AccessEvent::KeyRevoked { id: String::new(), holder: user.into() })
                }
            };
            let events = vec![effect, Event::Access(AccessEvent::ActorProved(Proof::Key(key_of(sender))))];
            let (revision, actor) = (Revision(revision), Actor(actor.to_owned()));
            rights.asked(&revision.to_string(), sender, request);
            rights.recorded(&HistoryRecord {
                revision,
                stamp: Stamp::default(),
                actor,
                reason: Some(revision.to_string()),
                events,
            });
        }
        rights.broken().map(|violation| violation.rule)
    }

    #[test]
    fn write_without_the_role_or_under_another_name_is_a_violation() {
        let write = ("ann", "ann", Request::Write);
        for change in [Request::SetRole("ann", Role::Approver), Request::Revoke("ann")] {
            assert_eq!(broken(&[write, ("admin", "admin", change)]), None);
            assert_eq!(broken(&[("admin", "admin", change), write]).unwrap(), "S1");
            assert_eq!(broken(&[("bob", "bob", change)]).unwrap(), "S1");
        }
        assert_eq!(broken(&[("guest", "guest", Request::Write)]).unwrap(), "S1");
        assert_eq!(broken(&[("ann", "admin", Request::Write)]).unwrap(), "S2");
    }
}
