//! Keeps replica sets that have not changed out of the log.

use std::collections::BTreeMap;

use rollcall_ident::GroupName;
use rollcall_rollout::{NodeReport, Report, SetReport, State};

/// What each service has said last in one session. BOUND: one entry for each of the node's groups.
#[derive(Default)]
pub(super) struct SetChanges(BTreeMap<GroupName, SetReport>);

impl SetChanges {
    /// Replaces the sets in a status by their difference from those in `state`. They stay whole while an earlier
    /// report with other sets may be on its way.
    pub fn shorten(&mut self, state: &State, report: &mut NodeReport) {
        let (group, sets) = match &mut report.report {
            Report::Described(checked, facts) => (&checked.status.group, &mut facts.sets),
            Report::Checked(checked) => (&checked.status.group, &mut SetReport::Missing),
            _ => return,
        };
        let Some(service) = state.nodes().get(&report.node).and_then(|node| node.services.get(group)) else { return };
        let last = self.0.insert(group.clone(), sets.clone());
        if last.is_none_or(|last| last == service.facts.sets) {
            *sets = sets.relative_to(&service.facts.sets);
            // The state's copy saves memory.
            if matches!(sets, SetReport::Changed { added, removed, .. } if added.is_empty() && removed.is_empty()) {
                self.0.insert(group.clone(), service.facts.sets.clone());
            }
        }
    }
}
