//! The plans of a patch, and the updates that wait for one.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use rollcall_ident::{StableSort as _, escape_controls};
use rollcall_page::{Doubt, classes_in_words};

use super::{MAX_LISTED, counted, folded, minute_utc, some_of};
use crate::display::output::{Page, key_values, millis};
use crate::display::view::{LeftOutView, PatchChangeView, PatchPlanView, PendingView};

/// One block for each set of machines with the same plan, and the same lines about their services.
pub fn plan_blocks<'a>(
    page: &Page,
    plans: impl Iterator<Item = (&'a str, (&'a PatchPlanView, &'a [String]))>,
) -> Vec<String> {
    let inner = Page { width: page.width.saturating_sub(2), ..*page };
    let block = |(names, (plan, services)): (Vec<String>, (&PatchPlanView, &[String]))| {
        let platform = if plan.platform.is_empty() { String::new() } else { format!(" ({})", plan.platform) };
        let verdict = if plan.has_work { "" } else { ": nothing to do" };
        let head = format!("{}{}{verdict}", some_of(page, &names, ", "), escape_controls(&platform));
        let rows = key_values(&inner, plan_rows(page, plan, services));
        rows.lines().fold(head, |block, row| format!("{block}\n  {row}"))
    };
    folded(plans).into_iter().map(block).collect()
}

