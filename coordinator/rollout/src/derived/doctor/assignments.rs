//! Checks of assignments.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use rollcall_ident::{Feature, ReleaseIdent, is_machine_daemon, is_only_listed, is_template_instance};

use super::selection::NodeIndex;
use super::{Context, Findings, Severity, few, of_group};
use crate::derived::advice::Advice;
use crate::derived::explain::adoption_advice;
use crate::derived::schedule::{is_database_group, only_guards, pauses_at_night};
use crate::model::state::State;

/// The settings of the generic pack that only a person sets. Discovery guesses at most a port.
const DELIBERATE_SETTINGS: [&str; 6] =
    ["check_url", "check_host", "check_command", "validate_command", "drain_command", "undrain_command"];

/// An assigned node does not run the service. Severity: warning.
pub(super) fn not_taken_up(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    let nodes = LazyCell::new(|| NodeIndex::of(state));
    for group in state.groups.values() {
        let Some(assignment) = &group.assignment else { continue };
        let selected = nodes.selected_by(&assignment.selector).filter(|node| node.session().is_some());
        let outside = selected.filter(|node| !node.services.contains_key(&group.name));
        if let Some(names) = few(outside.map(|node| node.name.as_str())) {
            let text = format!("it selects {names}, but their agents have not taken the service up");
            let advice = "the agent's log names the cause. A node needs an invitation that allows the group, and \
                          `managed = true` unless `rollcall-node join` has set it up";
            found.add(Severity::Warning, of_group(group), text, advice.to_owned());
        }
    }
}

/// An adoption waits for a second person. Severity: warning.
pub(super) fn awaits_approval(context: &Context<'_>, found: &mut Findings) {
    for group in context.state.groups.values() {
        let Some(proposed) = &group.proposed_assignment else { continue };
        let text = format!("its adoption by {} waits for an approval", proposed.assigned_by.0);
        let advice = adoption_advice(&group.name);
        found.add(Severity::Warning, of_group(group), text, advice);
    }
}

/// A group of the generic pack has adopted a usual daemon of every machine, a unit that a patch never restarts, or one instance
/// of a template. Or Pacemaker runs a member's unit. `rollcall group delete GROUP --unassign` releases the units. Severity:
/// warning.
///
/// Finds the groups that guard nothing, and only hold patches up.
pub(super) fn needless_group(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    for group in state.groups.values() {
        let name = &group.name;
        let release = || {
            Advice::run_line(format!("rollcall group delete {name} --unassign"))
                .remark(", which leaves the units running")
        };
        let left = state.members(group).filter(|(_, service)| service.facts.is_left_to_pacemaker);
        if let Some(nodes) = few(left.map(|(node, _)| node.name.as_str())) {
            let text = format!(
                "its unit is disabled on {nodes}, beside Pacemaker; the agent neither starts nor upgrades it, and `rollcall patch` \
                 leaves its packages out. Enable the unit if Pacemaker does not run it"
            );
            found.add(Severity::Warning, of_group(group), text, release());
            continue;
        }
        let adoptions = group.assignment.iter().flat_map(|assignment| assignment.adopted.values());
        let units: BTreeSet<&str> = adoptions.map(|adoption| adoption.unit.as_str()).collect();
        let holds_up =
            "`rollcall patch` leaves its packages out, and its budget can hold up the patches of all its machines";
        let (what, harm) = if units.iter().all(|unit| is_only_listed(unit)) {
            ("a unit that a patch only lists", holds_up)
        } else if units.iter().all(|unit| is_machine_daemon(unit)) {
            ("a usual daemon of every machine", holds_up)
        } else if group.members.len() == 1 && units.iter().all(|unit| is_template_instance(unit)) {
            (
                "one instance of a template",
                "its budget does not count the other instances, which may share a quorum with it",
            )
        } else {
            continue;
        };
        let is_guess = match &group.target {
            Some(target) => is_guessed(state, target),
            None => group.adopted_releases().all(|release| is_guessed(state, release)),
        };
        let Some(units) = few(units).filter(|_| is_guess && !group.members.is_empty()) else { continue };
        let text = format!("it has adopted {units}, {what}; {harm}");
        let advice = release()
            .or(Advice::run_line(format!("rollcall upgrade {name} --check COMMAND")).when("to keep the group,"));
        found.add(Severity::Warning, of_group(group), text, advice);
    }
}

/// A schedule takes bad updates back, but a failed upgrade of this group would pause, although it is no database. Severity:
/// note.
pub(super) fn upgrade_would_pause(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    let going_back = || state.schedules.values().filter(|schedule| schedule.spec.patch.rules.rolls_back_on_failure);
    let groups = state.groups.values().filter(|group| state.has(Feature::OneWayBack) && pauses_at_night(group));
    for group in groups.filter(|group| going_back().any(|schedule| schedule.upgrades(state, group))) {
        if !is_database_group(state, group) && !only_guards(group) {
            let text = "a night does not take its failed upgrade back, and pauses instead".to_owned();
            let advice = Advice::run_line(format!("rollcall adopt {} --on-failure rollback", group.name));
            found.add(Severity::Note, of_group(group), text, advice.when("unless the service migrates its data,"));
        }
    }
}

/// The last rollback of a group has left files on a member different from those before the upgrade. The next upgrade ends
/// the finding. Severity: note.
pub(super) fn rollback_differences(context: &Context<'_>, found: &mut Findings) {
    for group in context.state.groups.values() {
        let mut members = context.state.members(group).filter(|(_, service)| !service.facts.differences.is_empty());
        let Some((node, service)) = members.next() else { continue };
        let others = few(members.map(|(other, _)| other.name.as_str()));
        let others = others.map(|names| format!("; files also differ on {names}")).unwrap_or_default();
        let text = format!("after its rollback on {}, {}{others}", node.name, service.facts.differences.join(", and "));
        found.add(Severity::Note, of_group(group), text, "check these paths".to_owned());
    }
}

fn is_guessed(state: &State, release: &ReleaseIdent) -> bool {
    state.store.get(release).is_some_and(|stored| {
        stored.settings.get("pack").is_some_and(|pack| pack == "generic")
            && !DELIBERATE_SETTINGS.iter().any(|key| stored.settings.contains_key(*key))
    })
}
