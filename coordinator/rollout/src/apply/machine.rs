//! Steps that reboot their machine. A step that has not announced its reboot *widens* its scope after commit point B:
//! the other services then pass the stages and the commit points while the step waits.

use rollcall_ident::{BootId, Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use super::Transition;
use crate::model::answer::WaitingOn;
use crate::model::disruption::{Scope, Stage};
use crate::model::history::Event;
use crate::model::state::{AlarmKey, DeadlineKey, Phase, RebootAnswer, Rollout, Turn};
use crate::rules::candidate::Candidate;
use crate::rules::gate::{self, Point};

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
        let updaters: Vec<NodeId> = self.state.tokens().keys().copied().collect();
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
        if Candidate::in_flight(self.state, node).is_some_and(|step| step.reboots()) {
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

    /// Handles an `install` hook's request to reboot.
    pub(super) fn decide_reboot(&mut self, id: RolloutId, node: NodeId, boot_id: BootId) {
        self.note_target_reboots(id, node);
        let member = &self.state.nodes[&node];
        let has_passive =
            member.services.iter().any(|(group, it)| *group != self.state.rollouts[&id].group && it.release.is_some());
        match self.step(id, node).reboot {
            Some(RebootAnswer::Refused) => {}
            Some(RebootAnswer::Granted) => self.note_rebooting(id, node),
            None if member.boot_id != boot_id && self.state.has(Feature::Tasks) => {
                self.note_rebooting(id, node);
                self.end_past_reboot(id, node, boot_id);
            }
            None if member.boot_id != boot_id => self.grant_reboot(id, node),
            None if self.is_widening(node) => {}
            None if !self.may_widen(node) => self.refuse_reboot(id, node),
            None if has_passive && member.runs_sequences => {
                self.widen(node);
                self.set_hook_deadline(node);
            }
            None => self.grant_reboot(id, node),
        }
    }

    /// Handles the late report of a reboot from which the machine is back already. The step must not stay in `rebooting`,
    /// where its next reboot would need no leave, although the other services are not drained.
    pub(super) fn end_past_reboot(&mut self, id: RolloutId, node: NodeId, from: BootId) {
        let is_back = self.state.nodes[&node].boot_id != from && self.step(id, node).phase == Phase::Rebooting;
        if is_back && self.state.has(Feature::Tasks) {
            self.enter(id, node, Phase::Installing);
        }
    }

    fn may_widen(&self, node: NodeId) -> bool {
        Candidate::in_flight(self.state, node).is_none_or(|step| step.admit(Point::Widening).is_ok())
    }

    fn widen(&mut self, node: NodeId) {
        self.disruption_mut(node).scope = Scope::Machine;
        self.enter_stage(node, Stage::Ready);
        self.touch_node(node);
    }

    pub(super) fn is_widening(&self, node: NodeId) -> bool {
        self.state.has(Feature::Disruptions)
            && Candidate::in_flight(self.state, node).is_some_and(|it| it.step.phase.is_past_b())
            && self.state.disruptions[&node].stage < Stage::Act
    }

    /// Passes a commit point for the other services.
    pub(super) fn pass_widening(&mut self, node: NodeId) {
        let Some((_, id)) = self.state.step_of(node) else { return };
        let is_drain_outdated = gate::is_drain_outdated(self.state, &self.state.nodes[&node]);
        if self.step(id, node).turn.is_some() || is_drain_outdated || !self.may_widen(node) {
            self.refuse_reboot(id, node);
        } else if self.state.disruptions[&node].stage == Stage::Ready {
            if self.awaits_silence(node) {
                return;
            }
            self.state.deadlines.clear(&DeadlineKey::ReadyTimeout(id, node));
            self.enter_stage(node, Stage::Drain);
            self.set_hook_deadline(node);
        } else {
            self.grant_reboot(id, node);
        }
    }

    fn grant_reboot(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).reboot = Some(RebootAnswer::Granted);
        self.note_rebooting(id, node);
    }

    /// Records that the machine goes down, or has rebooted without asking.
    pub(super) fn note_rebooting(&mut self, id: RolloutId, node: NodeId) {
        if self.step(id, node).phase.may_become(Phase::Rebooting) {
            if self.state.has(Feature::Disruptions) && self.state.disruptions[&node].scope != Scope::Machine {
                self.widen(node);
                // No commit point is left that could wait for the machine's silence.
                self.awaits_silence(node);
            }
            self.enter(id, node, Phase::Rebooting);
        }
    }

    /// Has the agent start the earlier release. The next attempt knows its scope before the grant.
    pub(super) fn refuse_reboot(&mut self, id: RolloutId, node: NodeId) {
        let (group, name) = self.names_of(id, node);
        self.step_mut(id, node).reboot = Some(RebootAnswer::Refused);
        if let Some(step) = Candidate::in_flight(self.state, node).filter(|_| self.is_widening(node)) {
            self.disruption_mut(node).scope = step.scope_without_reboot();
            self.enter_stage(node, Stage::Act);
            self.reset_deadlines(id, node, Phase::Installing, Phase::Installing);
            self.touch_node(node);
        }
        self.emit(Event::StepTurned { rollout: id, group, node, name, turn: Turn::GiveBack });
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
        if self.state.has(Feature::SharedReboots) && self.state.nodes.get(&node).is_some_and(|it| it.services.len() > 1)
        {
            self.touch_services(node);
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
            self.place_step(id, node);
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
        let next_edge = self.state.openness_of(group).next_edge.filter(|_| is_needed);
        self.state.alarms.put(AlarmKey::Openness(name.clone()), next_edge);
    }
}
