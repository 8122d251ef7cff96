//! Chooses a version of each package for each platform.

use std::collections::BTreeMap;

use super::offers::Offers;
use super::{Machine, Proven, VersionInputs, WantedVersions};
use crate::{NodeTexts, Pin, Pins, Refusal};

/// The machines that get the same versions, by their platform.
pub(super) struct Platforms<'a> {
    request: &'a VersionInputs<'a>,
    machines: BTreeMap<&'a str, Vec<Machine<'a>>>,
}

impl<'a> Platforms<'a> {
    pub fn of(request: &'a VersionInputs<'a>) -> Self {
        let mut machines = BTreeMap::<_, Vec<_>>::new();
        for machine in &request.survey.machines {
            machines.entry(machine.inventory.platform.as_str()).or_default().push(*machine);
        }
        Self { request, machines }
    }

    /// The wanted versions of the service's own package and the further ones.
    pub fn choose(&self, own: &str, extra: &[String]) -> Result<Pins, Refusal> {
        let each = |choose: &dyn Fn(&str) -> Result<Pin, Refusal>| {
            Ok(Pins {
                own: choose(own)?,
                extra: extra.iter().map(|package| choose(package)).collect::<Result<_, _>>()?,
            })
        };
        match self.request.wanted_versions {
            WantedVersions::Newest => each(&|package| self.newest(package)),
            WantedVersions::Kept => {
                each(&|package| self.pin(package, |platform, offers| Ok(self.kept(package, platform, offers))))
            }
            WantedVersions::Proven(proven) => each(&|package| self.proven(package, package == own, proven)),
            WantedVersions::Named { version, .. } if self.is_named_somewhere(own, version)? => {
                let chosen = self.named(own, version)?;
                each(&|package| if package == own { Ok(chosen.clone()) } else { self.in_step(package, &chosen) })
            }
            // Repositories drop old versions, but each node keeps the one that it ran before.
            WantedVersions::Named { earlier: Some(earlier), .. } => Ok(earlier.clone()),
            WantedVersions::Named { version, earlier: None } => {
                if extra.iter().any(|package| self.is_named_somewhere(package, version) == Ok(true)) {
                    return each(&|package| self.named(package, version));
                }
                let offers = self.everywhere(own)?.describe();
                Err(Refusal::VersionNotOffered { package: own.to_owned(), version: version.clone(), offers })
            }
        }
    }

    fn newest(&self, package: &str) -> Result<Pin, Refusal> {
        if let Some(successor) = self.everywhere(package)?.successor() {
            let pin = self.pin(package, |_, offers| Ok(&offers.successor().unwrap_or(successor).version))?;
            return Ok(Pin { package: successor.name.clone(), ..pin });
        }
        self.pin(package, |_, offers| {
            let newest = offers.newest().map(String::as_str);
            newest.ok_or_else(|| Refusal::NoCommonVersion { package: package.to_owned(), offers: offers.describe() })
        })
    }

    fn is_named_somewhere(&self, package: &str, wanted: &str) -> Result<bool, Refusal> {
        self.everywhere(package)?;
        let mut platforms = self.machines.values().filter_map(|machines| Offers::of(package, machines).ok());
        Ok(platforms.any(|offers| offers.named(wanted).is_some()))
    }

    /// A platform without such a version keeps its own.
    fn named(&self, package: &str, wanted: &str) -> Result<Pin, Refusal> {
        self.pin(package, |platform, offers| {
            Ok(offers.named(wanted).map_or_else(|| self.kept(package, platform, offers), String::as_str))
        })
    }

    /// A further package that had the service's version keeps having it. The others stay as they are.
    fn in_step(&self, package: &str, own: &Pin) -> Result<Pin, Refusal> {
        let current = self.request.current;
        if self.comes_with(package, own) {
            return Ok(Pin { package: package.to_owned(), ..own.clone() });
        }
        self.pin(package, |platform, offers| {
            let pinned = current.get(package).map(|pin| pin.version_on(platform));
            let is_in_step = pinned == Some(current.own.version_on(platform));
            let followed = offers.named(own.version_on(platform)).filter(|_| is_in_step);
            Ok(followed.map_or_else(|| self.kept(package, platform, offers), String::as_str))
        })
    }

