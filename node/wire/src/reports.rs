//! Converts the agent's reports for sending, and masks the secrets in their messages.

use rollcall_ident::{GroupName, SetNames, mask_secrets};
use rollcall_proto::v1;
use rollcall_proto::v1::step_report::Event;
use rollcall_steps::{
    DownloadReport, Health, InstallationReport, Instance, Loss, Milestone, PackagePlan, PendingUpdates, Phase,
    PrefetchOutcome, Report, ServiceFacts, ServiceStatus, StepMilestone,
};

/// BOUND: the packages and the units that the message for a plan names.
const MAX_PLAN_ITEMS: usize = 50;

/// The message for a report. The reply refers to it by `number`.
#[must_use]
pub fn report(number: u64, report: Report) -> v1::AgentMessage {
    let kind = match report {
        Report::Status(status) => v1::report::Kind::Status(service_status(*status)),
        Report::Step(step) => v1::report::Kind::Step(step_report(*step)),
        Report::Prefetch(outcome) => v1::report::Kind::Prefetch(prefetch_report(*outcome)),
        Report::Download(download) => v1::report::Kind::Download(download_report(*download)),
        Report::Machine(machine) => v1::report::Kind::Machine(crate::machine::machine_report(number, *machine)),
        Report::TaskSupport(support) => v1::report::Kind::TaskSupport(v1::TaskSupport {
            managed: support.is_managed,
            platform: support.platform,
            lacks_systemd: support.lacks_systemd,
        }),
        Report::Task(task) => v1::report::Kind::Task(crate::task::task_report(*task)),
        Report::Pending(pending) => v1::report::Kind::Pending(pending_updates(*pending)),
        Report::Losses(losses) => {
            v1::report::Kind::Losses(v1::MachineLosses { values: losses.into_iter().map(loss).collect() })
        }
        Report::Installed(installed) => v1::report::Kind::Installed(installation(*installed)),
    };
    let report = v1::Report { number, kind: Some(kind) };
    v1::AgentMessage { kind: Some(v1::agent_message::Kind::Report(report)) }
}

fn loss(Loss { names, detail, patch, is_lasting, packages }: Loss) -> v1::MachineLoss {
    let patch_id = patch.map(|id| id.to_string()).unwrap_or_default();
    v1::MachineLoss { names, detail: mask_secrets(&detail), patch_id, lasting: is_lasting, packages }
}

/// Converts a status, for a report or a hello.
#[must_use]
pub fn service_status(status: ServiceStatus) -> v1::ServiceStatus {
    let health = match status.health {
        Some(Health::Healthy) => v1::Health::Healthy,
        Some(Health::Warning) => v1::Health::Warning,
        Some(Health::Critical) => v1::Health::Critical,
        Some(Health::Unknown) => v1::Health::Unknown,
        None => v1::Health::Unprovisioned,
    };
    v1::ServiceStatus {
        group: status.group.to_string(),
        release: text(status.release),
        instance: status.instance.map(instance),
        health: health.into(),
        health_detail: mask_secrets(&status.detail),
        primary: status.primary,
        priority: status.priority,
        prefetched: text(status.prefetched),
        confirmed: Some(status.confirmed),
        hook_says: mask_secrets(&status.hook_says),
        facts: (status.facts != ServiceFacts::default()).then(|| service_facts(status.facts)),
    }
}

fn service_facts(facts: ServiceFacts) -> v1::ServiceFacts {
    let ServiceFacts {
        version,
        drift,
        sole_primary_of,
        voters,
        pack_revision,
        dependents,
        dependent_groups,
        sets,
        is_one_way,
        cannot_drain,
        stale_units,
        log_tail,
        has_failed_recheck,
        has_borrowed_hooks,
        pack,
        progress,
        outage,
        can_finalize,
        switches_in_place,
        planned_stop_pid,
        cannot_serve,
        forgets,
        degraded,
        safeguards,
        is_left_to_pacemaker,
        differences,
        staying_versions,
        starter,
    } = facts;
    let dependent_groups = dependent_groups.iter().map(ToString::to_string).collect();
    let sets = sets.map(set_list);
    v1::ServiceFacts {
        version,
        drift: mask_secrets(&drift),
        sole_primary_of,
        voters,
        pack_revision,
        dependents,
        dependent_groups,
        sets,
        one_way: is_one_way,
        cannot_drain: mask_secrets(&cannot_drain),
        stale_units,
        log_tail,
        failed_recheck: has_failed_recheck,
        borrowed_hooks: has_borrowed_hooks,
        pack,
        progress,
        outage,
        can_finalize,
        switches_in_place,
        planned_stop_pid,
        cannot_serve,
        forgets,
        degraded,
        verification: safeguards.map_or("", |known| known.verification.name()).to_owned(),
        drains: safeguards.is_some_and(|known| known.drains),
        left_to_pacemaker: is_left_to_pacemaker,
        differences,
        staying_versions,
        starter: starter.name().to_owned(),
    }
}

fn set_list(sets: Result<SetNames, String>) -> v1::SetList {
    match sets {
        Ok(names) => v1::SetList { names: names.as_slice().to_vec(), ..Default::default() },
        Err(problem) => v1::SetList { problem, ..Default::default() },
    }
}

