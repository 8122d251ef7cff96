//! Decides which version of each package a follower's night installs, and why a newer one waits.
//!
//! The leader asks here and logs the answer. `apply` checks only that each version has its age.

use rollcall_ident::{Millis, NodeId, ScheduleName, WallTime};

use crate::model::schedule::{Offer, OfferKey, Schedule, StagingRecord, StagingTrouble, StagingWait, WaitCause};
use crate::model::state::State;
use crate::model::task::Suspects;
use crate::rules::releases::package_order::is_surely_newer;

/// BOUND: the versions of one package whose first offer the state keeps.
const MAX_FIRST_OFFERS: usize = 8;

const MINUTE: Millis = Millis::from_secs(60);

/// What a follower's machines say about one package.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PendingPackage {
    /// The highest version that one of them has. Empty for a new package.
    pub installed: String,
    /// The newer versions that they are offered, the newest first. There is at least one.
    pub offered: Vec<String>,
    /// The installed package that this new one replaces.
    pub predecessor: Option<String>,
    /// Staging is not in the phase of its update yet.
    pub is_phased_in_staging: bool,
}

/// What one night of a follower knows about its staging.
#[derive(Debug)]
pub struct Following<'a> {
    state: &'a State,
    follower: &'a Schedule,
    name: &'a ScheduleName,
    staging: &'a Schedule,
    record: &'a StagingRecord,
    min_age: Millis,
    trouble: Option<StagingTrouble>,
    /// A version with which one machine has broken counts for nothing on the others.
    suspects: Vec<&'a Suspects>,
    now: WallTime,
}

impl<'a> Following<'a> {
    /// `silent` is the trouble of a machine that has not named its versions. `None` unless the schedule follows another.
    #[must_use]
    pub fn of(state: &'a State, follower: &'a Schedule, silent: Option<StagingTrouble>, now: WallTime) -> Option<Self> {
        let follow = follower.spec.follows.as_ref()?;
        let (staging, record) = follower.staging(state)?;
        let is_of_staging = |suspects: &&Suspects| {
            let mut broken = suspects.broken_nodes.iter().filter_map(|id| state.nodes.get(id));
            broken.any(|node| staging.stages_on(state, node))
        };
        Some(Self {
            state,
            follower,
            name: &follow.staging,
            staging,
            record,
            min_age: follow.min_age,
            trouble: staging.trouble_as_staging(state).or(silent),
            suspects: state.suspects.values().filter(is_of_staging).collect(),
            now,
        })
    }

    /// Decides about one package.
    #[must_use]
    pub fn decide(&self, key: &OfferKey, pending: &PendingPackage) -> Offer {
        let mut offer = self.with_past(key, pending);
        let is_shared = |group| self.follower.spec.shares_with_staging(self.state, group);
        let in_staging = self.record.versions_of(&key.platform, &key.name);
        let has_predecessor = |name: &String| !self.record.versions_of(&key.platform, name).is_empty();
        let is_untried = (in_staging.is_empty() && !pending.predecessor.as_ref().is_some_and(has_predecessor))
            || key.group.as_ref().and_then(|name| self.state.groups.get(name)).is_some_and(is_shared);
        // Each version that may pass once it is old enough, with that time.
        let usable = pending.offered.iter().filter(|version| !self.is_suspect(&key.name, version));
        let candidates = Vec::from_iter(usable.filter_map(|version| {
            let aged_at = if is_untried {
                WallTime(first_offer_of(&offer, version)?.0.saturating_add(self.min_age.0))
            } else {
                self.record.aged_at(in_staging.iter().find(|(theirs, _)| *theirs == version)?.1?, self.min_age)
            };
            Some((version, aged_at))
        }));
        let (cause, until) = if let Some(trouble) = &self.trouble {
            (WaitCause::Trouble(trouble.clone()), None)
        } else {
            let patience = self.follower.spec.waives_age_after().0.saturating_sub(offer.waited.0);
            let aged = candidates.iter().find(|(_, aged_at)| *aged_at <= self.now);
            offer.passed = aged.or(candidates.first().filter(|_| patience == 0)).map(|(version, _)| (*version).clone());
            offer.is_untried = offer.passed.is_some() && is_untried;
            offer.is_waived = offer.passed.is_some() && aged.is_none();
            if offer.passed.as_ref() == pending.offered.first() {
                return offer;
            }
            match candidates.first().filter(|(version, _)| Some(*version) != offer.passed.as_ref()) {
                Some((_, aged_at)) => {
                    let waived_at = offer.passed.is_none().then(|| WallTime(self.now.0.saturating_add(patience)));
                    let cause = if is_untried { WaitCause::Untried } else { WaitCause::Young };
                    (cause, Some(waived_at.map_or(*aged_at, |waived_at| waived_at.min(*aged_at))))
                }
                None if self.is_suspect(&key.name, &pending.offered[0]) => (WaitCause::Suspect, None),
                None if pending.is_phased_in_staging => (WaitCause::Phased, None),
                None => self.why_not_running(key, &offer, pending, &in_staging, patience > 0),
            }
        };
        // Waits that end in the same minute share one line of the result.
        let until = until.map(|at| WallTime(at.0.div_ceil(MINUTE.0).saturating_mul(MINUTE.0)));
        offer.wait = Some(StagingWait { staging: self.name.clone(), cause, until });
        offer
    }

