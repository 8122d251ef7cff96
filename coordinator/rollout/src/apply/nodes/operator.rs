//! Operator commands for nodes and tokens.

use rollcall_ident::{Feature, NodeId, WallTime};

use crate::apply::Transition;
use crate::apply::rollouts::step::REVOKED;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::disruption::Stage;
use crate::model::history::Event;
use crate::model::state::{
    AfterTurnBack, AlarmKey, HealthOverride, Hold, Node, PauseCause, PausedBy, Phase, Rollout, RolloutStatus,
};

impl Transition<'_> {
    /// Blocks new steps on a node. A step in flight continues.
    pub(in crate::apply) fn hold_node(&mut self, id: NodeId, until: Option<WallTime>) -> Result<Reply, Rejection> {
        self.expect_future("until", until)?;
        self.expect_node_unchanged(id)?;
        let hold = Hold { by: self.actor.clone(), at: self.now, reason: self.reason.map(str::to_owned), until };
        let node = self.node_mut(id)?;
        if node.hold.as_ref().is_some_and(|known| known.until == until) {
            return Err(Rejection::AlreadySo(Cause::NodeHeld { node: node.name.clone() }.into()));
        }
        node.hold = Some(hold);
        let name = node.name.clone();
        self.state.alarms.put(AlarmKey::ReleaseNode(id), until);
        self.emit(Event::NodeHeld { node: id, name });
        self.touch_groups_of(id);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn release_node(&mut self, id: NodeId) -> Result<Reply, Rejection> {
        self.expect_node_unchanged(id)?;
        let node = self.node_mut(id)?;
        if node.hold.is_none() {
            return Err(Rejection::AlreadySo(Cause::NodeNotHeld { node: node.name.clone() }.into()));
        }
        self.end_hold(id);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn end_hold(&mut self, id: NodeId) {
        let Ok(node) = self.node_mut(id) else { return };
        node.hold = None;
        let name = node.name.clone();
        self.state.alarms.clear(&AlarmKey::ReleaseNode(id));
        self.emit(Event::NodeReleased { node: id, name });
        self.touch_groups_of(id);
    }

    pub(in crate::apply) fn set_health(&mut self, id: NodeId, is_healthy: Option<bool>) -> Result<Reply, Rejection> {
        self.expect_node_unchanged(id)?;
        let (by, at, reason) = (self.actor.clone(), self.now, self.reason.map(str::to_owned));
        let node = self.node_mut(id)?;
        if node.health_override.as_ref().map(|word| word.is_healthy) == is_healthy {
            let node = node.name.clone();
            let cause = match is_healthy {
                Some(true) => Cause::SetHealthy { node },
                Some(false) => Cause::SetUnhealthy { node },
                None => Cause::NoOverride { node },
            };
            return Err(Rejection::AlreadySo(cause.into()));
        }
        node.health_override = is_healthy.map(|is_healthy| HealthOverride { is_healthy, by, at, reason });
        let name = node.name.clone();
        self.emit(Event::HealthOverridden { node: id, name, is_healthy });
        self.touch_groups_of(id);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn touch_groups_of(&mut self, id: NodeId) {
        let revision = self.revision;
        if let Ok(node) = self.node_mut(id) {
            node.modified_revision = revision;
        }
        self.state.group_names_of(id).iter().for_each(|group| self.on_service_changed(id, group));
        self.touch_lock(id);
    }

    pub(in crate::apply) fn expect_node_unchanged(&self, id: NodeId) -> Result<(), Rejection> {
        match self.state.nodes.get(&id) {
            Some(node) => self.expect_unchanged_since(node.modified_revision),
            None => Err(Rejection::UnknownNode(id.to_string())),
        }
    }

    pub(crate) fn node_mut(&mut self, id: NodeId) -> Result<&mut Node, Rejection> {
        self.state.nodes.get_mut(&id).ok_or_else(|| Rejection::UnknownNode(id.to_string()))
    }

    /// Takes a node's token away. Later reports with the old fence are rejected. The rollout pauses, so the revocation
    /// does not take the next node down.
    pub(in crate::apply) fn revoke_token(&mut self, id: NodeId, force: bool) -> Result<Reply, Rejection> {
        let name = self.node_mut(id)?.name.clone();
        if let Some(task) = self.state.task_of(id) {
            return self.revoke_task_turn(task, id, force);
        }
        let Some((group, rollout)) = self.state.step_of(id) else {
            let has_ended = self.state.disruptions.get(&id).is_some_and(|open| open.stage == Stage::Ended);
            let means_lock = !has_ended || (!force && self.state.locks.contains_key(&id));
            return if means_lock { self.revoke_lock(id, force) } else { self.revoke_disruption(id, force) };
        };
        let (fence, group) = (self.state.disruptions[&id].fence, group.clone());
        if let Some(modified) = self.state.rollouts.get(&rollout).map(|rollout| rollout.modified_revision) {
            self.expect_unchanged_since(modified)?;
        }
        let phase = self.step(rollout, id).phase;
        if !force {
            return Err(Rejection::RevokeNeedsForce { node: name, phase, fence });
        }
        self.emit(Event::TokenRevoked { rollout, group, node: id, name, fence });
        let detail = self.reason.map_or_else(|| Cause::TokenRevoked.into(), Reason::from);
        let is_away = self.state.nodes.get(&id).is_none_or(|node| node.session().is_none());
        // After a restore, the agent may know a later grant or be past commit point B. It then ignores the order to turn back.
        let is_outdated = self.state.has(Feature::OneQueue)
            && (self.state.nodes[&id].highest_fence > fence || self.state.is_recovered_since(fence));
        match phase {
            Phase::Granted | Phase::Preparing => {
                self.enter(rollout, id, Phase::Queued);
                self.add_pause_cause(rollout, PauseCause::Operator);
            }
            Phase::Draining if !is_away && !is_outdated => {
                self.turn(rollout, id, AfterTurnBack::Fail { reason: REVOKED.to_owned(), detail });
                self.add_pause_cause(rollout, PauseCause::Operator);
            }
            _ => {
                self.waive_recovery(id);
                self.fail_step_for(rollout, id, REVOKED, detail);
                // Pause regardless of `failure_action`: the node's state is unknown, and an operator must check it.
                let goes_on = |it: &Rollout| it.is_active() && it.status != RolloutStatus::Paused;
                if self.state.rollouts.get(&rollout).is_some_and(goes_on) {
                    self.add_pause_cause(rollout, PauseCause::Operator);
                }
            }
        }
        if self.state.has(Feature::RecordedOperators)
            && let Some(paused) = self.state.rollouts.get_mut(&rollout)
            && paused.pause_causes.contains(&PauseCause::Operator)
        {
            let reason = self.reason.map(str::to_owned);
            paused.paused_by.get_or_insert(PausedBy { by: self.actor.clone(), at: self.now, reason });
        }
        Ok(Reply::Done)
    }
}
