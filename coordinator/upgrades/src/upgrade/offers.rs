//! What some machines have of one package.

use std::cmp::Ordering;

use super::Machine;
use crate::{Installed, NodeTexts, Refusal, Successor, ident_version, is_named};

/// One package on one or more machines, each with its node's name.
pub(super) struct Offers<'a>(Vec<(&'a str, &'a Installed)>);

impl<'a> Offers<'a> {
    /// Fails unless all machines have the package.
    pub fn of(package: &str, machines: &[Machine<'a>]) -> Result<Self, Refusal> {
        let mut found = Vec::new();
        let mut missing = NodeTexts::default();
        for machine in machines {
            match machine.inventory.package(package) {
                Some(installed) => found.push((machine.member.name.as_str(), installed)),
                None => missing.add(&machine.member.name, format!("{package} is not installed")),
            }
        }
        if missing.is_empty() { Ok(Self(found)) } else { Err(Refusal::PackageMissing(missing)) }
    }

    pub fn each(&self) -> impl Iterator<Item = (&'a str, &'a Installed)> {
        self.0.iter().copied()
    }

    fn packages(&self) -> impl Iterator<Item = &'a Installed> {
        self.each().map(|(_, package)| package)
    }

    /// The newest version that every machine has installed or is offered.
    pub fn newest(&self) -> Option<&'a String> {
        self.packages().next()?.upgrades().find(|version| self.can_all_upgrade_to(version))
    }

    pub fn can_all_upgrade_to(&self, version: &str) -> bool {
        self.packages().all(|package| package.upgrades().any(|own| own == version))
    }

    /// The version that `wanted` names and every machine can install. Of several, an exact match or else the newest wins.
    pub fn named(&self, wanted: &str) -> Option<&'a String> {
        let is_common = |version: &&String| self.packages().all(|package| package.known().any(|own| own == *version));
        let common = self.packages().next()?.known().filter(is_common);
        let candidates: Vec<&String> = common.filter(|version| is_named(version, wanted)).collect();
        let exact = candidates.iter().find(|version| ident_version(version) == ident_version(wanted));
        exact.or(candidates.first()).copied()
    }

    pub fn is_installed_somewhere(&self, version: &str) -> bool {
        self.packages().any(|package| package.version == version)
    }

    pub fn highest_installed(&self) -> &'a str {
        let versions = self.packages().map(|package| package.version.as_str());
        versions.max_by(|left, right| self.compare(left, right)).unwrap_or_default()
    }

    /// The package that makes this one obsolete on every machine, with the lowest of the versions that they name.
    pub fn successor(&self) -> Option<&'a Successor> {
        let all: Vec<&Successor> = self.packages().map(|package| package.successor.as_ref()).collect::<Option<_>>()?;
        let lowest = all.iter().min_by(|left, right| self.compare(&left.version, &right.version))?;
        all.iter().all(|other| other.name == lowest.name).then_some(*lowest)
    }

    /// Compares by the machines' package manager, with the epochs that they know.
    pub fn compare(&self, left: &str, right: &str) -> Ordering {
        let manager = self.packages().map(|package| package.manager).next().unwrap_or_default();
        match self.with_epoch(left).zip(self.with_epoch(right)) {
            Some((left, right)) => manager.compare(&left, &right),
            None => manager.compare(left, right),
        }
    }

    fn with_epoch(&self, version: &str) -> Option<String> {
        Some(self.packages().find(|package| package.known().any(|known| known == version))?.with_epoch(version))
    }

    /// What each machine has and is offered.
    pub fn describe(&self) -> NodeTexts {
        let texts = self.each().map(|(node, package)| {
            let offered =
                if package.offered.is_empty() { "nothing newer".to_owned() } else { package.offered.join(", ") };
            (node, format!("has {}, and is offered {offered}", package.version))
        });
        texts.collect()
    }
}
