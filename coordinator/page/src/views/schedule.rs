//! One schedule: its times, its machines by occurrences, and its results. Also the schedules of the overview.

use maud::{Html, html};
use rollcall_ident::StableSort as _;
use rollcall_proto::v1;

use super::{Drawn, Input};
use crate::parts::codes::in_words;
use crate::parts::filters;
use crate::parts::picture::{anchor_of, picture};
use crate::parts::words::{advice, badge, counted, duration, group_link, node_link, plain, schedule_link, time};
use crate::route::Route;

/// BOUND: the groups of each result but the newest.
const GROUPS_OF_EARLIER_RESULT: usize = 5;

pub(super) fn draw(input: &Input<'_>, content: &v1::ScheduleView) -> Option<Drawn> {
    let schedule = content.schedule.as_ref()?;
    let chosen = schedule.machines.iter().find(|machine| machine.node == input.route.node);
    let parts = vec![
        ("head", html! { (head(schedule)) (work(schedule, content)) }),
        ("picture", machines(input.route, schedule, content.range)),
        ("results", results(schedule, chosen)),
    ];
    let status = status_of(schedule).map(|status| format!(": {status}"));
    let title = format!("schedule {}{}", schedule.name, status.unwrap_or_default());
    Some(Drawn { headline: title.clone(), title, parts })
}

pub(super) fn list(schedules: &[v1::Schedule]) -> Html {
    html! {
        @if !schedules.is_empty() {
            h2 { "Schedules" }
            @for schedule in schedules {
                article.card id={ "schedule-" (schedule.name) } {
                    h3 { (schedule_link(&schedule.name)) " " span.soft { (calendar(schedule)) } }
                    (times(schedule))
                }
            }
        }
    }
}

fn status_of(schedule: &v1::Schedule) -> Option<&str> {
    let newest = schedule.occurrences.first().map(|occurrence| occurrence.status.as_str());
    if schedule.halted.is_empty() { newest } else { Some("halted") }
}

fn head(schedule: &v1::Schedule) -> Html {
    html! {
        h1 { "schedule " (schedule.name) @if let Some(status) = status_of(schedule) { " " (badge(status)) } }
        p.soft.subtitle { (calendar(schedule)) " · set by " (plain(&schedule.set_by)) }
        @if !schedule.halted.is_empty() {
            div.card.needs.bad #halt {
                p.why { "It patches nothing, because " (plain(&schedule.halted)) }
                p { strong { "What to do: " } "set it again, with the command that " code { "rollcall schedule list " (schedule.name) } " prints" }
            }
        }
        div.card #times { (times(schedule)) }
    }
}

/// What the schedule does. A peer of version 0.7 does not say what it installs or upgrades.
fn work(schedule: &v1::Schedule, content: &v1::ScheduleView) -> Html {
    let spec = schedule.spec.clone().unwrap_or_default();
    let rules = spec.patch.as_ref().and_then(|patch| patch.rules.clone()).unwrap_or_default();
    let mut labels = Vec::from_iter(spec.labels.iter().map(|(key, value)| format!("{key}={value}")));
    labels.stable_sort();
    let names = if spec.nodes.is_empty() { "all".to_owned() } else { spec.nodes.join(", ") };
    html! {
        div.card #work {
            @if !content.installs.is_empty() { p { "It installs " (plain(&content.installs)) "." } }
            dl.facts {
                div {
                    dt { "Machines" }
                    dd { (plain(&names)) @if !labels.is_empty() { " with " (plain(&labels.join(", "))) } }
                }
                @if !spec.follow.is_empty() {
                    div { dt { "Follows" } dd { (schedule_link(&spec.follow)) ", after " (duration(spec.min_age_ms())) } }
                }
                div { dt { "At a time" } dd { "up to " (counted(spec.parallel.max(1), "machine")) } }
                div {
                    dt { "Reboots" }
                    dd { @if matches!(rules.reboot.as_str(), "" | "if-needed") { "if needed" } @else { (rules.reboot) } }
                }
                div {
                    dt { "If a patch breaks a machine" }
                    dd { @if rules.on_failure == "rollback" { "takes it back" } @else { "pauses" } }
                }
                @if !content.upgraded_groups.is_empty() {
                    div {
                        dt { "Upgrades" }
                        dd {
                            @for (index, group) in content.upgraded_groups.iter().enumerate() { @if index > 0 { ", " } (group_link(group)) }
                            @if content.more_upgraded_groups > 0 { " and " (content.more_upgraded_groups) " more" }
                        }
                    }
                }
                div { dt { "Other updaters" } dd { @if spec.exclusive { "blocked" } @else { "not blocked" } } }
                div { dt { "Ping" } dd { @if schedule.has_ping { "yes" } @else { "none" } } }
            }
        }
    }
}

/// `daily at 03:00 Europe/Berlin, for 3h`
fn calendar(schedule: &v1::Schedule) -> String {
    let Some(window) = schedule.spec.as_ref().and_then(|spec| spec.window.as_ref()) else { return String::new() };
    let days = if window.days.is_empty() { "daily".to_owned() } else { window.days.join(", ") };
    format!("{days} at {} {}, for {}", window.start_time, window.time_zone, duration(window.length_ms))
}

/// The last, the running and the next occurrence.
fn times(schedule: &v1::Schedule) -> Html {
    let last = schedule.occurrences.iter().find(|occurrence| occurrence.ended_at.is_some());
    let running = schedule.occurrences.first().filter(|occurrence| occurrence.ended_at.is_none());
    let in_brief = |occurrence: &v1::Occurrence| {
        html! { (time(occurrence.opens_at)) " " (badge(&occurrence.status)) " It " (in_words(&occurrence.summary)) }
    };
    html! {
        dl.changes {
            dt { "Last" }
            dd { @if let Some(last) = last { (in_brief(last)) } @else { "none" } }
            @if let Some(running) = running { dt { "Now" } dd { (in_brief(running)) } }
            dt { "Next" }
            dd { @if schedule.halted.is_empty() { (time(schedule.next_at)) } @else { "none " (badge("halted")) } }
        }
    }
}

