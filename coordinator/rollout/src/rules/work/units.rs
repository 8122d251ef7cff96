//! Which finished machines a patch asks about their units, and which answers it waits for.

use rollcall_ident::{Feature, NodeId, Revision};

use crate::model::answer::{NameList, Reason, WaitingOn};
use crate::model::state::{Node, State, Step};
use crate::model::task::Task;

/// BOUND: the machines of one round. Before a turn there is one round, so a larger patch takes its machines in rotation.
const MAX_ASKED: usize = 16;

/// Whether the node's answer would count. In the turn of other work, or under repair, its units may be down on purpose.
pub(crate) fn can_check_units(state: &State, id: NodeId) -> bool {
    let is_watched = |node: &Node| node.knows(Feature::UnitChecks) && node.out.is_none();
    state.nodes.get(&id).is_some_and(is_watched) && !state.disruptions.contains_key(&id)
}

/// The machines that have passed no request since `since`, each with its last. The oldest come first.
pub(crate) fn machines_to_check(state: &State, task: &Task, since: Revision) -> Vec<(Revision, NodeId)> {
    let due = task.machines.unit_checks.by_age.keys().take_while(|(age, _)| *age < since);
    due.filter(|(_, node)| can_check_units(state, *node)).take(MAX_ASKED).copied().collect()
}

/// The finished machines that the patch waits for, if it does.
pub(crate) fn awaited_round(state: &State, task: &Task) -> Option<WaitingOn> {
    let awaited = task.machines.unit_checks.awaited.keys().filter_map(|id| state.nodes.get(id));
    let names: Vec<_> = awaited.map(|node| &node.name).collect();
    (!names.is_empty()).then(|| WaitingOn::UnitChecks { nodes: NameList::of(names.iter().copied(), names.len()) })
}

/// The request that the step's agent has yet to answer.
pub(crate) fn open_unit_request(step: &Step) -> Option<Revision> {
    step.machine().unit_check.filter(|check| !check.has_passed).map(|check| check.request)
}

/// The machine for whose units the patch has paused, and what is wrong with them.
pub(crate) fn machine_with_broken_units<'a>(state: &'a State, task: &'a Task) -> Option<(&'a Node, &'a Reason)> {
    let (node, problem) = task.machines.unit_checks.broken.as_ref()?;
    Some((state.nodes.get(node)?, problem))
}
