//! Verifies a node's services after the command of its lock has ended.

use rollcall_ident::{Millis, NodeId};

use super::Transition;
use crate::lock::{Soak, groups_of, unhealthy_service};
use crate::{CheckedStatus, DeadlineKey, LockPhase, Policy};

impl Transition<'_> {
    /// INVARIANT I-31: a bad sample or a new session restarts the verification, and only its end releases the lock.
    pub(super) fn verify_lock(&mut self, id: NodeId) {
        let (node, lock) = (&self.state.nodes[&id], &self.state.locks()[&id]);
        let is_healthy = node.has_capable_agent() && unhealthy_service(self.state, node).is_none();
        if lock.phase == LockPhase::Finishing {
            if !is_healthy {
                self.enter_lock_phase(id, LockPhase::Verifying);
            } else if !lock.is_claimed {
                self.release_lock(id);
            }
            return;
        }
        match &lock.soak {
            _ if !is_healthy => {
                self.lock_mut(id).soak = Soak::NotBegun;
                self.state.deadlines.clear(&DeadlineKey::LockSoak(id));
            }
            Soak::NotBegun => self.ask_for_lock_checks(id, false),
            // An operator's override replaces the checks.
            Soak::Checking { unanswered, .. } if !unanswered.is_empty() && node.health_override.is_none() => {}
            Soak::Checking { is_last: true, .. } => self.enter_lock_phase(id, LockPhase::Finishing),
            Soak::Checking { is_last: false, .. } => {
                let soak = self.longest_time(id, |policy| policy.min_healthy_time).unwrap_or(Millis(0));
                self.lock_mut(id).soak = Soak::Running;
                self.state.deadlines.set(DeadlineKey::LockSoak(id), self.clock() + soak);
            }
            Soak::Running => {}
        }
    }

    pub(super) fn ask_for_lock_checks(&mut self, id: NodeId, is_last: bool) {
        let provisioned =
            groups_of(self.state, &self.state.nodes[&id]).filter(|(_, service)| service.release.is_some());
        let unanswered = provisioned.map(|(group, _)| group.name.clone()).collect();
        self.lock_mut(id).soak = Soak::Checking { asked: self.revision, unanswered, is_last };
        self.verify_lock(id);
    }

    /// Records a status that answers the lock's request for a health check.
    pub(super) fn note_lock_check(&mut self, id: NodeId, report: &CheckedStatus) {
        if self.state.held_lock(id).is_some()
            && let Soak::Checking { asked, unanswered, .. } = &mut self.lock_mut(id).soak
            && report.confirmed == Some(*asked)
        {
            unanswered.remove(&report.status.group);
            self.verify_lock(id);
        }
    }

    /// The longest value of `time` among the node's groups.
    pub(super) fn longest_time(&self, id: NodeId, time: fn(&Policy) -> Millis) -> Option<Millis> {
        groups_of(self.state, &self.state.nodes[&id]).map(|(group, _)| time(&group.policy)).max()
    }
}
