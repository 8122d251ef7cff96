//! Rollouts, tasks and their steps.

use rollcall_page::meaning;
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_rollout::{Job, PatchJob, PatchRules, State};

use super::{counted, each, if_set};
use crate::api::view::count;

/// The kinds of notes that are made from a release's ident, the keys of a `[config]`, or a run's command.
const KEPT_NOTES: [&str; 3] = ["version", "config", "command"];

const HIDDEN_CAUSE: &str = "a cause that is not shown";

pub(super) fn rollout(whole: v1::Rollout, state: &State) -> v1::Rollout {
    let task = whole.rollout_id.parse().ok().and_then(|id| state.tasks().get(&id));
    let patch = task.and_then(|task| if let Job::Patch(patch) = &*task.target { Some(patch) } else { None });
    // A rollout in a list has no notes.
    let mut notes = patch.filter(|_| !whole.notes.is_empty()).map(package_counts).unwrap_or_default();
    notes.extend(whole.notes.into_iter().filter(|note| KEPT_NOTES.contains(&note.kind.as_str())));
    v1::Rollout {
        notes,
        task: match patch {
            Some(patch) => whole.task.map(|details| patch_details(details, patch)),
            None => whole.task,
        },
        steps: each(whole.steps, step),
        waiting_on: whole.waiting_on.map(waiting_on),
        ..keep! { whole => Rollout {
            rollout_id, group, target, status, pause_causes, kind, source, started_by, started_at, ended_at, going_back_since,
            one_way, left_count
        } }
    }
}

fn package_counts(patch: &PatchJob) -> Vec<v1::PlanNote> {
    let sets = patch.sets.iter().filter(|(_, versions)| !versions.is_empty());
    Vec::from_iter(sets.map(|(platform, versions)| v1::PlanNote {
        kind: "packages".to_owned(),
        text: format!("{} on {platform}", counted(versions.len(), "package")),
        ..Default::default()
    }))
}

fn patch_details(whole: v1::TaskDetails, patch: &PatchJob) -> v1::TaskDetails {
    let title = match &patch.rollback {
        Some(rollback) => format!("rollback of {}", rollback.patch),
        None => installs(&patch.rules),
    };
    let kind = match whole.job.and_then(|job| job.kind) {
        Some(Kind::Patch(job)) => Some(Kind::Patch(keep! { job => PatchJob { timeout_ms } })),
        Some(Kind::Rollback(job)) => Some(Kind::Rollback(v1::RollbackJob {
            rollback: job.rollback.map(|rollback| keep! { rollback => PatchRollback { rollout_id, automatic } }),
            ..keep! { job => RollbackJob { timeout_ms } }
        })),
        _ => None,
    };
    v1::TaskDetails {
        job: Some(v1::Job { kind }),
        summary: title.clone(),
        title,
        ..keep! { whole => TaskDetails { parallel, groups, like, terms, left_count } }
    }
}

/// What a patch with these rules installs. A machine lacks the updates of each excluded package.
pub(super) fn installs(rules: &PatchRules) -> String {
    let updates = match (rules.is_security_only, rules.packages.is_empty()) {
        (true, true) => "security updates",
        (false, true) => "all updates",
        (true, false) => "security updates of some packages",
        (false, false) => "updates of some packages",
    };
    match rules.excluded.len() {
        0 => updates.to_owned(),
        pattern_count => format!("{updates} except those that match {}", counted(pattern_count, "pattern")),
    }
}

pub(super) fn step(whole: v1::Step) -> v1::Step {
    v1::Step {
        failure: whole.failure.map(|failure| keep! { failure => StepFailure { phase, reason } }),
        waiting_on: whole.waiting_on.map(waiting_on),
        machine: whole.machine.map(machine),
        ..keep! { whole => Step {
            node_id, node_name, phase, phase_since, attempt, from, to, history, soaked_ms, soak_needed_ms, way, skipped,
            service_killed
        } }
    }
}

fn waiting_on(whole: v1::WaitingOn) -> v1::WaitingOn {
    v1::WaitingOn {
        detail: format!("its turn ({})", meaning(&whole.reason)),
        ..keep! { whole => WaitingOn { reason, nodes, since, blocked } }
    }
}

fn machine(whole: v1::MachineStep) -> v1::MachineStep {
    v1::MachineStep {
        plan: whole.plan.map(plan),
        unit_problem: if_set(&whole.unit_problem, "something has broken since its turn"),
        left_detail: if_set(&whole.left_detail, &meaning(&whole.left_reason)),
        ..keep! { whole => MachineStep { unchanged, exit_code, skips_hooks, primary_of, left_reason } }
    }
}

fn plan(mut whole: v1::PatchPlan) -> v1::PatchPlan {
    count_packages(&mut whole);
    let number = |list: &[String], noun| Vec::from_iter((!list.is_empty()).then(|| counted(list.len(), noun)));
    v1::PatchPlan {
        restarted_units: number(&whole.restarted_units, "unit"),
        listed_units: number(&whole.listed_units, "unit"),
        warnings: number(&whole.warnings, "warning"),
        new_config_files: number(&whole.new_config_files, "file"),
        dead_sources: number(&whole.dead_sources, "dead source"),
        failed_scripts: number(&whole.failed_scripts, "script"),
        put_off: number(&whole.put_off, "change"),
        differences: number(&whole.differences, "difference"),
        unchecked: number(&whole.unchecked, "gap"),
        reboot: if_set(&whole.reboot, HIDDEN_CAUSE),
        reboot_left_out: if_set(&whole.reboot_left_out, HIDDEN_CAUSE),
        ..keep! { whole => PatchPlan { more_changes, more_left_out, groups } }
    }
}

/// Keeps only the number of a plan's packages.
pub fn count_packages(plan: &mut v1::PatchPlan) {
    plan.more_changes = plan.more_changes.saturating_add(count(std::mem::take(&mut plan.changes).len()));
    plan.more_left_out = plan.more_left_out.saturating_add(count(std::mem::take(&mut plan.left_out).len()));
}
