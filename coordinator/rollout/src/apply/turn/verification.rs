//! Advances the soak of each service of a disruption, and removes the record when all are back.

use rollcall_ident::{ClusterTime, GroupName, Millis, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Rejection;
use crate::model::disruption::{Affected, Disruption, Soak, Stage, Work};
use crate::model::log::CheckedStatus;
use crate::model::policy::Policy;
use crate::model::state::{DeadlineKey, Node, Phase, ServiceFacts};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::soak::Observation;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    pub(in crate::apply) fn apply_checked_status(
        &mut self,
        node: NodeId,
        report: &CheckedStatus,
        facts: &ServiceFacts,
    ) -> Result<(), Rejection> {
        let group = &report.status.group;
        self.note_planned_stop(node, group, facts.planned_stop_pid);
        self.update_service(node, &report.status, Some(facts))?;
        self.follow_resoaks(node, group, report.confirmed);
        if let Some((_, id)) = self.state.step_of(node).filter(|(own, _)| *own == group) {
            let step = self.step_mut(id, node);
            step.hook_says.clone_from(&report.hook_says);
            if !step.is_soaked {
                step.confirms_health = report.confirmed.is_some();
            }
        }
        if !self.state.all_turns_follow(TurnRule::TracksServices) {
            self.legacy_note_check(node, report);
        } else if self.state.disruptions.get(&node).is_some_and(|open| open.check_request(group).is_some())
            && let Some(service) = self.disruption_mut(node).services.get_mut(group)
        {
            service.confirmed = report.confirmed.unwrap_or_default();
            self.verify(node);
        }
        self.note_neighbour_check(node, group, report.confirmed.unwrap_or_default());
        self.note_recheck_answer(node, group, report.confirmed.unwrap_or_default());
        self.yield_if_undrainable(node);
        Ok(())
    }

    /// Like [`Self::verify`], after a change to the service of a step in flight.
    pub(in crate::apply) fn observe_health(&mut self, id: RolloutId, node: NodeId) {
        if self.state.all_turns_follow(TurnRule::TracksServices) {
            self.verify(node)
        } else {
            self.legacy_observe_health(id, node)
        }
    }

    /// Handles the agent's report that the step's own service is undrained.
    pub(in crate::apply) fn note_finished(&mut self, id: RolloutId, node: NodeId) {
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
        let is_verifying = step.is_some() || (open.step().is_none() && open.stage >= Stage::Verify);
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
        if is_verifying && let Some(owner) = self.owner_of(id) {
            self.conclude_turn(owner, id);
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
}
