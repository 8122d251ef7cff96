//! When a schedule is due, which machines it covers, and what keeps it from running.

pub(crate) mod exclusive;
mod left;
pub(crate) mod offers;
pub(crate) mod scans;
pub(crate) mod staging;
pub(crate) mod upgrade_terms;
pub(crate) mod way_back;

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Feature, GroupName, Millis, NodeId, Revision, RolloutId, ScheduleName, WallTime};

use crate::model::access::{AccessRejection, LOCAL_PREFIX, Proof};
use crate::model::answer::{Rejection, WaitingOn};
use crate::model::log::{Actor, Proposal};
use crate::model::policy::{Freeze, Window, openness};
use crate::model::schedule::{
    CLOCK_TOLERANCE, GroupOutcome, GroupPart, Occurrence, OccurrenceOutcome, Offer, OfferKey, Schedule, ScheduleVerb,
};
use crate::model::state::{Group, Node, State};
use crate::model::task::{Job, JobKind, PatchJob, PatchTerms, StartTask, VersionSets};
use crate::model::testing::planted::{Planted, is_planted};

/// The shortest time between two openings.
pub(crate) const DAY: Millis = Millis::from_secs(24 * 3_600);

/// BOUND: an occurrence that waits for its window keeps other patches from its machines.
const LONGEST_EARLY_WAIT: Millis = Millis(DAY.0 / 2);

/// Why a schedule waits for a person to take it over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleHalt {
    /// It may be the copy of a schedule that still runs, or one that was removed since.
    #[error("the cluster was restored or recovered")]
    Restored,
    /// It would have no occurrence until the real time gets there.
    #[error("it was set while the leader's clock was ahead, or that clock is behind now")]
    SetInFuture,
    /// Whoever has set it is no longer a user.
    #[error("{} has set it, and was removed", .0.0)]
    SetterRemoved(Actor),
    /// Its setter may have other keys. Whoever has had this one may have set the schedule in their name.
    #[error("{} has set it with a key that was revoked since", .0.0)]
    KeyRevoked(Actor),
    /// Nothing proves who has set it.
    #[error("it was set before the cluster became secure")]
    Unproved,
    /// Whoever has set it has lost their role.
    #[error("{} has set it, and may no longer patch ({})", .by.0, .why.name().replace('_', " "))]
    RightsLost {
        /// That caller.
        by: Actor,
        /// What that caller would hear.
        why: Box<Rejection>,
    },
}

impl Schedule {
    /// Why it does nothing until somebody sets it again.
    #[must_use]
    pub fn halt_in(&self, state: &State) -> Option<ScheduleHalt> {
        if self.is_restored {
            return Some(ScheduleHalt::Restored);
        }
        if self.counts_after.0 > state.now.wall_time.0.saturating_add(DAY.0) {
            return Some(ScheduleHalt::SetInFuture);
        }
        let why = state.authorize_task(self.proof, state.now, JobKind::Patch, []).err()?;
        let by = self.set_by.clone();
        let is_user = || by.0.parse().is_ok_and(|name| state.access().users.contains_key(&name));
        Some(match why {
            Rejection::Access(AccessRejection::KeyRevoked | AccessRejection::UnknownKey) => {
                let is_removed = matches!(self.proof, Proof::Key(_)) && !is_user();
                if is_removed { ScheduleHalt::SetterRemoved(by) } else { ScheduleHalt::KeyRevoked(by) }
            }
            Rejection::Access(AccessRejection::Unauthenticated) => ScheduleHalt::Unproved,
            why => ScheduleHalt::RightsLost { by, why: Box::new(why) },
        })
    }

    /// The machines that it selects now, by name.
    pub fn machines_in<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Node> {
        state.nodes_by_name(None).filter(|node| self.spec.selects(state, node))
    }

    /// INVARIANT I-78: a schedule patches only what its setter may patch now.
    pub(crate) fn may_patch(&self, state: &State, node: &Node) -> bool {
        state.authorize_task(self.proof, state.now, JobKind::Patch, [&node.id]).is_ok()
    }

    /// Whether it upgrades the group: that is adopted, has not opted out, and has only members that it selects. A follower
    /// also takes a group that has further members in staging.
    #[must_use]
    pub fn upgrades(&self, state: &State, group: &Group) -> bool {
        takes_scheduled_upgrades(group)
            && state.members(group).all(|(node, _)| self.spec.may_upgrade_member(state, node))
            && state.members(group).any(|(node, _)| self.spec.selects(state, node))
    }

    /// Whether the group's windows and freezes let it be upgraded before the running occurrence ends.
    #[must_use]
    pub fn meets_windows_of(&self, state: &State, group: &GroupName) -> bool {
        let rest = self.running.iter().map(|running| (state.now.wall_time, running.until)).collect();
        OpenMachines::during(state, rest, state.freezes.values().collect()).are_open_together(vec![group])
    }

