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
use crate::rules::candidate::Candidate;
use crate::rules::lanes::obstacle;
use crate::rules::node_gates::{can_be_drained, has_no_other_work, is_idle, is_not_held, is_present, is_reachable};
use crate::rules::primary_last::primaries_go_last;
use crate::rules::task_step::TaskStep;
use crate::rules::turn_queue::{Prospect, Waiter};
use crate::rules::{alerts, downgrade, fetched, package_plans, quorum};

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

/// Whether `node` may go down for `step`, or else for the command of its lock.
///
/// INVARIANT I-24: every group in the scope must be open and have room in its budget. Nothing waits for admission while
/// it holds a grant, so two groups can't deadlock.
pub(crate) fn admit(state: &State, node: &Node, step: Option<&Candidate<'_>>, point: Point) -> Result<(), WaitingOn> {
    admit_waiter(&Waiter { state, node, step: step.copied(), task: None }, point)
}

fn admit_waiter(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    meets_conditions(waiter, point)?;
    if point == Point::Grant { waiter.has_no_earlier(prospect_of) } else { Ok(()) }
}

fn prospect_of(waiter: &Waiter<'_>) -> Prospect {
    let state = waiter.state;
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
pub(crate) fn may_commit(state: &State, node: &Node, step: Option<&Candidate<'_>>) -> bool {
    let skips_drain = step.is_none() && state.locks().get(&node.id).is_some_and(|lock| lock.skips_drain);
    (skips_drain || !is_drain_outdated(state, node)) && admit(state, node, step, Point::Commit).is_ok()
}

/// Whether one of the node's services has become the primary since its `drain`, and still is.
pub(crate) fn is_drain_outdated(state: &State, node: &Node) -> bool {
    let is_primary = |group: &GroupName| node.services.get(group).is_some_and(|service| service.primary);
    state.disruptions.get(&node.id).is_some_and(|open| open.promoted.difference(&open.timed_out).any(is_primary))
}

/// Every gate except the queue.
fn meets_conditions(waiter: &Waiter<'_>, point: Point) -> Result<(), WaitingOn> {
    let (state, node, step, task) = (waiter.state, waiter.node, waiter.step.as_ref(), waiter.task.as_ref());
    match (task, point) {
        (Some(task), Point::Grant | Point::AfterRunningTurns) => task.may_begin()?,
        (Some(task), Point::Commit) if !is_planted(Planted::NoCommitPoint) => task.may_go_on()?,
        _ => {}
    }
    match (step, point) {
        (_, Point::Commit) if is_planted(Planted::NoCommitPoint) => return Ok(()),
        (Some(step), Point::Widening) if step.takes_another_primary() => primaries_go_last(step)?,
        (Some(_), Point::Widening) => {}
        (Some(step), _) => rollout_allows(step, point)?,
        (None, Point::AfterRunningTurns) if state.has_running_turn(node.id) => {
            is_present(node).and(is_not_held(node))?
        }
        (None, Point::Grant | Point::AfterRunningTurns) => {
            is_present(node).and(has_no_other_work(state, node)).and(is_not_held(node))?;
            task.map_or_else(|| can_be_drained(state, node, None), TaskStep::can_be_drained)?;
        }
        (None, Point::Commit | Point::Widening) => is_not_held(node)?,
    }
    if node.is_drained() {
        return Err(WaitingOn::NodeOut { node: node.name.clone() });
    }
    let has_room = |group: &Group| {
        let member = Member::new(state, group, node);
        budget::check_member(&match point {
            Point::AfterRunningTurns => member.after_running_turns(),
            Point::Widening => member.without_repair(),
            Point::Grant | Point::Commit => member,
        })
    };
    match step {
        Some(step) if point != Point::Widening => has_room(step.group)?,
        None if is_uncovered(state, node) => {
            is_open(state.openness_of_uncovered().closed)?;
            budget::uncovered_nodes_take_turns(state, node)?;
        }
        _ => {}
    }
    let is_passive =
        |group: &Group| step.is_none_or(|it| it.group.name != group.name && it.scope().contains(&group.name));
    if let Some(step) = step {
        is_within_limit(step)?;
    }
    let scope_of_task = task.map(TaskStep::scope);
    for (group, _) in state.groups_of(node) {
        let is_spared = scope_of_task.as_ref().is_some_and(|scope| !scope.contains(&group.name))
            && !task.is_some_and(|task| package_plans::patch_may_break(task, group));
        let verdict = if is_spared {
            // A job as root can harm any service, so a closed group stops it too.
            is_open(state.openness_of(group).closed)
        } else if is_passive(group) {
            is_open(state.openness_of(group).closed).and_then(|()| has_room(group))
        } else if step.is_some_and(|step| point != Point::Widening && package_plans::may_break(step, group)) {
            has_room(group)
        } else {
            Ok(())
        };
        verdict.map_err(|on| WaitingOn::MachineNeeded {
            node: node.name.clone(),
            group: group.name.clone(),
            on: InnerWait(Box::new(on)),
        })?;
    }
    match point {
        Point::Grant | Point::AfterRunningTurns => alerts::allow_grant(waiter)?,
        // The drain itself may fire an alert, so commit point B does not ask.
        Point::Commit if state.disruptions.get(&node.id).is_some_and(|open| open.stage == Stage::Ready) => {
            alerts::allow_drain(waiter)?;
        }
        Point::Widening if state.disruptions.get(&node.id).is_some_and(|open| open.stage != Stage::Drain) => {
            alerts::allow_widening(waiter)?;
        }
        Point::Commit | Point::Widening => {}
    }
    // The quorum has counted the machine as down since the grant.
    if point == Point::Widening { Ok(()) } else { quorum::survives_without(state, node) }
}

impl Candidate<'_> {
    /// [`admit`] for this step.
    pub fn admit(&self, point: Point) -> Result<(), WaitingOn> {
        admit(self.state, self.node, Some(self), point)
    }
}

impl TaskStep<'_> {
    /// [`admit`] for a task's step.
    pub fn admit(&self, point: Point) -> Result<(), WaitingOn> {
        admit_waiter(&Waiter { state: self.state, node: self.node, step: None, task: Some(*self) }, point)
    }
}

/// The rollout's own conditions: its status, its order and its pace.
fn rollout_allows(candidate: &Candidate<'_>, point: Point) -> Result<(), WaitingOn> {
    rollout_moves(candidate.state, candidate.rollout)?;
    is_open(candidate.group.closed.clone())?;
    downgrade::allows(candidate)?;
    if matches!(point, Point::Grant | Point::AfterRunningTurns) {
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

fn agent_knows_step(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if !candidate.rollout.kind.is_restart() || candidate.node.has_capable_agent() {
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
