//! The gates: the checks that must pass before a node may go down.
//!
//! `apply` enforces them, `plan` chooses with them and `explain` reports their reasons, so the three always agree.
//! Gates read indexes and never scan all members.

use rollcall_ident::{GroupName, NodeId, NodeName};

use crate::model::answer::{InnerWait, NameList, WaitingOn};
use crate::model::disruption::Stage;
use crate::model::map::Map;
use crate::model::policy::{Closed, Mode};
use crate::model::state::{DeadlineKey, Group, Node, Phase, Rollout, RolloutStatus, State, Way, member_count};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::{self, Member, is_uncovered};
use crate::rules::cluster::level::knows_kind;
use crate::rules::cluster::quorum;
use crate::rules::gates::hooks::services_have_hooks;
use crate::rules::gates::lanes::obstacle;
use crate::rules::gates::node_gates::{
    can_be_drained, has_no_other_work, has_reported_since_restore, is_idle, is_not_drained, is_not_held, is_present,
    is_reachable,
};
use crate::rules::gates::primary_last::primaries_go_last;
use crate::rules::gates::task_step::{TaskStep, task_has_room};
use crate::rules::gates::turn_queue::{Prospect, has_no_earlier};
use crate::rules::gates::waiter::Waiter;
use crate::rules::gates::{alerts, fetched, finalization, package_plans, same_package};
use crate::rules::releases::downgrade;
use crate::rules::schedule::upgrade_terms;
use crate::rules::work::aftermath::no_member_soaks_again;
use crate::rules::work::candidate::Candidate;
use crate::rules::work::turn_rules::TurnRule;

/// Where a disruption asks for admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Point {
    Grant,
    /// The grant, as it would be answered if the running turns had ended well.
    AfterRunningTurns,
    /// Commit point A or B. It repeats the checks whose result can change after the grant.
    Commit,
    /// A step past B needs a reboot that it had not announced. Only the other services have a say.
    Widening,
}

impl Waiter<'_> {
    /// Whether its node may go down for it.
    ///
    /// INVARIANT I-24: every group in the scope must be open and have room in its budget. Nothing waits for admission
    /// while it holds a grant, so two groups can't deadlock.
    pub fn admit(&self, point: Point) -> Result<(), WaitingOn> {
        meets_conditions(self, point)?;
        if point == Point::Grant { has_no_earlier(self, prospect_of) } else { Ok(()) }
    }
}

fn prospect_of(waiter: &Waiter<'_>) -> Prospect {
    let state = waiter.state();
    let blockers = match meets_conditions(waiter, Point::Grant) {
        Ok(()) => Vec::new(),
        Err(_) if meets_conditions(waiter, Point::AfterRunningTurns).is_err() => {
            return Prospect::Blocked;
        }
        Err(WaitingOn::MachineNeeded { on, .. }) => on.nodes(),
        Err(on) => on.nodes(),
    };
    let blockers = blockers.iter().filter_map(|name| state.node_names.get(name).copied());
    Prospect::After(blockers.filter(|id| state.has_running_turn(*id)).collect())
}

/// Whether a disruption may pass commit point A or B.
///
/// A service that has become the primary since its `drain` would stop without a handover. Its turn is given back, and
/// the next one drains it again.
pub(crate) fn may_commit(waiter: &Waiter<'_>) -> bool {
    let (state, node) = (waiter.state(), waiter.node());
    let waives_handover = waiter.skips_drain() && state.follows(waiter.kind(), TurnRule::SkipWaivesHandover);
    has_granted_scope(waiter)
        && (waives_handover || !is_drain_outdated(state, node))
        && waiter.admit(Point::Commit).is_ok()
}

/// Whether the other services may pass a commit point for a step's unannounced reboot.
pub(crate) fn may_commit_to_widening(step: &Candidate<'_>) -> bool {
    step.step.turn.is_none() && !is_drain_outdated(step.state, step.node) && step.admit(Point::Widening).is_ok()
}

