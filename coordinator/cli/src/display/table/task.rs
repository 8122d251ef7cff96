//! Tasks: their jobs, their plans and their results.

use std::collections::BTreeSet;

use rollcall_ident::escape_controls;

use super::patch::{plan_blocks, plan_text};
use super::{counted, folded, phase_text, some_of};
use crate::display::output::{Page, millis, wrap};
use crate::display::view::{DrainJobView, MachinePlanView, PatchJobView, RolloutView, RunJobView, StepView, TaskView};

/// The rows of `rollout status` that say what a task does.
pub fn job_rows(page: &Page, task: &TaskView) -> Vec<(&'static str, String)> {
    let job = match (&task.run, &task.drain) {
        (Some(run), _) => ("command", command_text(run)),
        (_, Some(drain)) => ("out", drain_terms(drain)),
        _ => ("installs", task.summary.clone()),
    };
    let timeout_ms =
        task.patch.as_ref().and_then(|patch| patch.timeout_ms).or(task.run.as_ref().and_then(|run| run.timeout_ms));
    let mut options = task.patch.as_ref().map(patch_options).unwrap_or_default();
    options.extend(task.like.as_ref().map(|like| format!("--like {like}")));
    options.extend(task.run.as_ref().and_then(|run| run.group.as_ref()).map(|group| format!("--group {group}")));
    options.extend(task.run.as_ref().filter(|run| run.restart).map(|_| "--restart".to_owned()));
    options.extend(task.run.as_ref().filter(|run| run.now).map(|_| "--now".to_owned()));
    options.extend((task.parallel > 1).then(|| format!("--parallel {}", task.parallel)));
    options.extend(timeout_ms.map(|ms| format!("--timeout {}", millis(ms))));
    let rows = [job, ("options", options.join(" ")), ("groups", some_of(page, &task.groups, " "))];
    rows.into_iter().map(|(key, value)| (key, escape_controls(&value).into_owned())).collect()
}

fn patch_options(patch: &PatchJobView) -> Vec<String> {
    let security = patch.security.then(|| "--security".to_owned());
    let excluded = patch.exclude.iter().map(|pattern| format!("--exclude {}", quoted(pattern)));
    let spared = patch.no_restart.iter().map(|pattern| format!("--no-restart {}", quoted(pattern)));
    let reboot = (patch.reboot != "if-needed").then(|| format!("--reboot {}", patch.reboot));
    let kernels = patch.remove_old_kernels.then(|| "--remove-old-kernels".to_owned());
    let ungrouped =
        (patch.ungrouped_parallel > 1).then(|| format!("--ungrouped-parallel {}", patch.ungrouped_parallel));
    let keep_going = patch.keep_going.then(|| "--keep-going".to_owned());
    let until = patch.until_at.as_ref().map(|until| format!("--until {until}"));
    security
        .into_iter()
        .chain(excluded)
        .chain(spared)
        .chain(reboot)
        .chain(kernels)
        .chain(ungrouped)
        .chain(keep_going)
        .chain(until)
        .collect()
}

/// What an approver must see beside the steps: the script of a run, or the packages of a patch.
pub fn job_blocks(page: &Page, rollout: &RolloutView) -> Vec<String> {
    if rollout.status != "awaiting_approval" && !page.is_wide {
        return Vec::new();
    }
    let script = rollout.task.as_ref().and_then(|task| task.run.as_ref()?.script.as_deref()).map(|script| {
        script
            .split_terminator('\n')
            .fold("the script".to_owned(), |text, line| format!("{text}\n  {}", escape_controls(line)))
    });
    let plans = rollout.steps.iter().filter_map(|step| Some((step.node_name.as_str(), step.plan()?)));
    let plans = plans.map(|(name, plan)| (name, (plan, plan.groups.as_slice())));
    script.into_iter().chain(plan_blocks(page, plans)).collect()
}

/// The command as a shell would take it.
pub fn command_text(run: &RunJobView) -> String {
    let script = run.script_name.iter().map(|name| format!("the script {}", quoted(name)));
    let words: Vec<_> = script.chain(run.arguments.iter().map(|argument| quoted(argument))).collect();
    escape_controls(&words.join(" ")).into_owned()
}

pub(super) fn quoted(word: &str) -> String {
    shlex::try_quote(word).map_or_else(|_| format!("{word:?}"), Into::into)
}

/// `until 2026-12-07 14:04 UTC, with the majority waived`.
pub fn drain_terms(drain: &DrainJobView) -> String {
    super::out::terms_text(drain.until_at.as_deref(), drain.waive_majority)
}

