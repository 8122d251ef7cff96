//! Takes stock of a schedule's machines at the end of an occurrence.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Feature, NodeId, NodeName, RolloutId, StableSort as _};

use crate::legacy;
use crate::model::answer::NameList;
use crate::model::map::Map;
use crate::model::schedule::{
    GroupOutcome, GroupPart, LeftMachine, LeftReason, MAX_RESULTS, MachineMark, MachineOutcome, Occurrence,
    OccurrenceOutcome, OccurrenceResult, Offer, Remainder, RemainderKind, Schedule,
};
use crate::model::state::{Node, Phase, RolloutStatus, SkipCause, State, Step};
use crate::model::task::{Job, JobKind, PatchedVersion, Task, summary_of};
use crate::rules::concerns::nights;
use crate::rules::occurrence::counts::{SecurityUpdates, security_updates_on};
use crate::rules::occurrence::groups::{halted_by, mark_of_member, members_taken_back};
use crate::rules::occurrence::remainders::{MachineFacts, sum_up};
use crate::rules::schedule::OpenMachines;
use crate::rules::schedule::scans::is_scanned;
use crate::rules::work::suspects::has_ended_turn_well;

/// BOUND: the packages and the groups in one result, and the machines with their reasons. The patch has all.
const MAX_NAMED: usize = 8;
const MAX_LEFT: usize = 32;

/// An occurrence whose machines were asked.
pub(crate) struct OccurrenceFacts<'a> {
    state: &'a State,
    schedule: &'a Schedule,
    occurrence: &'a Occurrence,
    /// `None` if no machine had work.
    patch: Option<&'a Task>,
    machines: Vec<&'a Node>,
    /// The machines on which something remains. Empty below feature level 10.
    remainders: Vec<(&'a Node, Vec<Remainder>)>,
}

impl<'a> OccurrenceFacts<'a> {
    pub fn of(state: &'a State, schedule: &'a Schedule, occurrence: &'a Occurrence) -> Self {
        let patch = occurrence.patch.and_then(|id| state.tasks.get(&id));
        let was_at_work =
            |node: &Node| patch.and_then(|it| it.steps.get(&node.id)).is_some_and(Step::is_changed_by_patch);
        let is_judged = |node: &Node| node.out.is_none() || is_scanned(state, node);
        let counts = |node: &&Node| (schedule.spec.selects(state, node) && is_judged(node)) || was_at_work(node);
        let machines = state.nodes_by_name(None).filter(counts).collect();
        let facts = Self { state, schedule, occurrence, patch, machines, remainders: Vec::new() };
        Self { remainders: facts.remainders_by_machine(), ..facts }
    }

