//! The linter's checks of the members that soak again after a planned stop.

use super::Findings;
use crate::model::state::{DeadlineKey, State};
use crate::rules::work::aftermath::awaits_planned_stop;

pub(super) fn check_resoaks(state: &State, found: &mut Findings) {
    for (&(id, node), services) in state.resoaks.iter() {
        let deadline = state.deadline(&DeadlineKey::Resoak(id, node));
        let first_due = services.values().map(|resoak| resoak.due).min();
        found.require("I-72", deadline.is_some() && deadline <= first_due, || {
            format!("{id} would wait for {node} beyond healthy_deadline")
        });
        found.require("I-72", services.keys().all(|group| awaits_planned_stop(state, id, node, group)), || {
            format!("{id} waits for {node}, which it does not watch")
        });
    }
}
