//! The linter's check that no release keeps the blame for a member that has recovered.

use super::Findings;
use crate::model::state::{Culprit, State};

pub(super) fn check_culprits(state: &State, found: &mut Findings) {
    for group in state.groups.values() {
        let is_well = |id| !group.unavailable.contains_key(id) && !group.open.contains_key(id);
        for (node, service) in state.members(group).filter(|(node, _)| is_well(&node.id)) {
            let is_for_neighbours =
                |culprit: &Culprit| matches!(culprit, Culprit::Release { neighbours, .. } if !neighbours.is_empty());
            found.require("I-84", service.culprit.as_deref().is_none_or(is_for_neighbours), || {
                format!("{} has recovered in {}, and still has a culprit", node.name, group.name)
            });
        }
    }
}
