//! Chooses the versions of an upgrade, and says whether the group has them.

use std::collections::BTreeSet;
use std::iter;

use rollcall_ident::ReleaseIdent;

use super::versions::Platforms;
use super::{Group, Proven, Survey};
use crate::{Inventory, Manager, NodeTexts, Pin, Pins, Refusal, ident_version};

/// Which versions a command asks for.
#[derive(Debug, Clone)]
pub enum WantedVersions {
    /// The newest that all members of a platform are offered.
    Newest,
    /// One that a person names. It may be a lower one.
    Named {
        /// The version, or its beginning.
        version: String,
        /// The pins of a stored release with such a version.
        earlier: Option<Pins>,
    },
    /// Those that have run in another group.
    Proven(Box<Proven>),
    /// The present ones. A group that follows another changes only its settings.
    Kept,
}

/// What a choice depends on.
#[derive(Debug, Clone, Copy)]
pub struct VersionInputs<'a> {
    /// The group.
    pub group: &'a Group,
    /// Its members whose inventories count.
    pub survey: &'a Survey<'a>,
    /// The pins of the group's release.
    pub current: &'a Pins,
    /// The packages that replace those of `current`, the service's own first. Empty keeps them.
    pub packages: &'a [String],
    /// Which versions to take.
    pub wanted_versions: &'a WantedVersions,
    /// Whether the command changes a setting.
    pub changes_settings: bool,
}

/// A version that the machines of one platform get.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Move {
    /// The package.
    pub package: String,
    /// The platform.
    pub platform: String,
    /// The version.
    pub version: String,
}

/// The versions of an upgrade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenVersions {
    /// What the group is to run.
    pub pins: Pins,
    /// The versions that some machine lacks.
    pub moves: BTreeSet<Move>,
    /// Whether the group's release has these versions and settings. It then stays, although a newer pack would give another.
    pub keeps_release: bool,
    /// Whether no rollout is needed.
    pub is_up_to_date: bool,
    /// Why members do not run these versions.
    pub outdated: NodeTexts,
    /// The members that lack these versions, and that no rollout moves while they are out.
    pub out_and_behind: Vec<String>,
    /// Whether any member has these versions, or was not asked.
    pub may_be_installed: bool,
    /// Why members may lack a still newer version, if the command asks for the newest.
    pub doubts: NodeTexts,
    /// The newer versions that phased updates hold back.
    pub phased: NodeTexts,
    /// The members whose platform lacks the version that the command names.
    pub passed_over: NodeTexts,
    /// The manager whose rules order the versions.
    pub manager: Manager,
}

impl ChosenVersions {
    /// Chooses the versions.
    ///
    /// # Errors
    /// The members can't all get such versions. Or nothing would change, and a newer version may exist.
    pub fn make(request: &VersionInputs<'_>) -> Result<Self, Refusal> {
        let platforms = Platforms::of(request);
        let named: Vec<String> = match request.packages {
            [] => request.current.all().map(|pin| pin.package.clone()).collect(),
            packages => packages.to_vec(),
        };
        let mut doubts = NodeTexts::default();
        let extra = [&named[1..], &unit_packages(request.survey, &named, &mut doubts)].concat();
        let pins = platforms.choose(&named[0], &extra)?;
        match request.wanted_versions {
            WantedVersions::Newest => pins.all().for_each(|pin| platforms.add_doubts(pin, &mut doubts)),
            WantedVersions::Named { .. } | WantedVersions::Proven(_) | WantedVersions::Kept => {
                doubts = NodeTexts::default()
            }
        }
        let moves = moves(request.survey, &pins);
        let is_changed = request.changes_settings || !named.iter().eq(request.current.all().map(|pin| &pin.package));
        let keeps_release = !is_changed && is_pinned_already(request, &pins, &moves);
        if moves.is_empty() && !is_changed && !doubts.is_empty() {
            return Err(Refusal::MayBeBehind { group: request.group.name.clone(), causes: doubts });
        }
        let outdated = outdated(request.survey, &pins);
        let is_up_to_date = !is_changed && outdated.is_empty() && is_settled(request.group, &pins, keeps_release);
        let manager = request.survey.manager();
        let phased = phased(request.survey, &pins);
        let passed_over = platforms.passed_over(&pins.own);
        let machines = || request.survey.machines.iter();
        let behind = || machines().filter(|machine| lacking(machine.inventory, &pins).is_some());
        let out_and_behind =
            behind().filter(|machine| machine.member.is_out).map(|machine| machine.member.name.clone()).collect();
        let may_be_installed = behind().count() < request.group.members.len();
        Ok(Self {
            pins,
            moves,
            keeps_release,
            is_up_to_date,
            outdated,
            out_and_behind,
            may_be_installed,
            doubts,
            phased,
            passed_over,
            manager,
        })
    }

