//! Verifies the services of a disruption, and ends the step, the lock or the record when they are back.

use rollcall_ident::{ClusterTime, Feature, GroupName, Millis, NodeId, RolloutId};

use super::Transition;
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::disruption::{Affected, Disruption, Soak, Stage, Work};
use crate::model::history::Event;
use crate::model::log::CheckedStatus;
use crate::model::policy::Policy;
use crate::model::state::{DeadlineKey, LockPhase, Node, Phase, ServiceFacts};
use crate::rules::candidate::Candidate;
use crate::rules::soak::Observation;

impl Transition<'_> {
    pub(super) fn apply_checked_status(
        &mut self,
        node: NodeId,
        report: &CheckedStatus,
        facts: &ServiceFacts,
    ) -> Result<(), Rejection> {
        let group = &report.status.group;
        self.update_service(node, &report.status, Some(facts))?;
        if let Some((_, id)) = self.state.step_of(node).filter(|(own, _)| *own == group) {
            let step = self.step_mut(id, node);
            step.hook_says.clone_from(&report.hook_says);
            if !step.is_soaked {
                step.confirms_health = report.confirmed.is_some();
            }
        }
        if !self.state.has(Feature::Disruptions) {
            self.legacy_note_check(node, report);
        } else if self.state.disruptions.get(&node).is_some_and(|open| open.check_request(group).is_some())
            && let Some(service) = self.disruption_mut(node).services.get_mut(group)
        {
            service.confirmed = report.confirmed.unwrap_or_default();
            self.verify(node);
        }
        self.note_neighbour_check(node, group, report.confirmed.unwrap_or_default());
        self.yield_if_undrainable(node);
        Ok(())
    }

    /// Like [`Self::verify`], after a change to the service of a step in flight.
    pub(super) fn observe_health(&mut self, id: RolloutId, node: NodeId) {
        if self.state.has(Feature::Disruptions) { self.verify(node) } else { self.legacy_observe_health(id, node) }
    }

    /// Handles the agent's report that the step's own service is undrained.
    pub(super) fn note_finished(&mut self, id: RolloutId, node: NodeId) {
        let group = self.state.rollouts[&id].group.clone();
        let Some(own) = self.disruption_mut(node).services.get_mut(&group) else {
            return self.legacy_succeed_if_verified(id, node);
        };
        own.is_drained = false;
        self.verify(node);
    }

    /// Brings the node's record up to date with its services and the clock. A second call changes nothing.
    pub(crate) fn verify(&mut self, id: NodeId) {
        let Some(open) = self.state.disruptions.get(&id) else { return };
        let is_busy_with = |group: &GroupName| open.stage < Stage::Verify && open.works_on(group);
        if open.stage < Stage::Verify && open.services.keys().all(is_busy_with) {
            return;
        }
        let node = &self.state.nodes[&id];
        let step = Candidate::in_flight(self.state, id).filter(|it| it.step.phase == Phase::Verifying);
        let mut services = open.services.clone();
        let mut soak_ends: Vec<ClusterTime> = Vec::new();
        services.retain(|group, service| {
            let exists = open.updates(group) || node.services.get(group).is_some_and(|it| it.release.is_some());
            if exists && !is_busy_with(group) {
                soak_ends.extend(self.advance_soak(open, node, step.as_ref(), group, service));
            }
            exists && (open.works_on(group) || !service.is_back(node))
        });
        let is_over = open.stage == Stage::Ended && services.is_empty() && !open.awaits_reboot;
        let (has_shrunk, is_changed) = (services.len() < open.services.len(), services != open.services);
        let timer = open.step().map_or(DeadlineKey::Soak(id), |(_, rollout)| DeadlineKey::MinHealthyTime(rollout, id));
        let step = step.map(|it| (it.rollout.id, it.group.name.clone()));
        self.state.deadlines.put(timer, soak_ends.into_iter().min());
        if is_over {
            self.close_disruption(id);
        } else if is_changed {
            self.disruption_mut(id).services = services;
            self.touched.extend(self.state.nodes[&id].services.keys().cloned());
        }
        if is_over || has_shrunk {
            self.touch_node(id);
            self.refresh_lock(id);
        }
        match step {
            Some((rollout, group)) => self.conclude_step(rollout, id, group),
            None if self.state.task_of(id).is_some() => self.conclude_task_turn(id),
            None => self.conclude_lock(id),
        }
    }

    /// Advances one service by its own group's policy. Returns the end of its `min_healthy_time`, while that runs.
    fn advance_soak(
        &self,
        open: &Disruption,
        node: &Node,
        verifying: Option<&Candidate<'_>>,
        group: &GroupName,
        affected: &mut Affected,
    ) -> Option<ClusterTime> {
        let (service, own_step) = (&node.services[group], verifying.filter(|_| open.updates(group)));
        let policy: &Policy = match self.state.groups.get(group) {
            Some(group) => &group.policy,
            None => &Policy { min_healthy_time: Millis(0), ..Policy::default() },
        };
        // After the order to finish, only the status shows that the agent has restarted the target.
        let runs_the_target = |Candidate { rollout, step, .. }: &Candidate<'_>| {
            service.instance.as_ref().is_some_and(|it| rollout.proves_restart(step, it))
                && service.release.as_ref() == Some(rollout.target_of(step))
                && (service.instance == step.instance || step.is_finishing)
        };
        let is_locked = open.work == Work::Command && open.works_on(group);
        let can_check = own_step.map_or(node.runs_sequences || is_locked, |it| it.step.confirms_health);
        let had_passed = affected.soak.has_passed();
        let seen = Observation {
            is_good: node.session().is_some()
                && node.health_of(service).is_good(policy.on_warning)
                && own_step.is_none_or(runs_the_target)
                && (!open.awaits_reboot || open.updates(group)),
            is_new_process: own_step.is_some(),
            // An operator's override replaces the checks.
            confirmed: (can_check && node.health_override.is_none()).then_some(affected.confirmed),
            min_healthy_time: policy.min_healthy_time,
            now: self.now,
            revision: self.revision,
        };
        affected.observe(service.instance.as_ref(), &seen);
        // The soak and the `undrain` each get a `healthy_deadline`. INVARIANT I-07: none runs while the node is away.
        let undrains = open.stage == Stage::Undrain && own_step.is_none() && !affected.is_back(node);
        let is_awaited = open.works_on(group) && node.session().is_some() && (!affected.soak.has_passed() || undrains);
        let running = affected.due.filter(|_| had_passed == affected.soak.has_passed());
        affected.due = is_awaited.then(|| running.unwrap_or(self.clock() + policy.healthy_deadline));
        if let Soak::Running(since) = affected.soak { Some(since.cluster_time + policy.min_healthy_time) } else { None }
    }

    fn conclude_step(&mut self, id: RolloutId, node: NodeId, group: GroupName) {
        self.show_soak(id, node, &group);
        let is_back = self.is_scope_back(id, node);
        self.check_neighbours(id, node, is_back);
        let (open, member, step) = (&self.state.disruptions[&node], &self.state.nodes[&node], self.step(id, node));
        let (rollout, name) = (id, member.name.clone());
        let problem_of = |of: &GroupName| match open.services[of].soak {
            _ if member.session().is_none() => Cause::NodeAway.into(),
            _ if *of != group => Cause::StoppedWaiting.because(open.waits_for_service(member, of).causes()),
            Soak::Running(_) if step.is_soaked => Cause::ProcessReplaced.into(),
            _ => self.health_detail(id, node),
        };
        let due = open.in_scope().filter_map(|(of, service)| Some((service.due?, of))).min();
        let late = due.filter(|(at, _)| *at <= self.clock()).map(|(_, late)| late);
        let due = due.map(|(at, _)| at);
        let unverified = open.in_scope().find(|(_, service)| !service.soak.has_passed()).map(|(of, _)| of);
        match (unverified, step.is_soaked, late) {
            (None, false, _) => {
                if member.is_soak_unconfirmed == step.confirms_health
                    && let Ok(member) = self.node_mut(node)
                {
                    member.is_soak_unconfirmed ^= true;
                }
                let step = self.step_mut(id, node);
                (step.is_soaked, step.is_finishing) = (true, true);
                self.emit(Event::StepSoaked { rollout, group, node, name });
                self.enter_stage(node, Stage::Undrain);
                self.verify(node);
            }
            (Some(lost), true, _) => {
                let detail = problem_of(lost);
                self.step_mut(id, node).is_soaked = false;
                self.emit(Event::StepSoakLost { rollout, group, node, name, detail });
                if self.is_obsolete(id, node) {
                    self.end_obsolete_step(id, node);
                }
                self.verify(node);
            }
            _ if is_back => self.conclude_neighbours(id, node),
            (.., Some(late)) if self.has_broken_neighbour(id, node, late) => {
                self.fail_for_neighbour(id, node, &late.clone());
            }
            (.., Some(late)) => {
                let is_healthy = *late == group && !member.is_broken(&group, self.policy_of(id).on_warning);
                // The agent's message names what has held it up, such as a full disk.
                let detail = match Reason::from(step.hook_says.as_str()) {
                    _ if !is_healthy || step.is_soaked => problem_of(late),
                    said if said.is_empty() => Cause::SoakIncomplete.into(),
                    said => said,
                };
                self.fail_step_for_service(id, node, &late.clone(), "healthy_deadline", detail);
            }
            _ => self.state.deadlines.put(DeadlineKey::HealthyDeadline(id, node), due),
        }
    }

    /// Whether every service that the step waits for is verified and undrained.
    fn is_scope_back(&self, id: RolloutId, node: NodeId) -> bool {
        let mut services = self.state.disruptions[&node].in_scope();
        self.step(id, node).timings.is_some() && services.all(|(_, service)| service.is_back(&self.state.nodes[&node]))
    }

    /// Copies the process and the start of its soak into the step, which outlives the record.
    fn show_soak(&mut self, id: RolloutId, node: NodeId, group: &GroupName) {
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

    /// INVARIANT I-31: a timeout only marks a lock as overdue.
    fn conclude_lock(&mut self, id: NodeId) {
        let Some(lock) = self.state.held_lock(id) else { return };
        let (open, node) = (&self.state.disruptions[&id], &self.state.nodes[&id]);
        let is_verified = node.session().is_some() && open.in_scope().all(|(_, service)| service.soak.has_passed());
        let undrains =
            open.in_scope().any(|(group, it)| it.soak.has_passed() && !it.is_back(node) && !node.is_down(group));
        let due = open.in_scope().filter_map(|(_, service)| service.due).min().filter(|_| !lock.is_overdue);
        match lock.phase {
            LockPhase::Verifying if is_verified => self.enter_lock_phase(id, LockPhase::Finishing),
            LockPhase::Finishing if !is_verified => self.enter_lock_phase(id, LockPhase::Verifying),
            LockPhase::Finishing | LockPhase::TurningBack if !lock.is_claimed && !undrains => self.release_lock(id),
            _ => self.state.deadlines.put(DeadlineKey::LockTimeout(id), due),
        }
    }
}
