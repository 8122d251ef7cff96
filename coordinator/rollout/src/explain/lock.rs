//! Explains locks.

use super::{Chain, MAX_STEPS};
use crate::lock::may_lock;
use crate::{Group, LockPhase, Node, WaitingOn, lock_waits_for};

impl Chain<'_> {
    /// Adds the lock that the node holds or waits for.
    pub(super) fn lock_of(&mut self, node: &Node, depth: u32) {
        let state = self.state;
        let Some(lock) = state.locks().get(&node.id).filter(|lock| lock.phase != LockPhase::Revoked) else { return };
        let (name, purpose, on) = (&node.name, &lock.claim.purpose, lock_waits_for(state, node, lock));
        let subject = format!("node {name}");
        if lock.phase.is_held() {
            let text = format!("it holds a lock for {purpose:?}, and waits for {on}");
            let by =
                format!("wait for the command and for healthy services, or run `rollcall token revoke {name} --force`");
            return self.link(depth, subject, "locked", text, lock.phase_since, by);
        }
        let text = format!("it wants a lock for {purpose:?}, and waits for {on}");
        let by = format!("wait for its turn, or cancel the request with `rollcall token revoke {name}`");
        self.link(depth, subject, "lock_waiting", text, lock.requested_at, by);
        if let Err(WaitingOn::MachineNeeded { group, .. }) = may_lock(state, node) {
            self.locks_in(&state.groups[&group], depth + 1);
        }
    }

    /// Adds the locks that use the group's budget.
    pub(super) fn locks_in(&mut self, group: &Group, depth: u32) {
        let state = self.state;
        for id in group.disrupted.keys().filter(|id| state.held_lock(**id).is_some()).take(MAX_STEPS) {
            self.lock_of(&state.nodes[id], depth);
        }
    }
}
