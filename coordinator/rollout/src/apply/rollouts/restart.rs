//! Restarts, reloads and reboots: rollouts in which each member keeps the release that it runs.
//!
//! They leave the group's target and its skipped members alone, have no rollback, and never quarantine a release.

use rollcall_ident::{GroupName, NodeId, RolloutId, StableSort as _};

use crate::apply::Transition;
use crate::model::answer::{Cause, MaintenanceRejection, NameList, Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{
    Group, Instance, Phase, Replaced, Rollout, RolloutKind, SkipCause, Source, Step, StepFailure,
};
use crate::rules::cluster::level::knows_kind;

impl Transition<'_> {
    pub(in crate::apply) fn is_restart(&self, id: RolloutId) -> bool {
        self.state.rollouts.get(&id).is_some_and(|rollout| rollout.kind.is_restart())
    }

    pub(in crate::apply) fn start_restart(&mut self, name: &GroupName, kind: RolloutKind) -> Result<Reply, Rejection> {
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        self.expect_group_unchanged(group)?;
        self.check_restart(group, kind)?;
        let provisioned = self.state.members(group).filter(|(_, service)| service.release.is_some());
        let steps: Vec<_> =
            provisioned.map(|(node, service)| Step::queued(node.id, service.release.clone(), self.now)).collect();
        // The target is only displayed. Each step has its own release.
        let shown = steps.iter().find(|step| step.from == group.target).or(steps.first());
        let target = shown
            .and_then(|step| step.from.clone())
            .ok_or_else(|| MaintenanceRejection::NothingToRestart(name.clone()))?;
        let rollout = self.new_rollout(group, &target, kind, Source::Operator);
        Ok(self.begin_restart(rollout, steps))
    }

    /// Makes a rollout that changes no release the active one.
    pub(in crate::apply) fn begin_restart(&mut self, rollout: Rollout, steps: Vec<Step>) -> Reply {
        let (name, target, kind) = (rollout.group.clone(), rollout.target.clone(), rollout.kind);
        self.note_starters(&name, &target);
        let id = self.activate(rollout, steps);
        self.emit(Event::RolloutStarted { rollout: id, group: name.clone(), target, kind });
        self.touch_all_members(&name);
        self.update_openness(&name);
        Reply::RolloutStarted(id)
    }

    pub(in crate::apply) fn check_restart(&self, group: &Group, kind: RolloutKind) -> Result<(), Rejection> {
        if let Some(rollout) = group.active_rollout {
            return Err(MaintenanceRejection::RolloutActive { group: group.name.clone(), rollout }.into());
        }
        if kind == RolloutKind::Reboot && group.policy.max_reboots == 0 {
            return Err(MaintenanceRejection::RebootsForbidden(group.name.clone()).into());
        }
        // A gate catches the agents that are away now, or are downgraded later.
        let connected =
            self.state.members(group).filter(|(node, service)| node.session().is_some() && service.release.is_some());
        let old = connected.filter(|(node, _)| node.capable_session.is_none() || !knows_kind(node, kind));
        let mut names: Vec<_> = old.map(|(node, _)| &node.name).collect();
        if !names.is_empty() {
            names.stable_sort();
            return Err(MaintenanceRejection::AgentTooOld(NameList::of(names.iter().copied(), names.len())).into());
        }
        self.state.has_policy_labels(group)?;
        self.state.order_fits_members(group)
    }

    /// Reconciles a member that is not in flight. A node that joins later gets no step.
    pub(in crate::apply) fn reconcile_restart_step(&mut self, id: RolloutId, name: &GroupName, node: NodeId) {
        let member = &self.state.nodes[&node];
        let phase = self.state.rollouts[&id].steps.get(&node).map(|step| step.phase);
        if phase == Some(Phase::Queued) && member.services[name].release.is_none() {
            self.skip_step(id, node, SkipCause::NothingBefore);
        } else if phase == Some(Phase::Succeeded) && member.is_broken(name, self.policy_of(id).on_warning) {
            self.handle_unhealthy_member(id, node);
        }
    }

    /// Records what runs when a step of a restart passes commit point B.
    pub(in crate::apply) fn note_replaced(&mut self, id: RolloutId, node: NodeId) {
        if self.is_restart(id) {
            let (member, group) = (&self.state.nodes[&node], &self.state.rollouts[&id].group);
            let replaced = Replaced { instance: member.services[group].instance.clone(), boot_id: member.boot_id };
            self.step_mut(id, node).replaced = Some(Box::new(replaced));
        }
    }

    /// The failure of a step whose process does not prove the restart or the reboot.
    pub(in crate::apply) fn missing_proof(
        &self,
        id: RolloutId,
        node: NodeId,
        instance: &Instance,
    ) -> Option<StepFailure> {
        let rollout = self.state.rollouts.get(&id).filter(|it| !it.proves_restart(self.step(id, node), instance))?;
        let (reason, detail) = if rollout.kind == RolloutKind::Reboot {
            ("not_rebooted", Cause::SameBoot)
        } else {
            ("not_restarted", Cause::SameProcess)
        };
        Some(StepFailure {
            phase: Phase::Starting,
            reason: reason.into(),
            detail: detail.into(),
            output: String::new(),
        })
    }
}
