//! The linter's checks of the members that soak again after a planned stop or a boot.

use super::Findings;
use crate::model::state::{DeadlineKey, State};
use crate::rules::work::aftermath::awaits_planned_stop;

pub(super) fn check_resoaks(state: &State, found: &mut Findings) {
    for (&(id, node), services) in state.resoaks.iter() {
        let deadline = state.deadline(&DeadlineKey::Resoak(id, node));
        let first_due = services.values().map(|resoak| resoak.due).min();
        let is_away = state.nodes.get(&node).is_some_and(|node| node.session().is_none());
        found.require("I-72", deadline.is_some() && (is_away || deadline <= first_due), || {
            format!("{id} would wait for {node} beyond healthy_deadline")
        });
        found.require("I-72", services.keys().all(|group| awaits_planned_stop(state, id, node, group)), || {
            format!("{id} waits for {node}, which it does not watch")
        });
    }
}
