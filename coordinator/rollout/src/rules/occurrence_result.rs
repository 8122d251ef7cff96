//! Takes stock of a schedule's machines at the end of an occurrence.

use std::collections::BTreeSet;

use rollcall_ident::{NodeId, NodeName};

use crate::model::answer::NameList;
use crate::model::map::Map;
use crate::model::schedule::{LeftMachine, LeftReason, Occurrence, OccurrenceOutcome, OccurrenceResult, Schedule};
use crate::model::state::{Node, Phase, RolloutStatus, State, Step};
use crate::model::task::{JobKind, Task};
use crate::rules::schedule::OpenMachines;

/// BOUND: the packages and the groups in one result, and the machines with their reasons. The patch has all.
const MAX_NAMED: usize = 8;
const MAX_LEFT: usize = 32;

/// An occurrence whose machines were asked.
pub(crate) struct Stock<'a> {
    state: &'a State,
    schedule: &'a Schedule,
    occurrence: &'a Occurrence,
    /// `None` if no machine had work.
    patch: Option<&'a Task>,
    machines: Vec<&'a Node>,
}

impl<'a> Stock<'a> {
    pub fn of(state: &'a State, schedule: &'a Schedule, occurrence: &'a Occurrence) -> Self {
        let patch = occurrence.patch.and_then(|id| state.tasks.get(&id));
        let was_at_work =
            |node: &Node| patch.and_then(|it| it.steps.get(&node.id)).is_some_and(Step::is_changed_by_patch);
        let counts = |node: &&Node| (schedule.spec.selects(node) && node.out.is_none()) || was_at_work(node);
        Self { state, schedule, occurrence, patch, machines: state.nodes_by_name(None).filter(counts).collect() }
    }

    pub fn to_result(&self) -> OccurrenceResult {
        let steps = self.machines.iter().filter_map(|node| self.step_on(node));
        let patched: Vec<&Step> =
            steps.filter(|step| step.phase == Phase::Succeeded && !step.machine().is_unchanged).collect();
        let received =
            patched.iter().flat_map(|step| self.patch.into_iter().flat_map(|patch| patch.versions_received_by(step)));
        let packages: BTreeSet<String> = received.map(|version| version.name).collect();
        let left = self
            .machines
            .iter()
            .filter_map(|node| Some(LeftMachine { reason: self.why_left(node)?, node: node.name.clone() }));
        let mut left: Vec<LeftMachine> = left.collect();
        left.sort_by_key(|machine| machine.reason != LeftReason::Failed);
        let with_dead_source = self.names_where(|node| {
            self.step_on(node)
                .and_then(|step| step.machine().plan.as_ref())
                .is_some_and(|plan| !plan.dead_sources.is_empty())
        });
        let outcome = match self.patch.map_or(RolloutStatus::Succeeded, |patch| patch.status) {
            RolloutStatus::Succeeded if left.is_empty() && with_dead_source.named().is_empty() => {
                OccurrenceOutcome::Complete
            }
            RolloutStatus::Succeeded => OccurrenceOutcome::Incomplete,
            RolloutStatus::Paused => OccurrenceOutcome::Paused,
            _ => OccurrenceOutcome::Stopped,
        };
        let ending = self.patch.and_then(|patch| patch.ended.as_ref());
        let reports = self.machines.iter().filter_map(|node| node.pending.as_deref());
        let groups: BTreeSet<_> = reports.flat_map(|pending| &pending.groups_with_updates).collect();
        let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        OccurrenceResult {
            machine_count: count(self.machines.len()),
            patched_count: count(patched.len()),
            has_more_packages: packages.len() > MAX_NAMED,
            packages: packages.into_iter().take(MAX_NAMED).collect(),
            left_count: count(left.len()),
            left: left.into_iter().take(MAX_LEFT).collect(),
            with_dead_source,
            with_security_updates: self.names_where(|node| self.has_security_update(node)),
            stopped_because: ending.filter(|_| outcome == OccurrenceOutcome::Stopped).map(|ending| ending.why.clone()),
            groups_to_upgrade: groups.into_iter().take(MAX_NAMED).cloned().collect(),
            ..OccurrenceResult::new(self.occurrence.clone(), outcome, self.state.now.wall_time)
        }
    }

