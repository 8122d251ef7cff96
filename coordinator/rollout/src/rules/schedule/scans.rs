//! Which machines the leader asks for a scan at the end of an occurrence, and which of their updates count.

use rollcall_ident::{Feature, Revision};

use crate::model::schedule::{MachineOutcome, Schedule};
use crate::model::state::{Node, State};

/// Whether a scan judges the machine. Otherwise the counts of its last report do.
pub(crate) fn is_scanned(state: &State, node: &Node) -> bool {
    state.has(Feature::Remainders) && node.knows(Feature::Remainders)
}

impl Schedule {
    /// The revision of the occurrence that waits for its scans.
    #[must_use]
    pub fn occurrence_to_scan(&self) -> Option<Revision> {
        self.running.as_ref().filter(|running| running.scans_until.is_some()).map(|running| running.revision)
    }

    /// The machines that can answer, and whose scans the running occurrence lacks. It scans the nodes.
    pub fn machines_to_scan<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Node> {
        self.machines_in(state).filter(|node| {
            is_scanned(state, node)
                && !node.is_departed()
                && state.inability_of(node).is_none()
                && self.running.as_ref().is_some_and(|running| !running.scans.contains_key(&node.id))
                && self.may_patch(state, node)
        })
    }

    /// Whether another patch has succeeded on the machine since the last occurrence that has run, or another schedule has
    /// found nothing to do there.
    pub(crate) fn is_finished_elsewhere(&self, state: &State, node: &Node) -> bool {
        let Some(own) = self.last_run() else { return false };
        let has_found_it_patched = |other: &Self| {
            let latest = other.marks.get(&node.id).and_then(|marks| marks.first());
            other.last_run().is_some_and(|run| run.ended_at > own.ended_at)
                && latest
                    .is_some_and(|mark| matches!(mark.outcome, MachineOutcome::Changed | MachineOutcome::Unchanged))
        };
        node.last_patch().is_some_and(|patch| patch.at > own.ended_at)
            || (state.has(Feature::Remainders) && state.schedules.values().any(has_found_it_patched))
    }
}
