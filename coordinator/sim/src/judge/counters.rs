//! Names the counters that the log's events raise.

use rollcall_rollout::{
    Event, JobKind, LockChange, LockPhase, Phase, RolloutStatus, SkipCause, StepChange, TaskChange, TaskEvent,
};

use super::alerts;

pub(super) fn counter_of(event: &Event) -> Option<&'static str> {
    match event {
        Event::Lock { change: LockChange::Entered(LockPhase::Waiting), .. } => Some("turns yielded"),
        Event::Lock { change: LockChange::TakenOver, .. } => Some("turns taken over"),
        Event::StepFailed { reason, .. } if reason == "neighbour_unhealthy" => Some("steps failed for a neighbour"),
        Event::RolloutEnded { status: RolloutStatus::Succeeded, .. } => Some("rollouts succeeded"),
        Event::RecheckMissed { .. } => Some("fresh checks missed"),
        Event::NodeReturning { .. } => Some("returns with missed work"),
        Event::Task(event) => counter_of_task(event),
        Event::Alerts(event) => alerts::counter_of(event),
        _ => None,
    }
}

fn counter_of_task(event: &TaskEvent) -> Option<&'static str> {
    match (&event.change, event.step().map(|(.., change)| change)) {
        (TaskChange::Started { job, .. }, _) if job.contains("of the rest") => Some("rollbacks of the rest"),
        (TaskChange::Started { job, .. }, _) if job.starts_with("automatic") => Some("rollbacks by evidence"),
        (TaskChange::Started { job, .. }, _) if job.starts_with("rollback") => Some("rollbacks by a person"),
        (TaskChange::Started { .. }, _) => Some("tasks started"),
        (TaskChange::Ended(RolloutStatus::Succeeded), _) => Some("tasks succeeded"),
        (_, Some(StepChange::Granted(_))) => Some("turns of tasks"),
        (_, Some(StepChange::Entered(Phase::Succeeded))) if event.kind == JobKind::Patch => Some("machines patched"),
        (_, Some(StepChange::Failed(failure))) if failure.reason == "unknown_outcome" => Some("unknown outcomes"),
        (_, Some(StepChange::Failed(_))) => Some("steps of tasks failed"),
        (_, Some(StepChange::Revoked(_))) => Some("turns of tasks revoked"),
        (_, Some(StepChange::Skipped(SkipCause::TakenBack))) => Some("machines taken back"),
        (_, Some(StepChange::Skipped(SkipCause::Repaired))) => Some("machines repaired by a fix"),
        (_, Some(StepChange::Skipped(_))) => Some("machines skipped"),
        (_, Some(StepChange::SetBack(_))) => Some("steps set back"),
        (_, Some(StepChange::Left(_))) => Some("machines left for later"),
        (TaskChange::Suspected { .. }, _) => Some("versions suspected"),
        (TaskChange::Freed { .. }, _) => Some("versions freed"),
        _ => None,
    }
}
