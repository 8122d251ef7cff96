//! Whether a group is well enough now to prove a version for others.

use rollcall_ident::natural_key;

use crate::model::state::{Group, State};
use crate::rules::concerns::Assessment;
use crate::rules::concerns::notices::{group_facts, outage_facts};
use crate::rules::schedule::staging::trouble_of_machine;

/// What keeps the group from serving now, if it has an outage.
#[must_use]
pub fn outage_in(state: &State, group: &Group) -> Option<String> {
    let is_down = Assessment::new(state, state.clock()).is_down(group);
    let down = group_facts(state, group).filter(|_| is_down).map(|it| format!("has {} down", it.share()));
    down.or_else(|| Some(outage_facts(state, group)?.loss())).map(|loss| format!("{} {loss}", group.name))
}

/// The group's outage, or else the trouble of its first member that has one, or the drift of all its members.
#[must_use]
pub fn trouble_in(state: &State, group: &Group) -> Option<String> {
    let members = state.members(group).filter(|(_, service)| service.release.is_some());
    let troubles = members
        .filter_map(|(node, _)| Some((natural_key(node.name.as_str()), trouble_of_machine(state, node)?.to_string())));
    outage_in(state, group)
        .or_else(|| troubles.min().map(|(_, trouble)| trouble))
        .or_else(|| drift_of_all(state, group))
}

/// Good health says nothing about a version that no member runs any more.
fn drift_of_all(state: &State, group: &Group) -> Option<String> {
    let members = || state.members(group).filter(|(node, service)| service.release.is_some() && node.out.is_none());
    members()
        .all(|(node, service)| !service.facts.drift.is_empty() && !state.has_running_turn(node.id))
        .then_some(())?;
    let (node, service) = members().min_by_key(|(node, _)| natural_key(node.name.as_str()))?;
    Some(format!("{} has drifted: {}", node.name, service.facts.drift))
}
