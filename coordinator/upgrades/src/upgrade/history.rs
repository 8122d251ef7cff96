//! What earlier rollouts say about a version.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rollcall_ident::{Millis, ReleaseIdent};

use super::{ChosenVersions, Group, Move};
use crate::{Manager, Pins, Refusal, ident_version};

/// The rollouts of some groups.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The newest first.
    pub records: Vec<Record>,
    /// The pins of their releases. Of any other release, only the version in its ident is known.
    pub pins: BTreeMap<ReleaseIdent, Pins>,
    /// The time since each of them began, by its id.
    pub since_start: BTreeMap<String, Millis>,
}

/// One rollout. Its releases have no configuration.
#[derive(Debug, Clone)]
pub struct Record {
    /// Its id.
    pub id: String,
    /// Its group.
    pub group: String,
    /// Its target.
    pub target: ReleaseIdent,
    /// The other releases that its members ran before it.
    pub origins: Vec<ReleaseIdent>,
    /// Where it stands.
    pub status: Status,
    /// It gives the group a target, unlike a catch-up, a restart or a reboot.
    pub is_update: bool,
    /// A member has failed with the target installed, or the rollout goes back.
    pub has_failed: bool,
    /// The time since it ended.
    pub age: Millis,
    /// The members that ran its target at its end.
    pub reached_by: Vec<String>,
    /// The members whose step has failed, and has not succeeded since.
    pub failed_on: Vec<String>,
    /// The members that a schedule has left for later.
    pub left_count: usize,
}

/// The group whose versions another one takes.
#[derive(Debug, Clone, Default)]
pub struct Source {
    /// Its name.
    pub group: String,
    /// The names of its members.
    pub members: Vec<String>,
    /// The release that all its members began with, and its age.
    pub adopted: Option<(ReleaseIdent, Millis)>,
    /// Why it is not healthy now.
    pub trouble: Option<String>,
    /// The time since its last outage ended.
    pub since_outage: Option<Millis>,
}

/// Where a rollout stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    /// It has not ended. The text says more, such as `paused`.
    Active(String),
    /// All its members have the target.
    Succeeded,
    /// An operator has stopped it. Its target remains the group's.
    Stopped,
    /// It has ended in this other way, such as `rolled back`.
    Ended(String),
}

/// Why a version is not tried again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// Its rollout has a failure, and has not ended.
    Failing,
    /// Its rollout has ended in this way.
    Ended(String),
    /// Its rollout succeeded, but the group went back.
    Undone,
}

/// How a person takes a group to a version that it does not get by itself. It shows as one command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    /// The group.
    pub group: String,
    /// The version of the service's own package.
    pub version: String,
    /// The entries of the quarantine that bar its release.
    pub quarantined: Vec<String>,
    /// The version has failed in another group, so it is suspect.
    pub is_suspect: bool,
}

impl fmt::Display for Retry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let removals = self.quarantined.iter().map(|release| format!("rollcall quarantine remove {release} && "));
        let accept = if self.is_suspect { " --accept suspect-versions" } else { "" };
        write!(f, "`{}rollcall upgrade {} --to {}{accept}`", removals.collect::<String>(), self.group, self.version)
    }
}

/// The versions that have run in a group for long enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proven {
    /// The group.
    pub group: String,
    /// The latest release with these versions.
    pub release: ReleaseIdent,
    /// The versions.
    pub pins: Pins,
    /// The later versions that it has not run for long enough, and their age.
    pub younger: Option<(Pins, Millis)>,
    /// They are too young, but a night has waited long enough for some that are not.
    pub is_waived: bool,
}

/// The service's own package, whose version its releases have in their idents.
#[derive(Clone, Copy)]
struct Own<'a> {
    package: &'a str,
    manager: Manager,
}

impl Record {
    /// An upgrade that has left half of its members for later proves nothing yet.
    fn has_reached_group(&self) -> bool {
        self.status == Status::Succeeded && (self.left_count == 0 || self.left_count < self.reached_by.len())
    }
}

