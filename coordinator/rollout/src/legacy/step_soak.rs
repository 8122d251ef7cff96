//! Levels 1 to 5 keep the soak in the step, and verify only the step's own service.

use bincode::{Decode, Encode};
use rollcall_ident::{Feature, NodeId, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::history::Event;
use crate::model::log::{CheckedStatus, Stamp};
use crate::model::state::{DeadlineKey, Phase, Step};
use crate::rules::work::candidate::Candidate;

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct StepSoak {
    /// The revision at which `min_healthy_time` ended. A good health check that ends later completes the soak.
    pub confirmation_asked: Option<Revision>,
    /// That health check has arrived.
    pub is_confirmed: bool,
}

impl Step {
    fn reset_soak(&mut self) {
        (self.healthy_since, self.legacy_soak) = Default::default();
    }
}

/// The condition of the process under verification.
struct ProcessCondition {
    /// A different process has replaced it.
    is_replaced: bool,
    /// It runs the target and is healthy.
    is_good: bool,
    /// When its soak began.
    healthy_since: Option<Stamp>,
}

impl Transition<'_> {
    /// Starts or cancels the soak according to the service's current health.
    ///
    /// INVARIANT I-05: the soak counts only while the *new* process runs the target and is healthy. Any bad sample
    /// restarts it.
    pub(crate) fn legacy_observe_health(&mut self, id: RolloutId, node: NodeId) {
        let Some(ProcessCondition { is_replaced, is_good, healthy_since }) = self.process_condition(id, node) else {
            return;
        };
        if is_replaced {
            self.verify_restarted_process(id, node);
            return self.legacy_observe_health(id, node);
        }
        let key = DeadlineKey::MinHealthyTime(id, node);
        let (now, soaked_at) = (self.now, self.clock() + self.policy_of(id).min_healthy_time);
        match (is_good, healthy_since) {
            (true, None) => {
                self.step_mut(id, node).healthy_since = Some(now);
                self.state.deadlines.set(key, soaked_at);
            }
            (false, Some(_)) => {
                self.step_mut(id, node).reset_soak();
                self.state.deadlines.clear(&key);
                let detail =
                    if self.is_connected(node) { self.health_detail(id, node) } else { Cause::NodeAway.into() };
                self.lose_soak(id, node, detail);
            }
            (true, Some(_)) | (false, _) => {}
        }
    }

    /// The condition of the step's process, or `None` if the step is not verifying.
    fn process_condition(&self, id: RolloutId, node: NodeId) -> Option<ProcessCondition> {
        let rollout = self.state.rollouts.get(&id)?;
        let Candidate { step, service, node, group, .. } = Candidate::new(self.state, rollout, node)?;
        if step.phase != Phase::Verifying {
            return None;
        }
        let runs_the_target = service.instance.as_ref().is_some_and(|it| rollout.proves_restart(step, it))
            && service.release.as_ref() == Some(rollout.target_of(step));
        let is_same_process = service.instance == step.instance;
        let is_healthy = node.health_of(service).is_good(group.policy.on_warning) && node.session().is_some();
        Some(ProcessCondition {
            is_replaced: runs_the_target && !is_same_process && step.is_finishing,
            is_good: runs_the_target && is_same_process && is_healthy,
            healthy_since: step.healthy_since,
        })
    }

    /// Switches the verification to a new process. The agent restarts the target if it dies during the last hook, and
    /// only a status report shows that.
    fn verify_restarted_process(&mut self, id: RolloutId, node: NodeId) {
        let Some(group) = self.state.rollouts.get(&id).map(|rollout| &rollout.group) else { return };
        let service = self.state.nodes.get(&node).and_then(|node| node.services.get(group));
        let instance = service.and_then(|service| service.instance.clone());
        let step = self.step_mut(id, node);
        step.instance = instance;
        if step.healthy_since.is_some() {
            step.reset_soak();
            self.state.deadlines.clear(&DeadlineKey::MinHealthyTime(id, node));
            self.lose_soak(id, node, Cause::ProcessReplaced.into());
        }
    }

    /// Revokes a completed soak. The step gets a new `healthy_deadline` to complete another.
    fn lose_soak(&mut self, id: RolloutId, node: NodeId, detail: Reason) {
        let step = self.step_mut(id, node);
        if !std::mem::replace(&mut step.is_soaked, false) {
            return;
        }
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let group = rollout.group.clone();
        let name = self.state.name_of(node);
        self.touch(&group);
        self.emit(Event::StepSoakLost { rollout: id, group, node, name, detail });
        // INVARIANT I-07: a node that is away keeps its token. Its deadline starts when it returns.
        if self.is_connected(node) {
            let at = self.clock() + self.policy_of(id).healthy_deadline;
            self.state.deadlines.set(DeadlineKey::HealthyDeadline(id, node), at);
            if self.is_obsolete(id, node) {
                self.end_obsolete_step(id, node);
            }
        }
    }

    /// Handles the end of `min_healthy_time`. The last good sample may be old, so the agent is asked for another health
    /// check if it supports that. A good result completes the soak.
    fn end_soak(&mut self, id: RolloutId, node: NodeId) {
        let confirms = self.step(id, node).confirms_health;
        let is_unconfirmed = !confirms && self.state.has(Feature::ConfirmedSoak);
        if self.state.nodes[&node].is_soak_unconfirmed != is_unconfirmed
            && let Ok(node) = self.node_mut(node)
        {
            node.is_soak_unconfirmed = is_unconfirmed;
        }
        let has_soak = self.policy_of(id).min_healthy_time.0 > 0;
        if confirms && !has_soak {
            // The sample that began the soak has just ended.
            self.step_mut(id, node).legacy_soak.is_confirmed = true;
        }
        if !confirms || !has_soak {
            return self.note_soaked(id, node);
        }
        self.step_mut(id, node).legacy_soak.confirmation_asked = Some(self.revision);
        self.touch(&self.state.rollouts[&id].group.clone());
    }

    pub(crate) fn legacy_note_check(&mut self, node: NodeId, report: &CheckedStatus) {
        self.note_lock_check(node, report);
        let Some((_, id)) = self.state.step_of(node).filter(|(group, _)| **group == report.status.group) else {
            return;
        };
        let step = self.step_mut(id, node);
        if step.legacy_soak.confirmation_asked.take_if(|asked| Some(*asked) == report.confirmed).is_some() {
            step.legacy_soak.is_confirmed = true;
            self.note_soaked(id, node);
        }
    }

    /// Handles a deadline of a soak. Returns false for any other.
    pub(crate) fn legacy_fire(&mut self, key: DeadlineKey) -> bool {
        match key {
            _ if self.state.has(Feature::Disruptions) => return false,
            DeadlineKey::Soak(node) => self.ask_for_lock_checks(node, true),
            DeadlineKey::MinHealthyTime(id, node) => self.end_soak(id, node),
            DeadlineKey::HealthyDeadline(id, node) => {
                self.fail_step_for(id, node, key.name(), self.health_detail(id, node))
            }
            _ => return false,
        }
        true
    }

    /// Restarts the `healthy_deadline` of a verifying step, for a node that has just got there or has connected.
    pub(crate) fn legacy_set_healthy_deadline(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.has(Feature::Disruptions) && !self.step(id, node).is_soaked {
            let at = self.clock() + self.policy_of(id).healthy_deadline;
            self.state.deadlines.set(DeadlineKey::HealthyDeadline(id, node), at);
        }
    }

    /// Marks the soak as complete, which orders the agent to finish.
    fn note_soaked(&mut self, id: RolloutId, node: NodeId) {
        self.state.deadlines.clear(&DeadlineKey::HealthyDeadline(id, node));
        let step = self.step_mut(id, node);
        step.is_soaked = true;
        step.is_finishing = true;
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        let group = rollout.group.clone();
        let name = self.state.name_of(node);
        self.touch(&group);
        self.emit(Event::StepSoaked { rollout: id, group, node, name });
        self.legacy_succeed_if_verified(id, node);
    }

    /// Ends the step successfully once both the soak and the agent's last hook are complete.
    pub(crate) fn legacy_succeed_if_verified(&mut self, id: RolloutId, node: NodeId) {
        // A health override or the policy may have changed since the last report.
        self.legacy_observe_health(id, node);
        let step = self.step(id, node);
        if step.timings.is_none() || !step.is_soaked {
            return;
        }
        let is_good = self.process_condition(id, node).is_some_and(|process_condition| process_condition.is_good);
        assert!(is_good, "{id} {node}: the verified process was replaced or is no longer healthy");
        self.enter(id, node, Phase::Succeeded);
        self.apply_kill_action(id, node);
    }
}
