//! Whose health a turn checks again before each commit point.
//!
//! A member's last report can be a whole check interval old, and a silent machine keeps its session for some time.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{Feature, GroupName, NodeId};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::disruption::Cost;
use crate::model::state::{Group, Node, State};
use crate::rules::gates::waiter::Waiter;

/// BOUND: the members that one turn asks in each group.
const MAX_RECHECKED: usize = 16;

/// The other members on which the turn's budgets rely. Work that keeps going also asks its own machine before the drain.
pub(crate) fn members_to_recheck(waiter: &Waiter<'_>, is_widening: bool) -> BTreeSet<(NodeId, GroupName)> {
    let (state, node) = (waiter.state(), waiter.node());
    let relies_on_others = |group: &&Group| {
        waiter.uses_budget_of(&group.name)
            && !(is_widening && waiter.is_step_of(&group.name))
            // No missed check changes the answer for any other member.
            && matches!(Cost::of(state, group, node), Cost::Healthy | Cost::Warning)
    };
    let mut members = BTreeSet::new();
    for group in state.groups_of(node).map(|(group, _)| group).filter(relies_on_others) {
        let asked = closest_members(group, node.id).into_iter().filter(|id| can_be_rechecked(state, group, *id));
        members.extend(asked.map(|id| (id, group.name.clone())));
    }
    let looks_for_earlier_fault = match waiter {
        Waiter::Task(step) => step.looks_for_earlier_fault(),
        Waiter::Step(step) => step.upgrade_terms().is_some() && step.step.phase.is_before_a() && step.has_own_checks(),
        Waiter::Lock(..) => false,
    };
    if looks_for_earlier_fault && answers_rechecks(node) {
        let healthy = state.groups_of(node).filter(|(group, service)| {
            service.instance.is_some() && node.health_of(service).is_good(group.policy.on_warning)
        });
        members.extend(healthy.map(|(group, _)| (node.id, group.name.clone())));
    }
    members
}

/// The whole of a small group. Otherwise the members of its sets, and then the other voters if it is one.
fn closest_members(group: &Group, own: NodeId) -> BTreeSet<NodeId> {
    if group.members.len() <= MAX_RECHECKED + 1 {
        return group.members.keys().copied().filter(|id| *id != own).collect();
    }
    let of_set = |set: &String| {
        let set: Arc<str> = set.as_str().into();
        group.set_members.range((set.clone(), NodeId([0; 16]))..=(set, NodeId([u8::MAX; 16]))).map(|((_, id), ())| id)
    };
    let sharers = group.layout.sets_of(own).into_iter().flat_map(|sets| sets.as_slice()).flat_map(of_set);
    let voters = group.voters.keys().take_while(|_| group.voters.contains_key(&own));
    let mut closest = BTreeSet::new();
    for id in sharers.chain(voters).filter(|id| **id != own) {
        closest.insert(*id);
        if closest.len() == MAX_RECHECKED {
            break;
        }
    }
    closest
}

/// Whether the budgets count the member as available, and its agent would answer.
pub(crate) fn can_be_rechecked(state: &State, group: &Group, id: NodeId) -> bool {
    let is_counted_as_missing =
        [&group.unprovisioned, &group.unavailable, &group.open].iter().any(|it| it.contains_key(&id));
    !is_counted_as_missing && answers_rechecks(&state.nodes[&id])
}

/// The last report of an older agent counts, and an operator's override replaces the checks.
pub(crate) fn answers_rechecks(node: &Node) -> bool {
    node.knows(Feature::Rechecks) && node.health_override.is_none()
}

/// The checks that the node's turn waits for at a commit point, if it does.
pub(crate) fn awaited_rechecks(state: &State, node: &Node) -> Option<WaitingOn> {
    let awaited = state.disruptions.get(&node.id)?.awaited_rechecks.as_ref().filter(|it| !it.is_empty())?;
    let names: BTreeSet<_> = awaited.iter().map(|(id, _)| &state.nodes[id].name).collect();
    Some(WaitingOn::Rechecks { node: node.name.clone(), nodes: NameList::of(names.iter().copied(), names.len()) })
}
