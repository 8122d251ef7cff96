//! The linter's checks of the fresh checks before a commit point.

use std::collections::BTreeSet;

use super::Findings;
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, State};

pub(super) fn check_rechecks(state: &State, found: &mut Findings) {
    let mut awaited = BTreeSet::new();
    for (asker, open) in state.disruptions.iter() {
        let Some(members) = &open.awaited_rechecks else { continue };
        let has_deadline = state.deadline(&DeadlineKey::Rechecks(*asker)).is_some();
        found.require("I-62", open.stage <= Stage::Drain && !members.is_empty() && has_deadline, || {
            format!("{asker} has passed a commit point without its checks, or would wait for ever")
        });
        awaited.extend(members.iter().map(|(id, group)| (id, group, asker)));
    }
    let services =
        state.nodes.values().flat_map(|node| node.services.iter().map(move |(group, it)| (&node.id, group, it)));
    let asked = services.flat_map(|(id, group, it)| it.recheck_askers.keys().map(move |asker| (id, group, asker)));
    found.require("I-62", asked.eq(awaited), || {
        "the members are asked for other checks than the turns await".to_owned()
    });
}
