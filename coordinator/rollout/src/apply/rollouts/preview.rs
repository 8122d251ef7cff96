//! State changes for `rollout plan`, made on a copy. They assume that steps succeed and operators agree, and they
//! maintain the same indexes as a real entry.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::WaitingOn;
use crate::model::disruption::{Scope, Stage, Work};
use crate::model::log::Actor;
use crate::model::state::{
    DeadlineKey, FetchFacts, Group, Health, PauseCause, PeerStanding, Phase, Prefetch, Presence, Rollout, Session,
    State,
};
use crate::rules::cluster::quorum;
use crate::rules::gates::waiting::bad_members;

impl State {
    /// Makes an assumed change to this copy of the state, then reconciles it.
    pub(crate) fn assume(&mut self, what: impl FnOnce(&mut Transition<'_>)) {
        let actor = Actor::coordinator();
        let (revision, now) = (self.revision, self.now);
        let mut transition = Transition::begin(self, revision, now, &actor, None, None);
        what(&mut transition);
        transition.reconcile();
    }
}

impl Transition<'_> {
    /// Assumes that every node has fetched its release, and that the last known plans still hold.
    pub(crate) fn assume_fetched(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).cloned() else { return };
        for step in rollout.steps.values() {
            let release = rollout.target_of(step).clone();
            let Some(node) = self.state.nodes.get_mut(&step.node) else { continue };
            let Some(service) = node.services.get_mut(&rollout.group) else { continue };
            let plan = service.plan_for(&release).cloned();
            service.prefetch = Some(Prefetch { release, outcome: Ok(()), rollback: true });
            service.fetched = FetchFacts { rollout: Some(id), plan, ..FetchFacts::default() };
            self.touch_member(&rollout.group, step.node);
        }
    }

    /// Assumes that Alertmanager answers, and that no alert fires.
    pub(crate) fn assume_no_alerts(&mut self) {
        let gated = std::mem::take(&mut self.state.alerting.gated_groups);
        gated.keys().for_each(|group| self.touch(group));
    }

    /// Assumes that the other groups have approved what they approved in the `active` rollout.
    pub(crate) fn assume_approved_like(&mut self, id: RolloutId, active: &Rollout) {
        self.rollout_mut(id).approved_groups.clone_from(&active.approved_groups);
        self.touch(&active.group);
    }

    /// Assumes that the whole machine has a turn, unless it has one already.
    pub(crate) fn assume_turn(&mut self, node: NodeId) {
        if self.state.disruptions.get(&node).is_none_or(|open| open.stage == Stage::Ended) {
            self.open_disruption(node, Work::Command, Scope::Machine);
            self.touch_node(node);
        }
    }

    /// Assumes that a step in flight has succeeded.
    pub(crate) fn assume_succeeded(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        let Some(mut step) = rollout.take_step(node) else { return };
        let release = rollout.target_of(&step).clone();
        let group = rollout.group.clone();
        step.phase = Phase::Succeeded;
        step.is_soaked = true;
        rollout.put_step(step);
        self.reset_deadlines(id, node, Phase::Verifying, Phase::Succeeded);
        self.waive_recovery(node);
        self.end_token(id, node);
        if let Some(service) = self.state.nodes.get_mut(&node).and_then(|node| node.services.get_mut(&group)) {
            service.release = Some(release);
            service.facts.drift.clear();
            service.health = Health::Healthy;
        }
        self.touch_member(&group, node);
    }

    /// Assumes that the blocker `on` is gone: an operator agreed, a window opened, or nodes recovered.
    pub(crate) fn assume_unblocked(&mut self, id: RolloutId, on: &WaitingOn) {
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        let (group, target) = (rollout.group.clone(), rollout.target.clone());
        let mut nodes: BTreeSet<NodeId> = BTreeSet::new();
        match on {
            WaitingOn::Next => rollout.permits = 1,
            WaitingOn::Delay => self.state.deadlines.clear(&DeadlineKey::Delay(id)),
            WaitingOn::Quarantined { .. } => drop(self.state.quarantine.remove(&target)),
            WaitingOn::OutsideWindow { .. } | WaitingOn::Frozen { .. } => {
                if let Some(group) = self.state.groups.get_mut(&group) {
                    group.closed = None;
                }
            }
            WaitingOn::MemberRestarted { .. } => self.drop_resoaks(id),
            WaitingOn::Approval => rollout.note_approval(std::slice::from_ref(&group)),
            WaitingOn::ApprovalFor { groups } => rollout.note_approval(groups),
            WaitingOn::Promotion { .. } | WaitingOn::Paused { .. } => {
                let has_departed = rollout.pause_causes.contains(&PauseCause::NodeAway);
                rollout.clear_pause();
                rollout.batch.awaits_promotion = false;
                rollout.status = rollout.unpaused();
                nodes.extend(bad_members(self.state, id).keys());
                nodes.extend(first_in_queue(self.state, id).filter(|_| has_departed));
            }
            WaitingOn::MajorityNeeded { nodes: missing, .. } if missing.named().is_empty() => {
                nodes.extend(first_in_queue(self.state, id));
                nodes.iter().for_each(|node| self.service_mut(*node, &group).facts.voters = None);
            }
            WaitingOn::EarlierWaiter { rollout: Some(earlier), .. } => {
                self.add_pause_cause(*earlier, PauseCause::Operator)
            }
            WaitingOn::EarlierWaiter { node, rollout: None } => {
                self.state.node_names.get(node).copied().into_iter().for_each(|node| self.release_lock(node));
            }
            WaitingOn::CannotDrain { node, group, .. } => {
                let node = self.state.node_names[node];
                self.service_mut(node, group).facts.cannot_drain.clear();
                self.touch_services(node);
            }
            WaitingOn::HooksMissing { node, group, .. } => {
                let node = self.state.node_names[node];
                self.service_mut(node, group).facts.has_borrowed_hooks = true;
                self.touch_services(node);
            }
            WaitingOn::LeaderMoves { leader, .. } => {
                let leaves = quorum::nodes_of(self.state, *leader).next();
                let successor = leaves.and_then(|node| quorum::successors(self.state, node).first().copied());
                self.state.leader = successor;
                self.find_hosts();
            }
            WaitingOn::QuorumGuard { node, missing, .. } => {
                nodes.extend(quorum::unmatched_at_risk(self.state, self.state.node_names[node]).map(|other| other.id));
                for peer in missing {
                    nodes.extend(quorum::nodes_of(self.state, *peer));
                    if let Some(peer) = self.state.peers.get_mut(peer) {
                        peer.standing = PeerStanding::CaughtUp;
                    }
                }
            }
            WaitingOn::OutMajority { .. } | WaitingOn::SetsUnknown { .. } => {
                let Group { disrupted, guarded, .. } = self.state.groups[&group].clone();
                nodes.extend(disrupted.keys());
                guarded.keys().filter(|_| disrupted.is_empty()).for_each(|node| self.assume_waived(*node));
            }
            WaitingOn::LastServing { .. } => nodes.extend(self.state.groups[&group].not_serving.keys()),
            // No waiver helps here, so the members that are out must return.
            WaitingOn::MajorityNeeded { .. } => {
                let named = on.nodes();
                nodes.extend(named.iter().filter_map(|name| self.state.node_named(name)).map(|node| node.id));
                nodes.extend(self.state.groups[&group].disrupted.keys());
            }
            _ => {
                let disrupted = self.state.groups.get(&group).into_iter().flat_map(|group| group.disrupted.keys());
                nodes.extend(disrupted.copied().chain(first_in_queue(self.state, id)));
            }
        }
        self.touch(&group);
        for node in nodes {
            self.assume_available(&group, node);
        }
    }

    /// Assumes that an operator waives the majority for a node that is out.
    fn assume_waived(&mut self, id: NodeId) {
        if let Some(out) = self.state.nodes.get_mut(&id).and_then(|node| node.out.as_mut()) {
            out.waives_majority = true;
        }
        self.touch_services(id);
    }

    /// Assumes that a node is connected and healthy, with no hold or token.
    fn assume_available(&mut self, group: &GroupName, id: NodeId) {
        let opened_at = self.now;
        if self.state.held_lock(id).is_some() {
            self.release_lock(id);
        }
        if let Some(task) = self.state.task_of(id) {
            // A step can enter this phase from any other, and then takes no further turn.
            self.end_task_turn(task, id, Phase::Failed);
        }
        self.close_disruption(id);
        self.touch_machine(id);
        let Some(node) = self.state.nodes.get_mut(&id) else { return };
        node.hold = None;
        node.health_override = None;
        node.has_unrecorded_drain = false;
        node.last_sequence_report = node.last_sequence_report.max(1);
        if !node.is_drained() {
            node.drain = None;
        }
        let was_unconfirmed = std::mem::take(&mut node.is_claim_unconfirmed);
        if node.session().is_none() {
            let (host, epoch) = Default::default();
            node.presence = Presence::Present(Session { host, epoch, opened_at });
        }
        if let Some(service) = node.services.get_mut(group).filter(|service| service.release.is_some()) {
            service.missed_recheck = None;
            service.facts.cannot_serve.clear();
            service.health = Health::Healthy;
        }
        if was_unconfirmed {
            self.find_hosted(id);
            self.touch_node(id);
        }
        self.touch_member(group, id);
    }
}

fn first_in_queue(state: &State, id: RolloutId) -> Option<NodeId> {
    state.rollouts.get(&id).and_then(|rollout| rollout.next_in_turn()).map(|(_, node)| *node)
}
