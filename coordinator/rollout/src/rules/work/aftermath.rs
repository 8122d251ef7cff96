//! How a member is after its turn, while the rollout or task that has finished with it is still active.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::model::answer::WaitingOn;
use crate::model::disruption::{Disruption, Stage, Work};
use crate::model::state::{Group, Node, Phase, Rollout, State, Step, Way};
use crate::model::task::Task;
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

/// The state of a finished member, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aftermath {
    /// Nothing is known against it, or an operator has taken its node out.
    Well,
    /// It is unhealthy or away in the turn of other work, which may still bring it back.
    InOtherTurn,
    /// A lock has left it unhealthy for longer than `healthy_deadline`, or the task's own further turn has left it so.
    LeftDown,
    /// It is unhealthy outside any turn.
    Broken,
}

impl Aftermath {
    pub fn of(state: &State, group: &Group, node: &Node) -> Self {
        let is_broken = node.is_broken(&group.name, group.policy.on_warning);
        if !state.is_disrupted(node.id, &group.name) {
            return if is_broken && !state.is_set_aside(group, node) { Self::Broken } else { Self::Well };
        }
        if is_broken && state.held_lock(node.id).is_some_and(|lock| lock.is_overdue) {
            Self::LeftDown
        } else if is_broken || node.session().is_none() {
            Self::InOtherTurn
        } else {
            Self::Well
        }
    }

    /// Whether it pauses the rollout or task.
    pub fn needs_repair(self) -> bool {
        self >= Self::LeftDown
    }
}

/// An updated member that other work has down. The rollout can't succeed meanwhile. The budget bounds this search.
pub(crate) fn member_not_back<'a>(state: &'a State, rollout: &Rollout) -> Option<&'a Node> {
    let group =
        state.groups.get(&rollout.group).filter(|_| state.follows(WorkKind::Step, TurnRule::AwaitsOtherWork))?;
    let updated = group.open.keys().filter(|id| rollout.steps.get(id).is_some_and(|it| it.is_verified()));
    updated.map(|id| &state.nodes[id]).find(|node| Aftermath::of(state, group, node) != Aftermath::Well)
}

/// Whether the task answers for what the step has verified. With terms, a further turn may be far off, or never come.
fn is_watched(task: &Task, step: &Step) -> bool {
    let is_between_turns = matches!(step.phase, Phase::Queued | Phase::Skipped) && step.failures == 0;
    step.phase == Phase::Succeeded || (is_between_turns && task.ends_by_itself())
}

/// The worst of the services that the task's turn has verified on the machine, unless all are well or soak again.
pub(crate) fn worst_service<'a>(state: &'a State, task: &Task, node: &Node) -> Option<(Aftermath, &'a GroupName)> {
    let verified = &task.steps.get(&node.id).filter(|step| is_watched(task, step))?.machine().verified;
    let is_judged =
        |name: &&GroupName| node.services.contains_key(name) && state.resoak(task.id, node.id, name).is_none();
    let groups = verified.iter().filter(is_judged).filter_map(|it| state.groups.get(it));
    // No other work will bring back what the task's own further turn has left drained.
    let is_left = |open: &Disruption| open.work == Work::Task(task.id) && open.stage == Stage::Ended;
    let is_left_by_task = task.guards.is_some() && state.disruptions.get(&node.id).is_some_and(is_left);
    let aftermath_of = |group: &Group| match Aftermath::of(state, group, node) {
        Aftermath::InOtherTurn if is_left_by_task && node.is_broken(&group.name, group.policy.on_warning) => {
            Aftermath::LeftDown
        }
        other => other,
    };
    groups.map(|group| (aftermath_of(group), &group.name)).filter(|(it, _)| *it != Aftermath::Well).max()
}

/// A finished machine of the task that needs a repair, and the group of its service that does.
pub(crate) fn machine_gone_bad<'a>(state: &'a State, task: &Task) -> Option<(&'a Node, &'a GroupName)> {
    task.machines.unwell.keys().filter_map(|id| state.nodes.get(id)).find_map(|node| {
        let (_, group) = worst_service(state, task, node).filter(|(aftermath, _)| aftermath.needs_repair())?;
        Some((node, group))
    })
}

/// Whether the rollout or task would wait for the member after a planned stop. A rollback waits only for those that it has
/// taken back.
pub(crate) fn awaits_planned_stop(state: &State, id: RolloutId, node: NodeId, name: &GroupName) -> bool {
    let is_finished =
        |step: &&Step| step.is_verified() || state.tasks.get(&id).is_some_and(|task| is_watched(task, step));
    let Some(step) = state.step_in(id, node).filter(is_finished) else { return false };
    let Some((member, group)) = state.nodes.get(&node).zip(state.groups.get(name)) else { return false };
    let kind = match state.tasks.get(&id) {
        Some(task) if task.is_active() && step.machine().verified.contains(name) => task.kind.into(),
        None if group.active_rollout == Some(id)
            && (step.way == Way::Back || state.rollouts[&id].going_back.is_none()) =>
        {
            WorkKind::Step
        }
        Some(_) | None => return false,
    };
    state.follows(kind, TurnRule::AwaitsPlannedStops)
        && !is_planted(Planted::PlannedStopIsCrash)
        && member.services.contains_key(name)
        && !state.is_set_aside(group, member)
}

/// The gate of each grant, of both commit points and of the work's success.
pub(crate) fn no_member_soaks_again(state: &State, id: RolloutId) -> Result<(), WaitingOn> {
    let first = state.resoaks_of(id).find_map(|(node, services)| Some((node, services.keys().next()?.clone())));
    first.map_or(Ok(()), |(node, group)| Err(WaitingOn::MemberRestarted { node: state.name_of(node), group }))
}
