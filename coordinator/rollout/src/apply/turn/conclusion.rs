//! Decides the end of a turn whose work is over: orders the `undrain` once the services have soaked, and then waits for
//! it and for the neighbours.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use super::{Failure, Outcome, Owner};
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::disruption::{Soak, Stage};
use crate::model::history::Event;
use crate::model::state::{LockPhase, NEIGHBOUR_UNHEALTHY, NEIGHBOUR_WAS_UNHEALTHY, PackageChange};
use crate::rules::work::turn_rules::TurnRule;

/// `healthy_deadline`: The service has not become healthy in time. Remedy: Read `rollcall logs GROUP NODE`. Go back, or repair
/// it and retry.
const HEALTHY_DEADLINE: &str = "healthy_deadline";

impl Transition<'_> {
    /// INVARIANT I-53: a turn is done only after each of its neighbours has passed a fresh check.
    pub(super) fn conclude_turn(&mut self, owner: Owner, node: NodeId) {
        if let Owner::Rollout(id) = owner {
            self.show_soak(id, node);
        }
        let is_back = self.is_scope_back(owner, node);
        if let Some(id) = owner.rollout() {
            self.check_neighbours(id, node, is_back);
        }
        if let Owner::Task(id) = owner
            && (!is_back || self.step(id, node).awaited_neighbour().is_some())
        {
            self.forget_unit_check(id, node);
        }
        let open = &self.state.disruptions[&node];
        let is_verified = self.is_connected(node) && open.in_scope().all(|(_, service)| service.soak.has_passed());
        match self.is_undrain_ordered(owner, node) {
            Some(false) if is_verified => return self.order_undrain(owner, node),
            Some(true) if !is_verified => return self.withdraw_undrain(owner, node),
            _ => {}
        }
        let awaited = if is_back {
            owner.rollout().and_then(|id| self.step(id, node).awaited_neighbour())
        } else {
            open.in_scope().filter(|(_, service)| service.due.is_some()).min_by_key(|(_, service)| service.due)
        };
        let due = awaited.and_then(|(_, service)| service.due);
        let is_late = due.is_some_and(|due| due <= self.clock());
        match (owner, awaited.map(|(group, _)| group.clone())) {
            (_, None) if is_back && self.awaits_own_units(owner, node) => {}
            (_, None) if is_back => self.finish_turn(owner, node),
            (Owner::Rollout(id), Some(_)) if is_back && self.is_obsolete(id, node) => self.end_obsolete_step(id, node),
            (_, Some(group)) if is_late && self.owner_follows(owner, TurnRule::FailsAtDeadline) => {
                self.fail_for_late_service(owner, node, &group, is_back);
            }
            _ => {
                let is_overdue = owner == Owner::Lock && self.state.locks[&node].is_overdue;
                self.state.deadlines.put(owner.deadline_of(node, Stage::Verify), due.filter(|_| !is_overdue));
            }
        }
    }

    fn finish_turn(&mut self, owner: Owner, node: NodeId) {
        self.note_verified_services(owner, node);
        if let Some(id) = owner.rollout() {
            self.note_neighbours_passed(id, node);
        }
        self.end_turn(owner, node, Outcome::Done);
        if let Some(id) = owner.rollout() {
            self.apply_kill_action(id, node);
        }
    }

    /// Whether the turn waits for nothing more from the services that it has taken down.
    fn is_scope_back(&self, owner: Owner, node: NodeId) -> bool {
        let (open, member) = (&self.state.disruptions[&node], &self.state.nodes[&node]);
        let are_all_back = || open.in_scope().all(|(_, service)| service.is_back(member));
        match owner {
            Owner::Rollout(id) => self.step(id, node).timings.is_some() && are_all_back(),
            Owner::Task(_) => member.session().is_some() && are_all_back(),
            // The record outlives the lock, and waits for a service that can't be undrained now.
            Owner::Lock => {
                let lock = &self.state.locks[&node];
                let mut undraining = open.in_scope().filter(|(_, it)| it.soak.has_passed() && !it.is_back(member));
                matches!(lock.phase, LockPhase::Finishing | LockPhase::TurningBack)
                    && !lock.is_claimed
                    && undraining.all(|(group, _)| member.is_down(group))
            }
        }
    }

    /// `None` for a lock that turns back, which undrains without a soak.
    fn is_undrain_ordered(&self, owner: Owner, node: NodeId) -> Option<bool> {
        match owner {
            Owner::Rollout(id) => Some(self.step(id, node).is_soaked),
            Owner::Task(_) => Some(self.state.disruptions[&node].stage == Stage::Undrain),
            Owner::Lock => {
                let phase = self.state.locks[&node].phase;
                matches!(phase, LockPhase::Verifying | LockPhase::Finishing).then_some(phase == LockPhase::Finishing)
            }
        }
    }

    fn order_undrain(&mut self, owner: Owner, node: NodeId) {
        match owner {
            Owner::Rollout(id) => self.note_step_soaked(id, node),
            Owner::Task(_) => {}
            Owner::Lock => return self.enter_lock_phase(node, LockPhase::Finishing),
        }
        self.enter_stage(node, Stage::Undrain);
        self.verify(node);
    }

    /// Handles a bad sample after the soak. A step stays in the stage `Undrain`, because its agent was told to finish.
    fn withdraw_undrain(&mut self, owner: Owner, node: NodeId) {
        match owner {
            Owner::Rollout(id) => self.note_step_soak_lost(id, node),
            Owner::Task(_) => self.enter_stage(node, Stage::Verify),
            Owner::Lock => return self.enter_lock_phase(node, LockPhase::Verifying),
        }
        self.verify(node);
    }

    /// Fails the turn because the service of `group`, which is a neighbour if the scope `is_back`, is not well in time.
    fn fail_for_late_service(&mut self, owner: Owner, node: NodeId, group: &GroupName, is_back: bool) {
        let Some(id) = owner.rollout() else { return };
        let (open, member) = (&self.state.disruptions[&node], &self.state.nodes[&node]);
        let is_step = matches!(owner, Owner::Rollout(_));
        let is_neighbour = is_back || (is_step && self.has_broken_neighbour(id, node, group));
        let (reason, detail) = if is_neighbour {
            (NEIGHBOUR_UNHEALTHY, self.neighbour_problem(id, member, group))
        } else if is_step && self.is_held_by_earlier_fault(id, node, group) {
            (NEIGHBOUR_WAS_UNHEALTHY, self.problem_of_late_step(id, node, group))
        } else if is_step {
            (HEALTHY_DEADLINE, self.problem_of_late_step(id, node, group))
        } else {
            (HEALTHY_DEADLINE, Cause::StillWaitsFor.because(open.waits_for_service(member, group).causes()))
        };
        let breaking_changes = if is_step {
            open.plan.as_ref().filter(|_| is_neighbour).map(|plan| plan.changes.clone())
        } else {
            let plan = self.step(id, node).machine().plan.as_ref();
            let plan = plan.filter(|plan| !plan.changes.is_empty() && !self.is_healthy(member, group));
            plan.map(|plan| plan.changes.iter().map(PackageChange::from).collect())
        };
        let service = member.services.get(group).filter(|_| self.owner_follows(owner, TurnRule::FailureHasLogTail));
        let output = service.map(|service| service.facts.log_tail.clone()).unwrap_or_default();
        if let Some(changes) = breaking_changes {
            self.note_breaking_changes(node, group, changes);
        }
        self.end_turn(owner, node, Outcome::Failed(Failure { reason: reason.to_owned(), detail, output }));
    }

    /// Whether the step's own service has passed its soak, and that of `group` was unhealthy before the first attempt.
    fn is_held_by_earlier_fault(&self, id: RolloutId, node: NodeId, group: &GroupName) -> bool {
        let (services, earlier) = (&self.state.disruptions[&node].services, &self.step(id, node).failure);
        services[group].was_unhealthy
            && services[&self.state.rollouts[&id].group].soak.has_passed()
            && earlier.as_ref().is_none_or(|failure| failure.reason == NEIGHBOUR_WAS_UNHEALTHY)
    }

    /// Copies the process and the start of its soak into the step, which outlives the record.
    fn show_soak(&mut self, id: RolloutId, node: NodeId) {
        let group = &self.state.rollouts[&id].group;
        let (own, step) = (&self.state.disruptions[&node].services[group], self.step(id, node));
        let (since, instance) = match own.soak {
            Soak::NotBegun => (None, &step.instance),
            Soak::Running(since) => (Some(since), &own.instance),
            _ => (step.healthy_since.or(Some(self.now)), &own.instance),
        };
        if (since, instance) != (step.healthy_since, &step.instance) {
            let (instance, step) = (instance.clone(), self.step_mut(id, node));
            (step.healthy_since, step.instance) = (since, instance);
        }
    }

    fn note_step_soaked(&mut self, id: RolloutId, node: NodeId) {
        let is_unconfirmed = !self.step(id, node).confirms_health;
        if self.state.nodes[&node].is_soak_unconfirmed != is_unconfirmed
            && let Ok(member) = self.node_mut(node)
        {
            member.is_soak_unconfirmed = is_unconfirmed;
        }
        let step = self.step_mut(id, node);
        (step.is_soaked, step.is_finishing) = (true, true);
        let (group, name) = self.names_of(id, node);
        self.emit(Event::StepSoaked { rollout: id, group, node, name });
    }

    fn note_step_soak_lost(&mut self, id: RolloutId, node: NodeId) {
        let lost = self.state.disruptions[&node].in_scope().find(|(_, service)| !service.soak.has_passed());
        let detail = lost.map_or_else(|| Cause::NodeAway.into(), |(group, _)| self.problem_of_service(id, node, group));
        self.step_mut(id, node).is_soaked = false;
        let (group, name) = self.names_of(id, node);
        self.emit(Event::StepSoakLost { rollout: id, group, node, name, detail });
        if self.is_obsolete(id, node) {
            self.end_obsolete_step(id, node);
        }
    }

    /// Why a service in the step's scope is not verified.
    fn problem_of_service(&self, id: RolloutId, node: NodeId, group: &GroupName) -> Reason {
        let (open, member) = (&self.state.disruptions[&node], &self.state.nodes[&node]);
        match open.services[group].soak {
            _ if member.session().is_none() => Cause::NodeAway.into(),
            _ if !open.updates(group) => Cause::StoppedWaiting.because(open.waits_for_service(member, group).causes()),
            Soak::Running(_) if self.step(id, node).is_soaked => Cause::ProcessReplaced.into(),
            _ => self.health_detail(id, node),
        }
    }

    /// If the step's own service is healthy, the agent's message names what has held it up, such as a full disk.
    fn problem_of_late_step(&self, id: RolloutId, node: NodeId, group: &GroupName) -> Reason {
        let step = self.step(id, node);
        let is_own_and_healthy = self.state.rollouts[&id].group == *group
            && !self.state.nodes[&node].is_broken(group, self.policy_of(id).on_warning);
        match Reason::from(step.hook_says.as_str()) {
            _ if !is_own_and_healthy || step.is_soaked => self.problem_of_service(id, node, group),
            said if said.is_empty() => Cause::SoakIncomplete.into(),
            said => said,
        }
    }
}
