//! The machines of a schedule that have lacked security updates or a reboot for too long, or have been unknown.

use rollcall_ident::{GroupName, ScheduleName, StableSort as _, WallTime};

use super::schedules::{machines_where, of_schedule, working};
use super::{Context, Findings, Severity, few};
use crate::derived::advice::Advice;
use crate::derived::remedies::remedy;
use crate::model::schedule::{GroupOutcome, LeftReason, Remainder, RemainderKind, Schedule};
use crate::model::state::{Node, SkipCause};
use crate::rules::schedule::scans::is_scanned;

/// Who keeps the updates from the machine.
#[derive(PartialEq, Eq)]
enum WithheldBy {
    Nobody,
    /// A person holds the packages or the machine.
    Hold,
    /// A person has taken the machine out.
    Repair,
}

/// A schedule's machine has lacked a security update, or has been unknown, for `--overdue-after`. Severity: error.
pub(super) fn machines_overdue(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let by_scans = overdue(context, schedule, &WithheldBy::Nobody);
        let mut clauses = clauses_of(schedule, &by_scans);
        clauses.extend(clauses_by_counts(context, schedule));
        report(context, name, Severity::Error, (&clauses, &by_scans), found);
    }
}

/// A machine is overdue, because a person holds the package or the machine. Severity: warning.
pub(super) fn updates_held(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let held = overdue(context, schedule, &WithheldBy::Hold);
        report(context, name, Severity::Warning, (&clauses_of(schedule, &held), &held), found);
    }
}

/// A machine is overdue, because it is out. Severity: warning.
pub(super) fn machines_out(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let out = overdue(context, schedule, &WithheldBy::Repair);
        report(context, name, Severity::Warning, (&clauses_of(schedule, &out), &out), found);
    }
}

type Overdue<'a> = Vec<(&'a Node, &'a Remainder)>;

fn report(
    context: &Context<'_>,
    name: &ScheduleName,
    severity: Severity,
    (clauses, overdue): (&[String], &Overdue<'_>),
    found: &mut Findings,
) {
    if !clauses.is_empty() {
        let of_first = overdue.first().map(|(node, remainder)| remedy(context.state, name, node, &remainder.reason));
        let advice = of_first.unwrap_or_default().or(Advice::shown_by("rollcall updates", "what they lack"));
        found.add(severity, of_schedule(name), clauses.join("; "), advice);
    }
}

fn is_old(context: &Context<'_>, schedule: &Schedule, since: WallTime) -> bool {
    context.now.wall_time.0.saturating_sub(since.max(schedule.created_at).0) >= schedule.spec.overdue_after.0
}

/// Each machine with its worst remainder of that sort.
fn overdue<'a>(context: &Context<'a>, schedule: &'a Schedule, wanted: &WithheldBy) -> Overdue<'a> {
    let machines = schedule.remainders.keys().filter_map(|id| context.state.nodes.get(id));
    let with_remainder = machines.filter(|node| schedule.spec.selects(context.state, node)).filter_map(|node| {
        let worst = schedule.remainders_of(node.id).iter().find(|remainder| {
            remainder.kind.can_be_overdue()
                && is_old(context, schedule, remainder.since)
                && withheld(node, remainder) == *wanted
                && !schedule.is_remainder_gone(context.state, node, remainder)
        });
        Some((node, worst?))
    });
    let mut overdue: Overdue<'a> = with_remainder.collect();
    overdue.stable_sort_by_key(|&(node, _)| &node.name);
    overdue
}

fn withheld(node: &Node, remainder: &Remainder) -> WithheldBy {
    if node.out.is_some() || remainder.reason == LeftReason::Skipped(SkipCause::Out) {
        WithheldBy::Repair
    } else if node.hold.is_some() || remainder.reason == LeftReason::Held {
        WithheldBy::Hold
    } else {
        WithheldBy::Nobody
    }
}

fn clauses_of(schedule: &Schedule, overdue: &Overdue<'_>) -> Vec<String> {
    let limit = schedule.spec.overdue_after;
    let clause = |kind: RemainderKind| {
        let of_kind = || overdue.iter().filter(|(_, remainder)| remainder.kind == kind);
        let nodes = few(of_kind().map(|(node, _)| node.name.as_str()))?;
        let (first, remainder) = of_kind().next()?;
        Some(if kind == RemainderKind::SecurityUpdates {
            format!("security updates have been pending on {nodes} for {limit} or more; {}: {remainder}", first.name)
        } else if kind == RemainderKind::AwaitedUpdates {
            format!("updates have waited on {nodes} for {limit} or more; {}: {remainder}", first.name)
        } else if kind == RemainderKind::PutOff {
            format!(
                "a reboot, a restart or an update has been due on {nodes} for {limit} or more; {}: {remainder}",
                first.name
            )
        } else {
            format!(
                "the updates of {nodes} have been unknown for {limit} or more; {}: {}",
                first.name, remainder.reason
            )
        })
    };
    [RemainderKind::SecurityUpdates, RemainderKind::Unknown, RemainderKind::PutOff, RemainderKind::AwaitedUpdates]
        .into_iter()
        .filter_map(clause)
        .collect()
}

/// For the machines of which the last occurrence has no scan, because their agents are older or it has not run.
fn clauses_by_counts(context: &Context<'_>, schedule: &Schedule) -> Vec<String> {
    let limit = schedule.spec.overdue_after;
    let Some(last) = schedule.results.last() else { return Vec::new() };
    let has_scan = |node: &Node| is_scanned(context.state, node) && schedule.has_had_machines && last.outcome.has_run();
    let is_overdue = |since: WallTime| since <= last.ended_at && is_old(context, schedule, since);
    let unpatched = machines_where(context, schedule, |node| {
        !has_scan(node)
            && node.security_pending_since.is_some_and(is_overdue)
            && !may_only_lack_excluded(context, schedule, node)
    });
    let unknown = machines_where(context, schedule, |node| {
        !has_scan(node) && node.pending.as_ref().and_then(|pending| pending.lists_refreshed_at).is_some_and(is_overdue)
    });
    let unpatched = unpatched.map(|nodes| format!("security updates have been pending on {nodes} for {limit} or more"));
    let unknown =
        unknown.map(|nodes| format!("the package lists of {nodes} have not been refreshed for {limit} or more"));
    unpatched.into_iter().chain(unknown).collect()
}

/// If the last occurrence has finished the machine, its counts may all be of excluded packages.
fn may_only_lack_excluded(context: &Context<'_>, schedule: &Schedule, node: &Node) -> bool {
    let (Some(pending), Some(last_run)) = (&node.pending, schedule.last_run()) else { return false };
    let is_withheld = |group: &GroupName| {
        last_run.groups.iter().any(|part| part.group == *group && part.outcome == GroupOutcome::Withheld)
    };
    let has_other_cause = pending.blocked_count > 0 || !pending.groups_with_updates.iter().all(is_withheld);
    let may_exclude = !schedule.spec.patch.rules.excluded.is_empty() || !pending.groups_with_updates.is_empty();
    may_exclude && schedule.times_left(context.state, node) == 0 && !has_other_cause
}