    pub fn to_result(&self) -> OccurrenceResult {
        let taken_back = || self.patch.into_iter().flat_map(|patch| patch.machines.taken_back.values());
        let steps =
            || self.machines.iter().filter(|node| !self.is_taken_back(node)).filter_map(|node| self.step_on(node));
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
        let unscanned_where =
            |holds: &dyn Fn(&Node) -> bool| self.names_where(|node| !is_scanned(self.state, node) && holds(node));
        let with_dead_source = unscanned_where(&|node| self.has_dead_source(node));
        let remainders = sum_up(&self.remainders);
        let lacks_machines = self.machines.is_empty() && self.state.has(Feature::Remainders);
        let is_patched = left.is_empty()
            && with_dead_source.named().is_empty()
            && remainders.lacking_count + remainders.unknown_count + remainders.put_off_count == 0;
        let of_groups = || self.occurrence.groups.values().map(|part| part.outcome);
        let outcome = match self.patch.map_or(RolloutStatus::Succeeded, |patch| patch.status) {
            RolloutStatus::Succeeded if of_groups().any(|outcome| outcome == GroupOutcome::Paused) => {
                OccurrenceOutcome::Paused
            }
            RolloutStatus::Succeeded if of_groups().any(GroupOutcome::is_trouble) => OccurrenceOutcome::Incomplete,
            RolloutStatus::Succeeded if is_patched && !lacks_machines => OccurrenceOutcome::Complete,
            RolloutStatus::Succeeded => OccurrenceOutcome::Incomplete,
            RolloutStatus::Paused => OccurrenceOutcome::Paused,
            _ => OccurrenceOutcome::Stopped,
        };
        let ending = self.patch.and_then(|patch| patch.ended.as_ref());
        let reports = self.machines.iter().filter_map(|node| node.pending.as_deref());
        let mut groups: BTreeSet<_> = reports.flat_map(|pending| &pending.groups_with_updates).collect();
        groups.retain(|group| {
            !self.occurrence.groups.contains_key(group) && self.state.follower_upgrading(group).is_none()
        });
        let suspects: BTreeMap<_, _> = self.machines.iter().flat_map(|node| self.state.suspects_for(node)).collect();
        let waiting = suspects.into_iter().flat_map(|(origin, suspects)| {
            suspects.versions.iter().filter(move |version| self.may_wait_for(*origin, &version.name))
        });
        let by_upgrades = self.occurrence.groups.values().flat_map(|part| members_taken_back(self.state, part));
        let suspect_versions = waiting.cloned().collect();
        let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        OccurrenceResult {
            machine_count: count(self.machines.len()),
            patched_count: count(patched.count()),
            has_more_packages: packages.len() > MAX_NAMED,
            packages: packages.into_iter().take(MAX_NAMED).collect(),
            left_count: count(left.len()),
            left: left.into_iter().take(MAX_LEFT).collect(),
            with_dead_source,
            remainders,
            announces_guards: self.state.has(Feature::MachineGuards) && !self.schedule.knows_guards,
            rebooted: self.names_where(|node| self.has_rebooted(node)),
            taken_back: taken_back().cloned().chain(by_upgrades).take(MAX_LEFT).collect(),
            suspect_versions: summary_of(&suspect_versions),
            with_security_updates: unscanned_where(&|node| self.security_updates_on(node) == SecurityUpdates::Pending),
            without_scan: unscanned_where(&|node| self.security_updates_on(node) == SecurityUpdates::Unknown),
            stopped_because: ending.filter(|_| outcome == OccurrenceOutcome::Stopped).map(|ending| ending.why.clone()),
            untried_versions: self.installed_offers(|offer| offer.is_untried),
            waived_versions: self.installed_offers(|offer| offer.is_waived),
            halted_by: self.patch.and_then(|patch| halted_by(self.state, patch)),
            groups_to_upgrade: groups.into_iter().take(MAX_NAMED).cloned().collect(),
            ..OccurrenceResult::new(self.occurrence.clone(), outcome, self.state.now.wall_time)
        }
    }

    /// The first versions that a follower's patch has installed, and for whose offers this holds.
    fn installed_offers(&self, holds: impl Fn(&Offer) -> bool) -> String {
        let Some(patch) = self.patch.filter(|patch| patch.target.staged().is_some()) else { return String::new() };
        let received = self.machines.iter().filter(|node| !self.is_taken_back(node)).flat_map(|node| {
            let is_meant = |got: &PatchedVersion| {
                let offer = self.schedule.offer_on(node, &got.name, None);
                offer.is_some_and(|offer| offer.passed.as_ref() == Some(&got.version) && holds(offer))
            };
            let versions = self.step_on(node).into_iter().flat_map(|step| patch.versions_received_by(step));
            Vec::from_iter(versions.filter(is_meant))
        });
        summary_of(&received.collect())
    }

    /// False if the night's patch lacks this suspect package of an earlier one, and no machine's plan has left it out.
    fn may_wait_for(&self, origin: RolloutId, package: &str) -> bool {
        let patch = self.patch.filter(|patch| patch.id != origin && self.state.has(Feature::PatchRollbacks));
        let may_have_left_out = |step: &Step| {
            let plan = step.machine().plan.as_ref();
            plan.is_none_or(|plan| plan.more_left_out_count > 0 || plan.left_out.iter().any(|it| it.name == package))
        };
        let offers =
            |job: &Job| matches!(job, Job::Patch(job) if job.sets.values().any(|set| set.contains_key(package)));
        patch.is_none_or(|patch| offers(&patch.target) || patch.steps.values().any(may_have_left_out))
    }

