//! What waits for a patch on a machine, and what a patch does to it.

use maud::{Html, html};
use rollcall_proto::v1;

use super::words::{brief, counted, duration, plain, spaced, time};
use crate::route::{Route, ViewName};
use crate::{Doubt, pending_in_words};

/// The nodes that need something, each number with a link to them. A number is exact only if no node may hide more.
pub fn totals(totals: &v1::PendingTotals) -> Html {
    let has_blind = totals.unknown > 0 || totals.away > 0 || totals.not_reporting > 0;
    let hides_updates = has_blind || totals.with_old_lists > 0 || totals.with_old_agent > 0;
    let conditions = [
        (totals.with_updates, "updates", "Have updates", hides_updates),
        (totals.with_security, "security", "Have security updates", hides_updates || totals.with_unclassified > 0),
        (totals.with_stale_units, "restart", "Have units to restart", has_blind),
        (totals.with_reboot, "reboot", "Need a reboot", has_blind),
        (totals.with_old_lists, "old_lists", "Have no lists, or lists over a week old", has_blind),
    ];
    let others = [
        (totals.with_left_out, "Have updates that can't be installed"),
        (totals.with_unclassified, "Have unclassified updates"),
        (totals.unknown, "Have unknown updates"),
        (totals.with_old_agent, "Too old to count held updates"),
        (totals.away, "Away"),
        (totals.not_reporting, "Don't report"),
    ];
    html! {
        dl.facts {
            div { dt { "Reporting" } dd { (counted(totals.reporting, "node")) } }
            @for (count, condition, label, is_partial) in conditions {
                @let nodes = Route { condition: condition.to_owned(), ..Route::to(ViewName::Nodes) };
                div {
                    dt { (label) }
                    dd {
                        @if count == 0 { @if is_partial { "unknown" } @else { "none" } }
                        @else { @if is_partial { "at least " } a href=(nodes.href()) { (counted(count, "node")) } }
                    }
                }
            }
            @for (count, label) in others { @if count > 0 { div { dt { (label) } dd { (counted(count, "node")) } } } }
        }
    }
}

/// One node's cell in a list.
pub fn pending_in_brief(node: &v1::Node, now: Option<v1::Moment>) -> Html {
    let Some(pending) = &node.pending else { return html! { "unknown" } };
    if !pending.problem.is_empty() {
        return html! { "unknown: " (brief(&pending.problem)) };
    }
    let stale_count = total(&pending.stale_units, pending.more_stale_units);
    html! {
        div { (updates(node, pending, now)) }
        @if stale_count > 0 { div { (counted(stale_count, "unit")) " to restart" } }
        @if !pending.reboot.is_empty() { div { strong { "a reboot is due" } } }
        div.soft { "lists " (age_of_lists(pending, now)) }
    }
}

/// The facts of one node's view. Those that do not apply are empty.
pub fn pending_facts(node: &v1::Node, now: Option<v1::Moment>) -> Vec<(&'static str, String)> {
    let Some(pending) = &node.pending else { return Vec::new() };
    if !pending.problem.is_empty() {
        return vec![("Unknown", pending.problem.clone())];
    }
    let more = match pending.more_stale_units {
        0 => String::new(),
        count if pending.stale_units.is_empty() => count.to_string(),
        count => format!(" and {count} more"),
    };
    vec![
        ("Pending", updates(node, pending, now)),
        ("Units to restart", pending.stale_units.join(", ") + &more),
        ("A reboot is due", pending.reboot.clone()),
        ("Package lists", age_of_lists(pending, now)),
        ("Outside the budgets", pending.other_updaters.join(", ")),
    ]
}

fn updates(node: &v1::Node, pending: &v1::PendingUpdates, now: Option<v1::Moment>) -> String {
    let now = now.and_then(|now| now.wall_time).unwrap_or_default().seconds;
    pending_in_words(pending, Doubt::about(pending, node.presence != "present", now))
}

/// It has no link, because the cluster keeps only the latest patches.
pub fn last_patch(patch: Option<&v1::LastPatch>) -> Html {
    html! { @if let Some(patch) = patch { (time(patch.at)) " (" (patch.rollout_id) ")" } @else { "not recorded" } }
}

/// In whole hours, so that a live list seldom changes.
fn age_of_lists(pending: &v1::PendingUpdates, now: Option<v1::Moment>) -> String {
    let Some(refreshed) = pending.lists_refreshed_at else { return "never refreshed".to_owned() };
    let now = now.and_then(|now| now.wall_time).unwrap_or_default();
    match u64::try_from(now.seconds.saturating_sub(refreshed.seconds) / 3600).unwrap_or(0) {
        0 => "under an hour old".to_owned(),
        hours => format!("{} old", duration(hours.saturating_mul(3_600_000))),
    }
}

