//! Converts the messages about tasks.

use rollcall_ident::{Fence, Millis, Revision, mask_secrets};
use rollcall_proto::v1;
use rollcall_proto::v1::task_report::Event;
use rollcall_steps::{
    Job, KeepGoing, KernelFallback, PatchJob, PatchPlan, PatchRollback, PatchRules, RebootRule, RunJob, TaskFailure,
    TaskId, TaskNews, TaskOrder, TaskOutcome, TaskReport, TaskTurn, VersionSet,
};

use crate::OrderError;
use crate::machine::stage;
use crate::orders::{accepted, optional};

/// The limits of a job that names none.
const PATCH_TIMEOUT: Millis = Millis(2 * 3_600_000);
const RUN_TIMEOUT: Millis = Millis(3_600_000);

/// Converts the order for one task.
///
/// # Errors
/// [`OrderError`] names the invalid value.
pub fn task_order(wire: &v1::TaskOrder) -> Result<TaskOrder, OrderError> {
    let query = || v1::PatchQuery {
        leaves_out_phased: wire.leaves_out_phased,
        keep_going: wire.keep_going.clone(),
        repair: wire.repair.clone(),
        guards: wire.guards.clone(),
        ..v1::PatchQuery::default()
    };
    let job = match wire.job.as_ref().and_then(|job| job.kind.as_ref()).ok_or(OrderError::Job)? {
        v1::job::Kind::Patch(patch) => Job::Patch(PatchJob {
            rules: patch_rules(&v1::PatchQuery { rules: patch.rules.clone(), ..query() })?,
            sets: version_sets(&patch.sets),
            timeout: timeout_or(patch.timeout_ms, PATCH_TIMEOUT),
        }),
        v1::job::Kind::Rollback(job) => {
            let rollback = Some(job.rollback.clone().ok_or(OrderError::Job)?);
            Job::Patch(PatchJob {
                rules: patch_rules(&v1::PatchQuery { rules: job.rules.clone(), rollback, ..query() })?,
                sets: Vec::new(),
                timeout: timeout_or(job.timeout_ms, PATCH_TIMEOUT),
            })
        }
        v1::job::Kind::Run(run) => Job::Run(RunJob {
            group: optional(&run.group)?,
            restarts: run.restart,
            reloads: run.reload,
            guards: wire.guards.as_ref().map(accepted),
            ..command(run)
        }),
        v1::job::Kind::Drain(_) => Job::Drain,
        v1::job::Kind::RunNow(run) => Job::RunNow(command(run)),
    };
    Ok(TaskOrder {
        id: TaskId { rollout: wire.rollout_id.parse()?, retries: wire.retries },
        job,
        wants_plan: wire.wants_plan,
        turn: (wire.fence != 0).then(|| task_turn(wire)).transpose()?,
        checks_units: wire.checks_units,
        unit_request: (wire.unit_request != 0).then_some(Revision(wire.unit_request)),
        asked_versions: names_and_versions(&wire.asked_versions),
        healthy_deadline: (wire.healthy_deadline_ms != 0).then_some(Millis(wire.healthy_deadline_ms)),
    })
}

/// The command alone, without a service to drain or restart.
fn command(wire: &v1::RunJob) -> RunJob {
    RunJob {
        arguments: wire.arguments.clone(),
        script: wire.script.clone(),
        script_name: wire.script_name.clone(),
        group: None,
        restarts: false,
        reloads: false,
        guards: None,
        timeout: timeout_or(wire.timeout_ms, RUN_TIMEOUT),
    }
}

fn task_turn(wire: &v1::TaskOrder) -> Result<TaskTurn, OrderError> {
    Ok(TaskTurn {
        fence: Fence(wire.fence),
        stage: stage(wire.stage()).ok_or(OrderError::Stage(wire.stage))?,
        is_accepted: wire.accepted,
        is_rebooting: wire.rebooting,
        is_whole_machine: wire.whole_machine,
        groups: wire.groups.iter().map(|group| group.parse()).collect::<Result<_, _>>()?,
    })
}

fn timeout_or(timeout_ms: u64, default: Millis) -> Millis {
    if timeout_ms == 0 { default } else { Millis(timeout_ms) }
}

fn names_and_versions(wire: &[v1::SuspectVersion]) -> Vec<(String, String)> {
    wire.iter().map(|suspect| (suspect.name.clone(), suspect.version.clone())).collect()
}

