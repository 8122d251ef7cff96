//! Which versions of a service may follow which. A *series* is a version's first two numbers, or what a rule names.

use rollcall_ident::ReleaseIdent;

use super::{Group, Survey};
use crate::{Manager, NodeTexts, Pin, Refusal, ident_version, is_named};

/// Stands for every series in a rule.
const ANY: &str = "*";

/// One rule of a pack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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
    /// The manager whose rules order the versions.
    pub manager: Manager,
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

fn series_of(version: &str) -> String {
    let version = ident_version(version);
    version.split(|it: char| !it.is_ascii_digit()).take(2).collect::<Vec<_>>().join(".")
}

impl Hops {
    fn is_same_series(&self, left: &str, right: &str) -> bool {
        let mut names = self.rules.iter().flat_map(|rule| rule.to.iter().chain([&rule.from]));
        series_of(left) == series_of(right) || names.any(|name| is_named(left, name) && is_named(right, name))
    }

    fn is_lower(&self, left: &str, right: &str) -> bool {
        self.manager.compare(&ident_version(left), &ident_version(right)).is_lt()
    }

    /// The first rule for a move up to another series.
    fn rule_for(&self, from: &str, to: &str) -> Option<&Hop> {
        let names = |name: &String, version: &str| name == ANY || is_named(version, name);
        let is_hop = !self.is_same_series(from, to) && self.is_lower(from, to);
        self.rules.iter().find(|rule| is_hop && names(&rule.from, from) && rule.to.iter().any(|name| names(name, to)))
    }

    /// `has_consent`: a person has named the version, or will be asked.
    fn obstacle(&self, from: &str, to: &str, has_consent: bool) -> Option<Obstacle> {
        if self.is_same_series(from, to) {
            return None;
        }
        if self.is_lower(to, from) {
            let is_final =
                self.finalized.as_ref().is_some_and(|it| self.is_lower(to, it) && !self.is_same_series(to, it));
            let can_go_back = self.rules.is_empty() || self.rule_for(to, from).is_some_and(|rule| !rule.is_one_way);
            return (is_final || !can_go_back).then_some(Obstacle::NoWayBack);
        }
        match self.rule_for(from, to) {
            None => (!self.rules.is_empty()).then_some(Obstacle::NoRule),
            Some(rule) if rule.needs_finalize && self.finalized != Some(ident_version(from)) => {
                Some(Obstacle::Finalize)
            }
            Some(rule) => (rule.is_one_way && !has_consent).then_some(Obstacle::Consent),
        }
    }

    fn explain(&self, obstacle: Obstacle, from: &str, to: &str) -> String {
        let Self { group, package, .. } = self;
        match obstacle {
            Obstacle::NoRule => {
                format!("{package} {to} can't follow {from}; the pack allows {}", self.followers_of(from))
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

    fn followers_of(&self, version: &str) -> String {
        let rules = self.rules.iter().filter(|rule| is_named(version, &rule.from));
        let names: Vec<&str> = rules.flat_map(|rule| &rule.to).map(String::as_str).collect();
        if names.is_empty() { "no later series".to_owned() } else { format!("only {} next", names.join(" or ")) }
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
            is_one_way |= self.rule_for(from, to).is_some_and(|rule| rule.is_one_way);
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

    /// Judges the members that did not answer by their releases, because a catch-up takes them straight to the pin.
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
            let later: Vec<&String> =
                offered.filter(|to| self.is_lower(from, to) && !self.is_same_series(from, to)).collect();
            let to = later.iter().find(|to| self.rule_for(from, to).is_some()).or(later.last())?;
            Some(Next(self.obstacle(from, to, false).map_or_else(
                || format!("{} {to} can follow: run `rollcall upgrade {}` again", self.package, self.group),
                |obstacle| self.explain(obstacle, from, to),
            )))
        })
    }
}
