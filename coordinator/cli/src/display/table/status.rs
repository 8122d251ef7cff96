//! The concerns, then the groups and the peers.

use rollcall_ident::escape_controls;

use super::cluster::peers_table;
use super::schedule::schedules_table;
use super::{MAX_LISTED, NONE, counted, or_none};
use crate::display::output::{Cell, Page, Tone, View, cell, millis, table_with_optional, wrap};
use crate::display::view::{
    At, ConcernView, GroupSummaryView, PeerView, PendingTotalsView, RolloutSummaryView, StatusView, TaskSummaryView,
    short_release,
};

/// BOUND: these keep the usual answer on one screen. `-o wide` shows everything.
const MAX_CONCERNS: usize = 10;
const MAX_ADVICE: usize = 3;

const NO_GROUPS: &str = "no groups yet; `rollcall discover` finds the services that already run";

impl View for At<StatusView> {
    fn to_table(&self, page: &Page) -> String {
        let status = &self.item;
        let mut blocks = vec![heading(status, page)];
        let (concerns, more) = first_of(page, &status.concerns, MAX_CONCERNS);
        blocks.extend(concerns.iter().map(|concern| concern_lines(concern, status.now_at_cluster_ms, page)));
        blocks.extend(more);
        if status.groups.is_empty() {
            blocks.push(NO_GROUPS.to_owned());
        } else {
            let (groups, more) = first_of(page, &status.groups, MAX_LISTED);
            let header = ["GROUP", "TARGET", "ROLLOUT", "NEEDS", "MEMBERS"];
            blocks.push(table_with_optional(page, header, &["NEEDS"], &["TARGET"], groups.iter().map(group_row)));
            blocks.extend(more);
        }
        if !status.tasks.is_empty() {
            blocks.push(table_with_optional(
                page,
                ["TASK", "ROLLOUT", "JOB"],
                &[],
                &[],
                status.tasks.iter().map(task_row),
            ));
            blocks.extend(
                (status.more_tasks > 0)
                    .then(|| format!("and {} more; `rollcall rollout list` shows all", status.more_tasks)),
            );
        }
        blocks.extend((!status.schedules.is_empty()).then(|| schedules_table(page, &status.schedules)));
        blocks
            .extend(status.pending.as_ref().map(|pending| wrap(&pending_text(pending), page.width.max(20)).join("\n")));
        if status.has_barred_versions && status.pending.as_ref().is_some_and(|pending| pending.with_updates > 0) {
            let note = "these counts include any version in quarantine; see `rollcall quarantine list`";
            blocks.push(wrap(note, page.width.max(20)).join("\n"));
        }
        blocks.push(peers_table(page, &status.peers));
        blocks.join("\n\n")
    }
}

/// The items to show, and a line about the others.
fn first_of<'a, T>(page: &Page, items: &'a [T], most: usize) -> (&'a [T], Option<String>) {
    let (shown, others) = items.split_at(if page.is_wide { items.len() } else { items.len().min(most) });
    (shown, (!others.is_empty()).then(|| format!("and {} more; `-o wide` shows all", others.len())))
}

fn heading(status: &StatusView, page: &Page) -> String {
    let tone = if status.concerns.iter().any(ConcernView::is_error) { Tone::Bad } else { Tone::Warning };
    let verdict = match status.concerns.len() {
        _ if !status.current => Tone::Bad.paint("no leader is known; without one, no rollout moves"),
        0 if status.other_error_count > 0 => {
            Tone::Warning.paint(&format!("`rollcall doctor` finds {}", counted(status.other_error_count, "error")))
        }
        0 => Tone::Good.paint("no concerns"),
        count => tone.paint(&counted(count, "concern")),
    };
    let name = status.cluster_name.as_deref().map(|name| format!("{}: ", escape_controls(name))).unwrap_or_default();
    let mut lines = vec![format!("{name}{verdict}")];
    if !status.current {
        let answering = status.peers.iter().find(|peer| peer.peer_id == status.answering_peer_id);
        let peer = answering.map_or_else(|| status.answering_peer_id.clone(), PeerView::label);
        lines.extend(indented(&format!("Services keep running. The rest is what peer {peer} last knew."), page));
        lines.extend(indented("→ start the peers that are unreachable, until a majority runs; if they run or are lost, see `rollcall doctor`", page));
    } else if status.concerns.is_empty() && status.other_error_count > 0 {
        lines.extend(indented("→ run it for the details; an error that lasts becomes a concern", page));
    }
    // Within the budget, an unhealthy member raises a concern only once that has lasted.
    let unwell = status.groups.iter().filter(|group| group.needs.is_none());
    let unwell: Vec<_> = unwell.filter_map(|group| Some((&group.name, *group.standings.get("unhealthy")?))).collect();
    for (group, count) in first_of(page, &unwell, MAX_CONCERNS).0 {
        let members = counted(*count as usize, "unhealthy member");
        lines.extend(indented(&format!("→ {group} has {members}; `rollcall explain {group}` shows why"), page));
    }
    lines.join("\n")
}

