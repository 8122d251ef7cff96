//! Explains locks, and disruptions that have outlasted their work.

use super::{Chain, MAX_STEPS, RepairCycle, confirmation_advice};
use crate::derived::status::lock_waits_for;
use crate::model::answer::WaitingOn;
use crate::model::disruption::Disruption;
use crate::model::state::{Group, LockPhase, Node};
use crate::rules::gate::{Point, admit};
use crate::rules::quorum::awaits_confirmation;

/// The ways to end an open disruption.
pub(crate) fn recovery_advice(node: &Node, open: &Disruption) -> String {
    let way = match (open.awaits_reboot, open.is_work_over(), node.runs_sequences) {
        (true, ..) => "wait for the reboot, or cancel it",
        (false, true, true) => "wait, repair it with `rollcall-node lock` or a good release, or check it",
        (false, true, false) => "wait for healthy services, or check it",
        (false, false, _) => "wait for the command, or check the machine",
    };
    format!("{way} and run `rollcall token revoke {} --force`", node.name)
}

impl Chain<'_> {
    /// Adds the node's lock, or what earlier work has left to verify.
    pub(super) fn disruption_of(&mut self, node: &Node, depth: u32) {
        let state = self.state;
        let Some(open) = state.disruptions.get(&node.id).filter(|open| open.step().is_none()) else { return };
        let (subject, by) = (format!("node {}", node.name), recovery_advice(node, open));
        if let Some(lock) = state.held_lock(node.id) {
            let text = format!(
                "it holds a lock for {:?}, and waits for {}",
                lock.claim.purpose,
                lock_waits_for(state, node, lock)
            );
            self.link(depth, subject, "locked", text, lock.phase_since, by);
        } else if let Some(on) = open.waits_for(node) {
            let text = format!("it still uses the budget after its last turn, and waits for {on}");
            self.link(depth, subject, "recovering", text, open.granted_at, by);
        }
    }

    /// Adds the lock that the node waits for.
    pub(super) fn lock_request_of(&mut self, node: &Node, depth: u32) {
        let (state, name) = (self.state, &node.name);
        let Some(lock) = state.locks().get(&node.id).filter(|lock| lock.phase == LockPhase::Waiting) else { return };
        let text = format!(
            "it wants a lock for {:?}, and waits for {}",
            lock.claim.purpose,
            lock_waits_for(state, node, lock)
        );
        let wait = || format!("wait for its turn, or cancel the request with `rollcall token revoke {name}`");
        let by = match RepairCycle::through(state, node) {
            _ if awaits_confirmation(state, node) => confirmation_advice(name),
            Some(cycle) => cycle.advice(),
            None => wait(),
        };
        self.link(depth, format!("node {name}"), "lock_waiting", text, lock.requested_at, by);
        match admit(state, node, None, Point::Grant) {
            Err(WaitingOn::MachineNeeded { group, .. }) => self.disruptions_in(&state.groups[&group], depth + 1),
            Err(WaitingOn::UncoveredTurn { .. }) => {
                state.uncovered.keys().for_each(|id| self.disruption_of(&state.nodes[id], depth + 1))
            }
            _ => {}
        }
    }

    /// Adds the disruptions that use the group's budget, and a cycle that its members are in.
    pub(super) fn disruptions_in(&mut self, group: &Group, depth: u32) {
        let state = self.state;
        for id in group.disrupted.keys().filter(|id| state.disruptions.contains_key(id)).take(MAX_STEPS) {
            self.disruption_of(&state.nodes[id], depth);
        }
        group.disrupted.keys().take(MAX_STEPS).for_each(|id| self.cycle_through(&state.nodes[id], depth));
    }

    pub(super) fn cycle_through(&mut self, node: &Node, depth: u32) {
        let (is_named, now) = (self.links.iter().any(|link| link.reason == "repair_cycle"), self.state.now);
        if !is_named && let Some(cycle) = RepairCycle::through(self.state, node) {
            self.link(depth, format!("node {}", node.name), "repair_cycle", cycle.text(), now, cycle.advice());
        }
    }
}