impl History {
    /// Refuses what a timer must not decide: to replace a rollout, to finish one that was stopped, or to move to a version
    /// that has failed. The history holds `group` and the groups that it trusts.
    ///
    /// # Errors
    /// The refusal names the rollout.
    pub fn check(
        &self,
        group: &Group,
        choice: &ChosenVersions,
        target: &ReleaseIdent,
        retry: Retry,
    ) -> Result<(), Refusal> {
        let (name, retry) = (group.name.clone(), Box::new(retry));
        let own = || self.records.iter().filter(|record| record.group == group.name);
        for record in own() {
            match &record.status {
                Status::Active(_) if record.target == *target => return Ok(()),
                Status::Active(_) if group.replaced_rollout.as_ref() == Some(&record.id) => {}
                Status::Active(status) => {
                    let rollout = record.id.clone();
                    return Err(Refusal::RolloutActive { group: name, rollout, status: status.clone(), retry });
                }
                Status::Succeeded | Status::Stopped | Status::Ended(_) => {}
            }
        }
        let own_package = Own { package: &choice.pins.own.package, manager: choice.manager };
        let is_new = |moved: &&Move| group.target.as_ref().is_none_or(|current| !self.has(current, moved, own_package));
        // A schedule would otherwise try the group's own version again each night.
        for moved in choice.moves.iter().filter(|moved| group.is_scheduled || is_new(moved)) {
            if let Some((record, fate)) = self.failure_of(moved, &group.name, own_package) {
                let other_group = (record.group != name).then(|| record.group.as_str().into());
                let rollout = record.id.clone();
                return Err(Refusal::VersionFailed {
                    is_scheduled: group.is_scheduled,
                    retry: Box::new(Retry { is_suspect: other_group.is_some(), ..*retry }),
                    version: moved.version.clone(),
                    rollout,
                    other_group,
                    fate,
                });
            }
        }
        let last = own().find(|record| record.is_update && record.target == *target);
        match last.filter(|last| last.status == Status::Stopped && choice.keeps_release) {
            Some(last) => Err(Refusal::RolloutStopped { group: name, rollout: last.id.clone(), retry }),
            None => Ok(()),
        }
    }

    /// Refuses to move another group on the same machines to a version that has failed there. The history holds only that
    /// group. `moves` are all changes in the plans of the group in `retry`.
    ///
    /// # Errors
    /// The refusal names the rollout.
    pub fn check_moved(
        &self,
        retry: &Retry,
        moves: &[Move],
        manager: Manager,
        is_scheduled: bool,
    ) -> Result<(), Refusal> {
        self.check_other(retry, moves, manager, true, is_scheduled)
    }

    /// The same for a group that only has the same system package. There, only a failure or a rollback counts.
    ///
    /// # Errors
    /// The refusal names the rollout.
    pub fn check_related(
        &self,
        retry: &Retry,
        moves: &[Move],
        manager: Manager,
        is_scheduled: bool,
    ) -> Result<(), Refusal> {
        self.check_other(retry, moves, manager, false, is_scheduled)
    }

    fn check_other(
        &self,
        retry: &Retry,
        moves: &[Move],
        manager: Manager,
        is_moved: bool,
        is_scheduled: bool,
    ) -> Result<(), Refusal> {
        let Some((latest, pins)) = self.records.first().zip(self.pins.values().next()) else { return Ok(()) };
        let own = Own { package: &pins.own.package, manager };
        let own_group = if is_moved { &latest.group } else { &retry.group };
        let failure = |moved: &Move| Some((moved.version.clone(), self.failure_of(moved, own_group, own)?));
        let Some((version, (record, fate))) = moves.iter().find_map(failure) else { return Ok(()) };
        if let (Status::Active(status), false) = (&record.status, record.has_failed) {
            let Record { id, group, .. } = record.clone();
            let retry = Box::new(Retry { group: group.clone(), version, quarantined: Vec::new(), is_suspect: false });
            return Err(Refusal::RolloutActive { group, rollout: id, status: status.clone(), retry });
        }
        let other_group = Some(record.group.as_str().into());
        Err(Refusal::VersionFailed {
            retry: Box::new(Retry { is_suspect: true, ..retry.clone() }),
            version,
            rollout: record.id.clone(),
            other_group,
            fate,
            is_scheduled,
        })
    }