/// A reboot, a dependent or a plan may have changed a step's scope since the grant. Its new services were not asked.
/// The scope of a task changes only with its agent's acceptance, which has its own check.
fn has_granted_scope(waiter: &Waiter<'_>) -> bool {
    let Waiter::Step(step) = waiter else { return true };
    step.node.services.len() == 1 || waiter.granted_scope() == step.state.disruptions[&step.node.id].scope
}

/// Whether one of the node's services has become the primary since its `drain`, and still is.
fn is_drain_outdated(state: &State, node: &Node) -> bool {
    let is_primary = |group: &GroupName| node.services.get(group).is_some_and(|service| service.primary);
    state.disruptions.get(&node.id).is_some_and(|open| open.promoted.difference(&open.timed_out).any(is_primary))
}

/// Every gate except the queue. FORMAT: `apply` stores the first refusal, so the order is fixed within a feature level.
fn meets_conditions(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    if point == Point::Commit && is_planted(Planted::NoCommitPoint) {
        return Ok(());
    }
    owner_allows(waiter, point)?;
    if let Some(id) = waiter.rollout().filter(|_| point != Point::Widening) {
        no_member_soaks_again(waiter.state(), id)?;
    }
    node_is_free(waiter, point)?;
    own_budget_has_room(waiter, point)?;
    groups_can_spare_machine(waiter, point)?;
    same_package::others_are_up(waiter, |id| point == Point::AfterRunningTurns && waiter.state().has_running_turn(id))?;
    alerts_allow(waiter, point)?;
    // The quorum has counted the machine as down since the grant.
    if point == Point::Widening { Ok(()) } else { quorum::survives_without(waiter.state(), waiter.node()) }
}

/// The conditions of the rollout or the task. A lock has none.
fn owner_allows(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    match (waiter, point) {
        (Waiter::Step(step), Point::Widening) if step.takes_another_primary() => primaries_go_last(step),
        (Waiter::Step(_) | Waiter::Task(_), Point::Widening) | (Waiter::Lock(..), _) => Ok(()),
        (Waiter::Step(step), _) => rollout_allows(step, point),
        (Waiter::Task(step), Point::Grant | Point::AfterRunningTurns) => step.may_begin(),
        (Waiter::Task(step), Point::Commit) => step.may_go_on(),
    }
}

/// The node is connected, is not held or drained, has no other work, and its services can be drained.
fn node_is_free(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    let (state, node) = (waiter.state(), waiter.node());
    match (waiter, point) {
        // `rollout_allows` asks these between its own gates.
        (Waiter::Step(_), _) => {}
        (_, Point::AfterRunningTurns) if state.has_running_turn(node.id) => is_present(node).and(is_not_held(node))?,
        (_, Point::Grant | Point::AfterRunningTurns) => {
            is_present(node).and(has_no_other_work(state, node)).and(is_not_held(node))?;
            can_be_drained(waiter)?;
        }
        (_, Point::Commit | Point::Widening) => is_not_held(node)?,
    }
    if point == Point::Grant {
        has_reported_since_restore(state, node)?;
    }
    is_not_drained(waiter).and_then(|()| services_have_hooks(waiter))
}

/// The budget of a step's own group, or that of the nodes without a group.
fn own_budget_has_room(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    let (state, node) = (waiter.state(), waiter.node());
    match waiter {
        Waiter::Step(_) if point == Point::Widening => Ok(()),
        Waiter::Step(step) => has_room(waiter, step.group, point),
        Waiter::Task(_) | Waiter::Lock(..) if is_uncovered(state, node) => {
            is_open(state.openness_of_uncovered().closed)?;
            let limit = if let Waiter::Task(step) = waiter { step.task.target.ungrouped_parallel() } else { 1 };
            budget::uncovered_nodes_take_turns(state, node, limit, &|_| true)
        }
        Waiter::Task(_) | Waiter::Lock(..) => Ok(()),
    }
}

