//! The two commit points. Each asks the gates again, and a closed gate gives the turn back.

use rollcall_ident::NodeId;

use super::{Outcome, Owner};
use crate::apply::Transition;
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, LockPhase, Phase};
use crate::rules::gates::gate::{may_commit, may_commit_to_widening};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::gates::waiter::Waiter;

/// Where a turn needs the cluster's permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::apply) enum CommitPoint {
    /// Before the services drain.
    A,
    /// Before the work may stop them.
    B,
}

impl Transition<'_> {
    /// Lets the node's turn pass a commit point that it has reached, or gives the turn back.
    pub(in crate::apply) fn pass_commit_point(&mut self, node: NodeId, point: CommitPoint) {
        let Some((owner, waiter)) = self.owner_of(node).zip(Waiter::in_turn(self.state, node)) else { return };
        let may_pass = match waiter {
            Waiter::Step(step) if self.is_widening(node) => may_commit_to_widening(&step),
            _ => may_commit(&waiter),
        };
        match point {
            _ if !may_pass => self.end_turn(owner, node, Outcome::GivenBack),
            CommitPoint::A if self.awaits_earlier_units(owner, node) || self.awaits_silence(node) => {}
            _ if self.awaits_rechecks(node) => {}
            CommitPoint::A => self.begin_drain(owner, node),
            CommitPoint::B => self.begin_work(owner, node),
        }
    }

    /// Passes the commit points that a task's turn has reached. Its agent reports only its hooks, and asks for none.
    pub(in crate::apply) fn pass_task_commit_points(&mut self, node: NodeId) {
        for (stage, point) in [(Stage::Ready, CommitPoint::A), (Stage::Drain, CommitPoint::B)] {
            let Some(step) = TaskStep::in_flight(self.state, node) else { return };
            let open = &self.state.disruptions[&node];
            let has_hooks = || step.node.services.keys().any(|group| open.stage_of(step.node, group) == Some(stage));
            if open.stage == stage && step.step.machine().is_accepted && (open.is_stage_done || !has_hooks()) {
                self.pass_commit_point(node, point);
            }
        }
    }

    /// Asks for a commit point again, after the turn has waited there for its silence or for the checks of other members.
    pub(in crate::apply) fn repeat_commit_point(&mut self, node: NodeId) {
        let open = &self.state.disruptions[&node];
        let point = if open.stage == Stage::Ready { CommitPoint::A } else { CommitPoint::B };
        match self.owner_of(node) {
            Some(Owner::Rollout(_)) if self.is_widening(node) && open.is_stage_done => {
                self.pass_commit_point(node, point)
            }
            Some(Owner::Rollout(id)) if matches!(self.step(id, node).phase, Phase::Preparing | Phase::Draining) => {
                self.pass_commit_point(node, point);
                self.go_past_hooks(id, node);
            }
            Some(Owner::Task(_)) => self.pass_task_commit_points(node),
            // A service that has started meanwhile drains first.
            Some(Owner::Lock) if point == CommitPoint::B && open.awaited.is_some() => {}
            Some(Owner::Lock) => self.pass_commit_point(node, point),
            Some(Owner::Rollout(_)) | None => {}
        }
    }

    fn begin_drain(&mut self, owner: Owner, node: NodeId) {
        match owner {
            // The step stays in its phase while the other services drain.
            Owner::Rollout(id) if self.is_widening(node) => {
                self.state.deadlines.clear(&DeadlineKey::ReadyTimeout(id, node));
                self.enter_stage(node, Stage::Drain);
                self.set_hook_deadline(node);
            }
            Owner::Rollout(id) => self.enter(id, node, Phase::Draining),
            Owner::Task(id) => {
                self.enter_stage(node, Stage::Drain);
                self.enter_task_phase(id, node, Phase::Draining);
                self.set_hook_deadline(node);
                self.touch_node(node);
            }
            Owner::Lock => self.enter_lock_phase(node, LockPhase::Draining),
        }
    }

    fn begin_work(&mut self, owner: Owner, node: NodeId) {
        if let Some(id) = owner.rollout() {
            self.note_pace_of_turn(id, node);
        }
        match owner {
            Owner::Rollout(id) if self.is_widening(node) => self.grant_reboot(id, node),
            Owner::Rollout(id) => {
                self.enter(id, node, Phase::Stopping);
                self.commit_to_plan(id, node);
                self.note_upgraded_versions(id, node);
                self.grant_announced_reboot(id, node);
                self.note_replaced(id, node);
            }
            Owner::Task(id) => {
                self.state.deadlines.clear(&DeadlineKey::TaskTimeout(node));
                self.note_neighbours_of_job(id, node);
                self.begin_job(id, node);
            }
            Owner::Lock => self.enter_lock_phase(node, LockPhase::Running),
        }
    }
}
