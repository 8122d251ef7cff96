//! Why a group has less redundancy than it should: a member is unhealthy, or a check reports the fact `degraded`.

use super::member::health_advice;
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::problem::ProblemKey;
use crate::model::state::{Group, Node, State};

/// A loss of redundancy that neither a turn nor `node out` explains.
pub(crate) struct Degradation {
    pub text: String,
    pub advice: AdviceList,
}

impl Degradation {
    /// Reads every member.
    pub fn of(state: &State, group: &Group) -> Option<Self> {
        // What the others miss may run on an unhealthy member's machine.
        Self::of_members(state, group).or_else(|| Self::of_reports(state, group))
    }

    /// The present cause of a problem. It may differ from that at its start.
    pub fn behind(state: &State, key: &ProblemKey) -> Option<Self> {
        Self::of(state, state.groups.get(&key.degraded_group()?)?)
    }

    /// Whether the loss is known to be over, or `node out` explains it. A silent agent or a turn proves nothing.
    pub fn has_ended(state: &State, group: &Group) -> bool {
        let may_be_unhealthy = |node: &Node| node.session().is_none() || state.needs_repair(group, node);
        !unavailable_members(state, group).any(may_be_unhealthy) && reporter(state, group).is_none()
    }

    fn of_members(state: &State, group: &Group) -> Option<Self> {
        let unhealthy: Vec<&Node> = unavailable_members(state, group)
            .filter(|node| node.is_broken(&group.name, group.policy.on_warning) && !state.has_running_turn(node.id))
            .collect();
        let first = *unhealthy.iter().min_by_key(|node| &node.name)?;
        let service = &first.services[&group.name];
        let has_detail = first.health_override.is_none() && !service.health_detail.is_empty();
        let detail = if has_detail { format!(": {}", service.health_detail) } else { String::new() };
        let verb = if unhealthy.len() == 1 { "is" } else { "are" };
        let share = format!("{} of {} members {verb} unhealthy", unhealthy.len(), group.members.len());
        Some(Self {
            text: format!("{share}; the health of {} is {}{detail}", first.name, first.health_of(service)),
            advice: health_advice(state, group, first)
                .without(|action| matches!(action, Action::Wait))
                .accepted_by(state),
        })
    }

    fn of_reports(state: &State, group: &Group) -> Option<Self> {
        let node = reporter(state, group)?;
        let is_any_in_turn = state.members(group).any(|(member, _)| state.has_running_turn(member.id));
        (!is_any_in_turn).then(|| Self {
            text: format!("the health check of {} reports: {}", node.name, node.services[&group.name].facts.degraded),
            advice: Advice::manual("repair what the check names").into(),
        })
    }
}

/// Leaves out those whose node is out.
fn unavailable_members<'a>(state: &'a State, group: &'a Group) -> impl Iterator<Item = &'a Node> {
    group.unavailable.keys().map(|id| &state.nodes[id]).filter(|node| node.out.is_none())
}

/// The first member that reports the fact. `None` while a member is under repair, because the lost part may run on that machine.
fn reporter<'a>(state: &'a State, group: &'a Group) -> Option<&'a Node> {
    let reporting =
        state.members(group).filter(|(node, service)| !service.facts.degraded.is_empty() && node.session().is_some());
    let first = reporting.map(|(node, _)| node).min_by_key(|node| &node.name)?;
    state.members(group).all(|(node, _)| !state.is_set_aside(group, node)).then_some(first)
}