fn groups_can_spare_machine(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    if let Waiter::Step(step) = waiter {
        is_within_limit(step)?;
    }
    waiter.state().groups_of(waiter.node()).try_for_each(|(group, _)| {
        group_can_spare_machine(waiter, group, point).map_err(|on| WaitingOn::MachineNeeded {
            node: waiter.node().name.clone(),
            group: group.name.clone(),
            on: InnerWait(Box::new(on)),
        })
    })
}

fn group_can_spare_machine(waiter: &Waiter<'_>, group: &Group, point: Point) -> Result<(), WaitingOn> {
    let open = || is_open(waiter.state().openness_of(group).closed.filter(|closed| !passes(waiter, closed)));
    let room = || has_room(waiter, group, point);
    match waiter {
        Waiter::Step(step) if step.group.name == group.name => Ok(()),
        Waiter::Step(step) if step.scope().contains(&group.name) => open().and_then(|()| room()),
        Waiter::Step(step) if point != Point::Widening && package_plans::may_break(step, group) => room(),
        Waiter::Step(_) => Ok(()),
        // A job as root can harm any service, so a closed group stops it too.
        Waiter::Task(step) if !waiter.uses_budget_of(&group.name) && !package_plans::patch_may_break(step, group) => {
            open()
        }
        Waiter::Task(_) | Waiter::Lock(..) => open().and_then(|()| room()),
    }
}

/// An automatic rollback finishes what a turn within the window has begun. A freeze stops it like any other work.
fn passes(waiter: &Waiter<'_>, closed: &Closed) -> bool {
    matches!((waiter, closed), (Waiter::Task(step), Closed::OutsideWindow { .. }) if step.task.target.is_automatic_rollback())
}

fn has_room(waiter: &Waiter<'_>, group: &Group, point: Point) -> Result<(), WaitingOn> {
    let member = Member::new(waiter.state(), group, waiter.node());
    budget::check_member(&match point {
        Point::AfterRunningTurns => member.after_running_turns(),
        Point::Widening => member.without_repair(),
        Point::Grant | Point::Commit => member,
    })
}

fn alerts_allow(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    let stage = || waiter.state().disruptions.get(&waiter.node().id).map(|open| open.stage);
    match point {
        Point::Grant | Point::AfterRunningTurns => alerts::allow_grant(waiter),
        // The drain itself may fire an alert, so commit point B does not ask.
        Point::Commit if stage() == Some(Stage::Ready) => alerts::allow_drain(waiter),
        Point::Widening if stage().is_some_and(|stage| stage != Stage::Drain) => alerts::allow_widening(waiter),
        Point::Commit | Point::Widening => Ok(()),
    }
}

impl Candidate<'_> {
    /// [`Waiter::admit`] for this step.
    pub fn admit(&self, point: Point) -> Result<(), WaitingOn> {
        Waiter::Step(*self).admit(point)
    }
}

impl TaskStep<'_> {
    /// [`Waiter::admit`] for a task's step.
    pub fn admit(&self, point: Point) -> Result<(), WaitingOn> {
        if self.task.kind.takes_turns() { Waiter::Task(*self).admit(point) } else { admit_without_turn(self, point) }
    }
}

/// The gates of `run --now`: its task's rights and approvals, the node's presence, holds and freezes.
fn admit_without_turn(step: &TaskStep<'_>, point: Point) -> Result<(), WaitingOn> {
    let TaskStep { state, node, .. } = *step;
    if point == Point::Commit {
        step.may_go_on()?;
    } else {
        task_has_room(state, step.task)?;
    }
    is_not_held(node).and(is_present(node))?;
    if point != Point::Commit {
        step.may_begin()?;
    }
    let of_groups = state.groups_of(node).map(|(group, _)| state.openness_of(group));
    let mut closures = of_groups.chain([state.openness_of_uncovered()]).filter_map(|openness| openness.closed);
    is_open(closures.find(|closed| matches!(closed, Closed::Frozen { .. })))
}

