//! Applies a pack's hops to the versions that a group's members have installed.

use rollcall_ident::{Hop, HopBan, HopRules, ReleaseIdent, series_of};

use super::{Group, Survey};
use crate::{NodeTexts, Pin, Refusal, ident_version, is_named};

/// The rules for one group's own package. Without any, every upgrade is allowed.
#[derive(Debug, Clone, Default)]
pub struct Hops {
    /// The group's name.
    pub group: String,
    /// The package.
    pub package: String,
    /// The pack's rules.
    pub rules: Vec<Hop>,
    /// The series on which the pack has passed a trial, if it names any.
    pub tried_series: Vec<String>,
    /// The version that the group has last finalized, as in an ident.
    pub finalized: Option<String>,
}

/// What keeps a member from a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    NoRule,
    NoWayBack,
    Finalize,
    Consent,
}

/// A version beyond the one that an upgrade takes, and how to reach it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Next(pub String);

impl Hops {
    fn rules(&self) -> HopRules<'_> {
        HopRules(&self.rules)
    }

    /// `has_consent`: a person has named the version, or will be asked.
    fn obstacle(&self, from: &str, to: &str, has_consent: bool) -> Option<Obstacle> {
        let rules = self.rules();
        if rules.is_hop(to, from) {
            let is_final = self.finalized.as_ref().is_some_and(|finalized| rules.is_hop(to, finalized));
            let can_go_back = self.rules.is_empty() || rules.rule_for(to, from).is_some_and(|rule| !rule.is_one_way);
            return (is_final || !can_go_back).then_some(Obstacle::NoWayBack);
        }
        match rules.ban(from, to, self.finalized == Some(ident_version(from))) {
            Some(HopBan::NoRule) => Some(Obstacle::NoRule),
            Some(HopBan::NotFinalized) => Some(Obstacle::Finalize),
            None => (rules.is_one_way(from, to) && !has_consent).then_some(Obstacle::Consent),
        }
    }

    pub(super) fn obstacle_without_consent(&self, from: &str, to: &str) -> Option<String> {
        self.obstacle(from, to, false).map(|obstacle| self.explain(obstacle, from, to))
    }

    fn explain(&self, obstacle: Obstacle, from: &str, to: &str) -> String {
        let Self { group, package, .. } = self;
        match obstacle {
            Obstacle::NoRule => {
                format!("{package} {to} can't follow {from}; the pack allows {}", self.rules().followers_of(from))
            }
            Obstacle::NoWayBack => {
                format!("{package} {to} can't run after {from}, because that upgrade is one-way or finalized")
            }
            Obstacle::Finalize => format!(
                "{package} {to} can follow once {from} is finalized: run `rollcall finalize {group}`, and then `rollcall upgrade {group}`"
            ),
            Obstacle::Consent => format!(
                "{package} {to} has no way back to {from}: run `rollcall upgrade {group}` without --yes, or with --to {to}"
            ),
        }
    }

    /// The group as if its members were offered only the versions that they can take now.
    #[must_use]
    pub fn reachable(&self, group: &Group, has_consent: bool) -> Group {
        let mut group = group.clone();
        let inventories = group.members.iter_mut().filter_map(|member| member.answer.as_mut().ok());
        for package in inventories.flat_map(|it| &mut it.packages).filter(|it| it.name == self.package) {
            package.offered.retain(|offered| self.obstacle(&package.version, offered, has_consent).is_none());
        }
        group
    }

    /// Returns whether a member takes a one-way hop to the pin.
    ///
    /// # Errors
    /// A member can't take it now.
    pub fn check(&self, survey: &Survey<'_>, pin: &Pin, has_consent: bool) -> Result<bool, Refusal> {
        let (mut problems, mut is_one_way) = (NodeTexts::default(), false);
        for machine in &survey.machines {
            let Some(installed) = machine.inventory.package(&self.package) else { continue };
            let (from, to) = (&installed.version, pin.version_on(&machine.inventory.platform));
            is_one_way |= self.rules().is_one_way(from, to);
            if let Some(obstacle) = self.obstacle(from, to, has_consent) {
                problems.add(&machine.member.name, self.explain(obstacle, from, to));
            }
        }
        if problems.is_empty() {
            Ok(is_one_way)
        } else {
            Err(Refusal::HopRefused { group: self.group.clone(), problems })
        }
    }

    /// Judges what the upgrade of `mover` does to this group's package. Each move has a node, and the old and the new version.
    /// Returns whether one is a one-way hop.
    ///
    /// # Errors
    /// This group's own upgrade would refuse such a move.
    pub fn check_moves<'a>(
        &self,
        mover: &str,
        moves: impl IntoIterator<Item = (&'a str, &'a str, &'a str)>,
        has_consent: bool,
    ) -> Result<bool, Refusal> {
        let mut problems = NodeTexts::default();
        let mut is_one_way = false;
        for (node, from, to) in moves {
            is_one_way |= self.rules().is_one_way(from, to);
            if let Some(obstacle) = self.obstacle(from, to, has_consent) {
                problems.add(node, format!("it also moves {}, and {}", self.group, self.explain(obstacle, from, to)));
            }
        }
        if problems.is_empty() {
            Ok(is_one_way)
        } else {
            Err(Refusal::HopRefused { group: mover.to_owned(), problems })
        }
    }

    /// The warning for a one-way hop to a series on which the pack has not run.
    #[must_use]
    pub fn untried(&self, pin: &Pin) -> Option<String> {
        let mut versions = [&pin.version].into_iter().chain(pin.platforms.values());
        let version = versions.find(|version| !self.tried_series.iter().any(|series| is_named(version, series)))?;
        let (series, tried) = (series_of(version), self.tried_series.join(", "));
        (!tried.is_empty()).then(|| {
            format!(
                "the pack has not run with {} {series}, only with {tried}; try it on a test group first",
                self.package
            )
        })
    }

    /// Judges the members that did not answer by their releases, because no catch-up could take them to the pin.
    ///
    /// # Errors
    /// No rule leads there from what one of them runs.
    pub fn check_absent(&self, group: &Group, pin: &Pin) -> Result<(), Refusal> {
        let mut problems = NodeTexts::default();
        for member in group.members.iter().filter(|member| member.answer.is_err() || member.is_out) {
            let Some(from) = member.release.as_ref().filter(|it| !it.is_placeholder()).map(ReleaseIdent::version)
            else {
                continue;
            };
            if self.obstacle(from, &pin.version, true) == Some(Obstacle::NoRule) {
                let why = self.explain(Obstacle::NoRule, from, &pin.version);
                problems.add(&member.name, format!("{why}; let it catch up first, or remove its node"));
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(Refusal::HopRefused { group: self.group.clone(), problems }) }
    }

    /// What follows once the members have the pin, if one of them is offered a later series. `survey` has all offers.
    #[must_use]
    pub fn next(&self, survey: &Survey<'_>, pin: &Pin) -> Option<Next> {
        survey.machines.iter().filter(|_| !self.rules.is_empty()).find_map(|machine| {
            let from = pin.version_on(&machine.inventory.platform);
            let offered = machine.inventory.package(&self.package)?.offered.iter();
            let later: Vec<&String> = offered.filter(|to| self.rules().is_hop(from, to)).collect();
            let to = later.iter().find(|to| self.rules().rule_for(from, to).is_some()).or(later.last())?;
            Some(Next(self.obstacle(from, to, false).map_or_else(
                || format!("{} {to} can follow: run `rollcall upgrade {}` again", self.package, self.group),
                |obstacle| self.explain(obstacle, from, to),
            )))
        })
    }
}
