//! The sets of steps that a rollout indexes.

use rollcall_ident::NodeId;

use super::{Phase, Rollout, State};
use crate::{Map, legacy};

/// The members of each [`StepSet`] of one rollout, so that a report from one node never scans the others.
pub(crate) type StepIndex = [Map<NodeId, ()>; StepSet::ALL.len()];

/// A set of steps that `apply` asks for often.
#[derive(Debug, Clone, Copy)]
pub(crate) enum StepSet {
    /// Queued steps whose node is connected and does not have the release yet.
    Fetching,
    /// Succeeded steps whose service has become unhealthy.
    WentBad,
    /// Steps past commit point B on nodes that have no earlier release to roll back to.
    WithoutOrigin,
}

impl StepSet {
    pub const ALL: [Self; 3] = [Self::Fetching, Self::WentBad, Self::WithoutOrigin];

    /// Whether the step of `id` belongs in this set. Does not use the index.
    pub fn includes(self, state: &State, rollout: &Rollout, id: NodeId) -> bool {
        let (step, node) = (|| rollout.steps.get(&id), || state.nodes.get(&id));
        match self {
            Self::Fetching => {
                let is_out = |node| state.is_set_aside(&state.groups[&rollout.group], node);
                rollout.unfetched.contains_key(&id)
                    && node().is_some_and(|node| node.session().is_some() && !is_out(node))
            }
            Self::WentBad => state.groups.get(&rollout.group).is_some_and(|group| {
                group.unavailable.contains_key(&id)
                    && !group.discounted.contains_key(&id)
                    && step().is_some_and(|step| step.phase == Phase::Succeeded)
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