/// The gates of a swap of hooks: its rollout's status, freezes, holds and drains. A swap takes no turn and disturbs nothing,
/// so it needs no window and no budget.
pub(crate) fn admit_swap(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, group, rollout, node, .. } = *candidate;
    if is_planted(Planted::SwapsUngated) {
        return Ok(());
    }
    rollout_moves(state, rollout)?;
    is_not_frozen(group)?;
    is_not_held(node)?;
    // The hooks that have drained a service must also undrain it.
    if node.drain.is_some() { Err(WaitingOn::NodeOut { node: node.name.clone() }) } else { Ok(()) }
}

pub(crate) fn is_not_frozen(group: &Group) -> Result<(), WaitingOn> {
    is_open(group.closed.as_ref().filter(|closed| matches!(closed, Closed::Frozen { .. })).cloned())
}

/// The rollout's own conditions: its status, its order and its pace.
fn rollout_allows(candidate: &Candidate<'_>, point: Point) -> Result<(), WaitingOn> {
    rollout_moves(candidate.state, candidate.rollout)?;
    is_open(candidate.group.closed.clone())?;
    downgrade::allows(candidate)?;
    finalization::allows(candidate)?;
    if matches!(point, Point::Grant | Point::AfterRunningTurns) {
        needs_a_turn(candidate)?;
        candidate.can_be_drained()?;
        is_its_turn(candidate)?;
        is_reachable(candidate)?;
        agent_knows_step(candidate)?;
        if point == Point::Grant || !candidate.state.has_running_turn(candidate.node.id) {
            is_idle(candidate)?;
        }
        fetched::allows(candidate)?;
        all_reboots_are_within_limit(candidate)?;
        package_plans::all_are_within_limit(candidate.state, candidate.rollout)?;
        batch_admits(candidate)?;
        is_within_parallel(candidate)?;
        first_goes_alone(candidate)?;
    }
    upgrade_terms::allows(candidate)?;
    package_plans::moves_keep_to_hops(candidate)?;
    package_plans::moves_are_approved(candidate)?;
    primaries_go_last(candidate)
}

/// Whether the rollout as a whole lets steps begin.
pub(crate) fn rollout_moves(state: &State, rollout: &Rollout) -> Result<(), WaitingOn> {
    match rollout.status {
        RolloutStatus::Running
            if !rollout.kind.is_restart() && state.quarantined(&rollout.group, &rollout.target).is_some() =>
        {
            Err(WaitingOn::Quarantined { release: rollout.target.clone() })
        }
        RolloutStatus::Running | RolloutStatus::RollingBack => Ok(()),
        RolloutStatus::AwaitingApproval if rollout.awaits_own_approval() => Err(WaitingOn::Approval),
        RolloutStatus::AwaitingApproval => {
            Err(WaitingOn::ApprovalFor { groups: rollout.awaited_groups.iter().cloned().collect() })
        }
        RolloutStatus::AwaitingPromotion => Err(WaitingOn::Promotion { batch: rollout.batch.number }),
        RolloutStatus::Paused => Err(WaitingOn::Paused { causes: rollout.pause_causes.iter().copied().collect() }),
        RolloutStatus::Succeeded
        | RolloutStatus::Stopped
        | RolloutStatus::RolledBack
        | RolloutStatus::Superseded
        | RolloutStatus::Denied => Err(WaitingOn::Ended),
    }
}

fn is_open(closed: Option<Closed>) -> Result<(), WaitingOn> {
    match closed {
        None => Ok(()),
        Some(Closed::OutsideWindow { opens_at }) => Err(WaitingOn::OutsideWindow { opens_at }),
        Some(Closed::Frozen { freeze, until, reason }) => Err(WaitingOn::Frozen { freeze, until, reason }),
    }
}

