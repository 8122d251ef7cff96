//! The pending updates, by package or by machine.

use maud::{Html, html};
use rollcall_proto::v1;

use crate::parts::filters;
use crate::parts::patch::last_patch;
use crate::parts::words::{brief, counted, in_utc, node_link, node_links, plain, spaced};
use crate::route::{Route, ViewName, number};
use crate::{MachineUpdates, Problem, UpdateReport, update_status};

/// The path of the same updates as CSV.
pub const DOWNLOAD: &str = "updates.csv";

/// BOUND: these keep the page below 200 KiB. The download has everything.
const ROWS: usize = 100;
const MAX_NAMES: usize = 6;
const MAX_GAPS: usize = 10;

pub(super) fn form(route: &Route, by: &str) -> Html {
    let fields = html! {
        (filters::text("Nodes", "node", &route.node))
        (filters::text("Labels", "label", &route.label))
        (filters::text("Packages", "package", &route.package))
        (filters::choice("Class", "kind", &route.kind, &[("", "any"), ("security", "security or unclassified")]))
        (filters::choice("Arrange by", "by", by, &[("package", "package"), ("machine", "machine")]))
    };
    filters::form(ViewName::Updates, "Updates", &fields)
}

/// Says which filters need the names of packages, if the page has none.
fn unapplied_filters(route: &Route, has_actions: bool) -> Html {
    let filters = [
        ("Packages", !route.package.trim().is_empty()),
        ("Class", !route.kind.is_empty()),
        ("Arrange by", route.by == "package"),
    ];
    let labels =
        Vec::from_iter(filters.into_iter().filter(|(_, is_set)| *is_set).map(|(label, _)| format!("“{label}”")));
    html! {
        @if !labels.is_empty() {
            p.note.warn #unapplied {
                strong { "Not applied: " (labels.join(", ")) "." }
                @if has_actions { " No machine has named its packages." } @else { " This page is read-only, and gets no names of packages." }
                " The counts below are those of all updates."
                @if !has_actions { " " code { "rollcall updates" } " has the names." }
            }
        }
    }
}

pub(super) fn draw(
    route: &Route,
    report: &UpdateReport,
    patterns: &[String],
    has_actions: bool,
) -> Result<Html, Problem> {
    let has_names = report.machines().iter().any(MachineUpdates::is_named);
    let by = if has_names && route.by != "machine" { "package" } else { "machine" };
    let (from, gaps) = (number("from", &route.from)?, report.gaps());
    let installed = Route { kind: "packages_installed".to_owned(), ..Route::to(ViewName::History) };
    Ok(html! {
        h1 { "Updates of " (counted(count(report.machines().len()), "machine")) }
        (form(route, by))
        @if !has_names { (unapplied_filters(route, has_actions)) }
        @for (gap, nodes) in gaps.iter().take(MAX_GAPS) { p.note.warn { "Incomplete for " (some_nodes(nodes)) ": " (brief(gap)) } }
        @if gaps.len() > MAX_GAPS { p.note.warn { "Incomplete for more machines. The download names all." } }
        @for pattern in report.unmatched(patterns) { p.note.warn { "No machine that has answered has a package " (plain(pattern)) "." } }
        @if let Some(age) = report.lists_age_in_words() { p #lists { "As of now, " (age) ". " code { "rollcall updates --refresh" } " asks the sources." } }
        @if by == "package" { (by_package(route, report, from, gaps.is_empty())) } @else { (by_machine(route, report, from)) }
        p {
            a href={ "./" (DOWNLOAD) "?" (route.filters()) } download { "Download as CSV" }
            " · " a href=(installed.href()) { "What was installed" }
        }
        p.soft { "This view is not live. Reload it to ask the agents again." }
    })
}

fn by_package(route: &Route, report: &UpdateReport, from: u32, is_complete: bool) -> Html {
    let updates = report.by_package();
    let has_updates = !updates.is_empty();
    let all = Vec::from_iter(updates.into_iter().chain(report.without_update()));
    let (rows, range) = page_of(&all, from);
    html! {
        @if !has_updates {
            p.empty { @if is_complete { "No such update is pending." } @else { "No such update is known." } }
        }
        @if !rows.is_empty() {
            table {
                thead { tr { th { "Package" } th { "Installed" } th { "Offered" } th { "Since" } th { "Class" } th { "Status" } th { "Machines" } } }
                tbody {
                    @for row in rows {
                        @let v1::PackageUpdate { name, installed, offered, class, status, units, barred, .. } = row.update;
                        tr {
                            td { (brief(name)) }
                            td { (brief(installed)) }
                            td { @if !offered.is_empty() { span.narrow { "→ " } (brief(offered)) } }
                            td { @if row.offered_since.is_some() { span.narrow { "since " } (in_utc(row.offered_since, "%F")) } }
                            td { @if class == "security" { strong { (class) } } @else { (brief(class)) } }
                            td { @if status.is_empty() { "no such update" } @else { (brief(&spaced(update_status(status, barred)))) } @if !units.is_empty() { div.soft { (brief(&units.join(", "))) } } }
                            td.main { (some_nodes(&row.nodes)) }
                        }
                    }
                }
            }
        }
        (filters::pager(Some(range), route))
    }
}

fn by_machine(route: &Route, report: &UpdateReport, from: u32) -> Html {
    let (machines, range) = page_of(report.machines(), from);
    html! {
        table {
            thead { tr { th { "Node" } th { "Pending" } th { "Last patch" } } }
            tbody {
                @for machine in machines {
                    @let names: Vec<&str> = report.updates_of(machine).map(|update| update.name.as_str()).collect();
                    tr {
                        td { (node_link(&machine.answer.node_name)) }
                        td.main { (brief(&machine.in_words())) div.soft { (brief(&names.join(", "))) } }
                        td { span.narrow { "Last patch: " } (last_patch(machine.answer.last_patch.as_ref())) }
                    }
                }
            }
        }
        (filters::pager(Some(range), route))
    }
}

fn some_nodes(names: &[&str]) -> Html {
    let first: Vec<String> = names.iter().take(MAX_NAMES).map(|name| (*name).to_owned()).collect();
    node_links(&first, count(names.len() - first.len()))
}

/// A start past the end gives the last page, because the list shrinks with each patch.
fn page_of<T>(items: &[T], from: u32) -> (&[T], v1::Range) {
    let from = if (from as usize) < items.len() { from as usize } else { items.len().saturating_sub(1) / ROWS * ROWS };
    let range = v1::Range { from: count(from), size: count(ROWS), total: count(items.len()) };
    (&items[from..items.len().min(from + ROWS)], range)
}

fn count(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
