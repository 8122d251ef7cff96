//! A task's step with the records that the rules read for it: its scope, its place in the queue, and its own gates.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, NodeId, NodeName, natural_key};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::disruption::{Scope, Stage};
use crate::model::state::{DeadlineKey, Group, Node, Phase, RolloutStatus, Service, SkipCause, State, Step};
use crate::model::task::{
    Duty, Job, JobKind, MachineKind, PatchPlan, PatchWait, Precedence, Readiness, RunJob, Task, TaskPlace,
};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::is_uncovered;
use crate::rules::cluster::quorum::may_reach_a_peers_key;
use crate::rules::schedule::occurrence_has_opened;
use crate::rules::schedule::staging::staging_is_well;
use crate::rules::work::needed_units::add_needing_groups;
use crate::rules::work::patch_terms::postponement;
use crate::rules::work::suspects::awaited_decision;
use crate::rules::work::turn_rules::TurnRule;

/// A task's step with everything that the gates read.
#[derive(Clone, Copy)]
pub(crate) struct TaskStep<'a> {
    pub state: &'a State,
    pub task: &'a Task,
    pub step: &'a Step,
    pub node: &'a Node,
}

impl<'a> TaskStep<'a> {
    /// The step of `node` in `task`, if the node is still registered.
    pub fn new(state: &'a State, task: &'a Task, node: NodeId) -> Option<Self> {
        Some(Self { state, task, step: task.steps.get(&node)?, node: state.nodes.get(&node)? })
    }

    /// The node's step in flight.
    pub fn in_flight(state: &'a State, node: NodeId) -> Option<Self> {
        Self::new(state, &state.tasks[&state.task_of(node)?], node)
    }

    /// How far the step may go, from its grant on. Without a turn, its phase says that.
    pub fn stage(&self) -> Option<Stage> {
        match self.step.phase {
            phase if !phase.holds_token() => None,
            _ if self.task.kind.takes_turns() => Some(self.state.disruptions.get(&self.node.id)?.stage),
            phase => Some(if phase.is_past_b() { Stage::Act } else { Stage::Ready }),
        }
    }

    /// What the step takes down.
    pub fn scope(&self) -> Scope {
        self.task.target.planned_scope(self.state, self.node, self.step.machine().plan.as_deref())
    }

