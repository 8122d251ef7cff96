//! A service that does not stop in time: the order to kill it, and what a kill does to the rest of the work.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::history::Event;
use crate::model::policy::KillAction;
use crate::model::state::{PauseCause, Phase};
use crate::rules::turn_rules::{TurnRule, WorkKind};

impl Transition<'_> {
    /// Records that the service was killed, which may have lost data.
    pub(in crate::apply) fn note_killed(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.follows(WorkKind::Step, TurnRule::AppliesKillAction) || self.step(id, node).was_killed {
            return;
        }
        self.step_mut(id, node).was_killed = true;
        let (group, name) = self.names_of(id, node);
        self.emit(Event::ServiceKilled { rollout: id, group, node, name });
    }

    /// Applies `kill_action` after a step. The next node would probably be killed too.
    pub(crate) fn apply_kill_action(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.status.is_moving()) else { return };
        let pauses = self.policy_of(id).kill_action == KillAction::Pause;
        if pauses && !rollout.queue.is_empty() && self.step(id, node).was_killed {
            self.add_pause_cause(id, PauseCause::ServiceKilled);
        }
    }

    /// Orders the agents of stopping steps to kill the service. Returns the number of steps.
    pub(in crate::apply) fn ask_for_kill(&mut self, id: RolloutId, node: Option<NodeId>) -> usize {
        let waiting: Vec<NodeId> = self
            .in_flight(id)
            .into_iter()
            .filter(|other| node.is_none_or(|node| node == *other))
            .filter(|other| self.step(id, *other).phase == Phase::Stopping && !self.step(id, *other).kill_asked)
            .collect();
        for node in &waiting {
            self.step_mut(id, *node).kill_asked = true;
            self.emit_forced(id, *node, Cause::KillOrdered.into());
        }
        waiting.len()
    }
}
