//! Steps.

use rollcall_ident::escape_controls;

use crate::output::{Page, Tone, cell, millis, table_with_optional};
use crate::table::{NONE, or_none};
use crate::view::{RolloutView, SetsView, StepView, short_release};

/// Formats the steps of a rollout in update order.
pub fn steps_table(page: &Page, rollout: &RolloutView) -> String {
    let rows = rollout.steps.iter().map(|step| {
        let health = step.member.as_ref().map_or(NONE, |member| member.health.as_str());
        let lasts = rollout.lasts_ms(step.phase_since_at_cluster_ms).map_or_else(|| NONE.to_owned(), millis);
        [
            cell(&step.node_name, Tone::Plain),
            cell(phase_text(step), Tone::of(&step.phase)),
            cell(lasts, Tone::Plain),
            cell(health, Tone::of(health)),
            cell(SetsView::short_text(step.member.as_ref().and_then(|member| member.sets.as_ref())), Tone::Plain),
            cell(short_release(or_none(step.from.as_deref())), Tone::Dim),
            cell(step_note(step), Tone::Plain),
        ]
    });
    let header = ["NODE", "PHASE", "FOR", "HEALTH", "SETS", "FROM", "NOTE"];
    table_with_optional(page, header, &["SETS"], &["FROM", "FOR", "SETS", "HEALTH"], rows)
}

/// Returns the phase. A finished rollback is not shown as a success.
pub fn phase_text(step: &StepView) -> &str {
    if step.is_rollback() && step.phase == "succeeded" { "went back" } else { &step.phase }
}

/// Describes a step's failure, waiting reason or soak progress.
pub fn step_note(step: &StepView) -> String {
    if let Some(why) = step.skipped_text().filter(|_| step.phase == "skipped") {
        return why;
    }
    let mut notes = Vec::new();
    if step.is_rollback() && step.phase != "succeeded" {
        notes.push("going back".to_owned());
    }
    // A rollback counts as an attempt, but is not a retry.
    if step.attempt > 1 && !step.is_rollback() {
        notes.push(format!("attempt {}", step.attempt));
    }
    if let Some(turning) = &step.turning {
        notes.push(format!("turning back ({})", turning.replace('_', " ")));
    }
    if let Some(failure) = step.failure.as_ref().filter(|_| step.phase == "failed") {
        notes.push(failure.text());
    } else if step.is_soaking() {
        notes.push(format!("healthy for {} of {}", millis(step.soaked_ms), millis(step.soak_needed_ms)));
    } else if let Some(waiting) = step.waiting_on.as_ref().filter(|waiting| waiting.is_informative()) {
        notes.push(waiting.short_text());
    }
    if step.service_killed {
        notes.push("its service was killed".to_owned());
    }
    if let Some(says) = &step.hook_says {
        notes.push(says.clone());
    }
    if step.reboots > 0 {
        notes.push(format!("{} reboots", step.reboots));
    }
    escape_controls(&notes.join("; ")).into_owned()
}
