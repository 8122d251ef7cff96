//! Decides which of the machines and the groups that a night has left need a person.
//!
//! From feature level 11 on, a schedule keeps two indexes of them. The end of a night fills those, because it reads every
//! machine anyway. After that, `apply` asks only about the machines and the groups that an entry has changed.

use rollcall_ident::{Feature, GroupName, WallTime};

use crate::model::concern::Subject;
use crate::model::map::Map;
use crate::model::schedule::{
    GroupOutcome, GroupPart, LeftReason, OccurrenceOutcome, OccurrenceResult, Remainder, RemainderKind, Schedule,
    WaitCause,
};
use crate::model::state::{Node, Rollout, RolloutStatus, SkipCause, State, Step};
use crate::model::task::Suspects;
use crate::rules::concerns::problems::state_tells_problems;

/// A remainder of a machine at the end of a night.
pub(crate) struct Leftover<'a> {
    pub state: &'a State,
    /// As it was before the night's result.
    pub schedule: &'a Schedule,
    pub node: &'a Node,
    pub remainder: &'a Remainder,
    /// The night before has had it too.
    pub is_repeated: bool,
    /// A window or a freeze has kept the machine closed.
    pub was_closed: bool,
}

impl Leftover<'_> {
    /// Whether no later night is expected to end it.
    pub fn needs_person(&self) -> bool {
        is_overdue(self.schedule, self.remainder, self.state.now.wall_time)
            || (self.remainder.kind.is_trouble() && self.lasts())
    }

    /// Trouble that may pass needs a person once a second occurrence has had it.
    fn lasts(&self) -> bool {
        let Self { remainder, is_repeated, .. } = *self;
        let awaits_decision = |suspects: &Suspects| {
            !suspects.needs_nobody && remainder.updates.iter().any(|it| suspects.contains(&it.name, &it.version))
        };
        match &remainder.reason {
            LeftReason::Suspect => self.state.suspects_for(self.node).any(|(_, suspects)| awaits_decision(suspects)),
            LeftReason::Staging(wait) if wait.cause == WaitCause::Suspect => {
                is_repeated && self.state.suspects.values().any(awaits_decision)
            }
            LeftReason::Skipped(SkipCause::TakenBack) => false,
            LeftReason::Skipped(SkipCause::Out) => self.node.out.as_ref().is_some_and(|out| out.until.is_none()),
            LeftReason::Skipped(SkipCause::Offline) => !self.schedule.is_finished_elsewhere(self.state, self.node),
            LeftReason::Skipped(SkipCause::AgentTooOld | SkipCause::Unmanaged)
            | LeftReason::BeyondRights
            | LeftReason::Failed
            | LeftReason::Held
            | LeftReason::Blocked(_)
            | LeftReason::NoSecuritySource
            | LeftReason::NoSystemSource(_) => true,
            LeftReason::PutOff(put_off) => !put_off.ends_by_itself,
            LeftReason::Adopted { outcome, .. } => match outcome {
                Some(GroupOutcome::Waiting) => false,
                Some(GroupOutcome::Incomplete | GroupOutcome::Upgraded | GroupOutcome::UpToDate) => is_repeated,
                Some(_) | None => true,
            },
            LeftReason::LeftForLater(step) | LeftReason::NotUpgraded { step: Some(step), .. }
                if step.is_refused() && self.state.has(Feature::WithheldUpdates) =>
            {
                true
            }
            LeftReason::LeftForLater(_) | LeftReason::NotUpgraded { .. } => match &self.node.hold {
                Some(hold) => hold.until.is_none(),
                None => is_repeated && !self.was_closed,
            },
            LeftReason::Skipped(_)
            | LeftReason::Unfinished
            | LeftReason::SelectedLater
            | LeftReason::InOtherPatch(_)
            | LeftReason::PatchNotStarted
            | LeftReason::Unplanned
            | LeftReason::NoScan(_)
            | LeftReason::DeadSources(_) => is_repeated,
            LeftReason::FailedUnits(_) => true,
            LeftReason::Staging(wait) => is_repeated && wait.until.is_none(),
            // The next kernel ends a fallback. No night repairs a boot loader.
            LeftReason::MissingKernel(kernel) => is_repeated && kernel.is_passed_over && kernel.failure.is_none(),
            LeftReason::Unmarked
            | LeftReason::LeftToFollower { .. }
            | LeftReason::Excluded
            | LeftReason::Phased
            | LeftReason::RebootDue(_)
            | LeftReason::OldCode(_)
            | LeftReason::NewConfigFiles(_)
            | LeftReason::InterruptedJobs(_)
            | LeftReason::Unchecked(_)
            | LeftReason::FailedScripts(_) => false,
        }
    }
}

