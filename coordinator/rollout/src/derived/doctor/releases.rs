//! Checks of what the members really run.

use rollcall_ident::{lacks_data_guard, pack_revision};

use super::{Context, Findings, Severity, of_group};
use crate::derived::advice::Advice;
use crate::derived::explain::drift_advice;
use crate::derived::plan::notes_of_kind;
use crate::model::state::{Group, Service, State};
use crate::rules::gates::finalization::members_behind;

pub(super) fn drift(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        for note in notes_of_kind(context.state, group, "drift", |service| service.facts.drift.clone()) {
            let text = format!("drift on {}: {}", note.nodes, note.text);
            found.add(Severity::Warning, of_group(group), text, drift_advice(context.state, group));
        }
    }
}

impl Service {
    /// Whether this program's pack has newer hooks than the service's release.
    #[must_use]
    pub fn has_older_hooks(&self) -> bool {
        self.facts.pack_revision.is_some_and(|revision| revision < pack_revision(&self.facts.pack))
    }
}

/// Whether a member's hooks lack a guard for data that this program's pack has.
pub(super) fn lacks_guard_for_data(state: &State, group: &Group) -> bool {
    let mut facts = state.members(group).map(|(_, service)| &service.facts);
    facts.any(|facts| facts.pack_revision.is_some_and(|revision| lacks_data_guard(&facts.pack, revision)))
}

pub(super) fn pack_outdated(context: &Context<'_>, found: &mut Findings) {
    let outdated_release = |service: &Service| {
        service
            .release
            .as_ref()
            .filter(|_| service.has_older_hooks())
            .map(|it| it.bare().to_string())
            .unwrap_or_default()
    };
    for (group, _) in context.groups() {
        for note in notes_of_kind(context.state, group, "pack", outdated_release) {
            let lacking = if lacks_guard_for_data(context.state, group) { "a guard for its data" } else { "fixes" };
            let text = format!("{} on {} was made from an older pack, which lacks {lacking}", note.text, note.nodes);
            let advice = if group.adopted_releases().next().is_some() {
                Advice::run_line(format!("rollcall upgrade {}", group.name)).remark(", which first swaps the hooks")
            } else {
                Advice::run_line(format!("rollcall pack --renew {} --depot DEPOT", note.text))
                    .remark(", and roll out the ident that it prints")
            };
            found.add(Severity::Warning, of_group(group), text, advice);
        }
    }
}

pub(super) fn awaits_finalize(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        let is_idle = group.settled && group.active_rollout.is_none() && group.target.is_some();
        let Some(release) = is_idle.then(|| context.state.unfinalized_release(group)).flatten() else { continue };
        let mut text = format!("it runs {}, which is not finalized", release.version());
        if let Some(nodes) = members_behind(context.state, group, release, None) {
            text += &format!("; that must wait until {nodes} are healthy on it");
        }
        let advice = Advice::run_line(format!("rollcall finalize {}", group.name)).remark(", which ends the way back");
        found.add(Severity::Warning, of_group(group), text, advice);
    }
}
