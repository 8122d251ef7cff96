//! The transitions of a lock. `model/state/lock.rs` has the diagram, and `turn` the rules of its turn.

use rollcall_ident::{Feature, NodeId, SessionEpoch};

use crate::apply::Transition;
use crate::apply::turn::CommitPoint;
use crate::model::answer::{MaintenanceRejection, Rejection, Reply};
use crate::model::disruption::Work;
use crate::model::history::Event;
use crate::model::state::{AlarmKey, DeadlineKey, Lock, LockChange, LockClaim, LockPhase, LockProgress, QueuePlace};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::is_uncovered;
use crate::rules::gates::lock_queue::first_in_queues;

impl Transition<'_> {
    /// Applies a node's current claim. A duplicate has no effect.
    pub(in crate::apply) fn apply_claim(
        &mut self,
        id: NodeId,
        epoch: SessionEpoch,
        claim: Option<&LockClaim>,
    ) -> Result<(), Rejection> {
        self.node_mut(id)?.capable_session = Some(epoch);
        // A restart may wait for this agent.
        self.touched.extend(self.state.nodes[&id].services.keys().cloned());
        if self.state.locks().get(&id).is_some_and(|lock| claim.is_none_or(|claim| claim.id != lock.claim.id)) {
            self.drop_claim(id);
        }
        if let Some(claim) = claim {
            // The new command takes the disruption over. An older agent's claim may be a delayed copy.
            if self.state.nodes[&id].runs_sequences
                && self.state.locks.get(&id).is_some_and(|it| it.claim.id != claim.id)
            {
                self.cancel_lock(id, LockChange::TakenOver);
            }
            if !self.state.locks().contains_key(&id) {
                self.request_lock(id, claim);
            }
            self.advance_lock(id, claim);
        }
        self.refresh_lock(id);
        self.verify(id);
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
            not_ready_since: Default::default(),
            yielded_for: None,
            skips_drain: false,
            legacy_soak: Default::default(),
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
            (Running, Drained) if is_planted(Planted::CommandNotAwaited) => self.release_lock(id),
            (Preparing, Prepared) => self.pass_commit_point(id, CommitPoint::A),
            (Draining, Drained) => self.pass_commit_point(id, CommitPoint::B),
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
        // An older agent undrains before it drops its claim.
        let undrains_next = self.state.nodes[&id].runs_sequences;
        let lock = self.lock_mut(id);
        lock.is_claimed = false;
        match lock.phase {
            Draining if undrains_next => self.enter_lock_phase(id, TurningBack),
            TurningBack if undrains_next => {}
            Waiting | Preparing | Draining | TurningBack | Revoked => self.release_lock(id),
            // INVARIANT I-31: the command may have run.
            Running => self.enter_lock_phase(id, Verifying),
            Verifying | Finishing => self.refresh_lock(id),
        }
    }

    pub(in crate::apply) fn grant_lock(&mut self, id: NodeId) -> Result<Reply, Rejection> {
        if self.state.locks().get(&id).is_none_or(|lock| lock.place.is_none()) {
            return Err(MaintenanceRejection::NoWaitingLock(self.state.name_of(id)).into());
        }
        let fence = self.begin_turn(id, Work::Command)?;
        self.lock_mut(id).grant = Some((fence, self.now));
        self.enter_lock_phase(id, LockPhase::Preparing);
        Ok(Reply::Granted(fence))
    }

    /// Revokes the lock of a node that has no token. Only a lock that is held needs `force`.
    pub(in crate::apply) fn revoke_lock(&mut self, id: NodeId, force: bool) -> Result<Reply, Rejection> {
        let (lock, node) = (self.state.locks().get(&id), self.state.name_of(id));
        let Some(lock) = lock.filter(|lock| lock.phase != LockPhase::Revoked) else {
            return Err(Rejection::NoToken(node));
        };
        if let Some((fence, _)) = lock.grant {
            self.expect_unchanged_since(rollcall_ident::Revision(fence.0))?;
            if !force {
                return Err(MaintenanceRejection::RevokeNeedsForce { node, phase: lock.phase }.into());
            }
            self.waive_recovery(id);
        }
        self.cancel_lock(id, LockChange::Entered(LockPhase::Revoked));
        Ok(Reply::Done)
    }

    /// Ends a lock before its services are back.
    pub(in crate::apply) fn cancel_lock(&mut self, id: NodeId, change: LockChange) {
        self.move_lock(id, LockPhase::Revoked, change);
        if !self.state.locks()[&id].is_claimed {
            self.release_lock(id);
        }
    }

    /// Ends the lock of a node that is being removed.
    pub(in crate::apply) fn remove_lock_with_node(&mut self, id: NodeId, force: bool) -> Result<(), Rejection> {
        if let Some((fence, _)) = self.state.held_lock(id).and_then(|lock| lock.grant).filter(|_| !force) {
            return Err(Rejection::TokenPastCommitPoint { node: self.state.name_of(id), fence });
        }
        if self.state.locks().contains_key(&id) {
            self.release_lock(id);
        }
        Ok(())
    }

    /// Moves a lock to `phase`. A verification may continue at once, and even release the lock.
    pub(crate) fn enter_lock_phase(&mut self, id: NodeId, phase: LockPhase) {
        self.move_lock(id, phase, LockChange::Entered(phase));
    }

    fn move_lock(&mut self, id: NodeId, phase: LockPhase, change: LockChange) {
        let (now, timeout) = (self.now, DeadlineKey::LockTimeout(id));
        let lock = self.lock_mut(id);
        let left = std::mem::replace(&mut lock.phase, phase);
        lock.phase_since = now;
        let after = |limit| Some(now.cluster_time + self.state.shortest_timeout(id, limit));
        let due = match phase {
            LockPhase::Preparing => after(|policy| policy.ready_timeout),
            LockPhase::Draining => after(|policy| policy.drain_timeout),
            LockPhase::Verifying | LockPhase::Finishing => self.state.deadlines.get(&timeout),
            LockPhase::Running | LockPhase::TurningBack | LockPhase::Waiting | LockPhase::Revoked => None,
        };
        self.state.deadlines.put(timeout, due);
        self.legacy_enter_lock_phase(id, left);
        self.emit_lock(id, change);
        if phase.is_held() {
            self.enter_stage(id, phase.stage());
        } else if left.is_held() {
            self.end_work(id);
        }
        self.refresh_lock(id);
        self.touch_node(id);
        self.verify(id);
    }

    pub(crate) fn release_lock(&mut self, id: NodeId) {
        self.emit_lock(id, LockChange::Released);
        let Some(lock) = self.state.locks.remove(&id) else { return };
        if let Some(place) = lock.place {
            self.index_lock(place, None);
        }
        self.state.deadlines.clear(&DeadlineKey::LockTimeout(id));
        if lock.phase.is_held() {
            self.end_work(id);
        }
        self.touch_node(id);
    }

    /// Updates the place of the node's lock, after any change to the node.
    pub(crate) fn refresh_lock(&mut self, id: NodeId) {
        let Some(lock) = self.state.locks().get(&id) else { return };
        let place = QueuePlace::of(self.state, &self.state.nodes[&id], lock);
        if place != lock.place {
            if let Some(before) = std::mem::replace(&mut self.lock_mut(id).place, place.clone()) {
                self.index_lock(before, None);
            }
            place.into_iter().for_each(|place| self.index_lock(place, Some(())));
        }
        self.legacy_verify_lock(id);
    }

    /// Adds a waiting lock to the indexes, or removes it.
    pub(in crate::apply) fn index_lock(&mut self, place: QueuePlace, entry: Option<()>) {
        if self.state.has(Feature::OneQueue) {
            place.keys_in_order().for_each(|key| self.state.locks_in_order.put(key, entry));
        }
        self.state.lock_queues.put(place, entry);
    }

    /// Sets the alarm that wakes the planner when a window or a freeze changes for a waiting lock.
    pub(in crate::apply) fn set_lock_alarm(&mut self) {
        let groups = first_in_queues(self.state).flat_map(|node| self.state.groups_of(node));
        let uncovered = first_in_queues(self.state).find(|node| is_uncovered(self.state, node));
        let all = groups
            .map(|(group, _)| self.state.openness_of(group))
            .chain(uncovered.map(|_| self.state.openness_of_uncovered()));
        let next_edge = all.filter_map(|openness| openness.next_edge).min();
        self.state.alarms.put(AlarmKey::WaitingLocks, next_edge);
    }

    pub(in crate::apply) fn emit_lock(&mut self, node: NodeId, change: LockChange) {
        let purpose = self.state.locks()[&node].claim.purpose.clone();
        self.emit(Event::Lock { node, name: self.state.name_of(node), purpose, change });
    }

    pub(crate) fn lock_mut(&mut self, id: NodeId) -> &mut Lock {
        self.state.locks.get_mut(&id).expect("the caller looked the lock up")
    }
}