    /// The schedule's new `left_counts`. A hold, a freeze or a closed window neither adds to a count nor ends it.
    pub fn to_left_counts(&self) -> Map<NodeId, u32> {
        let mut open = self.open_machines();
        let mut counts = Map::default();
        for node in &self.machines {
            let is_out = node.out.is_some() && is_scanned(self.state, node);
            let Some(reason) = self.why_left(node).filter(|_| !is_out) else { continue };
            let is_excused = reason == LeftReason::SelectedLater
                || self.is_taken_back(node)
                || node.hold.is_some()
                || !open.include(node);
            let count = self.schedule.times_left(self.state, node).saturating_add(u32::from(!is_excused));
            counts.put(node.id, Some(count).filter(|count| *count > 0));
        }
        counts
    }

    /// The schedule's new `marks`.
    pub fn to_marks(&self) -> Map<NodeId, Vec<MachineMark>> {
        let worst: BTreeMap<NodeId, RemainderKind> =
            self.remainders.iter().map(|(node, own)| (node.id, own[0].kind)).collect();
        let marks_of = |node: &Node| {
            let earlier = self.schedule.marks.get(&node.id).into_iter().flatten().copied();
            (
                node.id,
                [self.mark_of(node, worst.get(&node.id).copied())]
                    .into_iter()
                    .chain(earlier)
                    .take(MAX_RESULTS)
                    .collect(),
            )
        };
        self.schedule.machines_in(self.state).map(marks_of).collect()
    }

    /// `worst` is the kind of its worst remainder.
    fn mark_of(&self, node: &Node, worst: Option<RemainderKind>) -> MachineMark {
        let step = self.step_on(node);
        let has_gone_bad = self.patch.is_some_and(|patch| {
            let is_unwell = patch.machines.unwell.contains_key(&node.id);
            patch.status == RolloutStatus::Paused && (is_unwell || patch.machines.unit_problem_of(node.id).is_some())
        });
        let outcome = match self.why_left(node) {
            _ if has_gone_bad => MachineOutcome::Failed,
            Some(LeftReason::Failed) => MachineOutcome::Failed,
            Some(LeftReason::Skipped(SkipCause::TakenBack)) => MachineOutcome::TakenBack,
            Some(_) if node.out.is_some() => return MachineMark { outcome: MachineOutcome::Out, rollout: None },
            Some(_) => MachineOutcome::Left,
            None if worst == Some(RemainderKind::SecurityUpdates) => MachineOutcome::Lacking,
            None if worst == Some(RemainderKind::Unknown) || self.has_dead_source(node) => MachineOutcome::Unknown,
            None if worst == Some(RemainderKind::PutOff) => MachineOutcome::Left,
            None if step.is_some_and(|step| !step.machine().is_unchanged) => MachineOutcome::Changed,
            None => MachineOutcome::Unchanged,
        };
        let of_patch = MachineMark { outcome, rollout: step.and(self.occurrence.patch) };
        let of_groups = self.parts_on(node).map(|part| mark_of_member(self.state, part, node).0);
        of_groups.fold(of_patch, |worst, mark| if mark.outcome.rank() < worst.outcome.rank() { mark } else { worst })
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

    fn is_taken_back(&self, node: &Node) -> bool {
        self.patch.is_some_and(|patch| patch.machines.taken_back.contains_key(&node.id) && !patch.has_broken(node.id))
    }

    fn step_on(&self, node: &Node) -> Option<&'a Step> {
        self.patch?.steps.get(&node.id)
    }

    /// That of a machine without a scan.
    fn security_updates_on(&self, node: &Node) -> SecurityUpdates {
        security_updates_on(self.state, self.schedule, self.occurrence, node, self.step_on(node))
    }

