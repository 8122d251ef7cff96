//! Checks of what the members really run.

use rollcall_ident::PACK_REVISION;

use super::{Context, Findings, Severity, of_group};
use crate::derived::advice::Advice;
use crate::derived::explain::drift_advice;
use crate::derived::plan::notes_of_kind;
use crate::model::state::Service;

pub(super) fn drift(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        for note in notes_of_kind(context.state, group, "drift", |service| service.facts.drift.clone()) {
            let text = format!("drift on {}: {}", note.nodes, note.text);
            found.add(Severity::Warning, of_group(group), text, drift_advice(context.state, group));
        }
    }
}

pub(super) fn pack_outdated(context: &Context<'_>, found: &mut Findings) {
    let outdated_release = |service: &Service| {
        let is_outdated = service.facts.pack_revision.is_some_and(|revision| revision < PACK_REVISION);
        service.release.as_ref().filter(|_| is_outdated).map(|it| it.bare().to_string()).unwrap_or_default()
    };
    for (group, _) in context.groups() {
        for note in notes_of_kind(context.state, group, "pack", outdated_release) {
            let text = format!("{} on {} was made from an older pack, which lacks checks", note.text, note.nodes);
            let advice = Advice::run_line(format!("rollcall pack --renew {} --depot DEPOT", note.text))
                .remark(", and roll out the ident that it prints");
            found.add(Severity::Warning, of_group(group), text, advice);
        }
    }
}
