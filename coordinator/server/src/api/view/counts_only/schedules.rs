//! Schedules. Their sentences are made from the counts and the typed reasons of their results.

use rollcall_page::meaning;
use rollcall_proto::v1;
use rollcall_rollout::{
    LeftReason, OccurrenceOutcome, OccurrenceResult, Remainder, RemainderKind, SharedRemainder, State, WaitCause,
};

use super::rollouts::installs;
use super::{counted, each};

pub(super) fn view(whole: v1::ScheduleView, state: &State) -> v1::ScheduleView {
    let stored = whole.schedule.as_ref().and_then(|shown| state.schedules().get(&shown.name.parse().ok()?));
    v1::ScheduleView {
        installs: stored.map(|stored| installs(&stored.spec.patch.rules)).unwrap_or_default(),
        schedule: whole.schedule.map(|whole| schedule(whole, state)),
        ..keep! { whole => ScheduleView { range, upgraded_groups, more_upgraded_groups } }
    }
}

pub(super) fn schedule(whole: v1::Schedule, state: &State) -> v1::Schedule {
    let stored = whole.name.parse().ok().and_then(|name| state.schedules().get(&name));
    // One for each of its occurrences. The running one has no result.
    let results = Vec::from_iter(stored.into_iter().flat_map(|stored| {
        stored.running.iter().map(|_| None).chain(stored.results.iter().rev().map(|result| Some(&**result)))
    }));
    let machine = |machine: v1::ScheduledMachine| {
        let outcomes = machine.outcomes.into_iter().zip(&results);
        let outcomes = outcomes.map(|(whole, result)| outcome(whole, *result, &machine.node)).collect();
        v1::ScheduledMachine { outcomes, node: machine.node }
    };
    let occurrences = whole.occurrences.into_iter().zip(&results);
    v1::Schedule {
        spec: whole.spec.map(spec),
        occurrences: occurrences.map(|(whole, result)| occurrence(whole, *result)).collect(),
        machines: each(whole.machines, machine),
        ..keep! { whole => Schedule { name, set_by, halted, next_at, machine_count, has_ping } }
    }
}

fn spec(whole: v1::ScheduleSpec) -> v1::ScheduleSpec {
    let rules = whole.patch.and_then(|patch| patch.rules);
    let rules = rules.map(|rules| keep! { rules => PatchRules { security, reboot, on_failure } });
    v1::ScheduleSpec {
        patch: Some(v1::PatchJob { rules, ..Default::default() }),
        ..keep! { whole => ScheduleSpec { window, nodes, labels, parallel, exclusive, follow, min_age_ms } }
    }
}

fn occurrence(whole: v1::Occurrence, result: Option<&OccurrenceResult>) -> v1::Occurrence {
    let detail = |shared: &SharedRemainder| format!("{}: {}", shared.machines(), remainder(&shared.remainder));
    v1::Occurrence {
        summary: result.map_or_else(|| "has not ended".to_owned(), summary),
        details: result.into_iter().flat_map(|result| &result.remainders.listed).map(detail).collect(),
        groups: each(whole.groups, |group| keep! { group => ScheduledGroup { group, status, rollout_id } }),
        ..keep! { whole => Occurrence { opens_at, until, ended_at, status, by_request, rollout_id } }
    }
}

fn summary(result: &OccurrenceResult) -> String {
    match result.outcome {
        OccurrenceOutcome::Missed => return "has missed this night".to_owned(),
        OccurrenceOutcome::Frozen => return "has skipped this night for a freeze".to_owned(),
        OccurrenceOutcome::Halted => return "has skipped this night, because it had halted".to_owned(),
        _ => {}
    }
    let machines = counted(result.machine_count as usize, "machine");
    let counts = [("has upgraded", result.upgraded_group_count), ("has not upgraded", result.left_group_count)];
    let mut clauses = vec![format!("has patched {} of {machines}", result.patched_count)];
    clauses.extend(result.remainders.counts_in_words());
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    clauses.extend(counts.map(|(words, count)| format!("{words} {}", counted(count as usize, "group"))));
    clauses.extend((!result.taken_back.is_empty()).then(|| "has taken an update back".to_owned()));
    clauses.join("; it ")
}

fn outcome(whole: v1::MachineOutcome, result: Option<&OccurrenceResult>, node: &str) -> v1::MachineOutcome {
    let listed = result.into_iter().flat_map(|result| &result.remainders.listed);
    let own = listed.filter(|shared| shared.nodes.iter().any(|name| name.as_str() == node));
    v1::MachineOutcome {
        detail: Vec::from_iter(own.map(|shared| remainder(&shared.remainder))).join("; "),
        status: whole.status,
        rollout_id: whole.rollout_id,
    }
}

fn remainder(remainder: &Remainder) -> String {
    let update_count = remainder.updates.len() + remainder.more_update_count as usize;
    let cause = cause(&remainder.reason);
    match remainder.kind {
        RemainderKind::SecurityUpdates | RemainderKind::DeferredUpdates => {
            format!("security updates are pending ({update_count}), because {cause}")
        }
        RemainderKind::UnmarkedUpdates => {
            format!("updates that may be security updates are pending ({update_count}), because {cause}")
        }
        RemainderKind::AwaitedUpdates | RemainderKind::PutOff if update_count > 0 => {
            format!("updates are pending ({update_count}), because {cause}")
        }
        RemainderKind::Unknown => format!("it is unknown what it lacks, because {cause}"),
        RemainderKind::AwaitedUpdates | RemainderKind::PutOff | RemainderKind::Unfinished | RemainderKind::Remark => {
            cause
        }
    }
}

fn cause(reason: &LeftReason) -> String {
    match reason {
        // These hold no text.
        LeftReason::BeyondRights
        | LeftReason::Skipped(_)
        | LeftReason::Failed
        | LeftReason::Unfinished
        | LeftReason::SelectedLater
        | LeftReason::InOtherPatch(_)
        | LeftReason::PatchNotStarted
        | LeftReason::Held
        | LeftReason::Suspect
        | LeftReason::Adopted { .. }
        | LeftReason::Unmarked
        | LeftReason::Unplanned
        | LeftReason::NoScan(None)
        | LeftReason::NoSecuritySource
        | LeftReason::Excluded
        | LeftReason::LeftToFollower { .. }
        | LeftReason::Phased => reason.to_string(),
        LeftReason::Staging(wait) if matches!(wait.cause, WaitCause::Trouble(_)) => {
            format!("{} is not well", wait.staging)
        }
        LeftReason::Staging(wait) => wait.to_string(),
        LeftReason::NotUpgraded { group, .. } => format!("it lacks the upgrade of {group}"),
        LeftReason::LeftForLater(_) => "it could not take its turn".to_owned(),
        LeftReason::Blocked(_) => "they can't be installed".to_owned(),
        LeftReason::NoScan(Some(_)) => "its scan has failed".to_owned(),
        LeftReason::DeadSources(_) => "a source could not be read".to_owned(),
        LeftReason::NoSystemSource(_) => "the distribution's own sources are missing".to_owned(),
        LeftReason::RebootDue(_) => "a reboot is due".to_owned(),
        LeftReason::OldCode(units) => format!("old code still runs in {}", counted(units.len(), "unit")),
        LeftReason::PutOff(_) => "the night has put off a reboot, a restart or an update".to_owned(),
        LeftReason::MissingKernel(kernel) if kernel.failure.is_some() => {
            "it has fallen back to its old kernel".to_owned()
        }
        other => meaning(other.into()),
    }
}
