//! Maintains the state that feature level 3 adds. The level's rules for requests are in `request.rs`.

use rollcall_ident::{NodeId, RolloutId};

use super::Transition;
use crate::RolloutVerb;
use crate::state::{Deletions, EndRequest, StepIndex, StepSet};

impl Transition<'_> {
    pub(super) fn has_level_3(&self) -> bool {
        self.state.feature_level >= 3
    }

    /// Starts the record of deletions, and moves the known outcomes to the new table so that retries work across the raise.
    pub(super) fn enter_level_3(&mut self) {
        let section = &mut self.state.level_3.0;
        section.deletions = Deletions::after(self.revision);
        for (id, first) in std::mem::take(&mut self.state.requests).iter() {
            section.outcomes.insert(None, id, &first.command, &first.outcome, first.revision, self.now);
        }
    }

    /// Records who denies, stops or aborts a rollout.
    pub(super) fn note_end_request(&mut self, id: RolloutId, verb: &RolloutVerb) {
        if self.has_level_3() && matches!(verb, RolloutVerb::Deny | RolloutVerb::Stop | RolloutVerb::Abort) {
            let (by, reason) = (self.actor.clone(), self.reason.map(str::to_owned));
            self.state.level_3.0.end_requests.insert(id, EndRequest { verb: verb.clone(), by, at: self.now, reason });
        }
    }

    pub(super) fn create_step_index(&mut self, id: RolloutId) {
        if self.has_level_3() {
            self.state.level_3.0.step_indexes.insert(id, StepIndex::default());
        }
    }

    /// Updates the step index after a change to one step or its node.
    pub(super) fn index_step(&mut self, id: RolloutId, node: NodeId) {
        for set in StepSet::ALL {
            let Some((members, rollout)) = set.indexed(self.state, id).zip(self.state.rollouts.get(&id)) else {
                return;
            };
            let belongs = set.includes(self.state, rollout, node);
            if belongs != members.contains_key(&node)
                && let Some(index) = self.state.level_3.0.step_indexes.get_mut(&id)
            {
                index[set as usize].put(node, belongs.then_some(()));
            }
        }
    }
}