/// Converts a summary, for a report or an inventory.
#[must_use]
pub fn pending_updates(pending: PendingUpdates) -> v1::PendingUpdates {
    v1::PendingUpdates {
        omits_left_out: false,
        is_unknown_to_schedule: false,
        updates: pending.update_count,
        security: pending.security_count,
        unclassified: pending.unclassified_count,
        stale_units: pending.stale_units,
        more_stale_units: pending.more_stale_count,
        reboot: pending.reboot,
        lists_refreshed_at: pending.lists_refreshed_at.map(|seconds| prost_types::Timestamp { seconds, nanos: 0 }),
        other_updaters: pending.other_updaters,
        problem: mask_secrets(&pending.problem).to_string(),
        held: pending.held_count,
        phased: pending.phased_count,
        blocked: pending.blocked_count,
        left_out_security: pending.left_out_security_count,
        left_out_unclassified: pending.left_out_unclassified_count,
        package_groups: pending.package_groups,
        groups_with_updates: pending.groups_with_updates,
        has_dead_source: pending.has_dead_source,
        lacks_security_source: pending.lacks_security_source,
        unoffered_system_package: pending.unoffered_system_package,
        support_ends_on: pending.support_ends_on,
    }
}

fn installation(report: InstallationReport) -> v1::Installation {
    let seconds = report.at.as_secs().try_into().unwrap_or(i64::MAX);
    let offer = |(name, seconds)| (name, prost_types::Timestamp { seconds, nanos: 0 });
    v1::Installation {
        offered_since: report.offered_since.into_iter().map(offer).collect(),
        id: report.id,
        part: report.part,
        rollout_id: report.rollout,
        group: report.group,
        at: Some(prost_types::Timestamp { seconds, nanos: 0 }),
        failed: report.has_failed,
        changes: report.changes.into_iter().map(crate::task::patch_change).collect(),
    }
}

fn download_report(download: DownloadReport) -> v1::DownloadReport {
    v1::DownloadReport {
        group: download.group.to_string(),
        rollout_id: download.rollout.to_string(),
        received_bytes: download.received,
        total_bytes: download.total,
        behind: text(download.behind),
    }
}

fn prefetch_report(outcome: PrefetchOutcome) -> v1::PrefetchReport {
    v1::PrefetchReport {
        group: outcome.group.to_string(),
        release: outcome.release.to_string(),
        failure: outcome.failure,
        detail: mask_secrets(&outcome.detail),
        digest: text(outcome.digest),
        no_rollback: !outcome.rollback,
        reboots: outcome.reboots,
        rollout_id: text(outcome.rollout),
        contents: text(outcome.contents),
        no_way_back: mask_secrets(&outcome.no_way_back),
        before_approval: outcome.is_before_approval,
        swaps_hooks: outcome.is_swap,
        plan: package_plan(outcome.plan),
    }
}

/// Converts a plan, unless it changes nothing.
#[must_use]
pub fn package_plan(plan: PackagePlan) -> Option<v1::PackagePlan> {
    let names = |groups: &[GroupName]| groups.iter().map(ToString::to_string).collect();
    let first = |items: Vec<String>| items.into_iter().take(MAX_PLAN_ITEMS).collect();
    let more_changes = u32::try_from(plan.changes.len().saturating_sub(MAX_PLAN_ITEMS)).unwrap_or(u32::MAX);
    let changes = plan.changes.into_iter().take(MAX_PLAN_ITEMS).map(|change| v1::PackageChange {
        name: change.name,
        from: text(change.from),
        to: text(change.to),
    });
    let plan = v1::PackagePlan {
        changes: changes.collect(),
        more_changes,
        restarted_units: first(plan.restarted_units),
        affected_groups: names(&plan.affected_groups),
        moved_groups: names(&plan.moved_groups),
        stale_units: first(plan.stale_units),
        held: first(plan.held),
    };
    (!plan.changes.is_empty()).then_some(plan)
}

fn step_report(step: StepMilestone) -> v1::StepReport {
    let event = match step.milestone {
        Milestone::Accepted => Event::Accepted(v1::Accepted {}),
        Milestone::Prepared => Event::Prepared(v1::Prepared {}),
        Milestone::Drained => Event::Drained(v1::Drained {}),
        Milestone::Stopped { killed } => Event::Stopped(v1::Stopped { killed }),
        Milestone::Installed { hook_ran } => Event::Installed(v1::Installed { hook_ran }),
        Milestone::RebootBegun { boot_id, asked_for } => {
            Event::RebootBegun(v1::RebootBegun { boot_id: boot_id.to_string(), asked_for, waits: asked_for })
        }
        Milestone::Started(started) => Event::Started(v1::Started { instance: Some(instance(started)) }),
        Milestone::Finished(timings) => Event::Finished(v1::Finished {
            total_us: timings.total_us,
            hooks_us: timings.hooks_us,
            service_us: timings.service_us,
            soak_us: timings.soak_us,
        }),
        Milestone::TurnedBack => Event::TurnedBack(v1::TurnedBack {}),
        Milestone::Failed { phase: failed, failure } => Event::Failed(v1::Failed {
            phase: phase(failed).into(),
            reason: failure.reason.name().to_owned(),
            detail: mask_secrets(&failure.detail),
            output: mask_secrets(&failure.output),
        }),
    };
    v1::StepReport {
        group: step.group.to_string(),
        rollout_id: step.rollout.to_string(),
        fence: step.fence.0,
        attempt: step.attempt,
        event: Some(event),
    }
}

fn instance(instance: Instance) -> v1::Instance {
    v1::Instance {
        pid: instance.pid,
        start_time: instance.start_time,
        boot_id: instance.boot_id.to_string(),
        release: instance.release.to_string(),
    }
}

fn phase(phase: Phase) -> v1::Phase {
    match phase {
        Phase::Preparing => v1::Phase::Preparing,
        Phase::Draining => v1::Phase::Draining,
        Phase::Stopping => v1::Phase::Stopping,
        Phase::Installing => v1::Phase::Installing,
        Phase::Rebooting => v1::Phase::Rebooting,
        Phase::Starting => v1::Phase::Starting,
        Phase::Verifying => v1::Phase::Verifying,
    }
}

fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
