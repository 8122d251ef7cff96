//! Whether a group or a machine is well enough now to prove a version for others.

use rollcall_ident::natural_key;

use crate::model::state::{Group, Node, State};
use crate::rules::concerns::Assessment;
use crate::rules::concerns::notices::{group_facts, outage_facts};

/// What keeps the group from serving now, if it has an outage.
#[must_use]
pub fn outage_in(state: &State, group: &Group) -> Option<String> {
    let is_down = Assessment::new(state, state.clock()).is_down(group);
    let down = group_facts(state, group).filter(|_| is_down).map(|it| format!("has {} down", it.share()));
    down.or_else(|| Some(outage_facts(state, group)?.loss())).map(|loss| format!("{} {loss}", group.name))
}

/// Why the member is not known to be healthy, unless a turn or `node out` explains that.
#[must_use]
pub fn trouble_of_member(state: &State, group: &Group, node: &Node) -> Option<String> {
    let service = node.services.get(&group.name).filter(|service| service.release.is_some())?;
    if node.out.is_some() || state.has_running_turn(node.id) {
        None
    } else if node.session().is_none() {
        Some(format!("{} is away", node.name))
    } else {
        let is_broken = node.is_broken(&group.name, group.policy.on_warning);
        is_broken.then(|| format!("{} is {} on {}", group.name, node.health_of(service), node.name))
    }
}

/// The group's outage, or else the trouble of its first member that has one, or the drift of all its members.
#[must_use]
pub fn trouble_in(state: &State, group: &Group) -> Option<String> {
    let members = group.unavailable.keys().map(|id| &state.nodes[id]);
    let troubles =
        members.filter_map(|node| Some((natural_key(node.name.as_str()), trouble_of_member(state, group, node)?)));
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
