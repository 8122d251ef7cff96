//! Services that don't drain or stop: an operator's ways past them, and what a kill does to the rollout.

use rollcall_ident::{Feature, NodeId, RolloutId};

use super::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::history::Event;
use crate::model::policy::KillAction;
use crate::model::state::{PauseCause, Phase};

impl Transition<'_> {
    /// Records that the service was killed, which may have lost data.
    pub(super) fn note_killed(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.has(Feature::KillAction) || self.step(id, node).was_killed {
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

    /// Makes a step skip `ready-to-update` and `drain`, in this and later attempts.
    pub(super) fn skip_hooks_of(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).skips_hooks = true;
        // An agent that a timeout has told to skip the hook gets no second order, but the command needs its event.
        let group = &self.state.rollouts[&id].group;
        let is_told = self.state.has(Feature::ChecksPastHooks)
            && self.state.disruptions.get(&node).is_some_and(|open| open.timed_out.contains(group));
        if is_told || self.step(id, node).phase == Phase::Queued {
            self.emit_forced(id, node, Cause::HookSkipped { hook: "drain".to_owned() }.into());
            self.touch_services(node);
        }
        self.go_past_hooks(id, node);
    }

    /// Stops waiting for the hooks that a step skips. The checks of the commit points still apply.
    pub(super) fn go_past_hooks(&mut self, id: RolloutId, node: NodeId) {
        if !self.step(id, node).skips_hooks {
            return;
        }
        for (phase, next, hook) in
            [(Phase::Preparing, Phase::Draining, "ready-to-update"), (Phase::Draining, Phase::Stopping, "drain")]
        {
            let step = self.step(id, node);
            if step.phase == phase && step.turn.is_none() {
                self.go_past_hook(id, node, next, Cause::HookSkipped { hook: hook.to_owned() });
            }
        }
    }

    /// Stops waiting for the step's hook before the phase `next`. Returns false if its agent was told so before.
    ///
    /// The agent ends the hook, finishes its other checks, and asks for the commit point as usual. An older agent would
    /// let the hook run, so its step passes the commit point here.
    pub(super) fn go_past_hook(&mut self, id: RolloutId, node: NodeId, next: Phase, why: Cause) -> bool {
        if !self.state.has(Feature::ChecksPastHooks) || !self.state.nodes[&node].checks_past_hooks() {
            self.emit_forced(id, node, why.into());
            self.pass_commit_point(id, node, next);
            return true;
        }
        let group = self.state.rollouts[&id].group.clone();
        let is_new = self.disruption_mut(node).timed_out.insert(group);
        if is_new {
            self.emit_forced(id, node, why.into());
            self.set_deadline_after_skip(node);
        }
        is_new
    }

    /// Orders the agents of stopping steps to kill the service. Returns the number of steps.
    pub(super) fn ask_for_kill(&mut self, id: RolloutId, node: Option<NodeId>) -> usize {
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

    /// Records that a step stops waiting for a hook or for its service.
    pub(super) fn emit_forced(&mut self, id: RolloutId, node: NodeId, timeout: Reason) {
        let (group, name) = self.names_of(id, node);
        self.emit(Event::StepForced { rollout: id, group, node, name, timeout });
    }
}