fn total<T>(named: &[T], more_count: u32) -> u32 {
    u32::try_from(named.len()).unwrap_or(u32::MAX).saturating_add(more_count)
}

/// What a task does or has done on a machine, in a few words.
pub fn result(machine: &v1::MachineStep) -> Vec<String> {
    if !machine.left_detail.is_empty() {
        return vec![plain(&machine.left_detail).into_owned()];
    }
    let mut facts = Vec::from_iter(machine.unchanged.then(|| "nothing to do".to_owned()));
    facts.extend((!machine.unit_problem.is_empty()).then(|| format!("not well: {}", brief(&machine.unit_problem))));
    facts.extend(machine.skips_hooks.then(|| "its drain was skipped".to_owned()));
    facts.extend(
        (!machine.primary_of.is_empty()).then(|| format!("still a primary of {}", machine.primary_of.join(", "))),
    );
    facts.extend(machine.exit_code.map(|code| format!("exit code {code}")));
    let Some(plan) = &machine.plan else { return facts };
    let (change_count, left_out_count) =
        (total(&plan.changes, plan.more_changes), total(&plan.left_out, plan.more_left_out));
    let restarts = [&plan.groups[..], &plan.restarted_units[..]].concat().join(", ");
    facts.extend((change_count > 0).then(|| counted(change_count, "update")));
    facts.extend((!restarts.is_empty()).then(|| format!("restart of {}", brief(&restarts))));
    facts.extend((!plan.reboot.is_empty()).then(|| "reboot".to_owned()));
    facts.extend((left_out_count > 0).then(|| format!("{left_out_count} not installed")));
    facts.extend((!plan.reboot_left_out.is_empty()).then(|| "a reboot stays due".to_owned()));
    facts.extend(plan.dead_sources.first().map(|source| format!("updates unknown: {}", brief(source))));
    facts.extend(plan.unchecked.first().map(|gap| format!("not fully checked: {}", brief(gap))));
    facts
}

/// A machine's plan with its packages.
pub fn plan(plan: &v1::PatchPlan) -> Html {
    let change = |change: &v1::PatchChange| {
        let from = if change.from.is_empty() { "new".to_owned() } else { change.from.clone() };
        let class = if change.class == "other" { String::new() } else { format!(" ({})", change.class) };
        format!("{} {from} → {}{class}", change.name, change.to)
    };
    let left_out = |package: &v1::LeftOutPackage| {
        let detail = if package.detail.is_empty() { String::new() } else { format!(" ({})", package.detail) };
        format!("{} {}: {}{detail}", package.name, package.version, spaced(&package.reason))
    };
    let line = |text: String| Vec::from_iter((!text.is_empty()).then_some(text));
    let rows = [
        ("Installs", plan.changes.iter().map(change).collect(), plan.more_changes),
        ("Removes", plan.removed.iter().map(|package| format!("{} {}", package.name, package.from)).collect(), 0),
        ("Leaves out", plan.left_out.iter().map(left_out).collect(), plan.more_left_out),
        ("Restarts", line(plan.groups.join(", ")), 0),
        ("Also restarts", line(plan.restarted_units.join(", ")), 0),
        ("Leaves on old files", line(plan.listed_units.join(", ")), 0),
        ("Reboots for", line(plan.reboot.clone()), 0),
        ("Does not reboot for", line(plan.reboot_left_out.clone()), 0),
        ("New configuration to merge", plan.new_config_files.clone(), 0),
        ("Not as before", plan.differences.clone(), 0),
        ("Not checked", plan.unchecked.clone(), 0),
        ("Not applied", plan.put_off.clone(), 0),
        ("Failed scripts", plan.failed_scripts.clone(), 0),
        ("Unknown updates", plan.dead_sources.clone(), 0),
        ("Warnings", plan.warnings.clone(), 0),
    ];
    html! {
        dl.changes {
            @for (label, lines, more_count) in rows.iter().filter(|(_, lines, more_count)| !lines.is_empty() || *more_count > 0) {
                dt { (label) }
                @for line in lines { dd { (plain(line)) } }
                @if lines.is_empty() { dd { (counted(*more_count, "update")) } }
                @else if *more_count > 0 { dd.soft { "and " (more_count) " more" } }
            }
        }
    }
}
