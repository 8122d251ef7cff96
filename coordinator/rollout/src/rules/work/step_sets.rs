//! Which steps belong in each set that a rollout indexes.

use rollcall_ident::NodeId;

use crate::legacy;
use crate::model::map::Map;
use crate::model::state::{Rollout, State, StepSet};

impl StepSet {
    /// Whether the step of `id` belongs in this set. Does not use the index.
    pub fn includes(self, state: &State, rollout: &Rollout, id: NodeId) -> bool {
        let step = || rollout.steps.get(&id);
        let node = || state.nodes.get(&id);
        match self {
            Self::Fetching => {
                let is_out = |node| state.is_set_aside(&state.groups[&rollout.group], node);
                rollout.unfetched.contains_key(&id)
                    && node().is_some_and(|node| node.session().is_some() && !is_out(node))
            }
            Self::WentBad => state.groups.get(&rollout.group).is_some_and(|group| {
                group.unavailable.contains_key(&id)
                    && !group.discounted.contains_key(&id)
                    && step().is_some_and(|step| step.is_verified())
                    && state.resoak(rollout.id, id, &group.name).is_none()
                    && node().is_some_and(|node| node.is_broken(&group.name, group.policy.on_warning))
            }),
            Self::WithoutOrigin => step().is_some_and(|step| step.is_disturbed && step.origin.is_none()),
        }
    }

    /// The members of this set.
    pub fn members(self, state: &State, rollout: &Rollout) -> Map<NodeId, ()> {
        match &rollout.step_index {
            Some(index) => index[self as usize].clone(),
            None => legacy::scan_steps(self, state, rollout),
        }
    }
}
