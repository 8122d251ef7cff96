//! Decides which packages of an installation go back. It runs no program: the solver is a function that the caller passes.
//!
//! The packages of one source go back together, or stay together.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::is_same_series;

use super::{Breakage, KeptInstallation, OneWay};
use crate::error::{Error, Result};
use crate::manager::Installed;
use crate::patch::{Adopted, LeftOut, Omission, Selection, Urgency};
use crate::plan::{Change, Pin, Request, listed};

/// BOUND: the packages whose obstacles a failure names.
const MAX_DESCRIBED: usize = 5;

/// Who takes an installation back. A downgrade restores no data, so each may take back something else.
#[derive(Clone, Copy)]
pub(crate) enum Asker<'a> {
    /// A person, for a patch. They have seen the plan.
    Person,
    /// A schedule, for a patch. It keeps databases, other series, and the services that run.
    Schedule { breakage: &'a Breakage, running_units: &'a [String] },
    /// A group, for its upgrade. It keeps only the databases that it has pulled in.
    Group { own_sources: &'a BTreeSet<&'a str> },
}

pub(crate) struct Choice<'a> {
    pub kept: &'a KeptInstallation,
    pub installed: &'a Installed,
    pub one_way: OneWay<'a>,
    pub adopted: &'a [Adopted],
    pub asker: Asker<'a>,
    /// The earlier versions that the machine can get.
    pub obtainable: &'a BTreeSet<Pin>,
    /// The half-installed packages. Those that don't go back must be finished.
    pub unfinished: Vec<Pin>,
    pub solve: &'a dyn Fn(&Request) -> Result<Vec<Change>>,
}

/// The changes that take each source package back.
type Sources<'a> = BTreeMap<&'a str, Vec<Change>>;

impl<'a> Choice<'a> {
    /// All that the installation has replaced. The packages that it has added go once nothing needs them.
    pub fn all(&self) -> BTreeSet<String> {
        let changes = self.kept.changes.iter();
        let named = changes.filter(|change| change.from.is_some() || self.kept.blamed.contains(&change.name));
        named.map(|change| change.name.clone()).collect()
    }

    pub fn with_siblings(&self, names: &BTreeSet<String>) -> BTreeSet<String> {
        let sources: BTreeSet<&str> = names.iter().map(|name| self.installed.source_of(name)).collect();
        let siblings = self.kept.changes.iter().filter(|it| sources.contains(self.installed.source_of(&it.name)));
        siblings.map(|change| change.name.clone()).collect()
    }

    /// What a schedule takes back: the failed script's source package, or what the broken services use, or else all.
    pub fn by_evidence(&self, breakage: &Breakage, follows_evidence: bool) -> Result<BTreeSet<String>> {
        let blamed = || self.kept.changes.iter().filter(|change| self.kept.blamed.contains(&change.name));
        let mut obstacles = blamed().filter_map(|change| Some((change, self.obstacle_to(change)?)));
        if let Some((change, obstacle)) = obstacles.find(|(_, obstacle)| *obstacle != Omission::AlreadyBack) {
            return Err(Error::Failed(format!("the script of {} has failed, but it is {obstacle}", change.name)));
        }
        self.expect_way_back_of(breakage)?;
        if follows_evidence && blamed().next().is_some() {
            return Ok(self.kept.blamed.clone());
        }
        let can_go_back = |names: &BTreeSet<String>| {
            self.kept.changes.iter().any(|change| names.contains(&change.name) && self.obstacle_to(change).is_none())
        };
        let used = self.with_siblings(&self.kept.usage.packages_behind(breakage));
        match [used, self.all()].into_iter().skip(usize::from(!follows_evidence)).find(can_go_back) {
            Some(names) => Ok(names),
            None => {
                let described = |change: &Change| Some(format!("{} is {}", change.name, self.obstacle_to(change)?));
                let obstacles = Vec::from_iter(self.kept.changes.iter().filter_map(described).take(MAX_DESCRIBED));
                let further = if follows_evidence { "" } else { " further" };
                let reasons =
                    if obstacles.is_empty() { "it has replaced none".to_owned() } else { obstacles.join("; ") };
                Err(Error::Failed(format!("no{further} package of the patch can go back: {reasons}")))
            }
        }
    }

