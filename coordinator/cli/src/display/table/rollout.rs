//! Rollouts.

use console::truncate_str;
use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, key_values, millis, table};
use crate::display::table::plan::change_rows;
use crate::display::table::step::steps_table;
use crate::display::table::task::{job_blocks, job_rows};
use crate::display::table::{NONE, attribution, minute_utc, short_minute, short_time};
use crate::display::view::{At, History, List, RolloutView, short_release};

/// BOUND: a task's summary in a list. It may be a long command.
const MAX_SUMMARY_WIDTH: usize = 30;

impl View for List<RolloutView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return super::NO_ROLLOUTS.to_owned();
        }
        let rows = self.items.iter().map(|rollout| {
            let (subject, target) = match &rollout.task {
                Some(task) => (format!("({})", rollout.kind), truncate_str(&task.title, MAX_SUMMARY_WIDTH, "…")),
                None => (rollout.group.clone(), short_release(&rollout.target).into()),
            };
            [
                cell(&rollout.rollout_id, Tone::Plain),
                cell(subject, Tone::Plain),
                cell(target, Tone::Plain),
                cell(status_text(rollout), Tone::of(rollout.shown_status())),
                cell(format!("{}/{}", rollout.done_count(), rollout.step_count()), Tone::Plain),
                cell(short_minute(rollout.started_at.as_deref()), Tone::Dim),
            ]
        });
        table(
            page,
            ["ID", "GROUP", "TARGET", "STATUS", "DONE", "STARTED (UTC)"],
            &["STARTED (UTC)", "DONE", "TARGET"],
            rows,
        )
    }
}

impl View for History {
    fn to_table(&self, page: &Page) -> String {
        if self.0.items.is_empty() {
            return "no rollouts of this group yet".to_owned();
        }
        let rows = self.0.items.iter().map(|rollout| {
            let took = rollout.elapsed_ms().map_or_else(|| NONE.to_owned(), millis);
            [
                cell(&rollout.rollout_id, Tone::Plain),
                cell(&rollout.kind, Tone::Plain),
                cell(short_release(&rollout.target), Tone::Plain),
                cell(status_text(rollout), Tone::of(rollout.shown_status())),
                cell(format!("{}/{}", rollout.done_count(), rollout.step_count()), Tone::Plain),
                cell(took, Tone::Plain),
                cell(short_minute(rollout.started_at.as_deref()), Tone::Dim),
            ]
        });
        table(
            page,
            ["ID", "KIND", "TARGET", "STATUS", "DONE", "TOOK", "STARTED (UTC)"],
            &["TOOK", "KIND", "STARTED (UTC)"],
            rows,
        )
    }
}

impl View for At<RolloutView> {
    fn to_table(&self, page: &Page) -> String {
        let rollout = &self.item;
        let by = [rollout.source.as_deref(), rollout.started_by.as_deref()];
        let by: Vec<_> = by.into_iter().flatten().collect();
        let mut subject = vec![("rollout", format!("{} ({})", rollout.rollout_id, rollout.kind))];
        subject.extend(rollout.task.iter().flat_map(|task| job_rows(page, task)));
        let rows = [
            ("group", rollout.group.clone()),
            ("target", rollout.target.clone()),
            ("status", status_line(rollout)),
            ("paused", paused_by_line(rollout).unwrap_or_default()),
            ("cause", escape_controls(&rollout.paused_for.join("; ")).into_owned()),
            ("ended", ended_line(rollout)),
            (
                if rollout.is_going_back() { "aborted by" } else { "ended by" },
                rollout.ended_by.clone().unwrap_or_default(),
            ),
            ("rollback", escape_controls(&going_back_line(rollout)).into_owned()),
            ("waiting on", waiting_line(rollout)),
            ("to go on", rollout.next_command().unwrap_or_default()),
            ("started", format!("{} UTC by {}", short_time(rollout.started_at.as_deref()), by.join(", "))),
            ("reason", rollout.reason.clone().unwrap_or_default()),
            ("accepted", rollout.accepted.join(", ")),
            ("approved", rollout.approved_by.as_ref().map(|by| format!("by {by}")).unwrap_or_default()),
            ("scheduled", scheduled_line(rollout)),
            ("one way", one_way_line(rollout)),
            ("unchanged", rollout.unchanged_nodes.join(" ")),
        ];
        let revision = ("revision", self.revision.to_string());
        let head =
            key_values(page, subject.into_iter().chain(rows).chain(change_rows(&rollout.notes)).chain([revision]));
        if rollout.steps.is_empty() {
            return head;
        }
        let mut text = [vec![head, steps_table(page, rollout)], job_blocks(page, rollout)].concat().join("\n\n");
        for step in &rollout.steps {
            if let Some(output) =
                step.failure.as_ref().map(|failure| failure.output.trim_end()).filter(|o| !o.is_empty())
            {
                let indented: Vec<_> = output.lines().map(|line| format!("  {}", escape_controls(line))).collect();
                text.push_str(&format!("\n\nlast output on {}\n{}", step.node_name, indented.join("\n")));
            }
        }
        text
    }
}