fn plan_rows(page: &Page, plan: &PatchPlanView, services: &[String]) -> [(&'static str, String); 9] {
    let list = |names: &[String]| escape_controls(&some_of(page, names, ", ")).into_owned();
    let with = |names: &[String], remark: &str| {
        if names.is_empty() { String::new() } else { format!("{}: {remark}", list(names)) }
    };
    let reboot = match (&plan.reboot, &plan.reboot_left_out) {
        (Some(why), _) => format!("yes: {why}"),
        (None, Some(why)) => format!("no, although one is due: {why}"),
        (None, None) if plan.has_work => "no".to_owned(),
        (None, None) => String::new(),
    };
    let warnings = plan.warnings.iter().map(|text| escape_controls(text));
    [
        (if is_rollback(plan) { "takes back" } else { "installs" }, change_lines(page, plan)),
        ("removes", list(&Vec::from_iter(plan.removed.iter().map(|package| package.name.clone())))),
        (if is_rollback(plan) { "leaves" } else { "not updated" }, left_out_lines(page, plan)),
        ("unknown", Vec::from_iter(plan.dead_sources.iter().map(|source| escape_controls(source))).join("\n")),
        ("services", Vec::from_iter(services.iter().map(|line| escape_controls(line))).join("\n")),
        ("restarts", list(&plan.restarted_units)),
        ("only listed", with(&plan.listed_units, "left running on replaced files")),
        ("reboot", escape_controls(&reboot).into_owned()),
        ("warning", warnings.collect::<Vec<_>>().join("\n")),
    ]
}

fn left_out_text(plan: &PatchPlanView) -> Option<String> {
    let count = plan.left_out_count() - plan.left_out.iter().filter(|it| it.reason == "already_back").count();
    let (noun, verdict) = if is_rollback(plan) { ("package", "not taken back") } else { ("update", "not installed") };
    (count > 0).then(|| format!("{} {verdict}", counted(count, noun)))
}

fn is_rollback(plan: &PatchPlanView) -> bool {
    let reasons = ["one_way", "changed_since", "already_back", "no_copy", "other_series", "database"];
    plan.changes.iter().any(|change| matches!(change.class.as_str(), "suspect" | "dependent"))
        || plan.left_out.iter().any(|package| reasons.contains(&package.reason.as_str()))
}

/// The count, and then the packages with the security updates first.
fn change_lines(page: &Page, plan: &PatchPlanView) -> String {
    if plan.change_count() == 0 {
        return String::new();
    }
    let of_class = |class: &str| plan.changes.iter().filter(|change| change.class == class).count();
    let mut lines = vec![match plan.more_changes {
        _ if is_rollback(plan) => counted(plan.change_count(), "package"),
        0 => updates_text(plan.change_count(), of_class("security"), of_class("unclassified")),
        _ => counted(plan.change_count(), "update"),
    }];
    let mut changes: Vec<_> = plan.changes.iter().collect();
    changes.stable_sort_by_key(|change| change.class != "security");
    changes.truncate(if page.is_wide { usize::MAX } else { MAX_LISTED });
    lines.extend(changes.iter().map(|change| escape_controls(&change_text(change)).into_owned()));
    match plan.change_count() - changes.len() {
        0 => {}
        more if changes.len() < plan.changes.len() => lines.push(format!("and {more} more; `-o wide` lists them")),
        more => lines.push(format!("and {more} more")),
    }
    lines.join("\n")
}

fn change_text(PatchChangeView { name, from, to, class }: &PatchChangeView) -> String {
    let class = match class.as_str() {
        "other" | "suspect" => String::new(),
        "dependent" if from.as_ref() == Some(to) => {
            return format!("{name} {to} stays, and its installation is finished");
        }
        "dependent" => " (needs one of the others)".to_owned(),
        class => format!(" ({class})"),
    };
    match from {
        Some(from) => format!("{name} {from} → {to}{class}"),
        None => format!("{name} {to}, new{class}"),
    }
}

/// One line for each reason.
fn left_out_lines(page: &Page, plan: &PatchPlanView) -> String {
    let reasons = folded(plan.left_out.iter().map(|package| (package.name.as_str(), left_out_reason(package))));
    let lines = reasons.into_iter().map(|(names, why)| format!("{}: {why}", some_of(page, &names, ", ")));
    let more = (plan.more_left_out > 0).then(|| format!("and {} more", plan.more_left_out));
    lines.chain(more).map(|line| escape_controls(&line).into_owned()).collect::<Vec<_>>().join("\n")
}

fn left_out_reason(package: &LeftOutView) -> String {
    let why = match package.reason.as_str() {
        "adopted" => {
            let group = package.detail.as_deref().unwrap_or("GROUP");
            return format!("adopted; `rollcall upgrade {group}` moves adopted packages");
        }
        "not_security" if package.is_unclassified() => return "not known to be a security update".to_owned(),
        "one_way" => {
            return format!("part of {}, which never goes back", package.detail.as_deref().unwrap_or_default());
        }
        "changed_since" => "somebody has changed it since",
        "already_back" => "has its earlier version already",
        "no_copy" => "the machine has no copy of the earlier version, and no source offers it",
        "other_series" => "a schedule goes back only within a series",
        "database" => "a schedule never takes a database back",
        "running_service" => "a schedule does not take back a service that runs",
        "held" => "held on the machine",
        "excluded" => "excluded",
        "phased" => "phased, and not yet offered to the machine",
        "blocked" => "blocked by dependencies",
        "removes" => "would remove another package",
        "not_security" => "no security update",
        "not_offered" => "the machine's sources lack the version of this patch",
        "suspect" => "suspect; see `rollcall quarantine list`",
        "put_off" => "its service must not restart now",
        "dead_source" => "its source could not be refreshed",
        "not_in_set" => "the newest version is not part of this patch",
        other => other,
    };
    package.detail.as_ref().map_or_else(|| why.to_owned(), |detail| format!("{why} ({detail})"))
}

/// What a plan does or has done, in one line.
pub fn plan_text(page: &Page, plan: &PatchPlanView) -> String {
    let restarts = [&plan.groups[..], &plan.restarted_units[..]].concat();
    let parts = [
        (plan.change_count() > 0).then(|| match is_rollback(plan) {
            true => format!(
                "{} taken back",
                counted(plan.changes.iter().filter(|it| it.from.as_ref() != Some(&it.to)).count(), "package")
            ),
            false => counted(plan.change_count(), "update"),
        }),
        (!plan.removed.is_empty()).then(|| format!("{} removed", counted(plan.removed.len(), "package"))),
        (!restarts.is_empty()).then(|| format!("restart of {}", some_of(page, &restarts, ", "))),
        plan.reboot.as_ref().map(|_| "reboot".to_owned()),
        left_out_text(plan),
        (!plan.listed_units.is_empty())
            .then(|| format!("still on replaced files: {}", some_of(page, &plan.listed_units, ", "))),
        plan.reboot_left_out.as_ref().map(|why| format!("a reboot is due: {why}")),
        (!plan.dead_sources.is_empty())
            .then(|| format!("updates unknown: {}", some_of(page, &plan.dead_sources, "; "))),
        (!plan.failed_scripts.is_empty())
            .then(|| format!("failed scripts: {}", some_of(page, &plan.failed_scripts, ", "))),
        (!plan.new_config_files.is_empty())
            .then(|| format!("new configuration to merge: {}", some_of(page, &plan.new_config_files, ", "))),
        (!plan.differences.is_empty()).then(|| format!("not as before: {}", plan.differences.join(", and "))),
        (!plan.unchecked.is_empty()).then(|| format!("not fully checked: {}", plan.unchecked.join("; "))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// What the machines' plans leave out because of a risk or a suspect version, with the option that accepts it.
pub fn withheld_lines<'a>(page: &Page, plans: impl Iterator<Item = (&'a str, &'a PatchPlanView)>) -> Vec<String> {
    let sentences = plans.flat_map(|(node, plan)| plan.put_off.iter().map(move |sentence| (node, sentence.clone())));
    super::task::machine_lines(page, sentences)
}

/// What the plans for named packages leave out, or can't know.
pub fn unfixed_lines<'a>(page: &Page, plans: impl Iterator<Item = (&'a str, &'a PatchPlanView)>) -> Vec<String> {
    let mut unfixed: BTreeMap<Option<&str>, BTreeSet<&str>> = BTreeMap::new();
    let mut unknown = Vec::new();
    for (node, plan) in plans {
        for package in plan.left_out.iter().filter(|it| !matches!(it.reason.as_str(), "excluded" | "not_security")) {
            let group = package.detail.as_deref().filter(|_| package.reason == "adopted");
            unfixed.entry(group).or_default().insert(&package.name);
        }
        unknown.extend((!plan.dead_sources.is_empty()).then_some(node));
    }
    let left_out = unfixed.into_iter().map(|(group, names)| {
        let next = group.map_or("the plan says why".to_owned(), |group| format!("run `rollcall upgrade {group}`"));
        format!("not updated: {}; {next}", super::some_names(page, &Vec::from_iter(names)))
    });
    let unread = (!unknown.is_empty())
        .then(|| format!("the fix may be in a source that can't be read on {}", super::some_names(page, &unknown)));
    left_out.chain(unread).map(|line| escape_controls(&line).to_string()).collect()
}

/// `12 updates (3 security, 2 unclassified)`
fn updates_text(updates: usize, security: usize, unclassified: usize) -> String {
    let narrow = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    format!("{} ({})", counted(updates, "update"), classes_in_words(narrow(security), narrow(unclassified)))
}

/// The cells of `node list`: the updates, the security updates, what must restart, and the age of the lists.
pub fn pending_cells(pending: Option<&PendingView>) -> [String; 4] {
    let Some(pending) = pending else { return Default::default() };
    if pending.problem.is_some() {
        return ["?"; 4].map(str::to_owned);
    }
    let cell = |count: u32, has_unclassified: bool, left_out_count: u32| {
        let known = match (count, pending.doubt.is_some(), has_unclassified) {
            (0, true, _) => "unknown".to_owned(),
            (_, true, _) => format!("≥{count}"),
            (0, false, true) => "?".to_owned(),
            (_, false, true) => format!("{count}+?"),
            (_, false, false) => count.to_string(),
        };
        if left_out_count > 0 { format!("{known}+{left_out_count}not-updated") } else { known }
    };
    let updates =
        cell(pending.updates, false, pending.held.saturating_add(pending.phased).saturating_add(pending.blocked));
    let has_unclassified = pending.unclassified > 0 || pending.left_out_unclassified > 0;
    let restart = match pending.stale_units.len() + pending.more_stale_units as usize {
        _ if pending.reboot.is_some() => "reboot".to_owned(),
        0 if pending.doubt == Some(Doubt::Away) => "unknown".to_owned(),
        stale_count => stale_count.to_string(),
    };
    let lists = pending.lists_refreshed_at.as_deref().and_then(age).unwrap_or_else(|| "never".to_owned());
    [updates, cell(pending.security, has_unclassified, pending.left_out_security), restart, lists]
}

/// The lines of `node get`.
pub fn pending_lines(pending: &PendingView) -> String {
    if pending.problem.is_some() {
        return escape_controls(&pending.words).into_owned();
    }
    let mut lines = vec![pending.words.clone()];
    if !pending.stale_units.is_empty() {
        let more = if pending.more_stale_units > 0 {
            format!(" and {} more", pending.more_stale_units)
        } else {
            String::new()
        };
        lines.push(format!("a restart of {}{more}", pending.stale_units.join(", ")));
    }
    lines.extend(pending.reboot.as_ref().map(|why| format!("a reboot: {why}")));
    let lists = |at: &str| format!("by the package lists of {} ({} old)", minute_utc(at), age(at).unwrap_or_default());
    lines.extend(pending.lists_refreshed_at.as_deref().map(lists));
    lines.iter().map(|line| escape_controls(line)).collect::<Vec<_>>().join("\n")
}

/// The time since an RFC 3339 time, by this machine's clock.
pub fn age(at: &str) -> Option<String> {
    let seconds = Timestamp::now().as_second() - at.parse::<Timestamp>().ok()?.as_second();
    Some(millis(u64::try_from(seconds).unwrap_or(0) * 1000))
}
