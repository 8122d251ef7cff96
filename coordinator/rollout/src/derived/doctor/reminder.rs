//! The reminder of machines that Rollcall has patched before, and that no schedule keeps patched.

use rollcall_ident::{Millis, WallTime};

use super::{Context, Findings, Severity, few};
use crate::derived::advice::Advice;
use crate::model::state::{Node, State};
use crate::model::task::Job;

const OVERDUE_AFTER: Millis = Millis::from_secs(14 * 24 * 3_600);

/// Rollcall has patched a machine before, no schedule selects it, and it has had a security update pending, or old package
/// lists, for 14 days. Machines that are out or held don't count, and neither do held packages. A patch's `--exclude` counts
/// for 14 days. Severity: warning.
pub(super) fn unpatched_without_schedule(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    let nodes: Vec<&Node> = state.nodes_by_name(None).filter(|node| needs_patches_by_hand(state, node)).collect();
    let unpatched = nodes.iter().filter(|node| {
        node.security_pending_since.is_some_and(|since| is_old(context, since))
            && !may_only_lack_excluded(context, node)
    });
    let unknown = nodes.iter().filter(|node| {
        node.pending.as_ref().and_then(|pending| pending.lists_refreshed_at).is_some_and(|at| is_old(context, at))
    });
    let unpatched = few(unpatched.map(|node| node.name.as_str()))
        .map(|names| format!("security updates have been pending on {names} for {OVERDUE_AFTER} or more"));
    let unknown = few(unknown.map(|node| node.name.as_str()))
        .map(|names| format!("the package lists of {names} have not been refreshed for {OVERDUE_AFTER} or more"));
    let text = Vec::from_iter(unpatched.into_iter().chain(unknown)).join("; ");
    if !text.is_empty() {
        let advice = Advice::with_help("let a schedule patch them", "schedule set")
            .or(Advice::shown_by("rollcall updates", "what they lack"));
        found.add(Severity::Warning, "machines".to_owned(), text, advice);
    }
}

fn is_old(context: &Context<'_>, since: WallTime) -> bool {
    context.now.wall_time.0.saturating_sub(since.0) >= OVERDUE_AFTER.0
}

/// A halted schedule counts too, because it has a concern of its own.
fn needs_patches_by_hand(state: &State, node: &Node) -> bool {
    node.last_patch().is_some()
        && node.out.is_none()
        && node.hold.is_none()
        && state.inability_of(node).is_none()
        && !state.schedules.values().any(|schedule| schedule.spec.matches(node))
}

/// A machine reports only counts. After a recent patch with `--exclude`, they may all be of excluded packages.
fn may_only_lack_excluded(context: &Context<'_>, node: &Node) -> bool {
    let recent = node.last_patch().filter(|patch| !is_old(context, patch.at));
    let task = recent.and_then(|patch| context.state.tasks.get(&patch.rollout));
    task.is_some_and(|task| matches!(&*task.target, Job::Patch(job) if !job.rules.excluded.is_empty()))
        && node
            .pending
            .as_ref()
            .is_some_and(|pending| pending.blocked_count == 0 && pending.groups_with_updates.is_empty())
}
