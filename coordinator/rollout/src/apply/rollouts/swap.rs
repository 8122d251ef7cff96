//! Steps whose members have only swapped their hooks. Such a step has no turn, and uses no budget.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::history::Event;
use crate::model::state::Phase;
use crate::rules::work::candidate::Candidate;

impl Transition<'_> {
    /// Ends the node's queued step if its agent has swapped to the step's release. Returns whether it has.
    pub(in crate::apply) fn succeed_if_swapped(&mut self, id: RolloutId, node: NodeId) -> bool {
        let rollout = &self.state.rollouts[&id];
        let has_swapped = |it: Candidate<'_>| {
            it.is_swap()
                && it.step.phase == Phase::Queued
                && it.service.release.as_ref() == Some(rollout.target_of(it.step))
        };
        if !Candidate::new(self.state, rollout, node).is_some_and(has_swapped) {
            return false;
        }
        if !rollout.begun {
            self.state.pin_digest(id);
        }
        let (now, revision, (group, name)) = (self.now, self.revision, self.names_of(id, node));
        let rollout = self.rollout_mut(id);
        rollout.change_step(node, |step| {
            step.enter(Phase::Succeeded, now);
            (step.rank, step.instance) = (None, None);
            // A rollback swaps the hooks back.
            (step.is_swap, step.is_disturbed) = (true, true);
        });
        rollout.unfetched.remove(&node);
        rollout.has_only_swaps |= !rollout.begun;
        (rollout.begun, rollout.progress_at, rollout.modified_revision) = (true, now, revision);
        self.emit(Event::StepEntered { rollout: id, group: group.clone(), node, name, phase: Phase::Succeeded });
        self.touch_step(&group, node);
        true
    }
}