    /// The services that run and go down, in groups that exist.
    fn disturbed(&self) -> impl Iterator<Item = (&'a Group, &'a Service)> + use<'a> {
        let scope = self.scope();
        self.state.groups_of(self.node).filter(move |(group, it)| it.release.is_some() && scope.contains(&group.name))
    }

    /// The services whose roles decide its place: those that go down, and those of groups that may need a further turn.
    fn ordered(&self) -> impl Iterator<Item = (&'a Group, &'a Service)> + use<'a> {
        let scope = self.scope();
        let late_groups = &self.task.machines.late_groups;
        self.state.groups_of(self.node).filter(move |(group, service)| {
            service.release.is_some() && (scope.contains(&group.name) || late_groups.contains(&group.name))
        })
    }

    /// Whether its present turn may end with a reboot or a restart that a primary must wait for.
    fn may_need_further_turn(&self) -> bool {
        self.task.machines.late_groups.iter().any(|group| self.node.services.contains_key(group))
            && self.state.disruptions.get(&self.node.id).is_none_or(|open| open.scope != Scope::Machine)
    }

    /// Whether its turn counts in the budget of every group on the machine. A command may stop anything, and any service
    /// may need a unit that a patch restarts.
    pub fn uses_every_budget(&self) -> bool {
        uses_every_budget(self.state, self.task.kind, self.step.machine().plan.as_deref())
    }

    /// Whether it uses the budget of a service that is unhealthy. Such a step goes first.
    pub fn is_repair(&self) -> bool {
        let is_broken = |(group, _): (&Group, &Service)| self.node.is_broken(&group.name, group.policy.on_warning);
        if self.uses_every_budget() {
            return self.state.groups_of(self.node).any(is_broken);
        }
        self.disturbed().any(is_broken)
    }

    fn duty(&self) -> Duty {
        let roles = || self.ordered().filter(|(group, _)| group.policy.primary_last).map(|(_, it)| it.primary);
        match (roles().any(|is_primary| is_primary), roles().all(|is_primary| is_primary)) {
            (false, _) => Duty::NoPrimary,
            (true, false) => Duty::Mixed,
            (true, true) => Duty::OnlyPrimaries,
        }
    }

    /// The sets within which the member's group orders its primaries, if it does and they are known.
    fn sets_in(&self, group: &'a Group) -> Option<&'a [String]> {
        let sets = group.layout.sets_of(self.node.id).filter(|_| group.policy.limits_sets())?;
        Some(sets.as_slice())
    }

    /// Why the task skips the step at once.
    pub fn inability(&self) -> Option<SkipCause> {
        let is_unknown_rollback = self.task.target.rollback().is_some() && !self.node.knows(Feature::PatchRollbacks);
        if is_unknown_rollback || self.node.ignores_packages_of(&self.task.target) {
            return Some(SkipCause::AgentTooOld);
        }
        let (Job::Run(RunJob { group: Some(group), .. }) | Job::RunNow(RunJob { group: Some(group), .. })) =
            &*self.task.target
        else {
            return self.state.inability_of(self.node);
        };
        self.state.inability_of(self.node).or((!self.node.services.contains_key(group)).then_some(SkipCause::Left))
    }

    /// Whether the cluster lacks a patch's plan for this try.
    pub fn wants_plan(&self) -> bool {
        self.task.kind == JobKind::Patch
            && self.step.phase == Phase::Queued
            && !self.step.machine().is_planned
            && self.postponement().is_none()
    }

    fn keeps_going(&self) -> bool {
        self.task.machines.terms.keeps_going
    }

    fn postponement(&self) -> Option<PatchWait> {
        postponement(self.state, self.task, self.step, self.node)
    }

    pub fn readiness(&self) -> Readiness {
        let node = self.node;
        let is_skipped = |cause| cause != SkipCause::Offline || !self.keeps_going();
        if self.state.absence_of(node, self.task.kind).is_some_and(is_skipped) {
            Readiness::Absent
        } else if node.session().is_some() && (self.wants_plan() || node.task_support.is_none()) {
            Readiness::Unplanned
        } else if node.session().is_none() || node.hold.is_some() || self.postponement().is_some() {
            Readiness::Stalled
        } else {
            Readiness::Ready
        }
    }

    /// The place that the step should have now.
    pub fn place(&self) -> Option<TaskPlace> {
        (self.step.phase == Phase::Queued && self.task.is_active()).then(|| self.place_if_queued())
    }

    fn place_if_queued(&self) -> TaskPlace {
        let (scope, readiness) = (self.scope(), self.readiness());
        let groups = self.state.groups_of(self.node).map(|(it, _)| (it.name.clone(), scope.contains(&it.name)));
        let needs_no_budget = self.keeps_going()
            && scope == Scope::Services(Vec::new())
            && !self.uses_every_budget()
            && self.ordered().next().is_none();
        let kind = MachineKind {
            is_routine: !self.is_repair(),
            is_untouched: !self.step.is_disturbed,
            duty: if needs_no_budget { Duty::NeedsNoBudget } else { self.duty() },
            groups: groups.collect(),
        };
        let is_coming = if self.keeps_going() {
            readiness != Readiness::Absent && self.node.session().is_some()
        } else {
            // A replica that is planned again after a retry is about to go.
            let tries_again = readiness == Readiness::Stalled && self.node.session().is_some();
            (readiness <= Readiness::Unplanned || tries_again) && self.node.hold.is_none()
        };
        let mut replicas = Vec::new();
        for (group, _) in self.ordered().filter(|(_, service)| is_coming && !service.primary) {
            let sets = self.sets_in(group).map_or_else(|| vec![String::new()], <[String]>::to_vec);
            replicas.extend(sets.into_iter().map(|set| (group.name.clone(), set)));
        }
        let name = self.precedence_prefix().unwrap_or_default() + &natural_key(self.node.name.as_str());
        TaskPlace { readiness, kind, name, node: self.node.id, replicas }
    }

    fn precedence_prefix(&self) -> Option<String> {
        if let Some(setback) = &self.step.machine().setback {
            return Some(Precedence::Last.prefix(setback.at.0));
        }
        if self.step.machine().repair.is_some() {
            return Some(Precedence::First.prefix(0));
        }
        let left = self.node.left_by_patch.as_ref().filter(|_| self.task.kind == JobKind::Patch)?;
        Some(Precedence::First.prefix(left.out_of_time_in?.0))
    }

    /// The task's own conditions for a commit point.
    pub fn may_go_on(&self) -> Result<(), WaitingOn> {
        task_moves(self.task)?;
        self.is_within_rights()?;
        let unapproved = unapproved_of(self.state, self.task, self.node.services.keys());
        if !unapproved.is_empty() {
            return Err(WaitingOn::ApprovalOfMachines { groups: unapproved.into_iter().collect() });
        }
        self.wait_by_terms().map_or(Ok(()), |wait| Err(WaitingOn::Patch(wait)))?;
        if self.task.queued_since.is_some() {
            occurrence_has_opened(self.state, self.task.id)?;
        }
        self.primaries_go_last()
    }

    /// The gates that `--keep-going` and `--until` add.
    fn wait_by_terms(&self) -> Option<PatchWait> {
        if self.task.is_out_of_time(self.state) {
            return Some(PatchWait::OutOfTime);
        }
        if !self.keeps_going() {
            return self.postponement();
        }
        let suspected = || awaited_decision(self.state, self.task, self.node);
        self.postponement()
            .or_else(|| suspected().map(|rollout| PatchWait::SuspectVersions { rollout }))
            .or_else(|| self.wait_for_staging())
            .or_else(|| self.earlier_fault())
    }

    /// A repair skips staging, a turn that has begun to install finishes, and a mere restart needs nothing from there.
    fn wait_for_staging(&self) -> Option<PatchWait> {
        let installs = self.step.machine().plan.as_ref().is_some_and(|plan| !plan.changes.is_empty());
        let is_bound = installs && !self.may_be_repair() && !self.step.is_changed_by_patch();
        staging_is_well(self.state, self.task.target.staged().filter(|_| is_bound)?).err()
    }

    /// Whether a fault that its machine has now keeps it from the turn. A retry may be the repair, and a drain may itself fail a check.
    pub fn looks_for_earlier_fault(&self) -> bool {
        let may_ask = !self.may_be_repair() && self.step.phase != Phase::Draining;
        self.keeps_going() && may_ask && self.node.session().is_some() && !is_planted(Planted::OldFaultIsDamage)
    }

    /// Whether this or an earlier patch has broken its machine.
    fn may_be_repair(&self) -> bool {
        self.step.failures > 0 || self.step.machine().repair.is_some()
    }

    /// A service that the turn would verify, and that is not healthy before it begins.
    fn earlier_fault(&self) -> Option<PatchWait> {
        if !self.looks_for_earlier_fault() {
            return None;
        }
        let unhealthy =
            self.disturbed().find(|(group, service)| !self.node.health_of(service).is_good(group.policy.on_warning));
        // The turn also verifies each other service that still counts as healthy.
        let doubtful = || self.state.groups_of(self.node).find(|(_, service)| service.missed_recheck.is_some());
        let (group, _) = unhealthy.or_else(doubtful)?;
        Some(PatchWait::UnhealthyBefore { node: self.node.name.clone(), group: group.name.clone() })
    }

    /// The task's own conditions for a grant.
    pub fn may_begin(&self) -> Result<(), WaitingOn> {
        // An older agent would leave the reload out.
        if self.task.target.reloads() && !self.node.knows(Feature::Reloads) {
            return Err(WaitingOn::AgentTooOld { node: self.node.name.clone() });
        }
        task_has_room(self.state, self.task)?;
        let node = self.node.name.clone();
        match self.readiness() {
            Readiness::Absent if self.node.out.is_some() => Err(WaitingOn::NodeOut { node }),
            Readiness::Absent if self.node.session().is_some() => Err(WaitingOn::AgentTooOld { node }),
            Readiness::Unplanned => Err(WaitingOn::Planning { nodes: NameList::of([&node], 1) }),
            // The gates of the node name the others.
            Readiness::Ready | Readiness::Stalled | Readiness::Absent => self.may_go_on(),
        }
    }

    /// INVARIANT I-56: a task disturbs no machine for which its starter lacks the rights, also if either has changed since.
    fn is_within_rights(&self) -> Result<(), WaitingOn> {
        let node = || self.node.name.clone();
        if let Some(group) = self.node.services.keys().find(|group| !self.task.limit.allow(group.as_str())) {
            return Err(WaitingOn::RightsMissing { node: node(), group: group.clone() });
        }
        let needs_admin = || self.state.needs_admin(self.node);
        if !self.task.machines.may_take_any && needs_admin() {
            return Err(WaitingOn::AdminMissing { node: node() });
        }
        let key = self.task.machines.starter_key;
        self.state.check_present_rights(key, self.task.kind, self.node, self.node.services.keys(), needs_admin)
    }

    /// A primary waits for the queued replicas of its own group, or of its own sets.
    fn primaries_go_last(&self) -> Result<(), WaitingOn> {
        let duty = self.duty();
        let mut queue = self.task.machines.queue.clone();
        if duty != Duty::NoPrimary && (self.keeps_going() || !self.task.machines.late_groups.is_empty()) {
            // A replica can still be left for later until it has passed commit point B.
            let may_be_left = |other: &Self| self.keeps_going() && !other.step.phase.is_past_b();
            let in_flight = self.task.steps_in_flight().filter_map(|step| Self::new(self.state, self.task, step.node));
            for other in in_flight.filter(|other| may_be_left(other) || other.may_need_further_turn()) {
                queue.put(&other.place_if_queued(), Some(()));
            }
        }
        let may_repair = !self.keeps_going() || self.may_be_repair();
        let primaries = self.ordered().filter(|(group, service)| group.policy.primary_last && service.primary);
        let mut before = BTreeSet::new();
        for (group, _) in primaries.filter(|_| !(may_repair && self.is_repair())) {
            let sets: Vec<Option<&str>> = match self.sets_in(group) {
                Some(sets) => sets.iter().map(String::as_str).chain([""]).map(Some).collect(),
                None => vec![None],
            };
            for lower in [Duty::NoPrimary, Duty::Mixed].into_iter().filter(|lower| *lower < duty) {
                let replicas = sets.iter().flat_map(|set| queue.replicas(&group.name, lower, *set));
                before.extend(replicas.filter(|id| *id != self.node.id).take(NameList::MAX_NAMED));
            }
        }
        if before.is_empty() { Ok(()) } else { Err(WaitingOn::PrimaryLast { before: names(self.state, before) }) }
    }
}