    /// The schedule's new `left_counts`. A hold, a freeze or a closed window neither adds to a count nor ends it.
    pub fn to_left_counts(&self) -> Map<NodeId, u32> {
        let period = (self.occurrence.opens_at, self.occurrence.until);
        let mut open = OpenMachines::during(self.state, vec![period], self.state.freezes.values().collect());
        let mut counts = Map::default();
        for node in &self.machines {
            let Some(reason) = self.why_left(node) else { continue };
            let is_excused = reason == LeftReason::SelectedLater || node.hold.is_some() || !open.include(node);
            let count = times_left(self.schedule, node).saturating_add(u32::from(!is_excused));
            counts.put(node.id, Some(count).filter(|count| *count > 0));
        }
        counts
    }

    fn step_on(&self, node: &Node) -> Option<&'a Step> {
        self.patch?.steps.get(&node.id)
    }

    /// The report may be older than a step that has left nothing out.
    fn has_security_update(&self, node: &Node) -> bool {
        let done = self
            .step_on(node)
            .filter(|step| step.phase == Phase::Succeeded)
            .and_then(|step| step.machine().plan.as_ref());
        node.pending.as_ref().is_some_and(|pending| pending.has_security_update())
            && done.is_none_or(|plan| !plan.left_out.is_empty())
    }

    fn why_left(&self, node: &Node) -> Option<LeftReason> {
        match self.step_on(node) {
            Some(step) if step.phase == Phase::Succeeded => None,
            Some(step) if step.phase == Phase::Failed => Some(LeftReason::Failed),
            Some(step) => {
                let for_later = step.as_left().map(|left| LeftReason::LeftForLater(Box::new(left)));
                for_later.or(step.skipped.map(LeftReason::Skipped)).or(Some(LeftReason::Unfinished))
            }
            None if !self.schedule.may_patch(self.state, node) => Some(LeftReason::BeyondRights),
            None if self.patch.is_some() => Some(LeftReason::SelectedLater),
            None => {
                let mut patches =
                    self.state.open_tasks().filter(|task| task.is_active() && task.kind == JobKind::Patch);
                let other =
                    patches.find(|patch| patch.steps.get(&node.id).is_some_and(|step| !step.phase.is_settled()));
                let absence = self.state.absence_of(node, JobKind::Patch).map(LeftReason::Skipped);
                absence.or(other.map(|patch| LeftReason::InOtherPatch(patch.id)))
            }
        }
    }

    fn names_where(&self, holds: impl Fn(&Node) -> bool) -> NameList {
        let names: Vec<&NodeName> = self.machines.iter().filter(|node| holds(node)).map(|node| &node.name).collect();
        NameList::of(names.iter().copied(), names.len())
    }
}

/// How many occurrences in a row have left the machine, unless another patch has succeeded there since.
pub(crate) fn times_left(schedule: &Schedule, node: &Node) -> u32 {
    let last_run = schedule.results.iter().rfind(|result| result.outcome.has_run());
    let is_patched = node.last_patch().zip(last_run).is_some_and(|(patch, run)| patch.at > run.ended_at);
    schedule.left_counts.get(&node.id).copied().filter(|_| !is_patched).unwrap_or_default()
}

/// Whether receivers hear of a result. They hear once of what only stays pending. A miss or a halt is a concern instead.
pub(crate) fn is_news(schedule: &Schedule, result: &OccurrenceResult) -> bool {
    let last_run = schedule.results.iter().rfind(|earlier| earlier.outcome.has_run());
    let is_pending = !result.with_security_updates.named().is_empty() || !result.groups_to_upgrade.is_empty();
    let is_known = last_run.is_some_and(|run| {
        run.with_security_updates == result.with_security_updates && run.groups_to_upgrade == result.groups_to_upgrade
    });
    let has_trouble = result.outcome.has_run() && result.outcome != OccurrenceOutcome::Complete;
    has_trouble || result.patched_count > 0 || (is_pending && !is_known)
}