    /// The groups for which the leader must plan an upgrade. One with another rollout waits for its end, unless that awaits a fix.
    pub fn unplanned_groups<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a GroupPart> {
        let running = self.running.iter().filter(|running| running.obstacle.is_none() && !self.lacks_offers());
        let parts = running.flat_map(|running| running.groups.values());
        let is_free = |group| state.active_rollout(group).is_none() || state.upgrade_awaiting_fix(group).is_some();
        parts.filter(move |part| part.outcome == GroupOutcome::Planning && is_free(&part.group))
    }

    /// Its openings around `now`, as far as they must reach to meet the windows of any group.
    pub(crate) fn openings_for_groups(&self, state: &State, now: WallTime) -> Vec<(WallTime, WallTime)> {
        let has_monthly = state.groups.values().any(|group| group.windows.values().any(Window::is_monthly));
        self.spec.window.openings_beside(now, has_monthly)
    }

    /// The openings around `now` that have had no occurrence.
    ///
    /// INVARIANT I-77: each opening has at most one occurrence, whatever the clock does.
    pub(crate) fn unused_openings(&self, now: WallTime) -> Vec<(WallTime, WallTime)> {
        // An occurrence on request stands for an opening that it spans.
        let requested =
            || self.results.iter().filter(|it| it.occurrence.requested_by.is_some() && it.outcome.has_run());
        let is_used = |from: WallTime| {
            self.regular_occurrences().any(|occurrence| occurrence.opens_at == from)
                || requested().any(|it| (it.occurrence.opens_at..it.ended_at.min(it.occurrence.until)).contains(&from))
        };
        let repeats = |until: WallTime| now < until && is_planted(Planted::OccurrenceRepeated);
        let mut openings = self.spec.window.openings(now);
        openings.retain(|(from, until)| *from > self.counts_after && (!is_used(*from) || repeats(*until)));
        openings
    }

    /// When its next occurrence is due.
    #[must_use]
    pub fn next_opening(&self, now: WallTime) -> Option<WallTime> {
        let openings = self.unused_openings(now.max(self.counts_after));
        openings.into_iter().find(|(_, until)| now < *until).map(|(from, _)| from)
    }

    /// What keeps any patch from starting at this time.
    pub(crate) fn obstacle_at(&self, state: &State, at: WallTime) -> Option<OccurrenceOutcome> {
        if self.halt_in(state).is_some() {
            return Some(OccurrenceOutcome::Halted);
        }
        let of_all_groups = state.freezes.values().filter(|freeze| freeze.groups.is_empty());
        openness([], of_all_groups, at).closed.map(|_| OccurrenceOutcome::Frozen)
    }

    /// Whether the clock was set back since `apply` has read the calendar. An entry makes it read that again.
    #[must_use]
    pub fn is_ahead_of(&self, now: WallTime) -> bool {
        now.0.saturating_add(CLOCK_TOLERANCE.0) < self.calendar_read_at.0
    }

    /// Whether the running occurrence may wait for its window, after the clock has gone back. It must take no other's place.
    pub(crate) fn may_await_window(&self, state: &State) -> bool {
        let now = state.now.wall_time;
        self.running.as_ref().filter(|running| running.is_early_in(state)).is_some_and(|running| {
            let longest_wait =
                if running.requested_by.is_some() { self.spec.window.length } else { LONGEST_EARLY_WAIT };
            running.opens_at.0 - now.0 <= longest_wait.0
                && self.next_opening(now).is_none_or(|next| running.opens_at <= next)
        })
    }

    /// The revision of the occurrence for which the leader must ask the machines.
    #[must_use]
    pub fn unplanned_occurrence(&self, state: &State) -> Option<Revision> {
        let running = self.running.as_ref().filter(|running| !running.is_over_at(state.now.wall_time))?;
        (!running.has_asked_machines() && running.obstacle.is_none()).then_some(running.revision)
    }

    /// Whether it follows another, and its running occurrence has not decided yet what it may install.
    #[must_use]
    pub fn lacks_offers(&self) -> bool {
        self.spec.follows.is_some() && self.running.as_ref().is_some_and(|running| running.staged.is_none())
    }

    /// The revision of the occurrence for which the leader must decide that.
    #[must_use]
    pub fn undecided_occurrence(&self, state: &State) -> Option<Revision> {
        let running = self.running.as_ref().filter(|running| !running.is_over_at(state.now.wall_time))?;
        (self.lacks_offers() && running.obstacle.is_none() && running.scans_until.is_none()).then_some(running.revision)
    }

