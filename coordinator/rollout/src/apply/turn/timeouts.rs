//! The deadlines of a turn's stages, and what happens when one passes.

use rollcall_ident::{Millis, NodeId, RolloutId};

use super::{CommitPoint, Outcome, Owner};
use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::disruption::Stage;
use crate::model::policy::{Policy, TimeoutAction};
use crate::model::state::{DeadlineKey, LockChange, LockPhase, Phase};
use crate::model::task::StepChange;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

/// BOUND: the least time that an agent gets to end a hook and to check its services, however short the timeout is.
const SHORTEST_WAIT_AFTER_SKIP: Millis = Millis::from_secs(60);

impl Owner {
    /// The deadline that limits this stage. FORMAT: each owner has keys of its own.
    pub(super) fn deadline_of(self, node: NodeId, stage: Stage) -> DeadlineKey {
        match (self, stage) {
            (Self::Rollout(id), Stage::Ready) => DeadlineKey::ReadyTimeout(id, node),
            (Self::Rollout(id), Stage::Drain) => DeadlineKey::DrainTimeout(id, node),
            (Self::Rollout(id), Stage::Act | Stage::Verify | Stage::Undrain | Stage::Ended) => {
                DeadlineKey::HealthyDeadline(id, node)
            }
            (Self::Task(_), _) => DeadlineKey::TaskTimeout(node),
            (Self::Lock, _) => DeadlineKey::LockTimeout(node),
        }
    }
}

