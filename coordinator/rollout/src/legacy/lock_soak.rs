//! Level 5 verifies all services of a lock together, for the longest `min_healthy_time`.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rollcall_ident::{Feature, GroupName, Millis, NodeId, Revision};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::log::CheckedStatus;
use crate::model::policy::Policy;
use crate::model::state::{DeadlineKey, Group, Lock, LockPhase, Node, Service, State};

/// The verification after a command. It begins and ends with a requested health check, because the processes may be
/// the same as before, and their last samples may be older than the command.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) enum LockSoak {
    #[default]
    NotBegun,
    Checking {
        asked: Revision,
        unanswered: BTreeSet<GroupName>,
        is_last: bool,
    },
    Running,
}

impl LockSoak {
    pub fn request(&self) -> Option<Revision> {
        if let Self::Checking { asked, .. } = self { Some(*asked) } else { None }
    }
}

/// The first service of a connected node that keeps its lock from ending.
fn unhealthy_service<'a>(state: &'a State, node: &'a Node) -> Option<(&'a Group, &'a Service)> {
    state.groups_of(node).find(|(group, _)| node.is_broken(&group.name, group.policy.on_warning))
}

pub(crate) fn lock_waits_for(state: &State, node: &Node, lock: &Lock) -> Option<Reason> {
    let (group, service) = unhealthy_service(state, node).filter(|_| lock.phase == LockPhase::Verifying)?;
    Some(Cause::NotHealthyYet { group: group.name.clone() }.because(service.health_detail.causes()))
}

impl Transition<'_> {
    /// INVARIANT I-31: a bad sample or a new session restarts the verification, and only its end releases the lock.
    pub(crate) fn legacy_verify_lock(&mut self, id: NodeId) {
        let (node, lock) = (&self.state.nodes[&id], &self.state.locks()[&id]);
        if self.state.has(Feature::Disruptions) || !matches!(lock.phase, LockPhase::Verifying | LockPhase::Finishing) {
            return;
        }
        let is_healthy = node.has_capable_agent() && unhealthy_service(self.state, node).is_none();
        if lock.phase == LockPhase::Finishing {
            if !is_healthy {
                self.enter_lock_phase(id, LockPhase::Verifying);
            } else if !lock.is_claimed {
                self.release_lock(id);
            }
            return;
        }
        match &lock.legacy_soak {
            _ if !is_healthy => {
                self.lock_mut(id).legacy_soak = LockSoak::NotBegun;
                self.state.deadlines.clear(&DeadlineKey::Soak(id));
            }
            LockSoak::NotBegun => self.ask_for_lock_checks(id, false),
            // An operator's override replaces the checks.
            LockSoak::Checking { unanswered, .. } if !unanswered.is_empty() && node.health_override.is_none() => {}
            LockSoak::Checking { is_last: true, .. } => self.enter_lock_phase(id, LockPhase::Finishing),
            LockSoak::Checking { is_last: false, .. } => {
                let soak = self.longest_time(id, |policy| policy.min_healthy_time).unwrap_or(Millis(0));
                self.lock_mut(id).legacy_soak = LockSoak::Running;
                self.state.deadlines.set(DeadlineKey::Soak(id), self.clock() + soak);
            }
            LockSoak::Running => {}
        }
    }

    pub(crate) fn ask_for_lock_checks(&mut self, id: NodeId, is_last: bool) {
        let provisioned = self.state.groups_of(&self.state.nodes[&id]).filter(|(_, service)| service.release.is_some());
        let unanswered = provisioned.map(|(group, _)| group.name.clone()).collect();
        self.lock_mut(id).legacy_soak = LockSoak::Checking { asked: self.revision, unanswered, is_last };
        self.legacy_verify_lock(id);
    }

    /// Records a status that answers the lock's request for a health check.
    pub(crate) fn note_lock_check(&mut self, id: NodeId, report: &CheckedStatus) {
        if self.state.held_lock(id).is_some()
            && let LockSoak::Checking { asked, unanswered, .. } = &mut self.lock_mut(id).legacy_soak
            && report.confirmed == Some(*asked)
        {
            unanswered.remove(&report.status.group);
            self.legacy_verify_lock(id);
        }
    }

    /// Restarts the soak of a lock that has just left the phase `left`, and sets its `healthy_deadline`.
    pub(crate) fn legacy_enter_lock_phase(&mut self, id: NodeId, left: LockPhase) {
        if self.state.has(Feature::Disruptions) {
            return;
        }
        self.lock_mut(id).legacy_soak = LockSoak::NotBegun;
        self.state.deadlines.clear(&DeadlineKey::Soak(id));
        if self.state.locks[&id].phase == LockPhase::Verifying && left != LockPhase::Finishing {
            let due = self.longest_time(id, |policy| policy.healthy_deadline).map(|limit| self.clock() + limit);
            self.state.deadlines.put(DeadlineKey::LockTimeout(id), due);
        }
    }

    /// The longest value of `time` among the node's groups.
    fn longest_time(&self, id: NodeId, time: fn(&Policy) -> Millis) -> Option<Millis> {
        self.state.groups_of(&self.state.nodes[&id]).map(|(group, _)| time(&group.policy)).max()
    }
}
