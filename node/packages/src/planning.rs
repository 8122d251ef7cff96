//! Turns a wish into the changes that the solver finds for it.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::StableSort as _;

use crate::error::{Error, Result};
use crate::history::History;
use crate::manager::{Installed, Manager, Offer};
use crate::plan::{Change, Claim, Pin, Request, Wanted, Wish};
use crate::platform::platform;
use crate::shelf::Shelf;
use crate::way_back::{KeptInstallations, Undone};

/// What planning reads.
pub(crate) struct Planner<'a> {
    pub manager: &'a dyn Manager,
    pub shelf: &'a Shelf,
    pub installed: &'a Installed,
    pub history: &'a History,
    pub kept: &'a KeptInstallations,
    /// Those of the machine's other services, which may have replaced a shared package.
    pub other_kept: &'a [KeptInstallations],
    /// The earlier versions of these changes that a way back can get.
    pub obtainable: &'a dyn Fn(&[Change]) -> Result<BTreeSet<Pin>>,
}

/// A request that the solver has accepted.
#[derive(Default)]
pub(crate) struct Solved {
    pub request: Request,
    pub changes: Vec<Change>,
    pub undone: Vec<Undone>,
}

impl Planner<'_> {
    /// Chooses each package's name on this machine.
    pub fn resolve(&self, packages: &[Wanted]) -> Result<Vec<Pin>> {
        packages.iter().map(|wanted| self.resolve_one(wanted)).collect()
    }

    fn resolve_one(&self, wanted: &Wanted) -> Result<Pin> {
        let pin =
            |name: &String| Ok(Pin::new(name, &self.manager.normal_version(name, &wanted.version, self.installed)?));
        let pins: Vec<Pin> = wanted.names.iter().map(pin).collect::<Result<_>>()?;
        let (present, absent): (Vec<Pin>, Vec<Pin>) =
            pins.into_iter().partition(|pin| self.installed.0.contains_key(&pin.name));
        let candidates = if present.is_empty() { absent } else { present };
        if let [only] = &candidates[..] {
            return Ok(only.clone());
        }
        let offers = self.manager.offers(&wanted.names, &[])?;
        let chosen = candidates.iter().find(|pin| self.is_obtainable(pin, &offers));
        let known = || candidates.iter().find(|pin| offers.contains_key(&pin.name));
        chosen.or_else(known).or(candidates.first()).cloned().ok_or(Error::Failed("a package has no name".to_owned()))
    }

    fn is_kept(&self, pin: &Pin) -> bool {
        self.shelf.find(&self.manager.file_names(pin)).is_some()
    }

    fn is_obtainable(&self, pin: &Pin, offers: &BTreeMap<String, Offer>) -> bool {
        let is_offered = offers.get(&pin.name).is_some_and(|offer| offer.versions().any(|it| *it == pin.version));
        is_offered || self.installed.has(pin) || self.is_kept(pin)
    }

    /// What the dependencies were when the machine last had these versions. A downgrade also names what it takes back.
    fn recorded_with(&self, pins: &[Pin], claims: &[Claim]) -> Result<(Vec<Change>, Vec<Undone>)> {
        let Some((record, kept)) = self.installation_replacing(pins) else {
            let recorded = pins.iter().map(|pin| self.manager.recorded_by_hooks(pin, self.shelf));
            return Ok((recorded.collect::<Result<Vec<_>>>()?.concat(), Vec::new()));
        };
        let is_upgrade = |pin: &Pin| {
            self.installed.version_of(&pin.name).is_some_and(|now| self.manager.is_lower(now, &pin.version))
        };
        if pins.iter().any(is_upgrade) {
            // That installation was a rollback, whose copies spare this one a download.
            let unchanged = kept.changes.iter().filter(|change| self.installed.is_done(change));
            return Ok((unchanged.map(Change::reversed).collect(), Vec::new()));
        }
        match self.way_back(kept, pins, claims) {
            Ok(changes) => Ok((changes, vec![record.name_of(kept)])),
            // The solver names the obstacle, if the pins have one by themselves.
            Err(Error::Failed(_)) => Ok((Vec::new(), vec![record.name_of(kept)])),
            Err(busy) => Err(busy),
        }
    }

    /// Solves the installation of the pins. `source_problems` is the result of a refresh, if there was one.
    pub fn solve(&self, pins: &[Pin], claims: &[Claim], source_problems: &[String]) -> Result<Solved> {
        if pins.iter().all(|pin| self.installed.has(pin)) && self.history.unfinished().is_none() {
            return Ok(Solved::default());
        }
        let own = self.with_siblings(pins, source_problems)?;
        // apt adds no dependency by itself while an interrupted installation has left some unmet.
        let is_resumed =
            |changes: &&Vec<Change>| changes.iter().filter_map(Change::new_pin).any(|it| pins.contains(&it));
        let resumed = self.history.unfinished().map(|entry| &entry.changes).filter(is_resumed).cloned();
        let (recorded, undone) = self.recorded_with(pins, claims)?;
        let mut companions = Vec::new();
        for change in resumed.unwrap_or(recorded) {
            let is_held = self.installed.0.get(&change.name).is_some_and(|package| package.is_held);
            if !is_held && !self.installed.is_done(&change) && self.claim_broken_by(claims, &change)?.is_none() {
                companions.push(change);
            }
        }
        let mut solved = Solved { undone, ..self.solve_with(&own, &companions)? };
        // The solver finishes such a package without listing it.
        let unfinished = own.install.iter().filter(|pin| !self.installed.has(pin));
        for pin in unfinished.chain(self.history.doubtful.iter().filter(|pin| self.installed.has(pin))) {
            if !solved.changes.iter().any(|change| change.name == pin.name) {
                let from = self.installed.version_of(&pin.name).cloned();
                solved.changes.push(Change { name: pin.name.clone(), from, to: Some(pin.version.clone()) });
            }
        }
        solved
            .changes
            .stable_sort_by_key(|change| (!pins.iter().any(|it| it.name == change.name), !own.names(&change.name)));
        Ok(solved)
    }

    /// Tries `own` with all further changes, then without their removals, and then alone.
    fn solve_with(&self, own: &Request, further: &[Change]) -> Result<Solved> {
        let possible = || further.iter().filter(|change| change.new_pin().is_none_or(|pin| self.is_kept(&pin)));
        let mut requests = vec![own.with(possible()), own.with(possible().filter(|it| it.to.is_some())), own.clone()];
        requests.dedup();
        let mut outcome = Ok(Solved::default());
        for request in requests.into_iter().filter(|request| *request != Request::default()) {
            match self.manager.solve(&request, self.installed, self.shelf) {
                Err(Error::Failed(cause)) => outcome = Err(Error::Failed(cause)),
                answer => return answer.map(|changes| Solved { request, changes, undone: Vec::new() }),
            }
        }
        outcome
    }

    /// The pins, and the same version of each installed package from the same source package.
    fn with_siblings(&self, pins: &[Pin], source_problems: &[String]) -> Result<Request> {
        let siblings = pins.iter().flat_map(|pin| {
            self.installed.siblings_of(&pin.name).map(|name| Pin::new(name, &pin.version)).collect::<Vec<_>>()
        });
        let candidates: Vec<Pin> = pins.iter().cloned().chain(siblings).collect();
        let names: Vec<String> = candidates.iter().map(|pin| pin.name.clone()).collect();
        let offers = self.manager.offers(&names, source_problems)?;
        if let Some(missing) = pins.iter().find(|pin| !self.is_obtainable(pin, &offers)) {
            return Err(self.explain_missing(missing, offers.get(&missing.name), source_problems));
        }
        let mut request = Request::default();
        for pin in candidates {
            if !request.names(&pin.name) && self.is_obtainable(&pin, &offers) {
                request.install.push(pin);
            }
        }
        Ok(request)
    }

    fn explain_missing(&self, pin: &Pin, offer: Option<&Offer>, source_problems: &[String]) -> Error {
        let manager = self.manager.name();
        let versions: Vec<&str> = offer.iter().flat_map(|offer| offer.versions()).map(String::as_str).collect();
        let offered = if versions.is_empty() { "none".to_owned() } else { versions.join(" ") };
        if let Some(earlier) = self.shelf.refused_platform_of(&self.manager.file_names(pin)) {
            return Error::Failed(format!(
                "the kept copy of {pin} is for {earlier}, but this machine now runs {}; {manager} offers: {offered}",
                platform()
            ));
        }
        Error::Failed(match source_problems.first() {
            Some(problem) => {
                format!("{manager} is offline or can't read a repository, and does not know {pin}: {problem}")
            }
            None => format!("{manager} has no version {} of {}; it offers: {offered}", pin.version, pin.name),
        })
    }

    /// The claim of another service whose package the change takes below the claimed version.
    pub fn claim_broken_by<'c>(&self, claims: &'c [Claim], change: &Change) -> Result<Option<&'c Claim>> {
        let Some(from) = &change.from else { return Ok(None) };
        for claim in claims.iter().filter(|claim| !claim.is_waived && claim.package.names.contains(&change.name)) {
            let floor = self.manager.normal_version(&change.name, &claim.package.version, self.installed)?;
            if change.to.as_ref().is_none_or(|to| self.manager.is_lower(to, from) && self.manager.is_lower(to, &floor))
            {
                return Ok(Some(claim));
            }
        }
        Ok(None)
    }

    /// Refuses changes that take another service back.
    pub fn check_claims(&self, group: &str, wish: &Wish, changes: &[Change]) -> Result<()> {
        changes.iter().try_for_each(|change| self.check_change(group, wish, change))
    }

    fn check_change(&self, group: &str, wish: &Wish, change: &Change) -> Result<()> {
        let Some(claim) = self.claim_broken_by(&wish.claims, change)? else { return Ok(()) };
        let (name, other, floor) = (&change.name, &claim.group, &claim.package.version);
        Err(Error::Failed(match &change.to {
            Some(to) => format!(
                "this takes {name} back to {to}, but {other} has it at {floor}. To stay at {floor}, run `rollcall upgrade \
                 {group}`. To take both groups back, run `rollcall upgrade {group} {other} --to {to}`"
            ),
            None => format!("this removes {name}, which belongs to {other}"),
        }))
    }
}

/// The groups whose claimed packages change their version.
pub(crate) fn moved_groups(claims: &[Claim], changes: &[Change]) -> Vec<String> {
    let moves = |claim: &&Claim| {
        changes.iter().any(|change| change.from != change.to && claim.package.names.contains(&change.name))
    };
    let mut groups: Vec<String> = claims.iter().filter(moves).map(|claim| claim.group.clone()).collect();
    groups.stable_sort();
    groups.dedup();
    groups
}
