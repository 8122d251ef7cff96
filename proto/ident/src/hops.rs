//! Which versions of a service may follow which. A *series* is a version's first two numbers, or what a rule names.
//!
//! FORMAT: the state machine decides with these functions, so another answer needs a feature level.

use bincode::{Decode, Encode};

use crate::{compare_dpkg_versions, ident_version, is_named};

/// Stands for every series in a rule.
const ANY: &str = "*";

/// One rule of a pack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Hop {
    /// The beginning of the version that runs.
    pub from: String,
    /// The beginnings of the versions that may follow it.
    pub to: Vec<String>,
    /// The earlier version can't run afterwards.
    pub is_one_way: bool,
    /// The earlier version must be finalized first.
    pub needs_finalize: bool,
}

/// The rules of one pack. Without any, every upgrade is allowed.
#[derive(Debug, Clone, Copy)]
pub struct HopRules<'a>(pub &'a [Hop]);

/// Why a pack forbids a move to a later series.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HopBan {
    /// No rule leads there.
    NoRule,
    /// The earlier version is not finalized.
    NotFinalized,
}

/// The first two numbers of a package's version.
#[must_use]
pub fn series_of(version: &str) -> String {
    let version = ident_version(version);
    version.split(|character: char| !character.is_ascii_digit()).take(2).collect::<Vec<_>>().join(".")
}

/// Whether two versions of a package have the same series. The distribution's revision is no part of that, even if a version
/// has only one number.
#[must_use]
pub fn is_same_series(left: &str, right: &str) -> bool {
    let upstream_series = |version: &str| {
        series_of(version.rsplit_once('-').map_or(version, |(upstream, _)| upstream)).trim_end_matches('.').to_owned()
    };
    upstream_series(left) == upstream_series(right)
}

impl<'a> HopRules<'a> {
    /// Whether `to` is of a later series than `from`. Two series differ in a number, which dpkg and rpm order alike.
    #[must_use]
    pub fn is_hop(self, from: &str, to: &str) -> bool {
        let mut names = self.0.iter().flat_map(|rule| rule.to.iter().chain([&rule.from]));
        let is_same_series =
            series_of(from) == series_of(to) || names.any(|name| is_named(from, name) && is_named(to, name));
        !is_same_series && compare_dpkg_versions(&ident_version(from), &ident_version(to)).is_lt()
    }

    /// The first rule for a move to a later series.
    #[must_use]
    pub fn rule_for(self, from: &str, to: &str) -> Option<&'a Hop> {
        let names = |name: &String, version: &str| name == ANY || is_named(version, name);
        let rule = self.0.iter().find(|rule| names(&rule.from, from) && rule.to.iter().any(|name| names(name, to)));
        rule.filter(|_| self.is_hop(from, to))
    }

    /// Whether `from` can't run again after `to`.
    #[must_use]
    pub fn is_one_way(self, from: &str, to: &str) -> bool {
        self.rule_for(from, to).is_some_and(|rule| rule.is_one_way)
    }

    /// Why the move is forbidden, if it is. `is_finalized` is about `from`.
    #[must_use]
    pub fn ban(self, from: &str, to: &str, is_finalized: bool) -> Option<HopBan> {
        match self.rule_for(from, to) {
            Some(rule) => (rule.needs_finalize && !is_finalized).then_some(HopBan::NotFinalized),
            None => (!self.0.is_empty() && self.is_hop(from, to)).then_some(HopBan::NoRule),
        }
    }

    /// What may follow the version, in words that complete "the pack allows".
    #[must_use]
    pub fn followers_of(self, version: &str) -> String {
        let rules = self.0.iter().filter(|rule| rule.from == ANY || is_named(version, &rule.from));
        let names: Vec<&str> = rules.flat_map(|rule| &rule.to).map(String::as_str).collect();
        if names.is_empty() { "no later series".to_owned() } else { format!("only {} next", names.join(" or ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_revision_is_of_the_same_series() {
        for (from, to) in [("590-3.el9", "590-4.el9"), ("20230311", "20230311+deb12u1"), ("1:1.4.2-1", "1:1.4.3-2")] {
            assert!(is_same_series(from, to), "{from} and {to}");
        }
        assert!(!is_same_series("590-3.el9", "591-3.el9"));
        assert!(!is_same_series("1.4.2-1", "1.5.0-1"));
    }
}