fn status_text(rollout: &RolloutView) -> String {
    if rollout.status == "paused" && !rollout.pause_causes.is_empty() {
        format!("paused: {}", rollout.pause_causes.join(", "))
    } else {
        rollout.shown_status().replace('_', " ")
    }
}

/// `running · 2 of 6 done`.
pub fn rollout_header(rollout: &RolloutView) -> Vec<String> {
    vec![Tone::of(rollout.shown_status()).paint(&status_text(rollout)), rollout.progress()]
}

/// `by ann@desk since 2026-11-30 14:04 UTC: latency alarm`.
pub fn paused_by_line(rollout: &RolloutView) -> Option<String> {
    Some(attribution(rollout.paused_by.as_ref()?, rollout.paused_at.as_deref(), rollout.pause_reason.as_deref()))
}

/// Says why the rollout ended, unless the status or the rollback line already does.
fn ended_line(rollout: &RolloutView) -> String {
    let is_obvious = matches!(rollout.status.as_str(), "succeeded" | "rolled_back");
    let why = rollout.ended_why.as_deref().filter(|why| !is_obvious && *why != rollout.status);
    escape_controls(why.unwrap_or_default()).into_owned()
}

fn status_line(rollout: &RolloutView) -> String {
    let mut parts = rollout_header(rollout);
    parts.extend(rollout.elapsed_ms().map(millis));
    parts.join(" · ")
}

fn waiting_line(rollout: &RolloutView) -> String {
    let Some(waiting) = rollout.waiting_on.as_ref().filter(|waiting| !rollout.is_ended() && !waiting.is_status())
    else {
        return String::new();
    };
    match rollout.lasts_ms(waiting.since_at_cluster_ms) {
        Some(ms) => format!("{} (for {})", waiting.text(), millis(ms)),
        None => waiting.text(),
    }
}

fn going_back_line(rollout: &RolloutView) -> String {
    let Some(why) = &rollout.going_back_why else { return String::new() };
    match rollout.lasts_ms(rollout.going_back_since_at_cluster_ms).filter(|_| !rollout.is_ended()) {
        Some(ms) => format!("{why} (for {})", millis(ms)),
        None => why.clone(),
    }
}

/// Describes the pause or resume that `--until` scheduled.
fn scheduled_line(rollout: &RolloutView) -> String {
    let resumes = rollout.resumes_at.as_deref().map(|at| format!("resumes at {}", minute_utc(at)));
    let pauses = rollout.pauses_at.as_deref().map(|at| format!("pauses at {}", minute_utc(at)));
    resumes.into_iter().chain(pauses).collect::<Vec<_>>().join(", ")
}

fn one_way_line(rollout: &RolloutView) -> String {
    let is_informative = rollout.one_way && !rollout.is_ended();
    if is_informative { "updated nodes can't roll back".to_owned() } else { String::new() }
}
