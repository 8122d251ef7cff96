//! The policy key `needed_units`: a turn that restarts such a unit also takes the service that needs it.

use rollcall_ident::{Feature, GroupName};

use crate::model::state::{Group, Node, State};

/// Whether the key may widen a step on the node.
pub(crate) fn has_needs(state: &State, node: &Node) -> bool {
    node.services.len() > 1
        && state.has(Feature::Schedules)
        && state.groups_of(node).any(|(group, _)| !group.policy.needed_units.is_empty())
}

/// Adds the node's groups that need one of `units` or the unit of one of `groups`, also through each other.
pub(crate) fn add_needing_groups(state: &State, node: &Node, units: &[String], groups: &mut Vec<GroupName>) {
    let add_for = |units: &[String], groups: &mut Vec<GroupName>| {
        for (group, _) in state.groups_of(node) {
            if group.policy.needs_any_of(units) && !groups.contains(&group.name) {
                groups.push(group.name.clone());
            }
        }
    };
    if !units.is_empty() {
        add_for(units, groups);
    }
    if has_needs(state, node) {
        let mut next = 0;
        while let Some(name) = groups.get(next) {
            if let Some(unit) = state.groups.get(name).and_then(|group| assigned_unit(group, node)) {
                add_for(std::slice::from_ref(unit), groups);
            }
            next += 1;
        }
    }
}

pub(crate) fn assigned_unit<'a>(group: &'a Group, node: &Node) -> Option<&'a String> {
    let assignment = group.assignment.as_ref()?;
    assignment.adopted.get(&node.id).map(|adoption| &adoption.unit).or(assignment.unit.as_ref())
}
