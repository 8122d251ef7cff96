//! How a member is after its turn, while the rollout or task that has finished with it is still active.

use rollcall_ident::GroupName;

use crate::model::state::{Group, Node, Phase, Rollout, State};
use crate::model::task::Task;
use crate::rules::turn_rules::{TurnRule, WorkKind};

/// The state of a finished member, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aftermath {
    /// Nothing is known against it, or an operator has taken its node out.
    Well,
    /// It is unhealthy or away in the turn of other work, which may still bring it back.
    InOtherTurn,
    /// A lock has left it unhealthy for longer than `healthy_deadline`.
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

/// The worst of the services that the task's turn has verified on the machine, unless all are well.
pub(crate) fn worst_service<'a>(state: &'a State, task: &Task, node: &Node) -> Option<(Aftermath, &'a GroupName)> {
    let verified = &task.steps.get(&node.id).filter(|step| step.phase == Phase::Succeeded)?.machine().verified;
    let groups = verified.iter().filter(|name| node.services.contains_key(name)).filter_map(|it| state.groups.get(it));
    groups.map(|group| (Aftermath::of(state, group, node), &group.name)).filter(|(it, _)| *it != Aftermath::Well).max()
}

/// A finished machine of the task that needs a repair, and the group of its service that does.
pub(crate) fn machine_gone_bad<'a>(state: &'a State, task: &Task) -> Option<(&'a Node, &'a GroupName)> {
    task.machines.unwell.keys().filter_map(|id| state.nodes.get(id)).find_map(|node| {
        let (_, group) = worst_service(state, task, node).filter(|(aftermath, _)| aftermath.needs_repair())?;
        Some((node, group))
    })
}
