//! Chooses the updates of a patch. It runs no program: the solver is a function that the caller passes.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::StableSort as _;

use super::outcome::{LeftOut, Omission, Urgency};
use super::wish::PatchWish;
use crate::apt::kernels::kernel_in;
use crate::error::{Error, Result};
use crate::manager::Installed;
use crate::patterns::{PackagePatterns, Patterns};
use crate::plan::{Change, Pin, listed};
use crate::updates::{Newer, Standing, Updates};

/// The changes that the pins need, or [`Error::Failed`] with the cause if they are impossible.
pub(super) type Solver<'a> = &'a dyn Fn(&[Pin]) -> Result<Vec<Change>>;

/// What a patch's changes are chosen from.
pub(super) struct Selector<'a> {
    pub wish: &'a PatchWish,
    /// The wish's `packages`.
    pub named: PackagePatterns,
    pub excluded: Patterns,
    pub installed: &'a Installed,
    pub updates: &'a Updates,
    /// The successor of each obsolete package.
    pub successors: &'a BTreeMap<String, Pin>,
    /// The updates that dead sources rule out.
    pub cut_off: &'a BTreeSet<Pin>,
    pub solve: Solver<'a>,
    pub is_lower: &'a dyn Fn(&str, &str) -> bool,
}

#[derive(Debug, Default)]
pub(crate) struct Selection {
    pub changes: Vec<Change>,
    pub left_out: Vec<LeftOut>,
    /// Why each old kernel stays that the wish would remove.
    pub kept_kernels: Vec<String>,
}

/// The pins that the solver has accepted together, and the others with their reasons.
#[derive(Default)]
struct Search {
    accepted: Vec<Pin>,
    changes: Vec<Change>,
    refused: Vec<(Pin, Omission)>,
}