/// [`TaskStep::uses_every_budget`] for a turn with this plan.
pub(crate) fn uses_every_budget(state: &State, kind: JobKind, plan: Option<&PatchPlan>) -> bool {
    let restarts_anything = |plan: &PatchPlan| !(plan.groups.is_empty() && plan.restarted_units.is_empty());
    kind.takes_turns() && state.follows(kind.into(), TurnRule::UsesEveryBudget) && plan.is_none_or(restarts_anything)
}

impl Node {
    /// Whether its agent would install more than the job allows: the named packages, or those that staging has run.
    #[must_use]
    pub fn ignores_packages_of(&self, job: &Job) -> bool {
        (job.names_packages() && !self.knows(Feature::UrgentFixes))
            || (job.staged().is_some() && self.ignores_staging())
    }
}

impl Job {
    /// What a turn with this plan takes down on the node.
    #[must_use]
    pub fn planned_scope(&self, state: &State, node: &Node, plan: Option<&PatchPlan>) -> Scope {
        match (self, plan) {
            (Self::Patch(_), Some(plan)) if plan.reboot.is_empty() => {
                let mut groups = plan.groups.clone();
                add_needing_groups(state, node, &plan.restarted_units, &mut groups);
                Scope::Services(groups)
            }
            (job, _) => job.scope_on(state, node),
        }
    }

