//! Long recoveries. While a member's failing check reports progress, the deadlines of what waits for it begin again.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::state::DeadlineKey;

impl Transition<'_> {
    /// Handles a new value of the member's fact `progress`.
    pub(in crate::apply) fn note_progress(&mut self, node: NodeId, name: &GroupName) {
        let Some(group) = self.state.groups.get(name) else { return };
        let due = self.clock() + group.policy.healthy_deadline;
        let in_turns: Vec<NodeId> = group.open.keys().copied().collect();
        let own_work = self.state.work_of(node);
        if self.state.disruptions.get(&node).is_some_and(|open| open.services.contains_key(name)) {
            self.disruption_mut(node)
                .services
                .get_mut(name)
                .into_iter()
                .flat_map(|it| &mut it.due)
                .for_each(|at| *at = due);
        }
        if let Some(id) = own_work.filter(|id| self.state.step_in(*id, node).is_some()) {
            self.step_mut(id, node)
                .neighbours
                .get_mut(name)
                .into_iter()
                .flat_map(|it| &mut it.due)
                .for_each(|at| *at = due);
        }
        // The `ready-to-update` or `drain` of another member may wait for this one.
        in_turns.into_iter().for_each(|other| self.renew_hook_deadline(other));
        let groups = self.state.nodes[&node].services.keys();
        let rollouts: Vec<RolloutId> = groups.filter_map(|it| self.state.groups.get(it)?.active_rollout).collect();
        let tasks = self.state.open_tasks().filter(|task| task.machines.groups.contains(name));
        let tasks: Vec<RolloutId> = tasks.map(|task| task.id).collect();
        for id in rollouts.iter().chain(&tasks) {
            self.state.standstills.remove(id);
            self.state.deadlines.clear(&DeadlineKey::Standstill(*id));
        }
        let (now, revision) = (self.now, self.revision);
        for id in rollouts {
            let rollout = self.rollout_mut(id);
            (rollout.progress_at, rollout.modified_revision) = (now, revision);
        }
        for id in tasks {
            let task = self.task_mut(id);
            (task.progress_at, task.modified_revision) = (now, revision);
        }
        self.touch_services(node);
    }
}
