//! Steps in earlier levels.
//!
//! Levels 2 to 5 kept some fields of a step in a table of their own. These fields outlive the step, and the node's next
//! step in the same rollout inherits all of them. A rollout that began below level 3 has no index of its steps.

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::model::map::Map;
use crate::model::state::{Rollout, State, Step, StepSet};
use crate::released::StepNotes;

fn keeps_notes(state: &State) -> bool {
    (2..Feature::TaggedRecords.level()).contains(&state.feature_level)
}

pub(crate) fn keep_removed_step(state: &mut State, id: RolloutId, step: &Step) {
    if keeps_notes(state) {
        state.legacy.removed_steps.put((id, step.node), StepNotes::of(step));
    }
}

/// Completes a step that is about to be put into the rollout.
pub(crate) fn restore_step(state: &mut State, id: RolloutId, step: &mut Step) {
    let earlier = || StepNotes::of(state.rollouts.get(&id)?.steps.get(&step.node)?);
    if keeps_notes(state)
        && let Some(notes) = state.legacy.removed_steps.remove(&(id, step.node)).or_else(earlier)
    {
        notes.move_into(step);
    }
}

pub(crate) fn forget_removed_steps(state: &mut State, id: RolloutId) {
    let steps = &mut state.legacy.removed_steps;
    for (key, _) in steps.clone().range((id, NodeId([0; 16]))..=(id, NodeId([u8::MAX; 16]))) {
        steps.remove(key);
    }
}

/// The members of a set, without an index. The fetching steps include those of nodes that are away.
pub(crate) fn scan_steps(set: StepSet, state: &State, rollout: &Rollout) -> Map<NodeId, ()> {
    let member = |node: &NodeId| set.includes(state, rollout, *node).then_some((*node, ()));
    match set {
        StepSet::Fetching => rollout.unfetched.clone(),
        StepSet::WentBad => state
            .groups
            .get(&rollout.group)
            .iter()
            .flat_map(|group| group.unavailable.keys())
            .filter_map(member)
            .collect(),
        StepSet::WithoutOrigin => rollout.steps.keys().filter_map(member).collect(),
    }
}

/// Whether an active rollout began before names and labels had a natural order.
pub(crate) fn sorts_by_bytes(rollout: &Rollout) -> bool {
    rollout.step_index.is_none()
}