/// Converts all of a question about a patch, except its versions.
///
/// # Errors
/// [`OrderError`] names the invalid value.
pub fn patch_rules(query: &v1::PatchQuery) -> Result<PatchRules, OrderError> {
    let wire = query.rules.clone().unwrap_or_default();
    let keep_going = query.keep_going.as_ref().map(|given| KeepGoing {
        takes_unlisted: given.takes_unlisted,
        lists_all: given.lists_all,
        keeps_lists: given.keeps_lists,
        accepted_risks: given.puts_off_risks.then_some(wire.accept),
    });
    let suspects = query.keep_going.as_ref().map(|it| &it.suspects).or(query.guards.as_ref().map(|it| &it.suspects));
    let reboot = match wire.reboot.as_str() {
        "" | "if-needed" if query.repair.as_ref().is_some_and(|repair| repair.reboots) => RebootRule::Again,
        "" | "if-needed" => RebootRule::IfNeeded,
        "never" => RebootRule::Never,
        "always" => RebootRule::Always,
        other => return Err(OrderError::Reboot(other.to_owned())),
    };
    Ok(PatchRules {
        is_security_only: wire.security,
        packages: wire.packages,
        exclude: wire.exclude,
        reboot,
        no_restart: wire.no_restart,
        removes_old_kernels: wire.remove_old_kernels,
        leaves_out_phased: query.leaves_out_phased,
        keep_going,
        suspects: suspects.map(|suspects| names_and_versions(suspects)).unwrap_or_default(),
        guards: query.guards.as_ref().map(accepted),
        rollback: query.rollback.as_ref().map(patch_rollback).transpose()?,
        repairs: query.repair.as_ref().map(|repair| repair.rollout_id.parse()).transpose()?,
    })
}

fn patch_rollback(wire: &v1::PatchRollback) -> Result<PatchRollback, OrderError> {
    Ok(PatchRollback {
        patch: wire.rollout_id.parse()?,
        packages: wire.packages.clone(),
        is_automatic: wire.automatic,
        follows_evidence: wire.follows_evidence,
    })
}

/// Converts the versions of a patch.
#[must_use]
pub fn version_sets(wire: &[v1::VersionSet]) -> Vec<VersionSet> {
    let set = |set: &v1::VersionSet| VersionSet {
        platform: set.platform.clone(),
        versions: set.versions.clone().into_iter().collect(),
    };
    wire.iter().map(set).collect()
}

/// Converts a plan with all its packages.
#[must_use]
pub fn patch_plan(plan: PatchPlan) -> v1::PatchPlan {
    let changes = plan.changes.into_iter().map(patch_change);
    let (removed, changes) = changes.partition(|change| change.to.is_empty());
    let left_out = plan.left_out.into_iter().map(|package| v1::LeftOutPackage {
        name: package.name,
        version: package.version,
        reason: package.reason.to_string(),
        detail: mask_secrets(&package.detail),
    });
    v1::PatchPlan {
        platform: plan.platform,
        changes,
        removed,
        warnings: plan.warnings.0,
        failed_scripts: plan.failed_scripts.0,
        put_off: plan.put_off.0.iter().map(|text| mask_secrets(text)).collect(),
        differences: plan.differences.0,
        unchecked: plan.unchecked.0.iter().map(|text| mask_secrets(text)).collect(),
        matched_patterns: plan.matched_patterns.0,
        new_config_files: plan.new_config_files.0,
        dead_sources: plan.dead_sources.0.iter().map(|text| mask_secrets(text)).collect(),
        more_changes: plan.more_changes,
        left_out: left_out.collect(),
        more_left_out: plan.more_left_out,
        groups: plan.groups.iter().map(ToString::to_string).collect(),
        restarted_units: plan.restarted_units,
        listed_units: plan.listed_units,
        reboot: plan.reboot,
        reboot_left_out: plan.reboot_left_out,
    }
}

pub(crate) fn patch_change(change: rollcall_steps::PatchChange) -> v1::PatchChange {
    v1::PatchChange { name: change.name, from: change.from, to: change.to, class: change.class }
}