fn is_overdue(schedule: &Schedule, remainder: &Remainder, time: WallTime) -> bool {
    remainder.kind.can_be_overdue() && time.0.saturating_sub(remainder.since.0) >= schedule.spec.overdue_after.0
}

/// Whether no later night is expected to finish the group.
pub(crate) fn is_stuck(schedule: &Schedule, result: &OccurrenceResult, part: &GroupPart) -> bool {
    match part.outcome {
        GroupOutcome::Left | GroupOutcome::Incomplete => {
            schedule.group_left_counts.get(&part.group).is_some_and(|count| *count > 1)
        }
        GroupOutcome::Failed if result.taken_back.iter().any(|machine| Some(machine.rollback) == part.rollout) => false,
        outcome => outcome.is_trouble(),
    }
}

/// The machines and the groups that two nights in a row have not updated.
pub(crate) fn left_twice(state: &State, schedule: &Schedule) -> Map<Subject, ()> {
    if state_tells_problems(state) { schedule.left_twice.clone() } else { find_left_twice(state, schedule) }
}

/// It reads every machine that was left, and the members of every such group.
pub(crate) fn find_left_twice(state: &State, schedule: &Schedule) -> Map<Subject, ()> {
    let is_own = |name: &&GroupName| state.groups.get(name).is_some_and(|group| schedule.upgrades(state, group));
    let groups = schedule.group_left_counts.keys().filter(is_own).cloned().map(Subject::Group);
    let left = schedule.left_counts.keys().copied().map(Subject::Node).chain(groups);
    left.filter(|subject| is_left_twice(state, schedule, subject)).map(|subject| (subject, ())).collect()
}

/// A machine that a person holds or has taken out does not count.
pub(crate) fn is_left_twice(state: &State, schedule: &Schedule, subject: &Subject) -> bool {
    match subject {
        Subject::Node(id) => state.nodes.get(id).is_some_and(|node| {
            schedule.times_left(state, node) >= 2
                && node.out.is_none()
                && node.hold.is_none()
                && schedule.spec.selects(state, node)
        }),
        Subject::Group(name) => takes_upgrades(state, name) && schedule.times_group_left(state, name) >= 2,
        Subject::Rollout(_) | Subject::Problem(_) => false,
    }
}

/// The machines and the groups that the last night has left for a person, as of its end. It reads all its remainders.
pub(crate) fn find_in_need(state: &State, schedule: &Schedule) -> Map<Subject, ()> {
    let Some(run) = schedule.last_run() else { return Map::default() };
    let nodes = schedule.remainders.iter().filter(|(id, own)| {
        let waits = |remainder: &Remainder| {
            state.nodes.get(*id).is_some_and(|node| waits_after_rollback(state, schedule, node, remainder))
        };
        own.iter().any(|remainder| is_for_person(run, remainder) && !waits(remainder))
    });
    // A pause has a concern of its own.
    let groups = run.groups.iter().filter(|part| {
        part.outcome != GroupOutcome::Paused
            && is_stuck(schedule, run, part)
            && rolled_back_upgrade(state, schedule, &part.group).is_none()
    });
    let subjects = nodes.map(|(id, _)| Subject::Node(*id)).chain(groups.map(|part| Subject::Group(part.group.clone())));
    subjects.map(|subject| (subject, ())).collect()
}

