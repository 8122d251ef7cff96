//! When a schedule is due, which machines it covers, and what keeps it from running.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, Millis, NodeId, Revision, UserName, WallTime};

use crate::model::access::{LOCAL_PREFIX, Proof};
use crate::model::answer::Rejection;
use crate::model::log::{Actor, Proposal};
use crate::model::policy::{Freeze, openness};
use crate::model::schedule::{CLOCK_TOLERANCE, GroupOutcome, GroupPart, OccurrenceOutcome, Schedule, ScheduleVerb};
use crate::model::state::{Group, Node, State};
use crate::model::task::{Job, JobKind, PatchJob, PatchTerms, StartTask, VersionSets};
use crate::model::testing::planted::{Planted, is_planted};

/// The shortest time between two openings.
pub(crate) const DAY: Millis = Millis::from_secs(24 * 3_600);

/// Why a schedule waits for a person to take it over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleHalt {
    /// It may be the copy of a schedule that still runs, or one that was removed since.
    #[error("the cluster was restored or recovered")]
    Restored,
    /// It would have no occurrence until the real time gets there.
    #[error("it was set while the leader's clock was ahead, or that clock is behind now")]
    SetInFuture,
    /// Whoever has set it was removed, or has lost their key or their role.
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
        Some(ScheduleHalt::RightsLost { by: self.set_by.clone(), why: Box::new(why) })
    }

    /// The machines that it selects now, by name.
    pub fn machines_in<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Node> {
        state.nodes_by_name(None).filter(|node| self.spec.selects(node))
    }

    /// INVARIANT I-78: a schedule patches only what its setter may patch now.
    pub(crate) fn may_patch(&self, state: &State, node: &Node) -> bool {
        state.authorize_task(self.proof, state.now, JobKind::Patch, [&node.id]).is_ok()
    }

    /// Whether it upgrades the group: that is adopted, has not opted out, and has only members that it selects.
    #[must_use]
    pub fn upgrades(&self, state: &State, group: &Group) -> bool {
        takes_scheduled_upgrades(group) && state.members(group).all(|(node, _)| self.spec.selects(node))
    }

    /// Whether the group's windows and freezes let it be upgraded before the running occurrence ends.
    #[must_use]
    pub fn meets_windows_of(&self, state: &State, group: &GroupName) -> bool {
        let rest = self.running.iter().map(|running| (state.now.wall_time, running.until)).collect();
        OpenMachines::during(state, rest, state.freezes.values().collect()).are_open_together(vec![group])
    }

    /// The groups for which the leader must plan an upgrade. One with another rollout waits for its end.
    pub fn unplanned_groups<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a GroupPart> {
        let running = self.running.iter().filter(|running| running.obstacle.is_none());
        let parts = running.flat_map(|running| running.groups.values());
        parts.filter(|part| part.outcome == GroupOutcome::Planning && state.active_rollout(&part.group).is_none())
    }

    /// The openings within eight days of `now` that have had no occurrence.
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

    /// The revision of the occurrence for which the leader must ask the machines.
    #[must_use]
    pub fn unplanned_occurrence(&self, state: &State) -> Option<Revision> {
        let running = self.running.as_ref().filter(|running| !running.is_over_at(state.now.wall_time))?;
        (!running.has_asked_machines() && running.obstacle.is_none()).then_some(running.revision)
    }

    /// The patch of the running occurrence. It scans the nodes.
    #[must_use]
    pub fn patch_with(&self, state: &State, versions: VersionSets) -> StartTask {
        let nodes = self.machines_in(state).filter(|node| self.may_patch(state, node)).map(|node| node.id);
        let job = Job::Patch(PatchJob { sets: versions, ..self.spec.patch.clone() });
        let terms = PatchTerms { keeps_going: true, until: self.running.as_ref().map(|running| running.until) };
        StartTask { parallel: self.spec.parallel, terms, ..StartTask::new(job, nodes.collect::<BTreeSet<NodeId>>()) }
    }

    /// The verb, as whoever has set the schedule would propose it.
    #[must_use]
    pub fn proposal_of_setter(&self, name: &UserName, verb: ScheduleVerb) -> Proposal {
        let claimed = self.set_by.0.strip_prefix(LOCAL_PREFIX).filter(|_| self.proof == Proof::Local);
        Proposal {
            actor: Actor(claimed.unwrap_or(&self.set_by.0).to_owned()),
            reason: Some(format!("schedule {name}")),
            ..Proposal::internal(verb.on(name).proved(self.proof))
        }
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
