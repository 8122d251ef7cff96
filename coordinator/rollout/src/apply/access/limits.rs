//! BOUND: the sizes of the access tables and of the values in them. All are part of feature level 4.

use rollcall_ident::Millis;

use crate::access::refuse_unless;
use crate::{AccessRejection, Grant, Patterns, Rejection, Role};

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

pub(super) fn expect_valid(field: &str, holds: bool, problem: &str) -> Result<(), Rejection> {
    refuse_unless(holds, || AccessRejection::InvalidArgument { field: field.to_owned(), problem: problem.to_owned() })
}

pub(super) fn check_ttl(ttl: Millis) -> Result<(), Rejection> {
    expect_valid("ttl", (Millis(1)..=MAX_TTL).contains(&ttl), &format!("must be between 1ms and {MAX_TTL}"))
}

pub(super) fn check_patterns(field: &str, patterns: &Patterns) -> Result<(), Rejection> {
    expect_valid(
        field,
        patterns.0.len() <= MAX_PATTERNS,
        &format!("at most {MAX_PATTERNS} patterns; use '*' to match more"),
    )
}

pub(super) fn check_groups(groups: &Patterns) -> Result<(), Rejection> {
    check_patterns("groups", groups)?;
    let can_match = groups.0.iter().all(|pattern| pattern.to_string().contains(['.', '*']));
    expect_valid("groups", can_match, "a group's name has two parts; write it like redis.default or 'redis.*'")
}

pub(super) fn check_grant(grant: &Grant) -> Result<(), Rejection> {
    check_groups(&grant.groups)?;
    expect_valid("role", !grant.roles.is_empty(), "give one of viewer, operator, approver and admin")?;
    let can_be_limited = !grant.has(Role::Admin) && (grant.has(Role::Operator) || grant.has(Role::Approver));
    let problem = "only operators and approvers can be limited to groups; leave out `--groups`";
    expect_valid("groups", can_be_limited || grant.groups.allow_all(), problem)
}