impl Selector<'_> {
    /// `unfinished` are the packages that an earlier run has left half installed. Every installation finishes them.
    pub fn select(&self, unfinished: &[Pin]) -> Result<Selection> {
        let mut wanted = self.wanted()?;
        let unmoved = unfinished.iter().filter(|pin| !wanted.iter().any(|it| it.name == pin.name));
        let mut search = Search { accepted: unmoved.cloned().collect(), ..Search::default() };
        // Packages from one source mostly need each other.
        wanted.stable_sort_by_key(|pin| self.source_of(pin));
        while !wanted.is_empty() {
            let count_before = search.accepted.len();
            search.refused.clear();
            self.accept_what_fits(&wanted, &mut search)?;
            // A package may have been refused for want of one that was accepted later.
            let has_grown = search.accepted.len() > count_before;
            wanted = search.refused.iter().filter(|_| has_grown).map(|(pin, _)| pin.clone()).collect();
        }
        if search.changes.is_empty() && !search.accepted.is_empty() {
            let failure = |reason| Error::Failed(format!("can't finish installing {}: {reason}", listed(unfinished)));
            search.changes = self.attempt(&search.accepted)?.map_err(failure)?;
        }
        search.changes.stable_sort_by(|left, right| left.name.cmp(&right.name));
        let mut left_out = self.left_out(&search);
        left_out.retain(|update| self.is_asked_for(&update.name));
        Ok(Selection { left_out, changes: search.changes, ..Selection::default() })
    }

    /// Any other package moves only as a dependency. With apt, a kernel's fix is a new package, which a package of another
    /// source package brings, such as `linux-image-amd64`.
    fn is_asked_for(&self, name: &str) -> bool {
        let is_named = |name: &str| self.named.matches(name, self.installed.source_of(name));
        let is_image = |name: &str| name.starts_with("linux-image-");
        let names_kernel = || {
            let mut kernels = self.installed.0.keys().filter(|other| kernel_in(other).is_some());
            self.named.matches("linux", "linux") || kernels.any(|kernel| is_named(kernel))
        };
        self.wish.packages.is_empty() || is_named(name) || (is_image(name) && names_kernel())
    }

    fn source_of(&self, pin: &Pin) -> Option<&String> {
        self.installed.0.get(&pin.name).map(|package| &package.source)
    }

    fn listed_version(&self, name: &str) -> Option<&String> {
        self.wish.versions.iter().flatten().find(|pin| pin.name == name).map(|pin| &pin.version)
    }

    fn newer(&self, name: &str, version: &str) -> Option<&Newer> {
        self.updates.get(name)?.iter().find(|newer| newer.version == version)
    }

    /// A new package has no urgency of its own.
    pub fn urgency_of(&self, change: &Change) -> Urgency {
        change.to.as_ref().and_then(|to| self.newer(&change.name, to)).map_or(Urgency::Other, |newer| newer.urgency)
    }

    /// Why no version of the package may be installed.
    pub fn ban_on(&self, name: &str) -> Option<Omission> {
        let source = |name: &str| self.installed.0.get(name).map(|package| &package.source);
        let is_related = |own: &String| source(own).is_some() && source(own) == source(name);
        let adopted = &self.wish.adopted;
        let named = adopted.iter().find(|it| it.names.iter().any(|own| own == name));
        if let Some(owner) = named.or_else(|| adopted.iter().find(|it| it.names.iter().any(is_related))) {
            Some(Omission::Adopted(owner.group.clone()))
        } else if self.excluded.matches(name) || self.excluded.matches(without_architecture(name)) {
            Some(Omission::Excluded)
        } else if self.wish.put_off.iter().any(is_related) {
            Some(Omission::PutOff)
        } else {
            self.installed.0.get(name).filter(|package| package.is_held).map(|_| Omission::Held)
        }
    }

    /// Why this version of the package may not be installed.
    fn ban_on_version(&self, name: &str, version: &str) -> Option<Omission> {
        let is_suspect =
            |pin: &Pin| pin.version == version && without_architecture(&pin.name) == without_architecture(name);
        if self.wish.suspects.iter().any(is_suspect) {
            return Some(Omission::Suspect);
        }
        self.cut_off.contains(&Pin::new(name, version)).then_some(Omission::DeadSource)
    }

    /// Whether the package may move only to the version in the wish's list.
    fn is_bound_to_list(&self, name: &str) -> bool {
        self.wish.versions.is_some() && (!self.wish.takes_unlisted || self.listed_version(name).is_some())
    }

    /// The version that the patch takes, or why it takes none.
    fn choose<'v>(&self, name: &str, versions: &'v [Newer]) -> std::result::Result<&'v Newer, Omission> {
        let ban_on = |newer: &Newer| self.ban_on_version(name, &newer.version);
        let offered = versions.iter().find(|newer| newer.standing == Standing::Offered);
        match self.ask_for(name, versions) {
            Ok(newer) => ban_on(newer).map_or(Ok(newer), Err),
            // The ban is why the list lacks it.
            Err(Omission::NotListed) => Err(offered.and_then(ban_on).unwrap_or(Omission::NotListed)),
            Err(reason) => Err(reason),
        }
    }

    /// The version that the wish asks for, or why it asks for none.
    fn ask_for<'v>(&self, name: &str, versions: &'v [Newer]) -> std::result::Result<&'v Newer, Omission> {
        if let Some(ban) = self.ban_on(name) {
            return Err(ban);
        }
        if self.is_bound_to_list(name) {
            let listed = versions.iter().find(|newer| Some(&newer.version) == self.listed_version(name));
            return match listed.map(|newer| (newer, newer.standing)) {
                Some((_, Standing::Phased)) if self.wish.leaves_out_phased => Err(Omission::Phased),
                Some((newer, Standing::Offered | Standing::Phased)) => Ok(newer),
                Some((_, Standing::Held | Standing::Optional)) => Err(Omission::Held),
                None => Err(Omission::NotListed),
            };
        }
        let offered = || versions.iter().filter(|newer| newer.standing == Standing::Offered);
        match offered().find(|newer| !self.cut_off.contains(&Pin::new(name, &newer.version))).or(offered().next()) {
            Some(newer) if self.wish.is_security_only && newer.urgency != Urgency::Security => {
                Err(Omission::NotSecurity)
            }
            Some(newer) => Ok(newer),
            None if versions.iter().any(|newer| newer.standing == Standing::Phased) => Err(Omission::Phased),
            None => Err(Omission::Held),
        }
    }

    /// The listed upgrades of installed packages that no source of this machine has.
    fn missing(&self) -> impl Iterator<Item = &Pin> {
        self.wish.versions.iter().flatten().filter(|pin| {
            let is_ahead = |now: &String| *now != pin.version && (self.is_lower)(now, &pin.version);
            self.newer(&pin.name, &pin.version).is_none()
                && self.is_asked_for(&pin.name)
                && self.installed.version_of(&pin.name).is_some_and(is_ahead)
                && self.ban_on(&pin.name).is_none()
                && self.ban_on_version(&pin.name, &pin.version).is_none()
        })
    }

    fn wanted(&self) -> Result<Vec<Pin>> {
        // Any other missing version may come from a source that only other machines have.
        let is_replaced = |pin: &&Pin| {
            let mut versions = self.updates.get(&pin.name).into_iter().flatten();
            versions.any(|it| it.standing == Standing::Offered && (self.is_lower)(&pin.version, &it.version))
        };
        let withdrawn = listed(self.missing().filter(is_replaced));
        if !withdrawn.is_empty() && !self.wish.lists_all {
            return Err(Error::Failed(format!(
                "no source of this machine offers {withdrawn} any more: start a new patch, or exclude it"
            )));
        }
        let chosen = self.updates.iter().filter_map(|(name, all)| Some((name, self.choose(name, all).ok()?)));
        let mut pins: Vec<Pin> = chosen.map(|(name, newer)| Pin::new(name, &newer.version)).collect();
        pins.retain(|pin| self.is_asked_for(&pin.name));
        for (obsolete, successor) in self.successors.iter().filter(|(obsolete, _)| self.is_asked_for(obsolete)) {
            let Ok(successor) = self.choose_successor(obsolete, successor) else { continue };
            pins.retain(|pin| pin.name != *obsolete && pin.name != successor.name);
            pins.push(successor);
        }
        Ok(pins)
    }

    /// The version of the successor that the wish asks for, or why the obsolete package stays.
    fn choose_successor(&self, obsolete: &str, successor: &Pin) -> std::result::Result<Pin, Omission> {
        match (self.ban_on(obsolete).or_else(|| self.ban_on(&successor.name)), self.listed_version(&successor.name)) {
            (Some(ban), _) => Err(ban),
            (None, Some(listed)) => Ok(Pin::new(&successor.name, listed)),
            (None, None) if self.is_bound_to_list(&successor.name) => Err(Omission::NotListed),
            (None, None) if self.wish.is_security_only => Err(Omission::NotSecurity),
            (None, None) => Ok(successor.clone()),
        }
    }

    /// Whether one of the changes takes the place of this package, which nothing protects.
    fn is_succeeded(&self, name: &str, changes: &[Change]) -> bool {
        let successor = self.successors.get(name).filter(|_| self.ban_on(name).is_none());
        successor.is_some_and(|pin| changes.iter().any(|change| change.name == pin.name && change.to.is_some()))
    }

    /// Halves the pins until a part fits. BOUND: two runs of the solver for each pin.
    fn accept_what_fits(&self, pins: &[Pin], search: &mut Search) -> Result<()> {
        match (self.attempt(&[&search.accepted, pins].concat())?, pins) {
            (Ok(changes), _) => {
                search.accepted.extend_from_slice(pins);
                search.changes = changes;
            }
            (Err(reason), [only]) => search.refused.push((only.clone(), reason)),
            (Err(_), _) => {
                let borders = (1..pins.len()).filter(|&at| self.source_of(&pins[at - 1]) != self.source_of(&pins[at]));
                let middle = pins.len() / 2;
                let (first, second) = pins.split_at(borders.min_by_key(|at| at.abs_diff(middle)).unwrap_or(middle));
                self.accept_what_fits(first, search)?;
                self.accept_what_fits(second, search)?;
            }
        }
        Ok(())
    }

    /// Solves the pins. Where the solver picks another version of a dependency than the list, it is told the list's.
    fn attempt(&self, pins: &[Pin]) -> Result<std::result::Result<Vec<Change>, Omission>> {
        let mut pins = pins.to_vec();
        let asked_count = pins.len();
        loop {
            let changes = match (self.solve)(&pins) {
                Err(Error::Failed(cause)) => {
                    self.check_offered(&pins[asked_count..])?;
                    return Ok(Err(Omission::Blocked(cause)));
                }
                solved => solved?,
            };
            let unasked = changes.iter().filter(|change| !pins.iter().any(|pin| pin.name == change.name));
            let corrections: Vec<Pin> = unasked.filter_map(|change| self.correction_of(change)).collect();
            if corrections.is_empty() {
                return Ok(self.objection_to(&changes, &pins).map_or(Ok(changes), Err));
            }
            pins.extend(corrections);
        }
    }

    fn correction_of(&self, change: &Change) -> Option<Pin> {
        let listed = self.listed_version(&change.name).filter(|it| change.to.as_ref().is_some_and(|to| to != *it))?;
        let is_possible = change.from.is_none() || self.newer(&change.name, listed).is_some();
        (is_possible && self.ban_on(&change.name).is_none()).then(|| Pin::new(&change.name, listed))
    }

    /// Fails for a new dependency that can't be had in the list's version.
    fn check_offered(&self, dependencies: &[Pin]) -> Result<()> {
        let is_new = |pin: &&Pin| self.installed.version_of(&pin.name).is_none();
        let new: Vec<Pin> = dependencies.iter().filter(is_new).cloned().collect();
        match (!new.is_empty() && !self.wish.lists_all).then(|| (self.solve)(&new)) {
            Some(Err(Error::Failed(cause))) => {
                Err(Error::Failed(format!("the list has {}, which this machine can't get: {cause}", listed(&new))))
            }
            Some(Err(busy)) => Err(busy),
            Some(Ok(_)) | None => Ok(()),
        }
    }

    fn objection_to(&self, changes: &[Change], pins: &[Pin]) -> Option<Omission> {
        let removed: Vec<String> = changes
            .iter()
            .filter(|it| it.to.is_none() && !self.is_succeeded(&it.name, changes))
            .map(|it| it.name.clone())
            .collect();
        if !removed.is_empty() {
            return Some(Omission::Removes(removed));
        }
        let is_unfinished =
            |pin: &Pin| pins.contains(pin) && self.installed.version_of(&pin.name) == Some(&pin.version);
        changes.iter().filter_map(Change::new_pin).filter(|pin| !is_unfinished(pin)).find_map(|pin| {
            Some(match self.objection_to_version(&pin)? {
                Omission::Adopted(group) => Omission::Adopted(group),
                Omission::Blocked(cause) => Omission::Blocked(cause),
                reason => Omission::Blocked(format!("it needs {pin}, which is {reason}")),
            })
        })
    }

    fn objection_to_version(&self, pin: &Pin) -> Option<Omission> {
        let listed = self.listed_version(&pin.name);
        if let Some(ban) = self.ban_on(&pin.name).or_else(|| self.ban_on_version(&pin.name, &pin.version)) {
            return Some(ban);
        }
        if self.installed.version_of(&pin.name).is_none() {
            return listed
                .map_or(self.wish.lists_all, |version| *version != pin.version)
                .then_some(Omission::NotListed);
        }
        match self.newer(&pin.name, &pin.version).map(|newer| newer.standing) {
            None => Some(Omission::Blocked(format!("it needs {pin}, which is no upgrade"))),
            Some(_) if self.is_bound_to_list(&pin.name) && listed != Some(&pin.version) => Some(Omission::NotListed),
            Some(Standing::Held | Standing::Optional) => Some(Omission::Held),
            Some(Standing::Phased) if listed.is_none() || self.wish.leaves_out_phased => Some(Omission::Phased),
            Some(Standing::Phased | Standing::Offered) => None,
        }
    }

    /// Each package that does not reach its newest version, with the reason.
    fn left_out(&self, search: &Search) -> Vec<LeftOut> {
        let reached: BTreeMap<&String, &String> =
            search.changes.iter().filter_map(|change| Some((&change.name, change.to.as_ref()?))).collect();
        let missing: Vec<LeftOut> = self.missing().filter_map(|pin| self.not_offered(pin)).collect();
        let is_replaced = |name: &String| self.is_succeeded(name, &search.changes);
        let staying =
            self.successors.iter().filter(|(name, _)| !is_replaced(name) && !self.updates.contains_key(*name));
        let obsolete = staying.filter_map(|(name, successor)| {
            let refusal = || search.refused.iter().find(|(pin, _)| pin.name == successor.name).map(|it| it.1.clone());
            let reason = self.choose_successor(name, successor).err().or_else(refusal)?;
            let from = self.installed.version_of(name)?.clone();
            Some(LeftOut {
                name: name.clone(),
                from,
                to: successor.to_string(),
                urgency: Urgency::Unclassified,
                reason,
            })
        });
        let others =
            self.updates.iter().filter(|(name, _)| !is_replaced(name) && !missing.iter().any(|it| it.name == **name));
        let left_out = others.filter_map(|(name, versions)| {
            let refusal = search.refused.iter().find(|(pin, _)| pin.name == *name && !reached.contains_key(name));
            let (newer, reason) = match refusal {
                Some((pin, reason)) => (self.newer(name, &pin.version)?, reason.clone()),
                None => {
                    let above = versions.iter().take_while(|newer| Some(&&newer.version) != reached.get(name)).count();
                    self.newest_omitted(name, &versions[..above])?
                }
            };
            let from = self.installed.version_of(name)?.clone();
            Some(LeftOut { name: name.clone(), from, to: newer.version.clone(), urgency: newer.urgency, reason })
        });
        missing.iter().cloned().chain(left_out).chain(obsolete).collect()
    }

    fn not_offered(&self, pin: &Pin) -> Option<LeftOut> {
        let (from, urgency) = (self.installed.version_of(&pin.name)?.clone(), Urgency::Unclassified);
        Some(LeftOut { name: pin.name.clone(), from, to: pin.version.clone(), urgency, reason: Omission::NotOffered })
    }

    fn newest_omitted<'v>(&self, name: &str, versions: &'v [Newer]) -> Option<(&'v Newer, Omission)> {
        let with = |standing: Standing| versions.iter().find(|newer| newer.standing == standing);
        let listed = versions.iter().find(|newer| Some(&newer.version) == self.listed_version(name));
        let Some(newer) = listed.or(with(Standing::Offered)).or(with(Standing::Phased)).or(with(Standing::Held)) else {
            // Whoever names a package must hear of a fix that a low priority keeps back.
            let fix =
                versions.iter().find(|newer| newer.urgency == Urgency::Security && !self.wish.packages.is_empty());
            return fix.map(|fix| (fix, Omission::Held));
        };
        // The solver may have taken a lower version as a dependency.
        let lower = || Omission::Blocked("another package needs a lower version".to_owned());
        Some((newer, self.choose(name, versions).err().unwrap_or_else(lower)))
    }
}

/// apt calls a foreign package `NAME:ARCHITECTURE`, and dnf `NAME.ARCHITECTURE`.
pub(crate) fn without_architecture(name: &str) -> &str {
    name.split_once(':').map_or_else(|| crate::dnf::split_name(name).0, |(short, _)| short)
}

#[cfg(test)]
mod tests;