    /// The patch of the running occurrence. A follower's has the versions that have passed, in place of `versions`. It scans
    /// the nodes.
    #[must_use]
    pub fn patch_with(&self, state: &State, versions: VersionSets) -> StartTask {
        let nodes = self.machines_in(state).filter(|node| self.may_patch(state, node)).map(|node| node.id);
        let staged = self.running.as_ref().and_then(|running| running.staged.clone());
        let sets = if staged.is_some() { passed_versions(self.offers.iter()) } else { versions };
        let job = Job::Patch(PatchJob { sets, staged, ..self.spec.patch.clone() });
        let until = self.running.as_ref().map(|running| running.until);
        let terms = PatchTerms { keeps_going: true, until, puts_off_risks: state.has(Feature::MachineGuards) };
        StartTask { parallel: self.spec.parallel, terms, ..StartTask::new(job, nodes.collect::<BTreeSet<NodeId>>()) }
    }

    /// The verb, as whoever has set the schedule would propose it.
    #[must_use]
    pub fn proposal_of_setter(&self, name: &ScheduleName, verb: ScheduleVerb) -> Proposal {
        let claimed = self.set_by.0.strip_prefix(LOCAL_PREFIX).filter(|_| self.proof == Proof::Local);
        Proposal {
            actor: Actor(claimed.unwrap_or(&self.set_by.0).to_owned()),
            reason: Some(format!("schedule {name}")),
            ..Proposal::internal(verb.on(name).proved(self.proof))
        }
    }
}

/// The versions among these offers that a patch may install.
pub fn passed_versions<'a>(offers: impl Iterator<Item = (&'a OfferKey, &'a Offer)>) -> VersionSets {
    let mut sets = VersionSets::new();
    for (key, offer) in offers.filter(|(key, _)| key.group.is_none()) {
        let set = sets.entry(key.platform.clone()).or_default();
        set.extend(offer.passed.clone().map(|version| (key.name.clone(), version)));
    }
    sets
}

/// Holds the work of an occurrence that a clock has begun too early. Another leader's clock may open the window later.
pub(crate) fn occurrence_has_opened(state: &State, work: RolloutId) -> Result<(), WaitingOn> {
    let running = state.schedules.values().filter_map(|schedule| schedule.running.as_ref());
    let mut early = running.filter(|running| running.is_early_in(state));
    match early.find(|running| running.patch == Some(work) || running.upgrade_ids().any(|id| id == work)) {
        Some(running) => Err(WaitingOn::OutsideWindow { opens_at: Some(running.opens_at) }),
        None => Ok(()),
    }
}

impl Occurrence {
    /// Whether it waits for its window.
    pub(crate) fn is_early_in(&self, state: &State) -> bool {
        state.now.wall_time < self.opens_at && !self.is_cut_short && state.has(Feature::EarlyOccurrences)
    }
}

pub(crate) fn takes_scheduled_upgrades(group: &Group) -> bool {
    let is_adopted = group.assignment.as_ref().is_some_and(|assignment| !assignment.adopted.is_empty());
    is_adopted && group.policy.scheduled_upgrades && !group.members.is_empty()
}

/// Finds out whether all groups of a machine are open together during some periods. Machines with the same groups share an answer.
pub(crate) struct OpenMachines<'a> {
    state: &'a State,
    periods: Vec<(WallTime, WallTime)>,
    freezes: Vec<&'a Freeze>,
    answers: BTreeMap<Vec<&'a GroupName>, bool>,
}

impl<'a> OpenMachines<'a> {
    pub fn during(state: &'a State, periods: Vec<(WallTime, WallTime)>, freezes: Vec<&'a Freeze>) -> Self {
        Self { state, periods, freezes, answers: BTreeMap::new() }
    }

    pub fn include(&mut self, node: &'a Node) -> bool {
        self.are_open_together(node.services.keys().collect())
    }

    pub fn are_open_together(&mut self, groups: Vec<&'a GroupName>) -> bool {
        if let Some(answer) = self.answers.get(&groups) {
            return *answer;
        }
        let answer = self.periods.iter().any(|period| self.is_open_in(&groups, *period));
        self.answers.insert(groups, answer);
        answer
    }

    fn is_open_in(&self, groups: &[&GroupName], (mut at, until): (WallTime, WallTime)) -> bool {
        while at < until {
            let mut of_groups = groups.iter().filter_map(|name| self.state.groups.get(name)).map(|group| {
                openness(group.windows.values(), self.freezes.iter().copied().filter(|it| it.covers(&group.name)), at)
            });
            let Some(closed) = of_groups.find(|group| group.closed.is_some()) else { return true };
            at = closed.next_edge.unwrap_or(until);
        }
        false
    }
}
