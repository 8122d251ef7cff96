//! Chooses the versions of an upgrade within its pack's hops, and says whether they are only newer.

use super::{ChosenVersions, Hops, Machine, Next, VersionInputs, WantedVersions};
use crate::{Pin, Refusal};

/// What a decision depends on.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    /// The group with all that its members are offered, and what the caller asks for.
    pub request: VersionInputs<'a>,
    /// The rules of its pack.
    pub hops: &'a Hops,
    /// As in [`super::VersionOptions`].
    pub allows_one_way: bool,
}

/// The versions that a group is to get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedVersions {
    /// The versions, and whether the group has them.
    pub choice: ChosenVersions,
    /// A member takes a hop that has no way back.
    pub is_one_way: bool,
    /// The cluster's guard against downgrades must not judge the version.
    pub is_named: bool,
    /// What follows this upgrade, if the members are offered a later series.
    pub next: Option<Next>,
    /// Why a patch's rights are not enough for these versions.
    pub excess: Option<Excess>,
}

/// What an upgrade does beyond bringing newer versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "each has its message")]
pub enum Excess {
    #[error("gives members other hooks or settings")]
    OtherHooks,
    #[error("installs another package")]
    OtherPackage,
    #[error("has a release of the old form")]
    OldForm,
    #[error("is a downgrade")]
    Downgrade,
    #[error("takes a one-way hop")]
    OneWay,
}

impl CheckedVersions {
    /// Decides.
    ///
    /// # Errors
    /// The members can't all take such versions, or nothing would change although a newer version may exist.
    pub fn make(facts: &Facts<'_>) -> Result<Self, Refusal> {
        let Facts { request, hops, .. } = *facts;
        let is_version_named = matches!(request.wanted_versions, WantedVersions::Named { .. });
        let is_newest = matches!(request.wanted_versions, WantedVersions::Newest);
        let has_consent = is_version_named || facts.allows_one_way;
        let choice = if is_newest {
            let group = &hops.reachable(request.group, has_consent);
            // A member that can't reach the group's own version makes the offers look uneven.
            let too_far_behind = || hops.check(request.survey, &request.current.own, true).err();
            ChosenVersions::make(&VersionInputs { group, survey: &group.survey(false)?, ..request })
                .map_err(|refusal| too_far_behind().unwrap_or(refusal))?
        } else {
            ChosenVersions::make(&request)?
        };
        let own = &choice.pins.own;
        let is_one_way = hops.check(request.survey, own, has_consent)?;
        hops.check_absent(request.group, own)?;
        let next = hops.next(request.survey, own);
        if let Some(Next(next)) = next.clone().filter(|_| is_newest && choice.is_up_to_date) {
            return Err(Refusal::HopWaits { group: request.group.name.clone(), next });
        }
        // The versions of two packages have no order.
        let is_named = is_version_named || own.package != request.current.own.package;
        let excess = excess_of(&request, &choice).or(is_one_way.then_some(Excess::OneWay));
        Ok(Self { choice, is_one_way, is_named, next, excess })
    }
}

fn excess_of(request: &VersionInputs<'_>, choice: &ChosenVersions) -> Option<Excess> {
    let keeps_packages = request.current.own.package == choice.pins.own.package
        && request.current.all().all(|pin| choice.pins.get(&pin.package).is_some());
    if !keeps_packages {
        return Some(Excess::OtherPackage);
    }
    let mut machines = request.survey.machines.iter();
    machines.find_map(|machine| choice.pins.all().find_map(|pin| excess_on(machine, pin)))
}

/// An inventory lists only the pinned packages, and those behind a meta package.
fn excess_on(machine: &Machine<'_>, pin: &Pin) -> Option<Excess> {
    let Some(installed) = machine.inventory.package(&pin.package) else { return Some(Excess::OtherPackage) };
    let wanted = installed.with_epoch(pin.version_on(&machine.inventory.platform));
    let order = installed.manager.compare(&wanted, &installed.with_epoch(&installed.version));
    order.is_lt().then_some(Excess::Downgrade)
}
