//! Takes the turn from a member that has said since its grant that it can't be drained.

use rollcall_ident::NodeId;

use super::Transition;
use crate::model::disruption::Stage;
use crate::model::state::{LockPhase, Phase};
use crate::rules::candidate::Candidate;
use crate::rules::node_gates::is_undrainable;

impl Transition<'_> {
    /// Ends the node's turn if its `ready-to-update` or `drain` waits for such a member.
    pub(super) fn yield_if_undrainable(&mut self, id: NodeId) {
        let Some(open) = self.state.disruptions.get(&id).filter(|open| open.stage <= Stage::Drain) else { return };
        let step = Candidate::in_flight(self.state, id);
        let waiting = match &open.awaited {
            Some(hook) => Some(&hook.group).filter(|_| !hook.says.is_empty()),
            None => step.filter(|it| !it.step.hook_says.is_empty()).map(|it| &it.group.name),
        };
        let node = &self.state.nodes[&id];
        let waiting = waiting.filter(|group| !open.timed_out.contains(*group));
        if !waiting.is_some_and(|group| is_undrainable(self.state, node, group)) {
            return;
        }
        match step.map(|step| step.rollout.id) {
            Some(rollout) if self.is_widening(id) => self.refuse_reboot(rollout, id),
            Some(rollout) => self.turn_back_if_uncommitted(rollout, id),
            None => match self.state.task_of(id) {
                Some(task) => self.end_task_turn(task, id, Phase::Queued),
                None => self.enter_lock_phase(id, LockPhase::TurningBack),
            },
        }
    }
}