pub(crate) fn task_report(report: TaskReport) -> v1::TaskReport {
    let cut = |plan: PatchPlan| patch_plan(plan.cut());
    let without_news = v1::TaskReport {
        rollout_id: report.id.rollout.to_string(),
        retries: report.id.retries,
        fence: report.fence.0,
        killed_groups: report.killed_groups.iter().map(ToString::to_string).collect(),
        ..v1::TaskReport::default()
    };
    let event = match report.news {
        TaskNews::Waits(text) => return v1::TaskReport { waits_for: Some(mask_secrets(&text)), ..without_news },
        TaskNews::Planned(plan) => Event::Planned(cut(plan)),
        TaskNews::Accepted(plan) => Event::Accepted(v1::TaskAccepted { plan: plan.map(cut) }),
        TaskNews::Rebooting => Event::Rebooting(v1::TaskRebooting::default()),
        TaskNews::Ended(TaskOutcome::Done(plan)) => Event::Done(v1::TaskDone { plan: plan.map(cut), fallback: None }),
        TaskNews::TriesKernel(deadline) => Event::Rebooting(v1::TaskRebooting { trial_deadline_ms: deadline.0 }),
        TaskNews::Ended(TaskOutcome::FellBack(plan, fallback)) => {
            Event::Done(v1::TaskDone { plan: Some(cut(plan)), fallback: Some(kernel_fallback(fallback)) })
        }
        TaskNews::Ended(TaskOutcome::Failed(failure)) => Event::Failed(task_failure(&failure)),
        TaskNews::Ended(TaskOutcome::NeedsTurn(plan)) => Event::NeedsTurn(cut(plan)),
        TaskNews::UnitsChecked(request, result) => Event::UnitsChecked(v1::UnitsChecked {
            request: request.0,
            failure: result.as_ref().err().map(task_failure),
            missing_packages: result.unwrap_or_default(),
        }),
    };
    v1::TaskReport { event: Some(event), ..without_news }
}

fn kernel_fallback(fallback: KernelFallback) -> v1::KernelFallback {
    let KernelFallback { release, packages, failure, old_kernel_fails_alike } = fallback;
    let packages = packages.into_iter().map(|(name, version)| v1::SuspectVersion { name, version }).collect();
    v1::KernelFallback { release, packages, failure: failure.name().to_owned(), old_kernel_fails_alike }
}

fn task_failure(failure: &TaskFailure) -> v1::TaskFailure {
    v1::TaskFailure {
        reason: failure.fault.name().to_owned(),
        detail: mask_secrets(&failure.detail),
        output: mask_secrets(&failure.output),
        exit_code: failure.exit_code,
        blamed_packages: failure.blamed_packages.0.clone(),
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::RolloutId;
    use rollcall_steps::{PatchChange, Stage};

    use super::*;

    fn patch(reboot: &str) -> v1::TaskOrder {
        let rules = Some(v1::PatchRules { reboot: reboot.to_owned(), ..Default::default() });
        let kind = Some(v1::job::Kind::Patch(v1::PatchJob { rules, ..Default::default() }));
        v1::TaskOrder { rollout_id: "r3".to_owned(), job: Some(v1::Job { kind }), ..Default::default() }
    }

    #[test]
    fn an_order_has_a_turn_only_with_a_fence() {
        let order = task_order(&patch("")).unwrap();
        assert_eq!(order.turn, None);
        assert!(matches!(order.job, Job::Patch(PatchJob { timeout: PATCH_TIMEOUT, .. })));
        let granted = v1::TaskOrder { fence: 7, stage: v1::Stage::Drain.into(), ..patch("never") };
        assert_eq!(task_order(&granted).unwrap().turn.map(|it| (it.fence, it.stage)), Some((Fence(7), Stage::Drain)));
    }

    #[test]
    fn an_unknown_job_stage_or_rule_permits_nothing() {
        for wire in [
            v1::TaskOrder { job: Some(v1::Job::default()), ..patch("") },
            v1::TaskOrder { fence: 7, stage: 99, ..patch("") },
            patch("sometimes"),
        ] {
            assert!(task_order(&wire).is_err(), "{wire:?}");
        }
    }

    #[test]
    fn a_report_names_fifty_changes_and_counts_the_rest() {
        let change = PatchChange { name: "a".into(), from: "1".into(), to: "2".into(), class: "other".into() };
        let plan = PatchPlan { changes: vec![change; 53], ..PatchPlan::default() };
        assert_eq!(patch_plan(plan.clone()).changes.len(), 53);
        let id = TaskId { rollout: RolloutId(3), retries: 0 };
        let report = task_report(TaskReport {
            id,
            fence: Fence(0),
            news: TaskNews::Planned(plan.cut()),
            killed_groups: Vec::new(),
        });
        let Some(Event::Planned(plan)) = report.event else { panic!("{report:?}") };
        assert_eq!((plan.changes.len(), plan.more_changes), (50, 3));
    }
}
