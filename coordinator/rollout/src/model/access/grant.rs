//! Roles, and their limits to some groups.

use std::collections::BTreeSet;
use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, Pattern};

/// A set of rights. Every role may read everything, and `admin` includes the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "snake_case", ascii_case_insensitive)]
pub enum Role {
    /// Reads.
    Viewer,
    /// Changes groups, rollouts, channels, holds, windows and freezes.
    Operator,
    /// Approves and denies rollouts.
    Approver,
    /// Manages peers, people, keys, invitations, snapshots and the removal of nodes.
    Admin,
    /// Uploads and removes stored releases. Since feature level 6.
    Publisher,
    /// Lets an operator also patch machines with a peer or without a group. Since feature level 7.
    Patcher,
}

/// A limit to the names that match any of the patterns. An empty list is no limit.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Patterns(pub Vec<Pattern>);

impl Patterns {
    /// Whether `name` is within the limit.
    #[must_use]
    pub fn allow(&self, name: &str) -> bool {
        self.0.is_empty() || self.0.iter().any(|pattern| pattern.matches(name))
    }

    /// Whether there is no limit.
    #[must_use]
    pub fn allow_all(&self) -> bool {
        // Only `*` matches the empty name.
        self.allow("")
    }

    /// A limit to exactly these groups, of which there must be at least one.
    pub(crate) fn only<'a>(groups: impl IntoIterator<Item = &'a GroupName>) -> Self {
        Self(groups.into_iter().map(|group| group.as_str().parse().expect("a name is a pattern")).collect())
    }

    /// The limit that allows what either allows.
    pub(crate) fn or(&self, other: &Self) -> Self {
        if self.allow_all() || other.allow_all() {
            return Self::default();
        }
        Self(self.0.iter().chain(other.0.iter().filter(|pattern| !self.0.contains(pattern))).cloned().collect())
    }
}

impl fmt::Display for Patterns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { f.write_str("*") } else { f.write_str(&listed(&self.0)) }
    }
}

/// What a person or a bearer key may do.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Grant {
    /// The roles.
    pub roles: BTreeSet<Role>,
    /// The groups that it may change or approve.
    pub groups: Patterns,
}

impl Grant {
    /// Whether the roles include the rights of `role`.
    #[must_use]
    pub fn has(&self, role: Role) -> bool {
        self.roles.iter().any(|own| *own == role || *own == Role::Admin || role == Role::Viewer)
    }
}

impl From<Role> for Grant {
    fn from(role: Role) -> Self {
        Self { roles: [role].into(), groups: Patterns::default() }
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&listed(&self.roles))?;
        if self.groups.allow_all() { Ok(()) } else { write!(f, " for {}", self.groups) }
    }
}

fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}