    /// Fails if a broken service's own package must stay. Nothing suggests that other downgrades would help then.
    fn expect_way_back_of(&self, breakage: &Breakage) -> Result<()> {
        let (own, units): (BTreeSet<String>, BTreeSet<&String>) =
            self.kept.usage.of_broken_services(breakage).map(|(name, unit)| (name.clone(), unit)).unzip();
        let left_out = if own.is_empty() { Vec::new() } else { self.select(&own)?.left_out };
        match left_out.into_iter().find(|package| package.reason != Omission::AlreadyBack) {
            Some(LeftOut { name, reason, .. }) => Err(Error::Failed(format!(
                "nothing goes back, because {} is broken, and its package {name} is {reason}",
                listed(units)
            ))),
            None => Ok(()),
        }
    }

    /// Takes back the `withdrawn` packages that can go, and those that can't stay without them.
    pub fn select(&self, withdrawn: &BTreeSet<String>) -> Result<Selection> {
        let mut sources = Sources::new();
        for change in self.kept.changes.iter().filter(|change| self.obstacle_to(change).is_none()) {
            let back = Change { from: self.installed.version_of(&change.name).cloned(), ..change.reversed() };
            sources.entry(self.installed.source_of(&change.name)).or_default().push(back);
        }
        let taken = self.taken_sources(&sources, withdrawn)?;
        let changes = self.changes_of(&sources, &taken);
        let mut left_out = Vec::new();
        for change in self.kept.changes.iter().filter(|change| withdrawn.contains(&change.name)) {
            let source = self.installed.source_of(&change.name);
            let reason = match self.obstacle_to(change) {
                Some(obstacle) => obstacle,
                None if taken.contains(&source) => continue,
                None => {
                    Omission::Blocked(self.refusal(&sources, &[&taken[..], &[source]].concat())?.unwrap_or_default())
                }
            };
            let from = self.installed.version_of(&change.name).cloned().unwrap_or_default();
            let to = change.to.clone().unwrap_or_default();
            left_out.push(LeftOut { name: change.name.clone(), from, to, urgency: Urgency::Other, reason });
        }
        Ok(Selection { changes, left_out, ..Selection::default() })
    }

