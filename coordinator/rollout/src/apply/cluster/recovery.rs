//! Disaster recovery: creates a new cluster from one peer's state or a snapshot, after a majority was lost.
//!
//! Recovery is not a log command, because no quorum is left. It runs offline, is recorded in the history, and produces
//! the first snapshot of the new cluster.
//!
//! # Invariants
//! - INVARIANT I-04: no number that the lost majority may have issued is issued again. Fences, ids, session epochs and
//!   watch cursors are all revisions, and the new cluster starts far above the last known one.
//! - All groups are frozen until an operator lifts the freeze. Lost entries may have updated members. A member that
//!   differs from the recovered state keeps what it runs, also after that (I-50).

use rollcall_ident::{ClusterId, Fence, FreezeId, PeerId, Revision, UserName, WallTime};

use crate::apply::concerns::announce::Watched;
use crate::apply::task::Surroundings;
use crate::apply::{NewCa, RecoveredAccess, Transition};
use crate::model::history::{Event, HistoryRecord};
use crate::model::log::{Actor, Stamp};
use crate::model::notify::Subscription;
use crate::model::state::{Peer, RECOVERY_STEP, State};

/// The minimum gap to the last known revision: three years at 1,000 entries per second.
const LEAST_GAP: u64 = RECOVERY_STEP / 10;

/// The identity of the new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// The new cluster id.
    pub cluster_id: ClusterId,
    /// The only peer. `None` assigns a new id.
    pub peer: Option<PeerId>,
    /// That peer's gRPC `host:port`, or empty if it is not known yet.
    pub address: String,
}

/// The result of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovered {
    /// The first revision of the new cluster.
    pub revision: Revision,
    /// Its only peer.
    pub peer: PeerId,
    /// The peers that were removed.
    pub given_up: Vec<PeerId>,
    /// The freeze of all groups.
    pub freeze: FreezeId,
    /// The history record of the recovery.
    pub record: HistoryRecord,
    /// What happened to credentials.
    pub access: RecoveredAccess,
    /// The receivers that were removed. Their keys are not in a snapshot, and a trial restore must alert nobody.
    pub receivers: Vec<(UserName, Subscription)>,
}

/// The first revision of a cluster recovered from one that had reached `last`.
///
/// # Panics
/// After more than ten million recoveries.
#[must_use]
pub fn recovered_revision(last: Revision) -> Revision {
    let steps = (last.0 + LEAST_GAP) / RECOVERY_STEP + 1;
    Revision(steps.checked_mul(RECOVERY_STEP).expect("nobody recovers a cluster ten million times"))
}

impl State {
    /// The first revision after the latest recovery whose freeze nobody has lifted yet.
    pub(in crate::apply) fn standing_recovery(&self) -> Option<Revision> {
        let mut freezes = self.freezes.keys().rev().map(|freeze| Revision(freeze.0));
        freezes.find(|created| created.0.is_multiple_of(RECOVERY_STEP))
    }

    /// Whether the cluster was recovered or restored after it had issued `fence`.
    pub(crate) fn is_recovered_since(&self, fence: Fence) -> bool {
        fence.0 / RECOVERY_STEP < self.revision.0 / RECOVERY_STEP
    }

    /// The new cluster begins above every revision that an agent knows.
    fn forget_reverts(&mut self) {
        for (id, _) in self.nodes.clone().iter().filter(|(_, node)| node.forgotten_revision.is_some()) {
            self.nodes.get_mut(id).expect("the id is from this map").forgotten_revision = None;
        }
    }

    /// Turns this into the state of a new cluster. `last` is the last entry of the old cluster that it includes.
    pub fn recover(
        &mut self,
        last: Revision,
        wall_time: WallTime,
        actor: &Actor,
        reason: Option<&str>,
        recovery: &Recovery,
    ) -> Recovered {
        self.recover_with(last, wall_time, actor, reason, recovery, None)
    }

    /// Like [`Self::recover`]. If this state's CA key is not at hand, `new_ca` replaces the CA.
    pub fn recover_with(
        &mut self,
        last: Revision,
        wall_time: WallTime,
        actor: &Actor,
        reason: Option<&str>,
        recovery: &Recovery,
        new_ca: Option<&NewCa>,
    ) -> Recovered {
        let revision = recovered_revision(last.max(self.revision));
        // Cluster time continues from its last value, as after any period without a leader.
        let now = Stamp { cluster_time: self.now.cluster_time, wall_time };
        let former = self.cluster_id;
        self.former_clusters.extend(former);
        (self.now, self.revision, self.cluster_id) = (now, revision, Some(recovery.cluster_id));
        let peer = recovery.peer.unwrap_or(PeerId(revision.0));
        let given_up: Vec<PeerId> = self.peers.keys().copied().filter(|id| *id != peer).collect();
        given_up.iter().for_each(|id| self.note_lost_peer(*id));
        self.forget_reverts();
        given_up.iter().for_each(|id| {
            self.peers.remove(id);
            self.peer_names.remove(id);
        });
        self.peers.insert(peer, Peer::new(peer, recovery.address.clone()));
        self.leader = None;
        let why = match reason {
            Some(reason) => format!("cluster recovered: {reason}"),
            None => "cluster recovered: look at the machines, then lift this".to_owned(),
        };
        let (watched, surroundings) = (Watched::of(self), Surroundings::of(self));
        let receivers =
            Vec::from_iter(self.receivers().iter().map(|(name, it)| (name.clone(), it.subscription.clone())));
        let mut transition = Transition::begin(self, revision, now, actor, Some(&why), None);
        transition.emit(Event::ClusterRecovered {
            cluster_id: recovery.cluster_id,
            former_cluster_id: former,
            former_revision: last,
            peer,
        });
        transition.find_hosts();
        let access = transition.recover_access(&given_up, new_ca);
        // The freeze starts at time 0, because the next leader's clock may be behind this machine's.
        let frozen = transition.create_freeze(&[], Some(WallTime(0)), None);
        assert!(frozen.is_ok(), "a freeze of all groups without an end is never refused: {frozen:?}");
        for (name, _) in &receivers {
            transition.remove_receiver(name).expect("the name is from the state");
        }
        // The connection's key is not in a snapshot, and a trial restore must silence nothing.
        if transition.state.alerting.connection.is_some() {
            transition.set_connection(None);
        }
        transition.note_restored_members();
        transition.halt_restored_schedules();
        transition.reconcile();
        transition.reconcile_tasks(&surroundings);
        transition.follow_schedules();
        transition.follow_watches();
        transition.announce(&watched);
        let record = transition.into_record();
        self.chain(&record);
        let violations = if cfg!(debug_assertions) { crate::rules::invariants::check(self) } else { Vec::new() };
        assert!(violations.is_empty(), "a recovery at {revision} breaks invariants: {violations:?}");
        Recovered { revision, peer, given_up, freeze: FreezeId(revision.0), record, access, receivers }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovered_cluster_starts_above_all_lost_revisions() {
        assert_eq!(recovered_revision(Revision(0)), Revision(RECOVERY_STEP));
        assert_eq!(recovered_revision(Revision(5_000)), Revision(RECOVERY_STEP));
        assert_eq!(recovered_revision(Revision(RECOVERY_STEP)), Revision(2 * RECOVERY_STEP));
        for last in [0, 1, RECOVERY_STEP - LEAST_GAP - 1, RECOVERY_STEP - LEAST_GAP, RECOVERY_STEP - 1] {
            assert!(recovered_revision(Revision(last)).0 - last > LEAST_GAP, "{last}");
        }
    }
}