fn concern_lines(concern: &ConcernView, now_ms: Option<u64>, page: &Page) -> String {
    let tone = if concern.is_error() { Tone::Bad } else { Tone::Warning };
    let lasts = now_ms.zip(concern.since_at_cluster_ms).map(|(now, since)| now.saturating_sub(since));
    let lasts = lasts.map(|ms| format!(" (for {})", millis(ms))).unwrap_or_default();
    let head = format!("{}  {}{lasts}", tone.paint(&concern.severity), escape_controls(&concern.summary));
    let mut lines = wrap(&head, page.width.max(20));
    // A pipe keeps the codes, because scripts match them.
    let cause = if page.is_brief() { rollcall_page::in_words(&concern.cause) } else { concern.cause.clone() };
    lines.extend(indented(&cause, page));
    // A command that shows the cause comes before those that act.
    let (looks, remedies): (Vec<_>, Vec<_>) = concern.advice_list.iter().partition(|advice| advice.action == "look");
    let (shown, more) = first_of(page, &remedies, MAX_ADVICE);
    lines.extend(looks.iter().chain(shown).flat_map(|advice| indented(&format!("→ {}", advice.text), page)));
    if more.is_some() {
        let subject = [&concern.rollout_id, &concern.node, &concern.group].into_iter().flatten().next();
        lines.extend(
            subject.into_iter().flat_map(|it| indented(&format!("→ `rollcall explain {it}` shows more"), page)),
        );
    }
    lines.join("\n")
}

fn indented(text: &str, page: &Page) -> Vec<String> {
    let room = page.width.saturating_sub(2).max(20);
    wrap(&escape_controls(text), room).into_iter().map(|line| format!("  {line}")).collect()
}

fn pending_text(totals: &PendingTotalsView) -> String {
    let hides_updates =
        [totals.with_old_lists, totals.unknown, totals.away, totals.not_reporting, totals.with_old_agent] != [0; 5];
    let at_least = if hides_updates { "at least " } else { "" };
    let counts = [
        (at_least, totals.with_updates, "updates"),
        (at_least, totals.with_security, "security updates"),
        ("", totals.with_unclassified, "unclassified updates"),
        ("", totals.with_left_out, "updates that can't be installed"),
        ("", totals.with_stale_units, "units to restart"),
        ("", totals.with_reboot, "a reboot due"),
        ("", totals.with_old_lists, "unknown updates from missing or old package lists"),
        ("", totals.with_old_agent, "an agent that does not count held updates"),
        ("", totals.unknown + totals.away + totals.not_reporting, "unknown updates"),
    ];
    let parts = counts.iter().filter(|it| it.1 > 0).map(|(bound, count, what)| format!("{bound}{count} with {what}"));
    let machines = counted((totals.reporting + totals.away + totals.not_reporting) as usize, "machine");
    match parts.collect::<Vec<_>>().join(", ").as_str() {
        "" => format!("no update is pending on {machines}"),
        parts => format!("of {machines}: {parts}; `rollcall updates` names them"),
    }
}

fn rollout_cell(rollout: &RolloutSummaryView) -> Cell {
    let is_blocked = rollout.waiting_on.as_ref().is_some_and(|waiting| waiting.blocked);
    let status = match rollout.status.as_str() {
        _ if is_blocked => "blocked",
        "succeeded" if rollout.left_count.is_some() => "incomplete",
        status => status,
    };
    let words = status.replace('_', " ");
    cell(format!("{} {words} {}/{}", rollout.rollout_id, rollout.steps_done, rollout.steps_total), Tone::of(status))
}

fn task_row(task: &TaskSummaryView) -> [Cell; 3] {
    [cell(&task.kind, Tone::Plain), rollout_cell(&task.rollout), cell(&task.title, Tone::Plain)]
}

fn group_row(group: &GroupSummaryView) -> [Cell; 5] {
    let rollout = group.rollout.as_ref().map_or(cell(NONE, Tone::Plain), rollout_cell);
    let standings: Vec<String> = group.standings.iter().map(|(name, count)| format!("{count} {name}")).collect();
    let has_trouble = ["unhealthy", "failed"].iter().any(|standing| group.standings.contains_key(*standing));
    let members = if standings.is_empty() { "none".to_owned() } else { standings.join(", ") };
    [
        cell(&group.name, Tone::Plain),
        cell(or_none(group.target.as_deref().map(short_release)), Tone::Plain),
        rollout,
        cell(group.needs.as_deref().unwrap_or_default().replace('_', " "), Tone::Warning),
        cell(members, if has_trouble { Tone::Bad } else { Tone::Plain }),
    ]
}

#[cfg(test)]
mod tests {
    use rollcall_proto::v1;

    use super::*;

    #[test]
    fn heading_does_not_reassure_while_doctor_finds_an_error() {
        let page = Page { width: usize::MAX, colour: false, is_terminal: false, is_wide: false };
        let mut status = StatusView::of(v1::View { current: true, ..v1::View::default() }, v1::Overview::default());
        assert!(heading(&status, &page).contains("no concerns"));
        status.other_error_count = 2;
        let text = heading(&status, &page);
        assert!(text.contains("`rollcall doctor` finds 2 errors") && !text.contains("no concerns"), "{text}");
    }
}
