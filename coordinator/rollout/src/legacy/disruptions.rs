//! Disruptions below level 6. The record holds only the grant, and ends with its work.

use rollcall_ident::{Feature, NodeId};

use crate::apply::Transition;
use crate::model::disruption::{Cost, Scope, Soak, Stage};
use crate::model::state::{DeadlineKey, Group, LockPhase, Node, Phase, State};
use crate::rules::budget::is_uncovered;
use crate::rules::work::candidate::Candidate;

/// Any unhealthy member is free.
pub(crate) fn cost(group: &Group, node: &Node) -> Cost {
    let is_free = node.services[&group.name].release.is_none() || node.is_broken(&group.name, group.policy.on_warning);
    if is_free { Cost::Free } else { Cost::Healthy }
}

/// A step has no stored scope. It covers its machine from the moment that its release is known to reboot.
pub(crate) fn reboots(state: &State, node: NodeId) -> bool {
    !state.has(Feature::Disruptions) && Candidate::in_flight(state, node).is_some_and(|step| step.reboots())
}

/// The scope to store at the grant.
pub(crate) fn stored_scope(step: &Candidate<'_>) -> Scope {
    if step.state.has(Feature::Disruptions) { step.scope() } else { Scope::only(&step.group.name) }
}

impl Transition<'_> {
    /// Completes the records of the steps and locks that are open when the level rises.
    pub(crate) fn migrate_disruptions(&mut self) {
        if Feature::Disruptions.level() != self.state.feature_level {
            return;
        }
        for id in self.state.disruptions.clone().keys().copied() {
            if self.state.step_of(id).is_some() {
                self.migrate_step(id)
            } else {
                self.migrate_lock(id)
            }
            self.touch_node(id);
            self.verify(id);
        }
        self.state.locks.clone().keys().for_each(|id| self.refresh_lock(*id));
        // The groups index their unprovisioned members from this level on.
        let nodes = self.state.nodes.clone();
        let waiting = nodes.values().filter(|node| node.services.values().any(|service| service.release.is_none()));
        waiting.for_each(|node| self.touch_node(node.id));
    }

    fn migrate_step(&mut self, id: NodeId) {
        let Some(candidate) = Candidate::in_flight(self.state, id) else { return };
        let (step, rollout, group) = (candidate.step.clone(), candidate.rollout.id, candidate.group.name.clone());
        self.disruption_mut(id).scope = candidate.scope();
        let stages = [
            (Stage::Drain, step.phase >= Phase::Draining),
            (Stage::Act, step.phase.is_past_b()),
            (Stage::Verify, step.phase == Phase::Verifying),
            (Stage::Undrain, step.is_finishing || (step.phase == Phase::Draining && step.turn.is_some())),
        ];
        stages.into_iter().filter(|(_, is_reached)| *is_reached).for_each(|(stage, _)| self.enter_stage(id, stage));
        self.step_mut(rollout, id).legacy_soak = Default::default();
        let due = self.state.deadline(&DeadlineKey::HealthyDeadline(rollout, id));
        if let Some(own) = self.disruption_mut(id).services.get_mut(&group) {
            own.soak = match (step.healthy_since, step.legacy_soak.confirmation_asked) {
                _ if step.is_soaked => Soak::Complete,
                (_, Some(asked)) => Soak::LastCheck(asked),
                (Some(since), None) => Soak::Running(since),
                (None, None) => own.soak,
            };
            (own.instance, own.due, own.is_drained) = (step.instance, due, step.timings.is_none());
        }
    }

    /// A lock that was soaking begins its soak again.
    fn migrate_lock(&mut self, id: NodeId) {
        self.lock_mut(id).legacy_soak = Default::default();
        self.state.uncovered.put(id, is_uncovered(self.state, &self.state.nodes[&id]).then_some(()));
        let stages: &[Stage] = match self.state.locks[&id].phase {
            LockPhase::Waiting | LockPhase::Preparing | LockPhase::Revoked => &[],
            LockPhase::Draining => &[Stage::Drain],
            LockPhase::Running => &[Stage::Act],
            LockPhase::Verifying => &[Stage::Act, Stage::Verify],
            LockPhase::Finishing | LockPhase::TurningBack => &[Stage::Drain, Stage::Undrain],
        };
        stages.iter().for_each(|stage| self.enter_stage(id, *stage));
    }
}
