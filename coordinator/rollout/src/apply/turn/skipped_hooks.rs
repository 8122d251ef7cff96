//! The ways past the `ready-to-update` and `drain` of a step's own service: `--skip-drain`, and the timeout action `force`.

use rollcall_ident::{NodeId, RolloutId};

use super::CommitPoint;
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::history::Event;
use crate::model::state::Phase;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

impl Transition<'_> {
    /// Makes a step skip `ready-to-update` and `drain`, in this and later attempts.
    pub(in crate::apply) fn skip_hooks_of(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).skips_hooks = true;
        // An agent that a timeout has told to skip the hook gets no second order, but the command needs its event.
        let group = &self.state.rollouts[&id].group;
        let is_told = self.state.follows(WorkKind::Step, TurnRule::AgentSkipsHook)
            && self.state.disruptions.get(&node).is_some_and(|open| open.timed_out.contains(group));
        if is_told || self.step(id, node).phase == Phase::Queued {
            self.emit_forced(id, node, Cause::HookSkipped { hook: "drain".to_owned() }.into());
            self.touch_services(node);
        }
        self.go_past_hooks(id, node);
    }

    /// Stops waiting for the hooks that a step skips. The checks of the commit points still apply.
    pub(in crate::apply) fn go_past_hooks(&mut self, id: RolloutId, node: NodeId) {
        if !self.step(id, node).skips_hooks {
            return;
        }
        for (phase, point, hook) in
            [(Phase::Preparing, CommitPoint::A, "ready-to-update"), (Phase::Draining, CommitPoint::B, "drain")]
        {
            let step = self.step(id, node);
            if step.phase == phase && step.turn.is_none() {
                self.go_past_hook(id, node, point, Cause::HookSkipped { hook: hook.to_owned() });
            }
        }
    }

    /// Stops waiting for the step's hook before this commit point. Returns false if its agent was told so before.
    ///
    /// The agent ends the hook, finishes its other checks, and asks for the commit point as usual. An older agent would
    /// let the hook run, so its step passes the commit point here.
    pub(in crate::apply) fn go_past_hook(
        &mut self,
        id: RolloutId,
        node: NodeId,
        point: CommitPoint,
        why: Cause,
    ) -> bool {
        if !self.state.follows(WorkKind::Step, TurnRule::AgentSkipsHook) || !self.state.nodes[&node].checks_past_hooks()
        {
            self.emit_forced(id, node, why.into());
            self.pass_commit_point(node, point);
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

    /// Records that a step stops waiting for a hook or for its service.
    pub(in crate::apply) fn emit_forced(&mut self, id: RolloutId, node: NodeId, timeout: Reason) {
        let (group, name) = self.names_of(id, node);
        self.emit(Event::StepForced { rollout: id, group, node, name, timeout });
    }
}
