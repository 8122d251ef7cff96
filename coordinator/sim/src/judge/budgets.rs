//! The rules I-43 to I-45 for a healthy member that goes down, as scans over all members.
//!
//! The judge does not always know on which side of an entry a replica moved. It then takes the reading that allows more.

use std::collections::BTreeSet;

use crate::placement::Budgets;

/// A broken rule, and how.
pub(super) type Broken = (&'static str, String);

/// What the log says of a provisioned member at one event.
#[derive(Debug, Default)]
pub(super) struct Standing<'a> {
    pub name: &'a str,
    /// The sets that it is surely in.
    pub sets: BTreeSet<&'a str>,
    /// The sets that it may be in. `None` stands for all.
    pub possible_sets: Option<BTreeSet<&'a str>>,
    /// Its sets are surely unknown.
    pub is_unknown: bool,
    pub domain: Option<&'a str>,
    /// It is in an open disruption, or unavailable and not out.
    pub uses_budget: bool,
    /// It is in an open disruption or unavailable.
    pub is_down: bool,
    /// It is out and unavailable, and no disruption covers it.
    pub is_discounted: bool,
    /// It is discounted without a waiver.
    pub is_guarded: bool,
}

/// A member that is about to go down, among all members.
pub(super) struct Admission<'a> {
    pub budgets: Budgets,
    pub own: &'a Standing<'a>,
    pub all: &'a [Standing<'a>],
}

impl Admission<'_> {
    /// The first rule that forbids it.
    pub fn broken(&self) -> Option<Broken> {
        let sets = self.sets().map(|why| ("I-43", why));
        sets.or_else(|| Some(("I-44", self.domains()?))).or_else(|| Some(("I-45", self.majorities()?)))
    }

    /// Why the budgets of the sets forbid it, if they do.
    pub fn sets(&self) -> Option<String> {
        let per_set = self.budgets.per_set?;
        let unknown = self.others(|it| (it.uses_budget || it.is_guarded) && (it.is_unknown || self.own.is_unknown));
        if !unknown.is_empty() {
            return Some(format!("it may share a set with {unknown:?}, which may be down"));
        }
        self.own.sets.iter().find_map(|set| {
            let down = self.others(|it| it.uses_budget && it.sets.contains(set));
            (down.len() >= per_set.of(self.size_of(set))).then(|| format!("{down:?} of its set {set} may be down"))
        })
    }

    fn domains(&self) -> Option<String> {
        let down = self.others(|it| it.uses_budget && (it.domain.is_none() || it.domain != self.own.domain));
        (self.budgets.has_domains && !down.is_empty()).then(|| format!("{down:?} of another domain may be down"))
    }

    fn majorities(&self) -> Option<String> {
        let mut units = std::iter::once(None).chain(self.own.sets.iter().map(Some));
        units.find_map(|set| {
            let belongs = |it: &Standing<'_>| set.is_none_or(|set| it.sets.contains(set));
            let (out, down) =
                (self.others(|it| belongs(it) && it.is_guarded), self.others(|it| belongs(it) && it.is_down));
            let size = set.map_or(self.all.len(), |set| self.size_of(set));
            let up = size - down.len() - 1;
            (!out.is_empty() && 2 * up <= size)
                .then(|| format!("only {up} of {size} in {} stay up, and {out:?} are out", set.unwrap_or(&"the group")))
        })
    }

    /// The most members that the set may have.
    fn size_of(&self, set: &str) -> usize {
        self.all.iter().filter(|it| it.possible_sets.as_ref().is_none_or(|sets| sets.contains(set))).count()
    }

    /// The names of the other members that meet the condition.
    pub fn others(&self, condition: impl Fn(&Standing<'_>) -> bool) -> Vec<&str> {
        self.all.iter().filter(|it| it.name != self.own.name && condition(it)).map(|it| it.name).collect()
    }
}
