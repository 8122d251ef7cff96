//! The budget of the nodes that no group's budget covers. They go down one at a time, because nothing says how many of
//! them can be spared. Only a patch can allow more, and only beside work that allows as many.

use rollcall_ident::{Feature, NodeId};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::disruption::Work;
use crate::model::state::{Node, State};
use crate::model::testing::planted::{Planted, is_planted};

/// Whether no group's budget covers the node.
pub(crate) fn is_uncovered(state: &State, node: &Node) -> bool {
    state.has(Feature::Disruptions)
        && !is_planted(Planted::UncoveredIsFree)
        && state.groups_of(node).all(|(_, service)| service.release.is_none())
}

/// Whether work that allows `limit` such nodes to be down may take this one, beside those that `counts` accepts.
pub(crate) fn uncovered_nodes_take_turns(
    state: &State,
    node: &Node,
    limit: u32,
    counts: &dyn Fn(NodeId) -> bool,
) -> Result<(), WaitingOn> {
    let others = || state.uncovered.keys().copied().filter(|id| *id != node.id && counts(*id));
    let (other_count, limit) = (others().count(), others().map(|id| limit_of_work(state, id)).fold(limit, u32::min));
    if other_count < limit as usize || is_planted(Planted::NoBudget) {
        return Ok(());
    }
    let names = others().take(NameList::MAX_NAMED).map(|id| &state.nodes[&id].name);
    Err(WaitingOn::UncoveredTurn { nodes: NameList::of(names, other_count) })
}

/// What the work that has taken the node allows.
fn limit_of_work(state: &State, node: NodeId) -> u32 {
    match state.disruptions.get(&node).map(|open| &open.work) {
        Some(Work::Task(id)) => state.tasks.get(id).map_or(1, |task| task.target.ungrouped_parallel()),
        Some(Work::Step(..) | Work::Command) | None => 1,
    }
}
