//! A service that does not stop in time: the order to kill it, and what a kill does to the rest of the work.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::history::Event;
use crate::model::policy::KillAction;
use crate::model::state::{PauseCause, Phase};
use crate::model::task::{Harm, StepChange};
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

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

    /// The same for the services of a task's turn. The agent names the kills of the whole try with each report.
    pub(in crate::apply) fn note_killed_by_job(&mut self, id: RolloutId, node: NodeId, groups: &[GroupName]) {
        let services = &self.state.nodes[&node].services;
        let killed: Vec<GroupName> = groups.iter().filter(|group| services.contains_key(group)).cloned().collect();
        if killed.is_empty() || !self.owner_follows(Owner::Task(id), TurnRule::AppliesKillAction) {
            return;
        }
        let known = &self.step(id, node).machine().killed;
        let new: Vec<GroupName> = killed.into_iter().filter(|group| !known.contains(group)).collect();
        let pauses = new.iter().any(|group| self.policy_of_group(group).kill_action == KillAction::Pause);
        let step = self.step_mut(id, node);
        step.was_killed = true;
        step.machine_mut().owes_pause |= pauses;
        step.machine_mut().killed.extend(new.iter().cloned());
        if !new.is_empty() {
            self.emit_task_step(id, node, StepChange::Killed(new));
        }
    }

    /// Applies `kill_action` after a turn that is done. The next node would probably be killed too.
    pub(crate) fn apply_kill_action(&mut self, id: RolloutId, node: NodeId) {
        let step = self.step(id, node);
        if !step.was_killed {
            return;
        }
        let (owes_pause, goes_on) = match self.state.tasks.get(&id) {
            // The next patch would kill the services of the machines that this one leaves.
            Some(task) if task.ends_by_itself() => {
                let has_others = task.tally.of(Phase::Queued) > 0 || task.machines.left_count > 0;
                (step.machine().owes_pause, task.is_active() && has_others)
            }
            Some(task) => (step.machine().owes_pause, task.is_moving() && task.tally.of(Phase::Queued) > 0),
            None => {
                let rollout = &self.state.rollouts[&id];
                let owes_pause = self.policy_of(id).kill_action == KillAction::Pause;
                (owes_pause, rollout.status.is_moving() && !rollout.queue.is_empty())
            }
        };
        if owes_pause && goes_on {
            self.add_pause_cause(id, PauseCause::ServiceKilled);
            self.suspect_versions_of(id, node, &Cause::KilledInPatch.into(), Harm::Other);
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
