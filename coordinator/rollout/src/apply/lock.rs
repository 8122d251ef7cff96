//! The transitions of a lock. [`crate::lock`] has the diagram, and `lock_soak.rs` the verification.

use rollcall_ident::{Feature, Fence, GroupName, NodeId, SessionEpoch};

use super::Transition;
use crate::lock::{QueuePlace, Soak, first_in_queues, groups_of, may_go_down, may_lock};
use crate::machine::openness_of;
use crate::{
    AlarmKey, DeadlineKey, Event, Lock, LockChange, LockClaim, LockPhase, LockProgress, MaintenanceRejection, Policy,
    Rejection, Reply, TimeoutAction,
};

impl Transition<'_> {
    /// Applies a node's current claim. A duplicate has no effect.
    pub(super) fn apply_claim(
        &mut self,
        id: NodeId,
        epoch: SessionEpoch,
        claim: Option<&LockClaim>,
    ) -> Result<(), Rejection> {
        self.expect_feature(Feature::Locks)?;
        self.node_mut(id)?.capable_session = Some(epoch);
        // A restart may wait for this agent.
        self.touched.extend(self.state.nodes[&id].services.keys().cloned());
        if self.state.locks().get(&id).is_some_and(|lock| claim.is_none_or(|claim| claim.id != lock.claim.id)) {
            self.drop_claim(id);
        }
        if let Some(claim) = claim {
            if !self.state.locks().contains_key(&id) {
                self.request_lock(id, claim);
            }
            self.advance_lock(id, claim);
        }
        self.refresh_lock(id);
        Ok(())
    }

    fn request_lock(&mut self, id: NodeId, claim: &LockClaim) {
        let lock = Lock {
            claim: claim.clone(),
            is_claimed: true,
            phase: LockPhase::Waiting,
            phase_since: self.now,
            requested_at: self.now,
            grant: None,
            is_overdue: false,
            soak: Soak::NotBegun,
            place: None,
        };
        self.state.locks.insert(id, lock);
        self.emit_lock(id, LockChange::Requested);
    }

    fn advance_lock(&mut self, id: NodeId, claim: &LockClaim) {
        use LockPhase::{Draining, Finishing, Preparing, Revoked, Running, TurningBack, Verifying, Waiting};
        use LockProgress::{Drained, Ended, Prepared, Requested};
        let lock = self.lock_mut(id);
        if lock.claim.id != claim.id {
            // An earlier lock is still being verified. The agent repeats its claim afterwards.
            return;
        }
        (lock.claim, lock.is_claimed) = (claim.clone(), true);
        match (lock.phase, claim.progress) {
            (Preparing, Prepared) => self.pass_lock_commit_point(id, Draining),
            (Draining, Drained) => self.pass_lock_commit_point(id, Running),
            (Preparing | Draining | Running | TurningBack, Ended) => self.enter_lock_phase(id, Verifying),
            // The command may still run: a delayed copy of an older report began the verification.
            (Verifying | Finishing, Drained) => self.enter_lock_phase(id, Running),
            // The agent is ahead of the log: the cluster or the agent's data was restored from a backup.
            (Waiting, Prepared | Drained | Ended) => self.enter_lock_phase(id, Revoked),
            (Preparing, Drained) => self.enter_lock_phase(id, TurningBack),
            (_, Requested)
            | (Draining | Running | TurningBack, Prepared | Drained)
            | (Verifying | Finishing | Revoked, _) => {}
        }
    }

    fn drop_claim(&mut self, id: NodeId) {
        use LockPhase::{Draining, Finishing, Preparing, Revoked, Running, TurningBack, Verifying, Waiting};
        let lock = self.lock_mut(id);
        lock.is_claimed = false;
        match lock.phase {
            Waiting | Preparing | Draining | TurningBack | Revoked => self.release_lock(id),
            // INVARIANT I-31: the command may have run.
            Running => self.enter_lock_phase(id, Verifying),
            Verifying | Finishing => self.refresh_lock(id),
        }
    }

    pub(super) fn grant_lock(&mut self, id: NodeId) -> Result<Reply, Rejection> {
        if self.state.locks().get(&id).is_none_or(|lock| lock.place.is_none()) {
            return Err(MaintenanceRejection::NoWaitingLock(self.state.name_of(id)).into());
        }
        may_lock(self.state, &self.state.nodes[&id]).map_err(Rejection::NotGrantable)?;
        let fence = Fence(self.revision.0);
        self.lock_mut(id).grant = Some((fence, self.now));
        self.enter_lock_phase(id, LockPhase::Preparing);
        Ok(Reply::Granted(fence))
    }

    fn pass_lock_commit_point(&mut self, id: NodeId, next: LockPhase) {
        let is_allowed = may_go_down(self.state, &self.state.nodes[&id]).is_ok();
        self.enter_lock_phase(id, if is_allowed { next } else { LockPhase::TurningBack });
    }

    /// Handles `ready_timeout`, `drain_timeout` and `healthy_deadline`. A hook is passed over only if all groups agree.
    pub(super) fn time_out_lock(&mut self, id: NodeId) {
        let is_forced = |action: fn(&Policy) -> TimeoutAction| {
            let mut groups = groups_of(self.state, &self.state.nodes[&id]).peekable();
            groups.peek().is_some() && groups.all(|(group, _)| action(&group.policy) == TimeoutAction::Force)
        };
        let phase = self.state.locks()[&id].phase;
        if phase == LockPhase::Preparing && is_forced(|policy| policy.ready_timeout_action) {
            return self.pass_lock_commit_point(id, LockPhase::Draining);
        }
        if phase == LockPhase::Draining && is_forced(|policy| policy.drain_timeout_action) {
            return self.pass_lock_commit_point(id, LockPhase::Running);
        }
        self.lock_mut(id).is_overdue = true;
        self.emit_lock(id, LockChange::Overdue);
        if matches!(phase, LockPhase::Preparing | LockPhase::Draining) {
            self.enter_lock_phase(id, LockPhase::TurningBack);
        }
    }

    /// Revokes the lock of a node that has no token. Only a lock that is held needs `force`.
    pub(super) fn revoke_lock(&mut self, id: NodeId, force: bool) -> Result<Reply, Rejection> {
        let (lock, node) = (self.state.locks().get(&id), self.state.name_of(id));
        let Some(lock) = lock.filter(|lock| lock.phase != LockPhase::Revoked) else {
            return Err(Rejection::NoToken(node));
        };
        if let Some((fence, _)) = lock.grant {
            self.expect_unchanged_since(rollcall_ident::Revision(fence.0))?;
            if !force {
                return Err(MaintenanceRejection::RevokeNeedsForce { node, phase: lock.phase }.into());
            }
        }
        self.enter_lock_phase(id, LockPhase::Revoked);
        if !self.state.locks()[&id].is_claimed {
            self.release_lock(id);
        }
        Ok(Reply::Done)
    }

    /// Ends the lock of a node that is being removed.
    pub(super) fn remove_lock_with_node(&mut self, id: NodeId, force: bool) -> Result<(), Rejection> {
        if let Some((fence, _)) = self.state.held_lock(id).and_then(|lock| lock.grant).filter(|_| !force) {
            return Err(Rejection::TokenPastCommitPoint { node: self.state.name_of(id), fence });
        }
        if self.state.locks().contains_key(&id) {
            self.release_lock(id);
        }
        Ok(())
    }

    /// Moves a lock to `phase`. A verification may continue at once, and even release the lock.
    pub(super) fn enter_lock_phase(&mut self, id: NodeId, phase: LockPhase) {
        let (now, timeout) = (self.now, DeadlineKey::LockTimeout(id));
        let lock = self.lock_mut(id);
        let left = std::mem::replace(&mut lock.phase, phase);
        (lock.phase_since, lock.soak) = (now, Soak::NotBegun);
        let after = |limit| Some(now.cluster_time + self.shortest_timeout(id, limit));
        let due = match phase {
            LockPhase::Preparing => after(|policy| policy.ready_timeout),
            LockPhase::Draining => after(|policy| policy.drain_timeout),
            LockPhase::Verifying if left != LockPhase::Finishing => {
                self.longest_time(id, |policy| policy.healthy_deadline).map(|limit| now.cluster_time + limit)
            }
            LockPhase::Verifying | LockPhase::Finishing => self.state.deadlines.get(&timeout),
            LockPhase::Waiting | LockPhase::Running | LockPhase::TurningBack | LockPhase::Revoked => None,
        };
        self.state.deadlines.put(timeout, due);
        self.state.deadlines.clear(&DeadlineKey::LockSoak(id));
        self.emit_lock(id, LockChange::Entered(phase));
        self.refresh_lock(id);
        self.touch_locked_node(id);
    }

    pub(super) fn release_lock(&mut self, id: NodeId) {
        self.emit_lock(id, LockChange::Released);
        if let Some(place) = self.state.locks.remove(&id).and_then(|lock| lock.place) {
            self.state.lock_queues.remove(&place);
        }
        self.state.deadlines.clear(&DeadlineKey::LockTimeout(id));
        self.state.deadlines.clear(&DeadlineKey::LockSoak(id));
        self.touch_locked_node(id);
    }

    /// Updates the queue and the verification of the node's lock, after any change to the node.
    pub(super) fn refresh_lock(&mut self, id: NodeId) {
        let Some(lock) = self.state.locks().get(&id) else { return };
        let (place, phase) = (QueuePlace::of(self.state, &self.state.nodes[&id], lock), lock.phase);
        if place != lock.place {
            if let Some(before) = std::mem::replace(&mut self.lock_mut(id).place, place.clone()) {
                self.state.lock_queues.remove(&before);
            }
            place.into_iter().for_each(|place| self.state.lock_queues.insert(place, ()));
        }
        if matches!(phase, LockPhase::Verifying | LockPhase::Finishing) {
            self.verify_lock(id);
        }
    }

    /// Sets the alarm that wakes the planner when a window or a freeze changes for a waiting lock.
    pub(super) fn set_lock_alarm(&mut self) {
        let groups = first_in_queues(self.state).flat_map(|node| groups_of(self.state, node));
        let next_edge = groups.filter_map(|(group, _)| openness_of(self.state, group).next_edge).min();
        self.state.alarms.put(AlarmKey::WaitingLocks, next_edge);
    }

    fn touch_locked_node(&mut self, id: NodeId) {
        let groups: Vec<GroupName> = self.state.nodes[&id].services.keys().cloned().collect();
        groups.iter().for_each(|group| self.touch_member(group, id));
        self.touch_other_hosts(id);
    }

    fn emit_lock(&mut self, node: NodeId, change: LockChange) {
        let purpose = self.state.locks()[&node].claim.purpose.clone();
        self.emit(Event::Lock { node, name: self.state.name_of(node), purpose, change });
    }

    pub(super) fn lock_mut(&mut self, id: NodeId) -> &mut Lock {
        self.state.locks.get_mut(&id).expect("the caller looked the lock up")
    }
}
