//! Checks of assignments.

use super::{Context, Findings, Severity, few, of_group};
use crate::derived::explain::adoption_advice;

pub(super) fn not_taken_up(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    for group in state.groups.values() {
        let Some(assignment) = &group.assignment else { continue };
        let selected =
            state.nodes.values().filter(|node| node.session().is_some() && assignment.selector.matches(node));
        let outside = selected.filter(|node| !node.services.contains_key(&group.name));
        if let Some(names) = few(outside.map(|node| node.name.as_str())) {
            let text = format!("it selects {names}, but their agents have not taken the service up");
            let advice = "the agent's log names the cause. A node needs version 0.3, an invitation that allows the group, \
                          and `managed = true` unless it joined with that version";
            found.add(Severity::Warning, of_group(group), text, advice.to_owned());
        }
    }
}

pub(super) fn awaits_approval(context: &Context<'_>, found: &mut Findings) {
    for group in context.state.groups.values() {
        let Some(proposed) = &group.proposed_assignment else { continue };
        let text = format!("its adoption by {} waits for an approval", proposed.assigned_by.0);
        let advice = adoption_advice(&group.name);
        found.add(Severity::Warning, of_group(group), text, advice);
    }
}
