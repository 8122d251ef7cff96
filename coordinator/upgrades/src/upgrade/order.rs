//! The order in which several groups are upgraded.

use std::collections::BTreeMap;

use rollcall_ident::StableSort as _;

/// For each group that follows another, the name of that other one.
#[derive(Debug, Clone, Default)]
pub struct Followed(pub BTreeMap<String, String>);

impl Followed {
    /// The groups that `group` follows, directly and through others. The cluster refuses cycles, and this ends in one too.
    fn chain<'a>(&'a self, group: &str) -> impl Iterator<Item = &'a String> + use<'a> {
        std::iter::successors(self.0.get(group), |group| self.0.get(*group)).take(self.0.len())
    }

    /// Sorts the groups so that each comes after those that it follows. Otherwise their order stays.
    pub fn sort<Name: AsRef<str>>(&self, groups: &mut [Name]) {
        groups.stable_sort_by_key(|group| self.chain(group.as_ref()).count());
    }

    /// Whether one of the two follows the other.
    #[must_use]
    pub fn are_ordered(&self, one: &str, other: &str) -> bool {
        self.chain(one).any(|it| it == other) || self.chain(other).any(|it| it == one)
    }
}