    /// For a group that the cluster would give no step.
    ///
    /// # Errors
    /// It can't be called up to date all the same.
    pub fn check_without_rollout(&self, group: &Group) -> Result<(), Refusal> {
        let group = group.name.clone();
        if !self.outdated.is_empty() {
            Err(Refusal::NotRepaired { group, causes: self.outdated.clone() })
        } else if !self.doubts.is_empty() {
            Err(Refusal::MayBeBehind { group, causes: self.doubts.clone() })
        } else {
            Ok(())
        }
    }

    /// The service's package and the others that move, with their versions.
    #[must_use]
    pub fn text(&self) -> String {
        let moves = |pin: &&Pin| self.moves.iter().any(|moved| moved.package == pin.package);
        let shown = iter::once(&self.pins.own).chain(self.pins.extra.iter().filter(moves));
        shown.map(|pin| format!("{} {}", pin.package, pin.versions_text())).collect::<Vec<_>>().join(" and ")
    }
}

/// The packages behind a meta package that every machine has. Any other can't be pinned, so its upgrade is a doubt.
fn unit_packages(survey: &Survey<'_>, named: &[String], doubts: &mut NodeTexts) -> Vec<String> {
    let mut common = BTreeSet::new();
    for machine in &survey.machines {
        for package in machine.inventory.unit_packages.iter().filter(|package| !named.contains(&package.name)) {
            let name = &package.name;
            if survey.machines.iter().all(|other| other.inventory.package(name).is_some()) {
                common.insert(name.clone());
            } else if let Some(newest) = package.offered.first() {
                let text = format!("is offered {name} {newest}, but not all members run their unit from that package");
                doubts.add(&machine.member.name, text);
            }
        }
    }
    common.into_iter().collect()
}

fn moves(survey: &Survey<'_>, pins: &Pins) -> BTreeSet<Move> {
    let mut moves = BTreeSet::new();
    for inventory in survey.machines.iter().map(|machine| machine.inventory) {
        for pin in pins.all() {
            let version = pin.version_on(&inventory.platform).to_owned();
            if inventory.package(&pin.package).is_none_or(|installed| installed.version != version) {
                moves.insert(Move { package: pin.package.clone(), platform: inventory.platform.clone(), version });
            }
        }
    }
    moves
}

/// A package behind a meta package needs no pin until it moves.
fn is_pinned_already(request: &VersionInputs<'_>, pins: &Pins, moves: &BTreeSet<Move>) -> bool {
    let platforms = || request.survey.machines.iter().map(|machine| machine.inventory.platform.as_str());
    pins.all().all(|pin| match request.current.get(&pin.package) {
        Some(current) => platforms().all(|platform| current.version_on(platform) == pin.version_on(platform)),
        None => moves.iter().all(|moved| moved.package != pin.package),
    })
}

/// Names the first of the versions that the machine lacks.
fn lacking(inventory: &Inventory, pins: &Pins) -> Option<String> {
    pins.all().find_map(|pin| {
        let version = pin.version_on(&inventory.platform);
        let has_it = inventory.package(&pin.package).is_some_and(|installed| installed.version == version);
        (!has_it).then(|| format!("lacks {} {version}", pin.package))
    })
}

/// An operator knows of the members that are skipped or out.
fn outdated(survey: &Survey<'_>, pins: &Pins) -> NodeTexts {
    let mut causes = NodeTexts::default();
    for machine in survey.machines.iter().filter(|machine| !machine.member.is_left_out && !machine.member.is_out) {
        let inventory = machine.inventory;
        if let Some(cause) = lacking(inventory, pins).or_else(|| inventory.outdated_process.clone()) {
            causes.add(&machine.member.name, cause);
        }
    }
    causes
}

/// Whether each member runs a release of these versions, without drift.
fn is_settled(group: &Group, pins: &Pins, keeps_release: bool) -> bool {
    let own = &pins.own;
    let is_meant = |release: &ReleaseIdent| match &group.target {
        Some(target) => keeps_release && release == target,
        // Until the first rollout, each member has the release of its adoption.
        None => {
            let mut versions = own.platforms.values().chain([&own.version]);
            let has_version = versions.any(|version| ident_version(version) == release.version());
            has_version && (keeps_release || pins.all().any(|pin| !pin.platforms.is_empty()))
        }
    };
    let mut members = group.members.iter().filter(|member| !member.is_left_out);
    !group.is_rolling && members.all(|member| !member.has_drift && member.release.as_ref().is_some_and(is_meant))
}

fn phased(survey: &Survey<'_>, pins: &Pins) -> NodeTexts {
    let mut texts = NodeTexts::default();
    for machine in &survey.machines {
        for package in pins.all().filter_map(|pin| machine.inventory.package(&pin.package)) {
            if let Some(version) = &package.phased {
                let text = format!("{} {version} is a phased update, and is not offered yet", package.name);
                texts.add(&machine.member.name, text);
            }
        }
    }
    texts
}