impl Transition<'_> {
    /// The timeout and its action for the hook that runs now.
    pub(super) fn hook_limit(&self, id: NodeId) -> (Millis, TimeoutAction) {
        let open = &self.state.disruptions[&id];
        let group = open.awaited.as_ref().map(|hook| &hook.group).or(open.step().map(|(own, _)| own));
        let policy = group.and_then(|name| Some(self.state.groups.get(name)?.policy.clone())).unwrap_or_default();
        match open.stage {
            Stage::Ready => (policy.ready_timeout, policy.ready_timeout_action),
            _ => (policy.drain_timeout, policy.drain_timeout_action),
        }
    }

    pub(in crate::apply) fn set_hook_deadline(&mut self, id: NodeId) {
        self.set_hook_deadline_in(id, self.hook_limit(id).0);
    }

    /// Begins the time limit of the node's `ready-to-update` or `drain` again, if one runs.
    pub(in crate::apply) fn renew_hook_deadline(&mut self, id: NodeId) {
        let Some(owner) = self.owner_of(id) else { return };
        let stage = self.state.disruptions[&id].stage;
        if stage <= Stage::Drain && self.state.deadlines.get(&owner.deadline_of(id, stage)).is_some() {
            self.set_hook_deadline(id);
        }
    }

    /// Limits the wait for an agent that was ordered to skip a hook.
    pub(super) fn set_deadline_after_skip(&mut self, id: NodeId) {
        let leaves_time = self.state.all_turns_follow(TurnRule::LeavesTimeAfterSkip);
        let shortest = if leaves_time { SHORTEST_WAIT_AFTER_SKIP } else { Millis(0) };
        self.set_hook_deadline_in(id, self.hook_limit(id).0.max(shortest));
    }

    fn set_hook_deadline_in(&mut self, id: NodeId, timeout: Millis) {
        let Some(owner) = self.owner_of(id) else { return };
        let key = owner.deadline_of(id, self.state.disruptions[&id].stage.min(Stage::Drain));
        self.state.deadlines.set(key, self.clock() + timeout);
    }

    /// Handles the deadline `key` of the node's turn.
    pub(in crate::apply) fn time_out_turn(&mut self, node: NodeId, key: DeadlineKey) {
        let Some(owner) = self.owner_of(node) else { return };
        match (owner, self.state.disruptions[&node].stage) {
            // The hooks have ended, and the checks have their own deadline.
            _ if self.state.disruptions[&node].awaits_rechecks() => {}
            _ if self.awaits_passive_hook(node) => self.time_out_passive_hook(owner, node),
            (Owner::Rollout(id), _) => self.time_out_own_hook(id, node, key),
            // The checks of the earlier machines have their own deadline.
            (Owner::Task(id), Stage::Ready) if self.waits_for_round(id, node) => self.set_hook_deadline(node),
            (Owner::Task(_), Stage::Ready) => {
                self.end_turn(owner, node, Outcome::failed("ready_timeout", Cause::NotAccepted));
            }
            (Owner::Task(_), Stage::Drain) => self.pass_task_commit_points(node),
            (Owner::Task(_), Stage::Act | Stage::Verify | Stage::Undrain | Stage::Ended) => self.verify(node),
            (Owner::Lock, _) => self.time_out_lock(node),
        }
    }

    /// Whether a timeout now concerns a passive service. No other group's `force` may then pass the commit point.
    fn awaits_passive_hook(&self, id: NodeId) -> bool {
        let (node, open) = (&self.state.nodes[&id], &self.state.disruptions[&id]);
        let has_passive = || node.services.keys().any(|group| open.stage_of(node, group) == Some(open.stage));
        self.is_widening(id)
            || (open.stage <= Stage::Drain && node.runs_sequences && !open.is_stage_done && has_passive())
    }

    pub(super) fn time_out_passive_hook(&mut self, owner: Owner, node: NodeId) {
        let (action, hook) = (self.hook_limit(node).1, self.awaited_hook(node));
        let open = self.disruption_mut(node);
        let key = if open.stage == Stage::Ready { "ready_timeout" } else { "drain_timeout" };
        // An agent that ignores the order to skip the hook for a second timeout is not waited for again.
        let is_forced = open.awaited.as_ref().is_some_and(|it| open.timed_out.insert(it.group.clone()))
            && action == TimeoutAction::Force;
        let why = Cause::TimedOut { key: key.into() }.because(hook.causes());
        match (owner, is_forced) {
            (Owner::Rollout(id), true) => self.emit_forced(id, node, why),
            (Owner::Task(id), true) => self.emit_task_step(id, node, StepChange::Forced(why)),
            (Owner::Lock, true) => self.emit_lock(node, LockChange::Forced),
            (Owner::Lock, false) => self.note_overdue(node),
            (Owner::Rollout(_) | Owner::Task(_), false) => {}
        }
        if is_forced { self.set_deadline_after_skip(node) } else { self.fail_for_hook(owner, node, key) }
    }

    /// Handles the timeout of the `ready-to-update` or `drain` of a step's own service.
    fn time_out_own_hook(&mut self, id: RolloutId, node: NodeId, key: DeadlineKey) {
        let policy = self.policy_of(id);
        let (action, point, detail) = if matches!(key, DeadlineKey::ReadyTimeout(..)) {
            (policy.ready_timeout_action, CommitPoint::A, Cause::NotReadyInTime)
        } else {
            (policy.drain_timeout_action, CommitPoint::B, Cause::NotDrainedInTime)
        };
        if action != TimeoutAction::Force || !self.force(id, node, key, point) {
            self.end_turn(Owner::Rollout(id), node, Outcome::failed(key.name(), detail));
        }
    }

    /// Stops waiting for a hook that has timed out. Returns false if the step already waits for something else, such as
    /// `preflight`, which nothing skips.
    fn force(&mut self, id: RolloutId, node: NodeId, key: DeadlineKey, point: CommitPoint) -> bool {
        let step = self.step(id, node);
        if step.turn.is_some() {
            return true;
        }
        if step.phase == Phase::Granted {
            self.enter(id, node, Phase::Preparing);
        }
        self.go_past_hook(id, node, point, Cause::TimedOut { key: key.name().to_owned() })
    }

    /// An older agent does not say whose hook runs, so all groups must agree to skip it.
    fn time_out_lock(&mut self, id: NodeId) {
        let is_forced = |action: fn(&Policy) -> TimeoutAction| {
            let mut groups = self.state.groups_of(&self.state.nodes[&id]).peekable();
            groups.peek().is_some() && groups.all(|(group, _)| action(&group.policy) == TimeoutAction::Force)
        };
        match self.state.locks()[&id].phase {
            LockPhase::Preparing if is_forced(|policy| policy.ready_timeout_action) => {
                self.pass_commit_point(id, CommitPoint::A);
            }
            LockPhase::Draining if is_forced(|policy| policy.drain_timeout_action) => {
                self.pass_commit_point(id, CommitPoint::B);
            }
            LockPhase::Preparing | LockPhase::Draining => {
                self.note_overdue(id);
                self.end_turn(Owner::Lock, id, Outcome::GivenBack);
            }
            _ => self.note_overdue(id),
        }
    }

    /// INVARIANT I-31: a timeout only marks a lock as overdue.
    fn note_overdue(&mut self, id: NodeId) {
        self.lock_mut(id).is_overdue = true;
        self.end_silences_of_node(id);
        self.emit_lock(id, LockChange::Overdue);
        if self.state.follows(WorkKind::Step, TurnRule::AwaitsOtherWork) {
            // A rollout may wait for one of the node's services.
            self.touch_services(id);
        }
    }
}