    /// The latest attempt counts in each group.
    fn failure_of(&self, moved: &Move, own_group: &str, own: Own<'_>) -> Option<(&Record, Fate)> {
        let mut attempts = BTreeMap::new();
        for (index, record) in self.records.iter().enumerate().filter(|(_, record)| record.is_update) {
            let is_reached = record.status == Status::Succeeded && self.has(&record.target, moved, own);
            if is_reached || self.is_to_blame(record, moved, own) {
                attempts.entry((record.group != own_group, &record.group)).or_insert(index);
            }
        }
        attempts.into_iter().find_map(|((is_other_group, _), index)| {
            let record = &self.records[index];
            let mut later = self.records[..index].iter().filter(|later| later.group == record.group && later.is_update);
            let fate = match &record.status {
                Status::Succeeded => later.any(|later| self.goes_below(later, moved, own)).then_some(Fate::Undone),
                // Another group's operator may have had any reason to end a rollout.
                _ if is_other_group && !record.has_failed => None,
                Status::Active(_) => Some(Fate::Failing),
                Status::Stopped => Some(Fate::Ended("stopped".to_owned())),
                Status::Ended(how) => Some(Fate::Ended(how.clone())),
            };
            Some((record, fate?))
        })
    }

    /// Whether the rollout brought this version. If it also moved the service's own package, only that is to blame.
    fn is_to_blame(&self, record: &Record, moved: &Move, own: Own<'_>) -> bool {
        let brings =
            self.has(&record.target, moved, own) && record.origins.iter().any(|origin| !self.has(origin, moved, own));
        let keeps_own = record.origins.iter().all(|origin| origin.version() == record.target.version());
        brings && (moved.package == own.package || keeps_own)
    }

    fn has(&self, release: &ReleaseIdent, moved: &Move, own: Own<'_>) -> bool {
        match self.pins.get(release) {
            Some(pins) => pins.get(&moved.package).is_some_and(|pin| pin.version_on(&moved.platform) == moved.version),
            None => moved.package == own.package && release.version() == ident_version(&moved.version),
        }
    }

    fn goes_below(&self, record: &Record, moved: &Move, own: Own<'_>) -> bool {
        let is_lower = match self.pins.get(&record.target) {
            // An adopted release may lack the pin of a package behind a meta package.
            Some(pins) => pins
                .get(&moved.package)
                .is_none_or(|pin| own.manager.compare(pin.version_on(&moved.platform), &moved.version).is_lt()),
            None if moved.package != own.package => false,
            None => own.manager.compare(record.target.version(), &ident_version(&moved.version)).is_lt(),
        };
        is_lower && !matches!(record.status, Status::Ended(_))
    }

    /// The latest versions that the source has run for `min_age` since its last outage, unless it went back from them.
    ///
    /// # Errors
    /// There are no such versions, no member has run them, a member has failed with them, or the source is not healthy.
    pub fn proven_in(&self, source: &Source, min_age: Millis, manager: Manager) -> Result<Proven, Refusal> {
        let group = &source.group;
        let unproven = |missing: String| Refusal::Unproven { other_group: group.clone(), missing };
        if let Some(trouble) = &source.trouble {
            return Err(unproven(format!("it is not healthy now: {trouble}")));
        }
        let runs = self.runs_in(source);
        let latest = runs.first().and_then(|(_, pins, age)| Some(((*pins)?, *age)));
        let mut ended_ago = self.since_unfinished_update(group, latest.map(|(pins, _)| pins));
        for (release, pins, age) in &runs {
            let length = age.0.saturating_sub(std::mem::replace(&mut ended_ago, *age).0);
            let Some(pins) = pins.filter(|_| length >= min_age.0) else { continue };
            let younger = latest.filter(|(latest, _)| *latest != pins);
            if !younger.is_some_and(|(latest, _)| is_below(latest, pins, manager)) {
                self.check_attempts(source, pins).map_err(unproven)?;
                let younger = younger.map(|(latest, age)| (latest.clone(), age));
                return Ok(Proven {
                    group: group.clone(),
                    release: release.clone(),
                    pins: pins.clone(),
                    younger,
                    is_waived: false,
                });
            }
        }
        let since_outage = source.since_outage.filter(|since| *since < min_age);
        let since_outage = since_outage.map(|since| Millis::from_secs(since.0 / 1000));
        Err(Refusal::NothingProven { other_group: group.clone(), min_age, since_outage })
    }

