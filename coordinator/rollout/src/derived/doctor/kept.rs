//! The check for members that keep their release.

use super::{Context, Findings, Severity, of_group};
use crate::derived::explain::kept_members;

pub(super) fn member_kept(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        for kept in kept_members(context.state, group) {
            found.add(Severity::Warning, of_group(group), format!("{}: {}", kept.nodes, kept.text), kept.advice);
        }
    }
}