fn is_its_turn(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let first = candidate.rollout.next_in_turn().map(|(_, node)| node);
    match first.filter(|first| **first != candidate.node.id).and_then(|first| candidate.name_of(first)) {
        Some(_) if candidate.is_set_aside() => is_reachable(candidate),
        Some(before) => {
            Err(obstacle(candidate).map_or_else(|| WaitingOn::OrderTurn { before: before.clone() }, |it| it.1))
        }
        None => Ok(()),
    }
}

/// With budgets for sets, steps go one at a time until one has succeeded. A bad release then stops at one member.
fn first_goes_alone(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { group, rollout, step, .. } = candidate;
    let is_trial = group.policy.limits_sets() && step.way == Way::Forward && rollout.tally.of(Phase::Succeeded) == 0;
    match rollout.in_flight.first().filter(|_| is_trial).and_then(|(_, node)| candidate.name_of(node)) {
        Some(node) => Err(WaitingOn::FirstAlone { node: node.clone() }),
        None => Ok(()),
    }
}

/// INVARIANT I-35: a step takes down no group outside the limit of whoever started its rollout.
fn is_within_limit(step: &Candidate<'_>) -> Result<(), WaitingOn> {
    let is_outside = |group: &&GroupName| !step.rollout.limit.allow(group.as_str()) && step.takes_down(group);
    match step.node.services.keys().find(is_outside) {
        Some(group) => Err(WaitingOn::RightsMissing { node: step.node.name.clone(), group: group.clone() }),
        None => Ok(()),
    }
}

/// Keeps a rollout from beginning if it could not finish. Only a limited key's first reboot needs this scan.
fn all_reboots_are_within_limit(first: &Candidate<'_>) -> Result<(), WaitingOn> {
    if first.rollout.begun || first.rollout.limit.allow_all() || !first.reboots() {
        return Ok(());
    }
    let mut queued = first.rollout.queue.values().filter_map(|node| Candidate::new(first.state, first.rollout, *node));
    queued.try_for_each(|step| is_within_limit(&step))
}

/// INVARIANT I-68: new hooks alone never take a member down.
fn needs_a_turn(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if candidate.is_swap() {
        return is_reachable(candidate).and(Err(WaitingOn::HookSwap { node: candidate.node.name.clone() }));
    }
    Ok(())
}

fn agent_knows_step(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { rollout, node, .. } = candidate;
    if !rollout.kind.is_restart() || (node.has_capable_agent() && knows_kind(node, rollout.kind)) {
        return Ok(());
    }
    Err(WaitingOn::AgentTooOld { node: candidate.node.name.clone() })
}

/// Checks the batch size, the delay between batches and the permits of manual mode.
fn batch_admits(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let rollout = candidate.rollout;
    if candidate.state.deadlines.get(&DeadlineKey::Delay(rollout.id)).is_some() {
        return Err(WaitingOn::Delay);
    }
    let is_by_batch = candidate.step.way == Way::Forward && candidate.step.batch.is_none();
    if is_by_batch && !candidate.fits_batch() {
        return Err(WaitingOn::BatchRuns { batch: rollout.batch.number });
    }
    if candidate.group.policy.mode == Mode::Manual && rollout.permits == 0 {
        return Err(WaitingOn::Next);
    }
    Ok(())
}

fn is_within_parallel(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let group = candidate.group;
    let max_parallel = group.policy.max_parallel.of(member_count(group));
    let (others, total) = others(candidate.state, candidate.node, &group.updaters);
    if total < max_parallel as usize {
        return Ok(());
    }
    Err(WaitingOn::StepsInFlight { nodes: NameList::of(others, total), max_parallel })
}

/// The names (lazily) and the number of the members of `set` other than `node`.
fn others<'a>(
    state: &'a State,
    node: &Node,
    set: &'a Map<NodeId, ()>,
) -> (impl Iterator<Item = &'a NodeName> + use<'a>, usize) {
    let own = node.id;
    let total = set.len() - usize::from(set.contains_key(&own));
    let names = set.keys().filter(move |node| **node != own).filter_map(move |node| Some(&state.nodes.get(node)?.name));
    (names, total)
}