/// Whether one of those still needs a person.
pub(crate) fn is_in_need(state: &State, schedule: &Schedule, subject: &Subject) -> bool {
    let is_listed = schedule.in_need.contains_key(subject);
    match subject {
        // An agent that goes away brings no need back.
        Subject::Node(id) => state.nodes.get(id).is_some_and(|node| {
            (is_listed || node.session().is_some()) && remainder_for_person(state, schedule, node).is_some()
        }),
        Subject::Group(name) => {
            is_listed
                && takes_upgrades(state, name)
                && !is_upgraded_since(state, schedule, name)
                && rolled_back_upgrade(state, schedule, name).is_none()
        }
        Subject::Rollout(_) | Subject::Problem(_) => false,
    }
}

/// The machine's worst remainder that still needs a person.
pub(crate) fn remainder_for_person<'a>(state: &State, schedule: &'a Schedule, node: &Node) -> Option<&'a Remainder> {
    let run = schedule.last_run()?;
    let is_upgraded = |remainder: &Remainder| match &remainder.reason {
        LeftReason::NotUpgraded { group, .. } | LeftReason::Adopted { group, .. } => {
            is_upgraded_since(state, schedule, group)
        }
        LeftReason::Failed if remainder.kind == RemainderKind::Unfinished => run
            .groups
            .iter()
            .any(|part| node.services.contains_key(&part.group) && is_upgraded_since(state, schedule, &part.group)),
        _ => false,
    };
    schedule.remainders_of(node.id).iter().find(|remainder| {
        is_for_person(run, remainder)
            && schedule.spec.selects(state, node)
            && !schedule.is_remainder_gone(state, node, remainder)
            && !is_upgraded(remainder)
            && !waits_after_rollback(state, schedule, node, remainder)
    })
}

/// After a stop, all trouble counts: the cluster also stops a patch whose machines are unknown.
fn is_for_person(run: &OccurrenceResult, remainder: &Remainder) -> bool {
    remainder.needs_person || (run.outcome == OccurrenceOutcome::Stopped && remainder.kind.is_trouble())
}

fn takes_upgrades(state: &State, name: &GroupName) -> bool {
    state.groups.get(name).is_some_and(|group| group.policy.scheduled_upgrades && !group.members.is_empty())
}

/// Whether the machine only waits for a newer version, because the night's upgrade is rolled back.
fn waits_after_rollback(state: &State, schedule: &Schedule, node: &Node, remainder: &Remainder) -> bool {
    let is_rolled_back = match &remainder.reason {
        LeftReason::NotUpgraded { group, .. } | LeftReason::Adopted { group, .. } => {
            rolled_back_upgrade(state, schedule, group).is_some()
        }
        LeftReason::Failed => {
            let upgrades = node.services.keys().filter_map(|group| rolled_back_upgrade(state, schedule, group));
            upgrades.filter_map(|upgrade| upgrade.steps.get(&node.id)).any(Step::is_back)
        }
        _ => false,
    };
    is_rolled_back && schedule.last_run().is_some_and(|run| !is_overdue(schedule, remainder, run.ended_at))
}

/// The last night's upgrade of the group, if its members run their earlier release again.
fn rolled_back_upgrade<'a>(state: &'a State, schedule: &Schedule, group: &GroupName) -> Option<&'a Rollout> {
    let part = schedule.last_run()?.groups.iter().find(|part| part.group == *group)?;
    let upgrade: &Rollout = state.rollouts.get(&part.rollout?)?;
    (upgrade.status == RolloutStatus::RolledBack).then_some(upgrade)
}

/// Whether a person has upgraded the group, or has brought the night's paused upgrade to its end.
fn is_upgraded_since(state: &State, schedule: &Schedule, group: &GroupName) -> bool {
    let part = schedule.last_run().and_then(|run| run.groups.iter().find(|part| part.group == *group));
    let paused = part.filter(|part| part.outcome == GroupOutcome::Paused).and_then(|part| part.rollout);
    paused.and_then(|id| state.status_of(id)) == Some(RolloutStatus::Succeeded)
        // New settings or new hooks bring no update.
        || schedule.updates_by_hand(state, group).any(|update| {
            update.previous.as_ref().is_none_or(|previous| previous.version() != update.target.version())
        })
}
