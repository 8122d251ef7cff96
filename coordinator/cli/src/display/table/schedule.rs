//! Schedules and their occurrences.

use rollcall_ident::escape_controls;
use rollcall_planning::schedule_command;

use super::window::window_text;
use super::{NONE, counted, short_minute, some_of};
use crate::display::output::{Page, Tone, View, cell, table, wrap};
use crate::display::view::{List, OccurrenceView, ScheduleHistoryView, SchedulePreviewView, ScheduleView};

impl View for List<ScheduleView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no schedules; `rollcall schedule set` lets the cluster patch its machines by itself".to_owned();
        }
        schedules_table(page, &self.items)
    }
}

pub(super) fn schedules_table(page: &Page, schedules: &[ScheduleView]) -> String {
    let rows = schedules.iter().map(|schedule| {
        let last = schedule.occurrences.first();
        [
            cell(&schedule.name, Tone::Plain),
            cell(short_minute(last.and_then(|last| last.opens_at.as_deref())), Tone::Plain),
            last.map_or(cell(NONE, Tone::Plain), |last| cell(&last.status, tone_of(last))),
            match schedule.halted {
                Some(_) => cell("halted", Tone::Bad),
                None => cell(short_minute(schedule.next_at.as_deref()), Tone::Plain),
            },
            cell(window_text(&schedule.window), Tone::Plain),
        ]
    });
    let mut lines = vec![table(page, ["SCHEDULE", "LAST (UTC)", "RESULT", "NEXT (UTC)", "OPENS"], &["OPENS"], rows)];
    for schedule in schedules {
        let last = schedule.occurrences.iter().find(|occurrence| occurrence.ended_at.is_some());
        if let Some(last) = last.filter(|last| last.lacking_count + last.unknown_count + last.put_off_count > 0) {
            lines.push(paragraph(
                page,
                "",
                &format!("{0} {1}; see `rollcall schedule list {0}`", schedule.name, last.summary),
            ));
        }
    }
    lines.join("\n")
}

fn tone_of(occurrence: &OccurrenceView) -> Tone {
    match occurrence.status.as_str() {
        "complete" => Tone::Good,
        "running" | "frozen" => Tone::Plain,
        "incomplete" | "stopped" => Tone::Warning,
        _ => Tone::Bad,
    }
}

impl View for ScheduleHistoryView {
    fn to_table(&self, page: &Page) -> String {
        let mut blocks = Vec::new();
        for schedule in &self.0.items {
            let setter = format!("{} has set it with:", escape_controls(&schedule.set_by));
            blocks.push(format!("{}\n{setter}\n  {}", paragraph(page, "", &outlook(schedule)), command_line(schedule)));
            blocks.extend(schedule.occurrences.iter().map(|occurrence| occurrence_lines(page, occurrence)));
        }
        blocks.join("\n\n")
    }
}

fn outlook(schedule: &ScheduleView) -> String {
    let next = match &schedule.halted {
        Some(why) => format!("it patches nothing until somebody sets it again, because {why}"),
        None => format!("next at {} UTC", short_minute(schedule.next_at.as_deref())),
    };
    let ping = if schedule.has_ping { "; it has a ping" } else { "" };
    format!("{}: {}; {next}{ping}", schedule.name, window_text(&schedule.window))
}

fn occurrence_lines(page: &Page, occurrence: &OccurrenceView) -> String {
    let status = tone_of(occurrence).paint(&occurrence.status);
    let patch = occurrence.rollout_id.as_ref().map(|id| format!("  {id}")).unwrap_or_default();
    let mut lines = vec![format!("{} UTC  {status}{patch}", short_minute(occurrence.opens_at.as_deref()))];
    lines.push(paragraph(page, "  ", &format!("it {}", occurrence.summary)));
    lines.extend(occurrence.details.iter().map(|detail| paragraph(page, "  ", detail)));
    lines.join("\n")
}

/// The command that sets the schedule as it is.
pub fn command_line(schedule: &ScheduleView) -> String {
    schedule_command::command_line(&schedule.name, &schedule.options)
}

/// What a second `set` changes.
fn changes(earlier: &ScheduleView, schedule: &ScheduleView) -> String {
    let with_ping = |schedule: &ScheduleView| {
        [schedule.options.clone(), Vec::from_iter(schedule.has_ping.then(|| "the ping".to_owned()))].concat()
    };
    let [before, after] = [earlier, schedule].map(with_ping);
    let only_in = |words: &str, own: &[String], other: &[String]| {
        let own: Vec<&str> = own.iter().filter(|option| !other.contains(option)).map(String::as_str).collect();
        (!own.is_empty()).then(|| format!("{words} {}", own.join(" ")))
    };
    let clauses = Vec::from_iter(only_in("drops", &before, &after).into_iter().chain(only_in("adds", &after, &before)));
    let what = if clauses.is_empty() { "keeps its options".to_owned() } else { clauses.join(", and ") };
    format!("this replaces the schedule that {} has set, and {what}", earlier.set_by)
}

impl View for SchedulePreviewView {
    fn to_table(&self, page: &Page) -> String {
        let mut sentences = vec![outlook(&self.schedule), format!("it installs {}", self.installs)];
        sentences.extend(self.replaced.as_ref().map(|earlier| changes(earlier, &self.schedule)));
        if self.schedule.reboot == "if-needed" {
            sentences.push("it reboots the machines that need it".to_owned());
        }
        if !self.machines.is_empty() {
            let machines = counted(self.machine_count as usize, "machine");
            sentences.push(format!("it selects {machines} now: {}", some_of(page, &self.machines, ", ")));
        }
        if !self.groups.is_empty() {
            sentences.push(format!("their groups: {}", some_of(page, &self.groups, ", ")));
        }
        sentences.extend(self.effects.iter().cloned());
        sentences.extend(self.obstacles.iter().map(|obstacle| format!("warning: {obstacle}")));
        sentences.iter().map(|sentence| paragraph(page, "", sentence)).collect::<Vec<_>>().join("\n")
    }
}

/// Wraps a sentence. Its further lines are indented more than the first.
fn paragraph(page: &Page, indent: &str, text: &str) -> String {
    let lines = wrap(&escape_controls(text), page.width.saturating_sub(indent.len() + 2).max(20));
    format!("{indent}{}", lines.join(&format!("\n{indent}  ")))
}
