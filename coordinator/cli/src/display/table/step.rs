//! Steps.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, cell, millis, table_with_optional};
use crate::display::table::{NONE, counted};
use crate::display::view::{PatchPlanView, RolloutView, SetsView, StepView, short_release};

/// Formats the steps of a rollout in update order.
pub fn steps_table(page: &Page, rollout: &RolloutView) -> String {
    // A machine has no release and no single health, so a task leaves those columns empty.
    let absent = if rollout.task.is_some() { "" } else { NONE };
    let rows = rollout.steps.iter().map(|step| {
        let health = step.member.as_ref().map_or(absent, |member| member.health.as_str());
        let lasts = rollout.lasts_ms(step.phase_since_at_cluster_ms).map_or_else(|| NONE.to_owned(), millis);
        [
            cell(&step.node_name, Tone::Plain),
            cell(phase_text(step), Tone::of(&step.phase)),
            cell(lasts, Tone::Plain),
            cell(health, Tone::of(health)),
            cell(SetsView::short_text(step.member.as_ref().and_then(|member| member.sets.as_ref())), Tone::Plain),
            cell(short_release(step.from.as_deref().unwrap_or(absent)), Tone::Dim),
            cell(step_note(step), Tone::Plain),
        ]
    });
    let header = ["NODE", "PHASE", "FOR", "HEALTH", "SETS", "FROM", "NOTE"];
    table_with_optional(page, header, &["HEALTH", "SETS", "FROM"], &["FROM", "FOR", "SETS", "HEALTH"], rows)
}

/// Returns the phase. A finished rollback is not shown as a success.
pub fn phase_text(step: &StepView) -> &str {
    if step.is_rollback() && step.phase == "succeeded" { "went back" } else { step.phase_word(&step.phase) }
}

/// What a task does or has done on the step's machine. A failure says it better.
fn job_note(step: &StepView) -> Option<String> {
    if step.phase == "failed" {
        return None;
    }
    if let Some(problem) = step.machine.as_ref().and_then(|machine| machine.unit_problem.as_ref()) {
        return Some(format!("not well: {problem}"));
    }
    let left = step.plan().map(left_undone).unwrap_or_default();
    if step.is_unchanged() {
        return Some(format!("nothing to do{left}"));
    }
    let updates = step.plan().map(|plan| {
        let reboot = if plan.reboot.is_some() && step.reboots == 0 { " and a reboot" } else { "" };
        counted(plan.change_count(), "update") + reboot + &left
    });
    updates.or_else(|| step.exit_code().map(|code| format!("exit code {code}")))
}

/// The clauses for what a patch leaves on a machine.
fn left_undone(plan: &PatchPlanView) -> String {
    let clauses = [
        (plan.left_out_count() > 0).then(|| format!("; {} not installed", plan.left_out_count())),
        (!plan.listed_units.is_empty())
            .then(|| format!("; {} on replaced files", counted(plan.listed_units.len(), "unit"))),
        plan.reboot_left_out.as_ref().map(|_| "; a reboot is due".to_owned()),
        (!plan.dead_sources.is_empty()).then(|| "; the updates of a source are unknown".to_owned()),
        (!plan.unchecked.is_empty()).then(|| "; not fully checked".to_owned()),
    ];
    clauses.into_iter().flatten().collect()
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
    if let Some(failure) = step.failure_text().filter(|_| step.phase == "failed") {
        notes.push(failure);
    } else if step.is_soaking() {
        notes.push(format!("healthy for {} of {}", millis(step.soaked_ms), millis(step.soak_needed_ms)));
    } else if !step.queued_behind.is_empty() {
        notes.push(format!("after {}", step.queued_behind.join(", ")));
    } else if let Some(waiting) = step.waiting_on.as_ref().filter(|waiting| waiting.is_informative()) {
        notes.push(waiting.short_text());
    }
    notes.extend(job_note(step));
    if step.service_killed {
        notes.push("its service was killed".to_owned());
    }
    if let Some(says) = step.hook_says.as_ref().filter(|says| !notes.iter().any(|note| note.contains(*says))) {
        notes.push(says.clone());
    }
    if step.reboots > 0 {
        notes.push(counted(step.reboots as usize, "reboot"));
    }
    escape_controls(&notes.join("; ")).into_owned()
}