    fn taken_sources(&self, sources: &Sources<'a>, withdrawn: &BTreeSet<String>) -> Result<Vec<&'a str>> {
        let is_asked = |source: &&str| sources[source].iter().any(|change| withdrawn.contains(&change.name));
        let fits = |taken: &[&'a str]| Ok(self.refusal(sources, taken)?.is_none());
        let (asked, others): (Vec<&str>, Vec<&str>) = sources.keys().copied().partition(is_asked);
        let mut taken = asked.clone();
        if !fits(&asked)? {
            let possible = most_that_fit(&[&asked[..], &others].concat(), &fits)?;
            let without =
                |staying: &[&str]| Vec::from_iter(possible.iter().copied().filter(|it| !staying.contains(it)));
            taken = without(&most_that_fit(&without(&asked), &|staying| fits(&without(staying)))?);
            if let Some(cause) = self.refusal(sources, &taken)? {
                return Err(Error::Failed(cause));
            }
        }
        // The installation has added them as dependencies.
        let is_added = |source: &&str| !taken.contains(source) && sources[source].iter().all(|it| it.to.is_none());
        // An added package may instead be the successor of one that does not come back.
        let stays_removed = |change: &Change| {
            change.to.is_none()
                && self.one_way.part_of(&change.name).is_none()
                && !self.installed.0.contains_key(&change.name)
                && !taken.contains(&self.installed.source_of(&change.name))
        };
        let takes_all_back = matches!(self.asker, Asker::Group { .. });
        let may_remove = (takes_all_back || !taken.is_empty()) && !self.kept.changes.iter().any(stays_removed);
        let added: Vec<&str> = others.into_iter().filter(is_added).filter(|_| may_remove).collect();
        let unneeded = most_that_fit(&added, &|removed| fits(&[&taken[..], removed].concat()))?;
        Ok([taken, unneeded].concat())
    }

    /// Also finishes the half-installed packages that stay.
    fn changes_of(&self, sources: &Sources<'_>, taken: &[&str]) -> Vec<Change> {
        let mut changes: Vec<Change> = taken.iter().flat_map(|source| sources[source].clone()).collect();
        for Pin { name, version } in self.unfinished.iter().cloned() {
            if !changes.iter().any(|change| change.name == name) {
                changes.push(Change { name, from: Some(version.clone()), to: Some(version) });
            }
        }
        changes
    }

    /// Why exactly these source packages can't go back.
    fn refusal(&self, sources: &Sources<'_>, taken: &[&str]) -> Result<Option<String>> {
        let request = Request::default().with(&self.changes_of(sources, taken));
        if request == Request::default() {
            return Ok(None);
        }
        match (self.solve)(&request) {
            Ok(changes) => {
                let unasked = listed(changes.iter().map(|change| &change.name).filter(|name| !request.names(name)));
                Ok((!unasked.is_empty()).then(|| format!("it would also change {unasked}")))
            }
            Err(Error::Failed(cause)) => Ok(Some(cause)),
            Err(busy) => Err(busy),
        }
    }

    /// Why this change is not taken back.
    fn obstacle_to(&self, change: &Change) -> Option<Omission> {
        let source = self.installed.source_of(&change.name);
        let mut siblings = self.kept.changes.iter().filter(|other| self.installed.source_of(&other.name) == source);
        let of_source = || siblings.find_map(|it| self.own_state_of(it).is_none().then(|| self.ban_on(it)).flatten());
        self.own_state_of(change).or_else(|| self.ban_on(change)).or_else(of_source)
    }

    /// Present unless the package is as the installation has left it.
    fn own_state_of(&self, change: &Change) -> Option<Omission> {
        let now = self.installed.0.get(&change.name);
        if self.installed.is_done(&change.reversed()) {
            return Some(Omission::AlreadyBack);
        }
        let may_be_held = self.kept.held.contains(&change.name) || self.is_own(&change.name);
        let is_untouched = match now {
            Some(package) if !package.is_complete => true,
            Some(package) => Some(&package.version) == change.to.as_ref() && (!package.is_held || may_be_held),
            None => change.to.is_none(),
        };
        let state = || match now {
            Some(package) if package.is_held => format!("held at {}", package.version),
            Some(package) => format!("now {}", package.version),
            None => "removed".to_owned(),
        };
        (!is_untouched).then(|| Omission::ChangedSince(state()))
    }

    fn is_own(&self, name: &str) -> bool {
        matches!(self.asker, Asker::Group { own_sources } if own_sources.contains(self.installed.source_of(name)))
    }

    fn ban_on(&self, change: &Change) -> Option<Omission> {
        let name = &change.name;
        let is_of_source = |own: &String| self.installed.source_of(own) == self.installed.source_of(name);
        let owner = self.adopted.iter().find(|owner| owner.names.iter().any(is_of_source) && !self.is_own(name));
        let one_way = self.one_way.part_of(name).map(|what| Omission::NeverGoesBack(what.to_owned()));
        one_way
            .or_else(|| owner.map(|owner| Omission::Adopted(owner.group.clone())))
            .or_else(|| self.ban_of_asker(change))
            .or_else(|| change.old_pin().filter(|pin| !self.obtainable.contains(pin)).map(|_| Omission::NoCopy))
    }

    fn ban_of_asker(&self, Change { name, from, to }: &Change) -> Option<Omission> {
        let usage = &self.kept.usage;
        match self.asker {
            Asker::Person => None,
            Asker::Group { .. } => {
                // The dependencies of a database are parts of it.
                let is_own_database = |change: &Change| self.is_own(&change.name) && usage.is_of_database(&change.name);
                let stays = from.is_some() && usage.is_of_database(name) && !self.is_own(name);
                (stays && !self.kept.changes.iter().any(is_own_database)).then_some(Omission::OfDatabase)
            }
            Asker::Schedule { .. } if usage.is_of_database(name) => Some(Omission::OfDatabase),
            Asker::Schedule { .. }
                if from.as_ref().zip(to.as_ref()).is_some_and(|(from, to)| !is_same_series(from, to)) =>
            {
                Some(Omission::OtherSeries)
            }
            Asker::Schedule { .. } if self.kept.blamed.contains(name) => None,
            Asker::Schedule { breakage, running_units } => {
                usage.running_owner(name, running_units, breakage).cloned().map(Omission::OfRunningService)
            }
        }
    }
}

/// Halves the items until a part fits beside the accepted ones. An item may fit only after a later one, so it repeats that.
fn most_that_fit<'a>(items: &[&'a str], fits: &dyn Fn(&[&'a str]) -> Result<bool>) -> Result<Vec<&'a str>> {
    let mut accepted: Vec<&str> = Vec::new();
    loop {
        let count_before = accepted.len();
        let mut parts = vec![Vec::from_iter(items.iter().copied().filter(|item| !accepted.contains(item)))];
        while let Some(mut part) = parts.pop().filter(|part| !part.is_empty()) {
            if fits(&[&accepted[..], &part].concat())? {
                accepted.extend(part);
            } else if part.len() > 1 {
                parts.push(part.split_off(part.len() / 2));
                parts.push(part);
            }
        }
        if accepted.len() == count_before {
            return Ok(accepted);
        }
    }
}

#[cfg(test)]
mod tests;