    fn is_suspect(&self, name: &str, version: &str) -> bool {
        self.suspects.iter().any(|suspects| suspects.bars(name, version, NodeId([0; 16])))
    }

    /// An offer without a decision. It continues that of the night before.
    fn with_past(&self, key: &OfferKey, pending: &PendingPackage) -> Offer {
        let earlier = self.follower.offers.get(key);
        let first_offers = pending.offered.iter().take(MAX_FIRST_OFFERS).map(|version| {
            let known = earlier.and_then(|earlier| first_offer_of(earlier, version));
            (version.clone(), known.map_or(self.now, |at| at.min(self.now)))
        });
        let unmoved = earlier.filter(|earlier| earlier.installed == pending.installed);
        Offer {
            installed: pending.installed.clone(),
            behind_since: unmoved.map_or(self.now, |earlier| earlier.behind_since.min(self.now)),
            waited: unmoved.map_or(Millis(0), |earlier| Millis(earlier.waited.0 + self.planned_time_since(earlier))),
            first_offers: first_offers.collect(),
            passed: None,
            is_untried: false,
            is_waived: false,
            wait: None,
        }
    }

    /// The time since the last night, if the package has waited as planned, and staging had no trouble meanwhile.
    fn planned_time_since(&self, earlier: &Offer) -> u64 {
        let Some(last_night) = self.follower.offers_noted_at else { return 0 };
        let is_planned = earlier.wait.as_ref().is_some_and(|wait| wait.until.is_some());
        let had_outage = self.record.outage_ended_at.is_some_and(|(_, ended_at)| ended_at > last_night);
        if is_planned && !had_outage && self.trouble.is_none() { self.now.0.saturating_sub(last_night.0) } else { 0 }
    }

    /// Why staging runs no version above the one that has passed. The wait is planned until staging has had a night with the
    /// update on offer.
    fn why_not_running(
        &self,
        key: &OfferKey,
        offer: &Offer,
        pending: &PendingPackage,
        in_staging: &[(&String, Option<WallTime>)],
        has_patience: bool,
    ) -> (WaitCause, Option<WallTime>) {
        let mut awaited = pending.offered.iter().take_while(|version| Some(*version) != offer.passed.as_ref());
        if awaited.any(|version| in_staging.contains(&(version, None))) {
            return (WaitCause::NotInUse, None);
        }
        let is_ahead = !pending.installed.is_empty()
            && in_staging.iter().any(|(theirs, since)| since.is_some() && is_surely_newer(theirs, &pending.installed));
        let newest_offered_at = offer.first_offers.first().map_or(self.now, |(_, at)| *at);
        let offered_at = if is_ahead { newest_offered_at } else { offer.behind_since };
        let has_had_its_chance = self.staging.last_run().is_some_and(|run| run.occurrence.opens_at > offered_at);
        let is_planned = (!has_had_its_chance || self.is_left_to_follower(key))
            && (has_patience || offer.passed.is_some())
            && self.staging.halt_in(self.state).is_none();
        let next_night = self.staging.next_opening(self.now).filter(|_| is_planned);
        let cause = if is_ahead && offer.passed.is_none() { WaitCause::Withdrawn } else { WaitCause::NotInstalled };
        (cause, next_night.map(|opens_at| WallTime(opens_at.0.saturating_add(self.min_age.0))))
    }

