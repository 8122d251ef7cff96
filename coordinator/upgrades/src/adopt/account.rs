//! Chooses the user as whom a pack's hooks run.

use std::collections::BTreeSet;

use super::Adoptee;
use crate::{NodeTexts, Refusal};

/// The user that a group's settings have before `adopt` looks at the units. Each inventory says whether its node lacks it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proposed<'a> {
    /// The command names it.
    Named(&'a str),
    /// An earlier adoption has chosen it.
    Earlier(&'a str),
    /// It is the pack's default.
    Default(&'a str),
}

impl<'a> Proposed<'a> {
    /// The units' own user, unless one is named or the group has one that exists. A unit that runs as root or names no
    /// user leaves the proposed one, because its server may change to that. If no node has that user, root remains.
    ///
    /// # Errors
    /// The nodes need different users, or one lacks the user.
    pub fn choose(self, group: &str, nodes: &[Adoptee<'a>]) -> Result<&'a str, Refusal> {
        let (proposed, is_final) = match self {
            Self::Named(user) => (user, true),
            Self::Earlier(user) => (user, !nodes.iter().any(|node| node.inventory.lacks_user)),
            Self::Default(user) => (user, false),
        };
        let user_of_unit = |node: &Adoptee<'a>| {
            let unit = node.inventory.units.iter().find(|unit| unit.name == node.finding.unit);
            unit.and_then(|unit| unit.user.as_deref()).filter(|_| !is_final)
        };
        let is_root_only = nodes.iter().all(|node| node.inventory.lacks_user && user_of_unit(node) == Some("root"));
        let user_on =
            |node: &Adoptee<'a>| user_of_unit(node).filter(|user| is_root_only || *user != "root").unwrap_or(proposed);
        let users: BTreeSet<&str> = nodes.iter().map(user_on).collect();
        let problem_of = |node: &Adoptee<'a>| match user_on(node) {
            user if user == proposed && node.inventory.lacks_user => {
                Some(format!("it has no user {user}; name the service's user with --set user=NAME"))
            }
            user if users.len() > 1 => {
                Some(format!("its service needs the user {user}, but a group has one; choose it with --set user=NAME"))
            }
            _ => None,
        };
        let problems: NodeTexts = nodes.iter().filter_map(|node| Some((node.name, problem_of(node)?))).collect();
        if problems.is_empty() {
            Ok(users.first().copied().unwrap_or(proposed))
        } else {
            Err(Refusal::NotAdoptable { group: group.to_owned(), problems })
        }
    }
}