/// One line for each text, after the machines that have it.
pub fn machine_lines<'a>(page: &Page, texts: impl Iterator<Item = (&'a str, String)>) -> Vec<String> {
    let line = |(names, text): (Vec<String>, String)| {
        let line = format!("{}: {text}", some_of(page, &names, ", "));
        wrap(&escape_controls(&line), page.width.saturating_sub(2).max(20)).join("\n  ")
    };
    folded(texts).into_iter().map(line).collect()
}

/// Says which machines a planned task leaves out. `verdict` is what that means for them.
pub fn skipped_lines(page: &Page, machines: &[MachinePlanView], verdict: &str) -> Vec<String> {
    let skipped = machines.iter().filter_map(|machine| {
        Some((machine.node_name.as_str(), format!("{verdict}: {}", skip_reason(machine.skipped.as_deref()?))))
    });
    machine_lines(page, skipped)
}

/// Why a task leaves a machine out.
pub fn skip_reason(skipped: &str) -> String {
    match skipped {
        "offline" => "offline",
        "out" => "taken out",
        "unmanaged" => "not managed; that needs `managed = true` in the agent's config",
        "agent_too_old" => "the agent is too old",
        "operator" => "skipped by an operator",
        "left" => "removed from the cluster",
        "not_begun" => "the task ended first",
        other => return other.replace('_', " "),
    }
    .to_owned()
}

/// Says who must approve a planned task, if anybody must. `subject` is what waits for that.
pub fn approval_line(page: &Page, machines: &[MachinePlanView], subject: &str) -> Option<String> {
    let groups: BTreeSet<_> = machines.iter().flat_map(|machine| machine.approvals.iter().cloned()).collect();
    let groups = some_of(page, &Vec::from_iter(groups), ", ");
    (!groups.is_empty()).then(|| format!("{subject} begins only when somebody else has approved it for {groups}."))
}

/// `3 machines, one at a time`.
pub fn pace_text(machine_count: usize, parallel: u32) -> String {
    let machines = counted(machine_count, "machine");
    match (machine_count, parallel) {
        (1, _) => machines,
        (2, _) | (_, 0 | 1) => format!("{machines}, one at a time"),
        _ => format!("{machines}, the first alone and then up to {parallel} at a time"),
    }
}

/// What a task has done on each machine.
pub fn task_summary(page: &Page, rollout: &RolloutView) -> String {
    let is_rollback = rollout.task.as_ref().is_some_and(|task| task.rollback.is_some());
    let kind = if is_rollback { "rollback" } else { &rollout.kind };
    let results = rollout.steps.iter().map(|step| (step.node_name.as_str(), result_text(page, kind, step)));
    machine_lines(page, results).join("\n")
}

fn result_text(page: &Page, kind: &str, step: &StepView) -> String {
    let (done, undone) = match kind {
        "patch" => ("patched", "not updated"),
        "rollback" => ("done", "not taken back"),
        "drain" => ("drained", "not drained"),
        _ => ("done", "not run"),
    };
    if let Some(why) = step.left_detail().filter(|_| step.phase == "skipped") {
        return format!("not updated, because {why}");
    }
    let exit = step.exit_code().map(|code| format!("exit code {code}"));
    let unit_problem = step.machine.as_ref().and_then(|machine| machine.unit_problem.clone());
    let (result, detail) = match step.phase.as_str() {
        "succeeded" if unit_problem.is_some() && kind == "rollback" => ("done, but not well", unit_problem),
        "succeeded" if unit_problem.is_some() => ("patched, but not well", unit_problem),
        "succeeded" if step.is_unchanged() => ("nothing to do", step.plan().map(|plan| plan_text(page, plan))),
        "succeeded" => (done, step.plan().map(|plan| plan_text(page, plan)).or(exit)),
        "failed" => {
            // A restart or a check can fail after the command has succeeded.
            let exit = exit.filter(|_| step.exit_code() != Some(0));
            ("failed", exit.or_else(|| step.failure.as_ref().map(|failure| failure.reason.replace('_', " "))))
        }
        "skipped" if step.failure.is_some() => ("skipped after a failure", exit),
        "skipped" => (undone, step.skipped.as_deref().map(skip_reason)),
        "queued" => (undone, Some("queued".to_owned())),
        _ => (phase_text(step), exit),
    };
    detail.filter(|detail| !detail.is_empty()).map_or_else(|| result.to_owned(), |detail| format!("{result}: {detail}"))
}