    /// What the job takes down on the node. A patch's plan can narrow that.
    fn scope_on(&self, state: &State, node: &Node) -> Scope {
        let run = match self {
            Self::Patch(_) | Self::Drain(_) => return Scope::Machine,
            Self::RunNow(_) => return Scope::Services(Vec::new()),
            Self::Run(run) => run,
        };
        let Some(group) = &run.group else { return Scope::Machine };
        let service = node.services.get(group).filter(|_| run.restarts);
        let dependents = service.into_iter().flat_map(|service| &service.facts.dependent_groups);
        let mut groups = [group].into_iter().chain(dependents).cloned().collect();
        if run.restarts {
            add_needing_groups(state, node, &[], &mut groups);
        }
        Scope::Services(groups)
    }
}

/// Whether the task's status lets steps begin.
pub(crate) fn task_moves(task: &Task) -> Result<(), WaitingOn> {
    match task.status {
        RolloutStatus::Running => Ok(()),
        RolloutStatus::AwaitingApproval if task.is_moving() && !is_planted(Planted::ApprovalHoldsAll) => Ok(()),
        RolloutStatus::AwaitingApproval => {
            Err(WaitingOn::ApprovalOfMachines { groups: task.awaited_groups.iter().cloned().collect() })
        }
        RolloutStatus::Paused => Err(WaitingOn::Paused { causes: task.pause_causes.iter().copied().collect() }),
        _ => Err(WaitingOn::Ended),
    }
}

