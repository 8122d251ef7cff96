//! State changes for steps that reboot their machine. The checks for other groups on the machine are in
//! [`crate::machine`].

use rollcall_ident::{BootId, Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use super::Transition;
use crate::gate::Candidate;
use crate::machine::{may_reboot, openness_of, reboots};
use crate::state::{AlarmKey, Phase, RebootAnswer, Rollout, Turn};
use crate::{Event, WaitingOn};

/// The failure reason of an agent that restored the earlier release because its reboot was refused.
pub(super) const REBOOT_REFUSED: &str = "reboot_refused";

impl Transition<'_> {
    /// Records that installing this release reboots the machine. Later grants check every group on the machine.
    pub(super) fn note_reboots(&mut self, release: &ReleaseIdent) {
        let release = release.bare();
        if !self.state.has(Feature::SharedReboots) || self.state.rebooting_releases.contains_key(&release) {
            return;
        }
        let groups = self.state.groups.values().filter(|group| group.package == *release.package());
        let groups: Vec<GroupName> = groups.map(|group| group.name.clone()).collect();
        self.state.rebooting_releases.insert(release, ());
        let updaters: Vec<NodeId> = self.state.tokens.keys().copied().collect();
        updaters.into_iter().for_each(|node| self.touch_machine(node));
        groups.iter().for_each(|group| self.touch_all_members(group));
    }

    /// Drops that record once no stored rollout targets the release.
    pub(super) fn forget_reboots(&mut self, release: &ReleaseIdent) {
        let is_target = |rollout: &Rollout| rollout.target.bare() == release.bare();
        if !self.state.rebooting_releases.is_empty() && !self.state.rollouts.values().any(is_target) {
            self.state.rebooting_releases.remove(&release.bare());
        }
    }

    /// Grants an announced reboot at commit point B, where the other groups have just been checked.
    pub(super) fn grant_announced_reboot(&mut self, id: RolloutId, node: NodeId) {
        let rollout = self.state.rollouts.get(&id);
        let reboots = |rollout: &Rollout| rollout.steps.get(&node).is_some_and(|it| reboots(self.state, rollout, it));
        if rollout.is_some_and(reboots) {
            self.step_mut(id, node).reboot = Some(RebootAnswer::Granted);
        }
    }

    /// Records that the target of this step reboots the machine.
    pub(super) fn note_target_reboots(&mut self, id: RolloutId, node: NodeId) {
        let target = |rollout: &Rollout| Some(rollout.target_of(rollout.steps.get(&node)?).clone());
        if let Some(target) = self.state.rollouts.get(&id).filter(|it| !it.kind.is_restart()).and_then(target) {
            self.note_reboots(&target);
        }
    }

    /// Decides an `install` hook's request to reboot. Returns true if the machine may reboot or already has.
    pub(super) fn decide_reboot(&mut self, id: RolloutId, node: NodeId, boot_id: BootId) -> bool {
        self.note_target_reboots(id, node);
        if let Some(answer) = self.step(id, node).reboot {
            return answer == RebootAnswer::Granted;
        }
        let has_rebooted = self.state.nodes.get(&node).is_none_or(|node| node.boot_id != boot_id);
        let rollout = self.state.rollouts.get(&id);
        let candidate = rollout.and_then(|rollout| Candidate::new(self.state, rollout, node));
        let is_spared = has_rebooted || candidate.is_none_or(|candidate| may_reboot(&candidate).is_ok());
        let answer = if is_spared { RebootAnswer::Granted } else { RebootAnswer::Refused };
        self.step_mut(id, node).reboot = Some(answer);
        if !is_spared && let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) {
            let name = self.state.name_of(node);
            self.emit(Event::StepTurned { rollout: id, group, node, name, turn: Turn::GiveBack });
        }
        is_spared
    }

    /// Queues a step again after its reboot was refused and the earlier release was restarted. Returns whether it did.
    pub(super) fn requeue_refused_reboot(&mut self, id: RolloutId, node: NodeId, reason: &str) -> bool {
        let is_refused = reason == REBOOT_REFUSED && self.step(id, node).reboot == Some(RebootAnswer::Refused);
        if is_refused && self.step(id, node).phase == Phase::Installing && !self.is_obsolete(id, node) {
            self.enter(id, node, Phase::Queued);
            return true;
        }
        false
    }

    /// Touches the node in all its groups. Called when its step begins, ends or turns out to reboot.
    pub(super) fn touch_machine(&mut self, node: NodeId) {
        let services = self.state.nodes.get(&node).map(|node| &node.services).filter(|services| services.len() > 1);
        let groups = services
            .filter(|_| self.state.has(Feature::SharedReboots))
            .into_iter()
            .flat_map(|services| services.keys());
        for group in groups.cloned().collect::<Vec<GroupName>>() {
            self.touch_member(&group, node);
        }
    }

    /// Re-ranks the node's steps in other groups. The rank of a rebooting step depends on every service on the machine.
    pub(super) fn rank_steps_that_reboot(&mut self, name: &GroupName, node: NodeId) {
        if !self.state.has(Feature::Restarts) && self.state.rebooting_releases.is_empty() {
            return;
        }
        let Some(services) = self.state.nodes.get(&node).map(|node| &node.services) else { return };
        let others = services.keys().filter(|other| *other != name);
        let rollouts = others.filter_map(|other| self.state.groups.get(other)?.active_rollout);
        for id in rollouts.collect::<Vec<RolloutId>>() {
            self.rank_step(id, node);
        }
    }

    /// Refreshes the waiting reason of rollouts whose reboot is blocked by one of these groups.
    pub(super) fn note_needed_machines(&mut self, reconciled: &[GroupName]) {
        let waiting = self.state.blocked_reboots.iter();
        let waiting = waiting.filter(|(_, group)| reconciled.contains(group)).map(|(id, _)| *id);
        for id in waiting.collect::<Vec<RolloutId>>() {
            self.note_waiting(id);
        }
    }

    /// Records which group blocks the rollout's reboot, and sets an alarm for when that group opens.
    pub(super) fn note_needed_machine(&mut self, id: RolloutId, on: Option<&WaitingOn>) {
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
        let next_edge = openness_of(self.state, group).next_edge.filter(|_| is_needed);
        self.state.alarms.put(AlarmKey::Openness(name.clone()), next_edge);
    }
}