fn machines(route: &Route, schedule: &v1::Schedule, range: Option<v1::Range>) -> Html {
    let listed_count = range.unwrap_or_default().total;
    html! {
        @if route.node.is_empty() {
            h2 { "Machines " span.soft { (schedule.machine_count) @if schedule.machine_count > 1 { ", worst first" } } }
        } @else {
            h2 { "Machine " (node_link(&plain(&route.node))) }
        }
        @if schedule.occurrences.is_empty() {
            p.empty { "It has not run yet. " code { "rollcall schedule start " (schedule.name) } " begins one now." }
        } @else {
            div.card #picture { (picture(schedule)) }
            (filters::pager(range, route))
        }
        @if !route.node.is_empty() {
            @if schedule.machines.is_empty() { p.empty { "The schedule does not select this machine, or it is not among the worst." } }
            p { a href=(Route::of_schedule(&schedule.name).href()) { "All machines" } }
        } @else if schedule.machine_count == 0 {
            p.empty { "It selects no machine." }
        } @else if listed_count < schedule.machine_count {
            p.soft { "Only the worst " (listed_count) " machines are listed." }
        }
    }
}

/// What each occurrence has done: to the chosen machine, or else as a whole.
fn results(schedule: &v1::Schedule, chosen: Option<&v1::ScheduledMachine>) -> Html {
    html! {
        @if !schedule.occurrences.is_empty() {
            h2 { "Results" }
            table.results {
                thead { tr { th { "Due" } th { "Result" } th { "Details" } } }
                tbody {
                    @for (index, occurrence) in schedule.occurrences.iter().enumerate() {
                        @let own = chosen.and_then(|machine| Some((&machine.node, machine.outcomes.get(index)?)));
                        tr id=(anchor_of(occurrence)) {
                            td.soft { (time(occurrence.opens_at)) @if occurrence.by_request { div { "on request" } } }
                            @if let Some((node, outcome)) = own {
                                td { (badge(&outcome.status)) }
                                td.main { (of_machine(node, outcome, occurrence)) }
                            } @else {
                                td { (badge(&occurrence.status)) }
                                td.main { (of_all(schedule, occurrence, if index == 0 { usize::MAX } else { GROUPS_OF_EARLIER_RESULT })) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn of_machine(node: &str, outcome: &v1::MachineOutcome, occurrence: &v1::Occurrence) -> Html {
    html! {
        (advice(&in_words(&outcome.detail)))
        @if !outcome.rollout_id.is_empty() {
            @if !outcome.detail.is_empty() { " · " }
            a href=(Route::of_step(&outcome.rollout_id, node).href()) { "its step in " (outcome.rollout_id) }
        }
        @if outcome.status == "missed" { @for cause in &occurrence.details { div.soft { (in_words(cause)) } } }
    }
}

fn of_all(schedule: &v1::Schedule, occurrence: &v1::Occurrence, max_groups: usize) -> Html {
    let (groups, more) = occurrence.groups.split_at(occurrence.groups.len().min(max_groups));
    // The details are also for messages, and so describe the first groups too.
    let is_about_group =
        |detail: &str| groups.iter().any(|group| detail.starts_with(&group.group) && detail.ends_with(&group.detail));
    let link =
        |id: &str, text: &str| html! { @if !id.is_empty() { " · " a href=(Route::of_rollout(id).href()) { (text) } } };
    html! {
        "It " (in_words(&occurrence.summary)) (link(&occurrence.rollout_id, "its patch"))
        @for detail in &occurrence.details { @if !is_about_group(detail) { div.soft { (advice(&in_words(detail))) } } }
        @for group in groups {
            div { (badge(&group.status)) " " (group_link(&group.group)) " " (advice(&in_words(&group.detail))) (link(&group.rollout_id, "its upgrade")) }
        }
        @if !more.is_empty() {
            div.soft { "And " (more.len()) " more. " code { "rollcall schedule list " (schedule.name) " -o json" } " has them." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_describes_each_group_once_as_text_and_counts_those_beyond_its_bound() {
        let group = |name: &str| v1::ScheduledGroup {
            group: name.to_owned(),
            status: "failed".to_owned(),
            rollout_id: "r7".to_owned(),
            detail: "has failed: <b>".to_owned(),
        };
        let occurrence = v1::Occurrence {
            details: vec!["installed: vim".to_owned(), "db.default has failed: <b>".to_owned()],
            groups: vec![group("db.default"), group("web.default")],
            ..Default::default()
        };
        let html = of_all(&v1::Schedule::default(), &occurrence, 1).into_string();
        for part in ["installed: vim", "has failed: &lt;b&gt;", "./rollout?id=r7", "group=db.default", "And 1 more"] {
            assert_eq!(html.matches(part).count(), 1, "{part}: {html}");
        }
    }

    #[test]
    fn halted_schedule_does_not_show_its_last_result_as_its_status() {
        let last = v1::Occurrence { status: "complete".to_owned(), ..Default::default() };
        let halted = "the cluster was restored".to_owned();
        let schedule = v1::Schedule { halted, occurrences: vec![last], ..Default::default() };
        let html = head(&schedule).into_string();
        assert!(html.contains("halted</span></h1>") && html.contains("because the cluster was restored"), "{html}");
    }
}