    /// Whether staging gets the package only through the follower's upgrade of a group that both share.
    fn is_left_to_follower(&self, key: &OfferKey) -> bool {
        let first = OfferKey { group: None, ..key.clone() };
        let offers = self.follower.offers.range(first..);
        let of_package = offers.take_while(|(other, _)| other.platform == key.platform && other.name == key.name);
        let mut groups = of_package.filter_map(|(other, _)| self.state.groups.get(other.group.as_ref()?));
        groups.any(|group| self.follower.spec.shares_with_staging(self.state, group))
    }

    /// Decides about a new package that one of `others` needs. The solver has chosen `planned`, and only it can tell which further
    /// versions are on offer.
    #[must_use]
    pub fn decide_new<'o>(&self, key: &OfferKey, planned: &str, mut others: impl Iterator<Item = &'o Offer>) -> Offer {
        let in_staging = self.record.versions_of(&key.platform, &key.name);
        let older = in_staging.iter().filter(|(theirs, since)| since.is_some() && *theirs != planned);
        let offered = [planned.to_owned()].into_iter().chain(older.map(|(theirs, _)| (*theirs).clone())).collect();
        let offer = self.decide(key, &PendingPackage { offered, ..PendingPackage::default() });
        // A kernel's image has a new name each time, so it goes with the package of the same version that depends on it.
        let is_young =
            offer.wait.as_ref().is_some_and(|wait| matches!(wait.cause, WaitCause::Young | WaitCause::Untried));
        let goes_along = |other: &Offer| {
            other.passed.as_deref() == Some(planned) && (other.is_waived || (other.is_untried && in_staging.is_empty()))
        };
        match others.find(|other| is_young && offer.passed.is_none() && goes_along(other)) {
            Some(other) => {
                let (is_untried, is_waived) = (in_staging.is_empty(), other.is_waived);
                Offer { passed: Some(planned.to_owned()), is_untried, is_waived, wait: None, ..offer }
            }
            None => offer,
        }
    }
}

impl Offer {
    /// Whether more has passed than a version with which a machine catches up with the others.
    pub(crate) fn has_passed_newer_version(&self) -> bool {
        self.passed
            .as_ref()
            .is_some_and(|passed| *passed != self.installed && !is_surely_newer(&self.installed, passed))
    }
}

fn first_offer_of(offer: &Offer, version: &str) -> Option<WallTime> {
    offer.first_offers.iter().find(|(known, _)| known == version).map(|(_, at)| *at)
}

/// The wait of an aged package that needs a younger one. The solver does not say which, so it lasts as long as any on its platform.
pub fn dependency_wait<'a>(
    staging: &ScheduleName,
    offers: impl Iterator<Item = (&'a OfferKey, &'a Offer)>,
    key: &OfferKey,
) -> StagingWait {
    let waits = offers.filter(|(other, _)| other.platform == key.platform).filter_map(|(_, other)| other.wait.as_ref());
    let ends: Option<Vec<WallTime>> =
        waits.filter(|wait| wait.cause != WaitCause::Dependency).map(|wait| wait.until).collect();
    let until = ends.and_then(|ends| ends.into_iter().max());
    StagingWait { staging: staging.clone(), cause: WaitCause::Dependency, until }
}

/// INVARIANT I-95: a version passes as tried only while staging runs it, and without a waiver only at its age.
pub(crate) fn is_proven(state: &State, follower: &Schedule, key: &OfferKey, offer: &Offer) -> bool {
    let Some(version) = offer.passed.as_ref().filter(|_| !offer.is_untried) else { return true };
    let Some(((_, record), follow)) = follower.staging(state).zip(follower.spec.follows.as_ref()) else { return false };
    let mut in_use = record.versions_of(&key.platform, &key.name).into_iter().filter(|(theirs, _)| *theirs == version);
    in_use.any(|(_, since)| {
        since.is_some_and(|since| offer.is_waived || record.aged_at(since, follow.min_age) <= state.now.wall_time)
    })
}