    /// A new series may move a part of the service into a package of its own, which only the upgraded machines have.
    fn comes_with(&self, package: &str, own: &Pin) -> bool {
        let has_both_or_none = |machine: &Machine<'_>| {
            let version_of = |name: &str| machine.inventory.package(name).map(|installed| installed.version.as_str());
            let wanted = own.version_on(&machine.inventory.platform);
            version_of(package) == version_of(&own.package).filter(|version| *version == wanted)
        };
        self.request.current.get(package).is_none_or(|pin| pin.version == own.version)
            && self.request.survey.machines.iter().all(has_both_or_none)
    }

    /// The other group's version, unless a machine has a higher one.
    fn proven(&self, package: &str, is_own: bool, proven: &'a Proven) -> Result<Pin, Refusal> {
        let successor = self.everywhere(package)?.successor().and_then(|successor| proven.pins.get(&successor.name));
        match (proven.pins.get(package), successor) {
            (None, Some(successor)) => Ok(successor.clone()),
            (None, None) if is_own => {
                Err(Refusal::OtherPackage { other_group: proven.group.clone(), package: package.to_owned() })
            }
            (None, None) => self.pin(package, |_, offers| Ok(offers.highest_installed())),
            (Some(theirs), _) => self.pin(package, |platform, offers| {
                let versions = [theirs.version_on(platform), offers.highest_installed()];
                let version = if offers.compare(versions[0], versions[1]).is_lt() { versions[1] } else { versions[0] };
                offers.can_all_upgrade_to(version).then_some(version).ok_or_else(|| Refusal::VersionNotOffered {
                    package: package.to_owned(),
                    version: version.to_owned(),
                    offers: offers.describe(),
                })
            }),
        }
    }

    /// The pinned version, unless no machine has that any more.
    fn kept(&self, package: &str, platform: &str, offers: &Offers<'a>) -> &'a str {
        let pinned = self.request.current.get(package).map(|pin| pin.version_on(platform));
        pinned.filter(|pinned| offers.is_installed_somewhere(pinned)).unwrap_or_else(|| offers.highest_installed())
    }

    fn everywhere(&self, package: &str) -> Result<Offers<'a>, Refusal> {
        Offers::of(package, &self.request.survey.machines)
    }

    /// The highest version stands for the pin, so that the peers take it for no member's downgrade.
    fn pin(
        &self,
        package: &str,
        version_on: impl Fn(&str, &Offers<'a>) -> Result<&'a str, Refusal>,
    ) -> Result<Pin, Refusal> {
        let VersionInputs { group, survey, current, .. } = self.request;
        let everywhere = self.everywhere(package)?;
        // A member that was not asked may be the only one of its platform.
        let keeps_platforms = survey.machines.len() < group.members.len();
        let earlier = current.get(package).filter(|_| keeps_platforms);
        let mut platforms = earlier.map(|pin| pin.platforms.clone()).unwrap_or_default();
        for (platform, machines) in &self.machines {
            platforms.insert((*platform).to_owned(), version_on(platform, &Offers::of(package, machines)?)?.to_owned());
        }
        let highest = platforms.values().max_by(|left, right| everywhere.compare(left, right));
        let version = highest.cloned().unwrap_or_default();
        if platforms.values().all(|other| *other == version) {
            platforms.clear();
        }
        Ok(Pin { package: package.to_owned(), version, platforms })
    }

    /// The members that keep their version, because only another platform has the named one.
    pub fn passed_over(&self, pin: &Pin) -> NodeTexts {
        let (package, mut texts) = (&pin.package, NodeTexts::default());
        let WantedVersions::Named { version: wanted, .. } = self.request.wanted_versions else { return texts };
        for (platform, machines) in
            self.machines.iter().filter(|_| self.is_named_somewhere(package, wanted) == Ok(true))
        {
            let Ok(offers) = Offers::of(package, machines) else { continue };
            for (node, _) in offers.each().filter(|_| offers.named(wanted).is_none()) {
                let kept = pin.version_on(platform);
                texts.add(node, format!("{platform} has no {package} {wanted}, so it stays at {kept}"));
            }
        }
        texts
    }

    /// Adds why a machine may lack a version that is newer than the pin.
    pub fn add_doubts(&self, pin: &Pin, doubts: &mut NodeTexts) {
        let package = &pin.package;
        for (platform, machines) in &self.machines {
            // A successor is not installed yet.
            let Ok(offers) = Offers::of(package, machines) else { continue };
            let is_phased = |version: &String| offers.each().any(|(_, other)| other.phased.as_ref() == Some(version));
            for (node, installed) in offers.each() {
                if let Some(problem) = &installed.source_problem {
                    doubts.add(node, format!("can't read a source of {package}: {problem}"));
                }
                if let Some(successor) = &installed.successor {
                    let name = &successor.name;
                    doubts.add(node, format!("{name} makes {package} obsolete, but not on all members"));
                }
                let newest = installed.offered.first().filter(|newest| *newest != pin.version_on(platform));
                if let Some(newest) = newest.filter(|newest| !is_phased(newest)) {
                    doubts.add(node, format!("is offered {package} {newest}, but not all other members are"));
                }
            }
        }
    }
}
