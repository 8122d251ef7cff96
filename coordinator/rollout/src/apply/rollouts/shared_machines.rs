//! Keeps the other groups on a machine up to date with a step that reboots it, and the other way round.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::WaitingOn;
use crate::model::state::AlarmKey;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

impl Transition<'_> {
    /// Touches the node in all its groups. Called when its step begins, ends or turns out to reboot.
    pub(in crate::apply) fn touch_machine(&mut self, node: NodeId) {
        if self.state.follows(WorkKind::Step, TurnRule::AsksBeforeReboot)
            && self.state.nodes.get(&node).is_some_and(|it| it.services.len() > 1)
        {
            self.touch_services(node);
        }
    }

    /// Re-ranks the node's steps in other groups. The rank of a rebooting step depends on every service on the machine.
    pub(in crate::apply) fn rank_steps_that_reboot(&mut self, name: &GroupName, node: NodeId) {
        if !self.state.has(Feature::Restarts) && self.state.rebooting_releases.is_empty() {
            return;
        }
        let Some(services) = self.state.nodes.get(&node).map(|node| &node.services) else { return };
        let others = services.keys().filter(|other| *other != name);
        let rollouts = others.filter_map(|other| self.state.groups.get(other)?.active_rollout);
        for id in rollouts.collect::<Vec<RolloutId>>() {
            self.rank_step(id, node);
            self.place_step(id, node);
        }
    }

    /// Refreshes the waiting reason of rollouts whose reboot is blocked by one of these groups.
    pub(in crate::apply) fn note_needed_machines(&mut self, reconciled: &[GroupName]) {
        let waiting = self.state.blocked_reboots.iter();
        let waiting = waiting.filter(|(_, group)| reconciled.contains(group)).map(|(id, _)| *id);
        for id in waiting.collect::<Vec<RolloutId>>() {
            self.note_waiting(id);
        }
    }

    /// Records which group blocks the rollout's reboot, and sets an alarm for when that group opens.
    pub(in crate::apply) fn note_needed_machine(&mut self, id: RolloutId, on: Option<&WaitingOn>) {
        let needed = match on {
            Some(WaitingOn::MachineNeeded { group, .. }) => Some(group.clone()),
            _ => None,
        };
        let before = self.state.blocked_reboots.get(&id).cloned();
        if before != needed {
            self.state.blocked_reboots.put(id, needed.clone());
        }
        before.iter().chain(&needed).for_each(|group| self.watch_openness(group));
    }

    /// Sets the openness alarm of a group without a rollout, while it blocks another group's reboot.
    fn watch_openness(&mut self, name: &GroupName) {
        let Some(group) = self.state.groups.get(name).filter(|group| group.active_rollout.is_none()) else { return };
        let is_needed = self.state.blocked_reboots.values().any(|needed| needed == name);
        let next_edge = self.state.openness_of(group).next_edge.filter(|_| is_needed);
        self.state.alarms.put(AlarmKey::Openness(name.clone()), next_edge);
    }
}
