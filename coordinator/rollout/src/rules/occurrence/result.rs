//! Takes stock of a schedule's machines at the end of an occurrence.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{NodeId, NodeName, StableSort as _};

use crate::model::answer::NameList;
use crate::model::map::Map;
use crate::model::schedule::{
    GroupOutcome, GroupPart, LeftMachine, LeftReason, MAX_RESULTS, MachineMark, MachineOutcome, Occurrence,
    OccurrenceOutcome, OccurrenceResult, Schedule,
};
use crate::model::state::{Node, Phase, RolloutStatus, State, Step};
use crate::model::task::{JobKind, Task, summary_of};
use crate::rules::occurrence::groups::{halted_by, mark_of_member};
use crate::rules::schedule::OpenMachines;
use crate::rules::work::suspects::has_ended_turn_well;

/// BOUND: the packages and the groups in one result, and the machines with their reasons. The patch has all.
const MAX_NAMED: usize = 8;
const MAX_LEFT: usize = 32;

/// What a result says about the security updates that remain on a machine.
#[derive(PartialEq, Eq)]
enum SecurityUpdates {
    NotReported,
    Pending,
    Unknown,
}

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
        let steps = || self.machines.iter().filter_map(|node| self.step_on(node));
        let patched = steps().filter(|step| step.phase == Phase::Succeeded && !step.machine().is_unchanged);
        let installed = steps()
            .filter(|step| has_ended_turn_well(step))
            .filter_map(|step| Some(self.patch?.packages_installed_by(step)));
        let packages: BTreeSet<String> = installed.flatten().collect();
        let left = self
            .machines
            .iter()
            .filter_map(|node| Some(LeftMachine { reason: self.why_unfinished(node)?, node: node.name.clone() }));
        let mut left: Vec<LeftMachine> = left.collect();
        left.stable_sort_by_key(|machine| machine.reason != LeftReason::Failed);
        let with_dead_source = self.names_where(|node| self.has_dead_source(node));
        let of_groups = || self.occurrence.groups.values().map(|part| part.outcome);
        let outcome = match self.patch.map_or(RolloutStatus::Succeeded, |patch| patch.status) {
            RolloutStatus::Succeeded if of_groups().any(|outcome| outcome == GroupOutcome::Paused) => {
                OccurrenceOutcome::Paused
            }
            RolloutStatus::Succeeded if of_groups().any(GroupOutcome::is_trouble) => OccurrenceOutcome::Incomplete,
            RolloutStatus::Succeeded if left.is_empty() && with_dead_source.named().is_empty() => {
                OccurrenceOutcome::Complete
            }
            RolloutStatus::Succeeded => OccurrenceOutcome::Incomplete,
            RolloutStatus::Paused => OccurrenceOutcome::Paused,
            _ => OccurrenceOutcome::Stopped,
        };
        let ending = self.patch.and_then(|patch| patch.ended.as_ref());
        let reports = self.machines.iter().filter_map(|node| node.pending.as_deref());
        let mut groups: BTreeSet<_> = reports.flat_map(|pending| &pending.groups_with_updates).collect();
        groups.retain(|group| !self.occurrence.groups.contains_key(group));
        let suspects: BTreeMap<_, _> = self.machines.iter().flat_map(|node| self.state.suspects_for(node)).collect();
        let suspect_versions = suspects.into_values().flat_map(|suspects| suspects.versions.iter().cloned()).collect();
        let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        OccurrenceResult {
            machine_count: count(self.machines.len()),
            patched_count: count(patched.count()),
            has_more_packages: packages.len() > MAX_NAMED,
            packages: packages.into_iter().take(MAX_NAMED).collect(),
            left_count: count(left.len()),
            left: left.into_iter().take(MAX_LEFT).collect(),
            with_dead_source,
            suspect_versions: summary_of(&suspect_versions),
            with_security_updates: self.names_where(|node| self.security_updates_on(node) == SecurityUpdates::Pending),
            without_scan: self.names_where(|node| self.security_updates_on(node) == SecurityUpdates::Unknown),
            stopped_because: ending.filter(|_| outcome == OccurrenceOutcome::Stopped).map(|ending| ending.why.clone()),
            halted_by: self.patch.and_then(|patch| halted_by(self.state, patch)),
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

    /// The schedule's new `marks`.
    pub fn to_marks(&self) -> Map<NodeId, Vec<MachineMark>> {
        let marks_of = |node: &Node| {
            let earlier = self.schedule.marks.get(&node.id).into_iter().flatten().copied();
            (node.id, [self.mark_of(node)].into_iter().chain(earlier).take(MAX_RESULTS).collect())
        };
        self.schedule.machines_in(self.state).map(marks_of).collect()
    }

    fn mark_of(&self, node: &Node) -> MachineMark {
        let step = self.step_on(node);
        let has_gone_bad = self.patch.is_some_and(|patch| {
            let is_unwell = patch.machines.unwell.contains_key(&node.id);
            patch.status == RolloutStatus::Paused && (is_unwell || patch.machines.unit_problem_of(node.id).is_some())
        });
        let outcome = match self.why_left(node) {
            _ if has_gone_bad => MachineOutcome::Failed,
            Some(LeftReason::Failed) => MachineOutcome::Failed,
            Some(_) if node.out.is_some() => return MachineMark { outcome: MachineOutcome::Out, rollout: None },
            Some(_) => MachineOutcome::Left,
            None if self.has_dead_source(node) => MachineOutcome::Unknown,
            None if step.is_some_and(|step| !step.machine().is_unchanged) => MachineOutcome::Changed,
            None => MachineOutcome::Unchanged,
        };
        let of_patch = MachineMark { outcome, rollout: step.and(self.occurrence.patch) };
        let of_groups = self.parts_on(node).map(|part| mark_of_member(self.state, part, node).0);
        of_groups.fold(of_patch, |worst, mark| if mark.outcome < worst.outcome { mark } else { worst })
    }

    fn parts_on(&self, node: &Node) -> impl Iterator<Item = &'a GroupPart> {
        node.services.keys().filter_map(|group| self.occurrence.groups.get(group))
    }

    fn has_dead_source(&self, node: &Node) -> bool {
        let plan = self.step_on(node).and_then(|step| step.machine().plan.as_ref());
        plan.is_some_and(|plan| !plan.dead_sources.is_empty())
    }

    /// A failure, or else the first reason of the patch and the upgrades.
    fn why_unfinished(&self, node: &Node) -> Option<LeftReason> {
        let of_groups = self.parts_on(node).filter_map(|part| mark_of_member(self.state, part, node).1);
        self.why_left(node).into_iter().chain(of_groups).min_by_key(|reason| *reason != LeftReason::Failed)
    }

    fn step_on(&self, node: &Node) -> Option<&'a Step> {
        self.patch?.steps.get(&node.id)
    }

    /// The report may be older than a step that has left out nothing, or only what an upgrade has installed.
    fn security_updates_on(&self, node: &Node) -> SecurityUpdates {
        let is_upgraded = |group: &str| {
            self.parts_on(node).any(|part| {
                let is_changed = mark_of_member(self.state, part, node).0.outcome == MachineOutcome::Changed;
                let has_newest = part.verdict.why.is_empty()
                    && self.state.groups.get(&part.group).is_some_and(|group| group.policy.upgrade_from.is_empty());
                part.group.as_str() == group && is_changed && has_newest
            })
        };
        let done = self
            .step_on(node)
            .filter(|step| step.phase == Phase::Succeeded)
            .and_then(|step| step.machine().plan.as_ref());
        let has_got_all = done.is_some_and(|plan| {
            plan.more_left_out_count == 0 && plan.left_out.iter().all(|update| is_upgraded(&update.detail))
        });
        let pending = match &node.pending {
            Some(pending) if !has_got_all => pending,
            None if done.is_some() && !has_got_all => return SecurityUpdates::Unknown,
            _ => return SecurityUpdates::NotReported,
        };
        let predates_upgrades = !pending.groups_with_updates.is_empty()
            && pending.groups_with_updates.iter().all(|group| is_upgraded(group.as_str()));
        let may_leave_out =
            || !self.schedule.spec.patch.rules.excluded.is_empty() || self.state.suspects_for(node).next().is_some();
        if !pending.problem.is_empty() {
            SecurityUpdates::Unknown
        } else if !pending.has_security_update() {
            SecurityUpdates::NotReported
        } else if self.patch.is_some() || pending.blocked_count > 0 || !predates_upgrades {
            SecurityUpdates::Pending
        } else if may_leave_out() {
            SecurityUpdates::Unknown
        } else {
            SecurityUpdates::NotReported
        }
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
            None if !self.occurrence.has_asked_machines() => Some(LeftReason::PatchNotStarted),
            None => {
                let mut patches =
                    self.state.open_tasks().filter(|task| task.is_active() && task.kind == JobKind::Patch);
                let other =
                    patches.find(|patch| patch.steps.get(&node.id).is_some_and(|step| !step.phase.is_settled()));
                let absence = self.state.absence_of(node, JobKind::Patch).map(LeftReason::Skipped);
                if self.occurrence.idle_machines.as_ref().is_some_and(|idle| idle.contains_key(&node.id)) {
                    other.map(|patch| LeftReason::InOtherPatch(patch.id))
                } else {
                    absence.or(Some(LeftReason::SelectedLater))
                }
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
    let is_pending = !result.with_security_updates.named().is_empty()
        || !result.without_scan.named().is_empty()
        || !result.groups_to_upgrade.is_empty();
    let is_known = last_run.is_some_and(|run| {
        run.with_security_updates == result.with_security_updates
            && run.without_scan == result.without_scan
            && run.groups_to_upgrade == result.groups_to_upgrade
    });
    let has_trouble = result.outcome.has_run() && result.outcome != OccurrenceOutcome::Complete;
    let has_upgrade = result.groups.iter().any(|part| part.rollout.is_some());
    has_trouble || has_upgrade || result.patched_count > 0 || (is_pending && !is_known)
}
