//! The check for members that keep their release.

use super::{Context, Findings, Severity, of_group};
use crate::derived::explain::kept_members;

/// A member is not updated, because that would downgrade it or take a hop that its pack forbids. Severity: warning; error for a
/// hop.
pub(super) fn member_kept(context: &Context<'_>, found: &mut Findings) {
    for (group, _) in context.groups() {
        for kept in kept_members(context.state, group) {
            // An error that lasts becomes a concern.
            let severity = if kept.is_behind { Severity::Error } else { Severity::Warning };
            found.add(severity, of_group(group), format!("{}: {}", kept.nodes, kept.text), kept.advice);
        }
    }
}