    fn remainders_by_machine(&self) -> Vec<(&'a Node, Vec<Remainder>)> {
        let Self { state, schedule, occurrence, .. } = *self;
        let mut open = self.open_machines();
        let machines = self.machines.iter().filter(|_| state.has(Feature::Remainders));
        let with_remainders = machines.map(|node| {
            let step = self.step_on(node).map(Step::machine);
            let of_part = |part: &'a GroupPart| Some((&part.group, mark_of_member(state, part, node).1?));
            let is_idle = occurrence.idle_machines.as_ref().is_some_and(|idle| idle.contains_key(&node.id));
            let facts = MachineFacts {
                state,
                schedule,
                occurrence,
                node,
                plan: step.and_then(|step| step.plan.as_deref()),
                left_by_patch: self.why_left(node),
                left_by_upgrades: self.parts_on(node).filter_map(of_part).collect(),
                has_refreshed: is_idle || step.is_some_and(|step| step.plan.is_some() || !step.was_unplanned),
                was_closed: !open.include(node),
                earlier: schedule.remainders_of(node.id),
            };
            (*node, facts.remainders(is_scanned(state, node)))
        });
        with_remainders.filter(|(_, remainders)| !remainders.is_empty()).collect()
    }

    /// The schedule's new `remainders`.
    pub fn to_remainders(&self) -> Map<NodeId, Vec<Remainder>> {
        self.remainders.iter().map(|(node, remainders)| (node.id, remainders.clone())).collect()
    }

    fn open_machines(&self) -> OpenMachines<'a> {
        let period = (self.occurrence.opens_at, self.occurrence.until);
        OpenMachines::during(self.state, vec![period], self.state.freezes.values().collect())
    }

    fn has_rebooted(&self, node: &Node) -> bool {
        let upgrades = self.parts_on(node).filter_map(|part| self.state.step_in(part.rollout?, node.id));
        self.state.has(Feature::Remainders)
            && self.step_on(node).into_iter().chain(upgrades).any(|step| step.reboots > 0)
    }

    fn why_left(&self, node: &Node) -> Option<LeftReason> {
        match self.step_on(node) {
            Some(_) if self.is_taken_back(node) => Some(LeftReason::Skipped(SkipCause::TakenBack)),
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

/// Whether receivers hear of a result. They hear once of what remains. A miss or a halt is a concern instead.
pub(crate) fn is_news(state: &State, schedule: &Schedule, result: &OccurrenceResult) -> bool {
    let last_run = schedule.last_run();
    let is_pending = !result.with_security_updates.named().is_empty()
        || !result.without_scan.named().is_empty()
        || !result.groups_to_upgrade.is_empty();
    let is_known = last_run.is_some_and(|run| {
        run.with_security_updates == result.with_security_updates
            && run.without_scan == result.without_scan
            && run.groups_to_upgrade == result.groups_to_upgrade
    });
    let has_trouble = if state.has(Feature::Remainders) {
        result.outcome.has_run() && has_new_trouble(schedule, result)
    } else {
        legacy::has_trouble(result)
    };
    let has_upgrade = result.groups.iter().any(|part| part.rollout.is_some());
    has_trouble
        || has_upgrade
        || !result.taken_back.is_empty()
        || result.announces_guards
        || result.patched_count > 0
        || (is_pending && !is_known)
}

fn has_new_trouble(schedule: &Schedule, result: &OccurrenceResult) -> bool {
    let last_run = schedule.last_run();
    // What the counts of older agents show was told when it appeared.
    let is_stuck = result.remainders.needing_person_count > 0
        || result.groups.iter().any(|part| nights::is_stuck(schedule, result, part));
    let is_known = |part: &GroupPart| {
        let mut earlier = last_run.iter().flat_map(|run| &run.groups);
        earlier.any(|earlier| earlier.group == part.group && earlier.outcome == part.outcome)
    };
    matches!(result.outcome, OccurrenceOutcome::Paused | OccurrenceOutcome::Stopped)
        || result.remainders.news().next().is_some()
        || (is_stuck && last_run.is_none_or(|run| !run.needs_person))
        || result.groups.iter().any(|part| part.outcome.is_trouble() && !is_known(part))
        || (result.machine_count == 0 && last_run.is_none_or(|run| run.machine_count > 0))
        || (!result.with_dead_source.named().is_empty()
            && last_run.is_none_or(|run| run.with_dead_source != result.with_dead_source))
}
