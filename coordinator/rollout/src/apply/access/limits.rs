//! BOUND: the sizes of the access tables and of the values in them. All are part of feature level 4.

use rollcall_ident::Millis;

use crate::model::access::{AccessRejection, Grant, Patterns, Role};
use crate::model::answer::{Cause, Rejection};
use crate::rules::access::refuse_unless;

/// The most rows of one table, and the command that removes a row.
pub(super) struct Limit {
    pub rows: usize,
    what: &'static str,
    command: &'static str,
}

pub(super) const INVITATIONS: Limit = Limit { rows: 20_000, what: "invitations", command: "rollcall invite revoke" };
pub(super) const USERS: Limit = Limit { rows: 10_000, what: "users", command: "rollcall user remove" };
pub(super) const KEYS_OF_USER: Limit = Limit { rows: 100, what: "keys for one user", command: "rollcall key revoke" };
pub(super) const BEARER_KEYS: Limit = Limit { rows: 10_000, what: "bearer keys", command: "rollcall key revoke" };
pub(super) const NODES: Limit = Limit { rows: 200_000, what: "enrolled nodes", command: "rollcall node remove" };

/// Revoked keys that are kept. An older one is still refused, as unknown.
pub(super) const MAX_REVOKED: usize = 20_000;
pub(super) const MAX_CLEAR_WRITERS: usize = 100;
const MAX_PATTERNS: usize = 32;
const MAX_TTL: Millis = Millis::from_secs(3650 * 86_400);

impl Limit {
    pub fn expect_room(&self, rows: usize) -> Result<(), Rejection> {
        refuse_unless(rows < self.rows, || AccessRejection::LimitReached {
            what: self.what.to_owned(),
            limit: self.rows as u64,
            command: self.command.to_owned(),
        })
    }
}

pub(super) fn expect_valid(field: &str, holds: bool, problem: Cause) -> Result<(), Rejection> {
    refuse_unless(holds, || AccessRejection::InvalidArgument { field: field.to_owned(), problem: problem.into() })
}

pub(super) fn check_ttl(ttl: Millis) -> Result<(), Rejection> {
    expect_valid("ttl", (Millis(1)..=MAX_TTL).contains(&ttl), Cause::TtlOutOfRange { max: MAX_TTL })
}

pub(super) fn check_patterns(field: &str, patterns: &Patterns) -> Result<(), Rejection> {
    expect_valid(field, patterns.0.len() <= MAX_PATTERNS, Cause::TooManyPatterns { max: MAX_PATTERNS as u64 })
}

pub(super) fn check_groups(groups: &Patterns) -> Result<(), Rejection> {
    check_patterns("groups", groups)?;
    let can_match = groups.0.iter().all(|pattern| pattern.to_string().contains(['.', '*']));
    expect_valid("groups", can_match, Cause::PatternMatchesNoGroup)
}

pub(super) fn check_grant(grant: &Grant) -> Result<(), Rejection> {
    check_groups(&grant.groups)?;
    expect_valid("role", !grant.roles.is_empty(), Cause::RoleMissing)?;
    let can_be_limited = !grant.has(Role::Admin) && grant.roles.iter().any(|role| *role != Role::Viewer);
    let problem = Cause::RoleNotLimitable;
    expect_valid("groups", can_be_limited || grant.groups.allow_all(), problem)
}
