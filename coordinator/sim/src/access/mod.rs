//! Secure runs. Each host has one key, and a connection names the key that TLS would have proved.
//!
//! A secure run starts as an open cluster and is secured before the faults begin. Then [`people`] write while an admin changes
//! their roles.

pub mod people;
mod securing;

pub use securing::{Securing, secure_cluster};

use rollcall_ident::KeyId;
use rollcall_rollout::Role;

/// The operator's host.
pub const OPERATOR_HOST: &str = "op";

/// The host and the name of the admin who changes roles.
pub const ADMIN: &str = "admin";

/// The hosts and names of the other people, with their first roles.
pub const PEOPLE: [(&str, Role); 3] = [("ann", Role::Operator), ("bob", Role::Operator), ("vic", Role::Viewer)];

/// A host that has no key.
pub const GUEST: &str = "guest";

/// The key of a host.
#[must_use]
pub fn key_of(host: &str) -> KeyId {
    KeyId(*blake3::hash(host.as_bytes()).as_bytes())
}

/// The name of the person at a host. The judge recognises the operator by the prefix `op-`.
#[must_use]
pub fn user_at(host: &str) -> &str {
    if host == OPERATOR_HOST { "op-main" } else { host }
}

/// Each person's host and first role.
pub fn first_roles() -> impl Iterator<Item = (&'static str, Role)> {
    [(OPERATOR_HOST, Role::Admin), (ADMIN, Role::Admin)].into_iter().chain(PEOPLE)
}