    /// The same for a night. It waives the age once the source has been ahead of `present` for `patience`, since its last outage.
    ///
    /// # Errors
    /// As above.
    pub fn proven_at_night(
        &self,
        source: &Source,
        min_age: Millis,
        (present, patience): (&Pins, Millis),
        manager: Manager,
    ) -> Result<Proven, Refusal> {
        let aged = self.proven_in(source, min_age, manager);
        let mut ahead = self
            .runs_in(source)
            .into_iter()
            .take_while(|(_, pins, _)| pins.is_some_and(|pins| is_below(present, pins, manager)));
        if !ahead.any(|(.., age)| age >= patience) {
            return aged;
        }
        let latest = self.proven_in(source, Millis(0), manager)?;
        Ok(aged.ok().filter(|aged| aged.pins == latest.pins).unwrap_or(Proven { is_waived: true, ..latest }))
    }

    /// The versions that the source has run, each with the time since it began to, from the newest to the oldest.
    fn runs_in(&self, source: &Source) -> Vec<(ReleaseIdent, Option<&Pins>, Millis)> {
        let group = &source.group;
        let is_reached = |record: &&Record| record.group == *group && record.is_update && record.has_reached_group();
        let reached =
            self.records.iter().filter(is_reached).map(|record| (record.target.clone(), self.time_run(record)));
        // A change of settings does not end a run.
        let mut runs: Vec<(ReleaseIdent, Option<&Pins>, Millis)> = Vec::new();
        for (release, age) in reached.chain(source.adopted.clone()) {
            let (pins, age) = (self.pins.get(&release), source.since_outage.map_or(age, |since| since.min(age)));
            match runs.last_mut() {
                Some((_, later, since)) if pins.is_some() && *later == pins => *since = age,
                _ => runs.push((release, pins, age)),
            }
        }
        runs
    }

    /// The time since an update that has not finished began to replace the latest versions. Zero if none has reached a member.
    fn since_unfinished_update(&self, group: &str, latest: Option<&Pins>) -> Millis {
        let updates = self.records.iter().filter(|it| it.group == group && it.is_update);
        let unfinished = updates.take_while(|it| !it.has_reached_group()).filter(|it| {
            !matches!(it.status, Status::Ended(_)) && !it.reached_by.is_empty() && self.pins.get(&it.target) != latest
        });
        unfinished.map(|it| self.since_start.get(&it.id).copied().unwrap_or(it.age)).max().unwrap_or_default()
    }

    /// How long a member has run the rollout's target. If the rollout has skipped them all, a later one may have brought it.
    fn time_run(&self, record: &Record) -> Millis {
        let is_same =
            |it: &&Record| it.group == record.group && self.pins.get(&it.target) == self.pins.get(&record.target);
        let reached =
            self.records.iter().filter(is_same).filter(|it| it.age <= record.age && !it.reached_by.is_empty());
        reached.map(|it| it.age).max().unwrap_or(record.age)
    }

    /// Says what is missing, unless a member has run these versions and no member's latest attempt at them has failed.
    fn check_attempts(&self, source: &Source, pins: &Pins) -> Result<(), String> {
        let has_pins = |release: &ReleaseIdent| self.pins.get(release) == Some(pins);
        let attempts: Vec<&Record> =
            self.records.iter().filter(|it| it.group == source.group && has_pins(&it.target)).collect();
        let version = pins.own.versions_text();
        let mut is_decided = BTreeSet::new();
        for record in &attempts {
            let is_open = |member: &&String| !is_decided.contains(member) && source.members.contains(member);
            if let Some(member) = record.failed_on.iter().find(is_open) {
                return Err(format!("the latest attempt of {member} at {version} has failed, in {}", record.id));
            }
            is_decided.extend(&record.reached_by);
        }
        let was_adopted = source.adopted.as_ref().is_some_and(|(release, _)| has_pins(release));
        if is_decided.is_empty() && !was_adopted {
            Err(format!("none of its members has run {version}"))
        } else {
            Ok(())
        }
    }
}

fn is_below(pins: &Pins, other: &Pins, manager: Manager) -> bool {
    pins.all()
        .any(|pin| other.get(&pin.package).is_some_and(|other| manager.compare(&pin.version, &other.version).is_lt()))
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failing => f.write_str("has failed"),
            Self::Ended(how) => write!(f, "ended as {how}"),
            Self::Undone => f.write_str("was undone"),
        }
    }
}