/// Whether the task as a whole has room for another turn.
///
/// INVARIANT I-55: no machine of a patch goes down before every connected one has its packages. One that keeps
/// going waits only for a short time. The first goes alone.
pub(crate) fn task_has_room(state: &State, task: &Task) -> Result<(), WaitingOn> {
    task_moves(task)?;
    let awaits_downloads = !task.machines.terms.keeps_going
        || state.deadline(&DeadlineKey::Downloads(task.id)).is_some()
        || is_planted(Planted::DownloadsAwaited);
    let unplanned = task.machines.queue.with(Readiness::Unplanned).take_while(|_| !task.begun && awaits_downloads);
    let nodes = names(state, unplanned.map(|place| place.node));
    if !nodes.named().is_empty() && !is_planted(Planted::TaskUnprepared) {
        return Err(WaitingOn::Planning { nodes });
    }
    let max_parallel = task.machines.parallel;
    match task.in_flight.first() {
        Some((_, first)) if !task.machines.is_proven => Err(WaitingOn::FirstAlone { node: state.name_of(*first) }),
        _ if task.in_flight.len() >= max_parallel as usize => {
            Err(WaitingOn::StepsInFlight { nodes: names(state, task.in_flight.values().copied()), max_parallel })
        }
        _ => Ok(()),
    }
}

/// Those of `groups` that require an approval which the task lacks.
pub(crate) fn unapproved_of<'g>(
    state: &State,
    task: &Task,
    groups: impl IntoIterator<Item = &'g GroupName>,
) -> BTreeSet<GroupName> {
    let is_required = |name: &&GroupName| {
        let is_still_awaited = task.machines.terms.keeps_going && task.awaited_groups.contains(name);
        is_still_awaited || state.groups.get(name).is_some_and(|group| group.policy.approval_required)
    };
    groups.into_iter().filter(is_required).filter(|name| !task.approved_groups.contains(name)).cloned().collect()
}

fn names(state: &State, nodes: impl IntoIterator<Item = NodeId>) -> NameList {
    let names: Vec<NodeName> = nodes.into_iter().take(NameList::MAX_NAMED).map(|id| state.name_of(id)).collect();
    NameList::of(&names, names.len())
}

impl State {
    /// Whether the node hosts a peer, or has no service whose group could speak for it.
    #[must_use]
    pub fn needs_admin(&self, node: &Node) -> bool {
        let hosts_peer = self.peers.keys().any(|peer| self.hosts.contains_key(&(*peer, node.id)));
        hosts_peer || node.hosts_peer.is_some() || may_reach_a_peers_key(self, node) || is_uncovered(self, node)
    }

    /// Why the node can take part in no task.
    #[must_use]
    pub fn inability_of(&self, node: &Node) -> Option<SkipCause> {
        if !node.checks_past_hooks() || !self.has(Feature::Tasks) {
            return Some(SkipCause::AgentTooOld);
        }
        node.task_support.as_ref().is_some_and(|support| !support.is_managed).then_some(SkipCause::Unmanaged)
    }

    /// Why a task of this kind skips the node, unless that changes before its end.
    #[must_use]
    pub fn absence_of(&self, node: &Node, kind: JobKind) -> Option<SkipCause> {
        let obstacle = match kind {
            JobKind::Patch | JobKind::Run => node.out.is_some().then_some(SkipCause::Out),
            JobKind::Drain => (node.is_drained() && node.drain.is_none()).then_some(SkipCause::Out),
            JobKind::RunNow if !node.runs_commands_now() => Some(SkipCause::AgentTooOld),
            JobKind::RunNow => node.hold.is_some().then_some(SkipCause::Held),
        };
        self.inability_of(node).or(obstacle).or(node.is_departed().then_some(SkipCause::Offline))
    }
}
