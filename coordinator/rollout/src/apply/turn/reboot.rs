//! Steps that reboot their machine. A step that has not announced its reboot *widens* its scope after commit point B:
//! the other services then pass the stages and the commit points while the step waits.

use rollcall_ident::{BootId, GroupName, NodeId, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::disruption::{Scope, Stage};
use crate::model::history::Event;
use crate::model::state::{AfterTurnBack, Phase, RebootAnswer, Rollout};
use crate::rules::gates::gate::Point;
use crate::rules::work::candidate::Candidate;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

/// The failure reason of an agent that restored the earlier release because its reboot was refused.
const REBOOT_REFUSED: &str = "reboot_refused";

impl Transition<'_> {
    /// Records that installing this release reboots the machine. Later grants check every group on the machine.
    pub(in crate::apply) fn note_reboots(&mut self, release: &ReleaseIdent) {
        let release = release.bare();
        if !self.state.follows(WorkKind::Step, TurnRule::AsksBeforeReboot)
            || self.state.rebooting_releases.contains_key(&release)
        {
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
    pub(in crate::apply) fn forget_reboots(&mut self, release: &ReleaseIdent) {
        let is_target = |rollout: &Rollout| rollout.target.bare() == release.bare();
        if !self.state.rebooting_releases.is_empty() && !self.state.rollouts.values().any(is_target) {
            self.state.rebooting_releases.remove(&release.bare());
        }
    }

    /// Grants an announced reboot at commit point B, where the other groups have just been checked.
    pub(in crate::apply) fn grant_announced_reboot(&mut self, id: RolloutId, node: NodeId) {
        if Candidate::in_flight(self.state, node).is_some_and(|step| step.reboots()) {
            self.step_mut(id, node).reboot = Some(RebootAnswer::Granted);
        }
    }

    /// Records that the target of this step reboots the machine.
    pub(in crate::apply) fn note_target_reboots(&mut self, id: RolloutId, node: NodeId) {
        let target = |rollout: &Rollout| Some(rollout.target_of(rollout.steps.get(&node)?).clone());
        if let Some(target) = self.state.rollouts.get(&id).filter(|it| !it.kind.is_restart()).and_then(target) {
            self.note_reboots(&target);
        }
    }

    /// Handles an `install` hook's request to reboot.
    pub(in crate::apply) fn decide_reboot(&mut self, id: RolloutId, node: NodeId, boot_id: BootId) {
        self.note_target_reboots(id, node);
        let member = &self.state.nodes[&node];
        let has_passive =
            member.services.iter().any(|(group, it)| *group != self.state.rollouts[&id].group && it.release.is_some());
        match self.step(id, node).reboot {
            Some(RebootAnswer::Refused) => {}
            Some(RebootAnswer::Granted) => self.note_rebooting(id, node),
            None if member.boot_id != boot_id && self.state.follows(WorkKind::Step, TurnRule::EndsLateReboot) => {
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
    pub(in crate::apply) fn end_past_reboot(&mut self, id: RolloutId, node: NodeId, from: BootId) {
        let is_back = self.state.nodes[&node].boot_id != from && self.step(id, node).phase == Phase::Rebooting;
        if is_back && self.state.follows(WorkKind::Step, TurnRule::EndsLateReboot) {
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

    pub(in crate::apply) fn is_widening(&self, node: NodeId) -> bool {
        self.state.all_turns_follow(TurnRule::TracksServices)
            && Candidate::in_flight(self.state, node).is_some_and(|it| it.step.phase.is_past_b())
            && self.state.disruptions[&node].stage < Stage::Act
    }

    pub(super) fn grant_reboot(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).reboot = Some(RebootAnswer::Granted);
        self.note_rebooting(id, node);
    }

    /// Records that the machine goes down, or has rebooted without asking.
    pub(in crate::apply) fn note_rebooting(&mut self, id: RolloutId, node: NodeId) {
        if self.step(id, node).phase.may_become(Phase::Rebooting) {
            if self.state.all_turns_follow(TurnRule::TracksServices)
                && self.state.disruptions[&node].scope != Scope::Machine
            {
                self.widen(node);
                // No commit point is left that could wait for the machine's silence.
                self.awaits_silence(node);
            }
            self.enter(id, node, Phase::Rebooting);
        }
    }

    /// Counts a new boot against the `max_reboots` of the step in flight.
    pub(in crate::apply) fn note_reboot_in_step(&mut self, id: NodeId) {
        let Some((_, rollout)) = self.state.step_of(id) else { return };
        let max_reboots = self.policy_of(rollout).max_reboots;
        let step = self.step_mut(rollout, id);
        if !step.phase.is_past_b() {
            return;
        }
        step.reboots += 1;
        let (phase, reboots) = (step.phase, step.reboots);
        let (group, name) = self.names_of(rollout, id);
        self.emit(Event::StepRebooted { rollout, group, node: id, name, reboots });
        // In these phases the agent fails the step itself and restarts the earlier release.
        let is_left_to_agent = self.state.follows(WorkKind::Step, TurnRule::AgentEndsRebootLoop)
            && matches!(phase, Phase::Installing | Phase::Rebooting);
        if reboots > max_reboots && !is_left_to_agent {
            self.fail_step_for(rollout, id, "max_reboots", Cause::TooManyReboots { reboots, max_reboots }.into());
        } else if phase == Phase::Rebooting {
            self.enter(rollout, id, Phase::Installing);
        }
    }

    /// Has the agent start the earlier release. The next attempt knows its scope before the grant.
    pub(in crate::apply) fn refuse_reboot(&mut self, id: RolloutId, node: NodeId) {
        let (group, name) = self.names_of(id, node);
        self.step_mut(id, node).reboot = Some(RebootAnswer::Refused);
        if let Some(step) = Candidate::in_flight(self.state, node).filter(|_| self.is_widening(node)) {
            self.disruption_mut(node).scope = step.scope_without_reboot();
            self.enter_stage(node, Stage::Act);
            self.reset_deadlines(id, node, Phase::Installing, Phase::Installing);
            self.touch_node(node);
        }
        self.emit(Event::StepTurned { rollout: id, group, node, name, turn: AfterTurnBack::GiveBack });
    }

    /// Queues a step again after its reboot was refused and the earlier release was restarted. Returns whether it did.
    pub(in crate::apply) fn requeue_refused_reboot(&mut self, id: RolloutId, node: NodeId, reason: &str) -> bool {
        let is_refused = reason == REBOOT_REFUSED && self.step(id, node).reboot == Some(RebootAnswer::Refused);
        if is_refused && self.step(id, node).phase == Phase::Installing && !self.is_obsolete(id, node) {
            self.enter(id, node, Phase::Queued);
            return true;
        }
        false
    }
}
