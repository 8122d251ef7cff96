//! Schedules and their occurrences.

use std::collections::BTreeSet;

use rollcall_ident::{Millis, Revision, ScheduleName, StableSort as _, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{
    Follow, GroupPart, LeftReason, MachineResult, Node, Occurrence, OccurrenceOutcome, OccurrenceResult, PatchJob,
    PatchRules, RolloutStatus, Schedule, ScheduleSpec, SharedRemainder, State, machine_results, machines_worst_first,
    schedule_effects,
};

use super::agent::missing;
use super::job::parse_patch_job;
use super::moment::timestamp;
use super::patch::rules;
use super::window::{calendar, window};
use super::{FieldError, selector};

const DEFAULT_OVERDUE_AFTER: Millis = Millis::from_secs(14 * 24 * 3_600);

/// Less than a day, so that the next night takes what staging has got in its own.
const DEFAULT_MIN_AGE: Millis = Millis::from_secs(20 * 3_600);

/// BOUND: the machines that a preview names.
const MAX_MACHINES: usize = 1_000;

/// BOUND: the machines with a history, and the groups of a running occurrence.
const MAX_HISTORIES: usize = 200;
const MAX_GROUPS: usize = 32;

/// BOUND: the characters of each sentence in those histories, which must fit into one answer.
const MAX_DETAIL: usize = 400;

/// BOUND: the machines and the updates of each remainder before the latest result.
const MAX_EARLIER_NAMES: usize = 8;

/// # Errors
/// Names the first invalid field. `apply` validates the window as a whole.
pub fn parse_spec(spec: Option<v1::ScheduleSpec>) -> Result<ScheduleSpec, FieldError> {
    let v1::ScheduleSpec {
        window: given,
        nodes,
        labels,
        patch,
        parallel,
        overdue_after_ms,
        exclusive,
        follow,
        min_age_ms,
    } = spec.ok_or_else(|| missing("spec"))?;
    let default_rules = PatchRules { removes_old_kernels: true, ..PatchRules::default() };
    let patch = patch.map_or(Ok(PatchJob { rules: default_rules, ..PatchJob::default() }), parse_patch_job)?;
    if !patch.rules.packages.is_empty() {
        return Err(FieldError::new("patch.rules.packages", "is only for a person's patch"));
    }
    if !patch.sets.is_empty() {
        return Err(FieldError::new("patch.sets", "must be empty, because each night chooses its versions"));
    }
    let staging = super::optional("follow", &follow)?;
    if staging.is_none() && min_age_ms.is_some() {
        return Err(FieldError::new("min_age_ms", "needs `follow`"));
    }
    Ok(ScheduleSpec {
        follows: staging.map(|staging| Follow { staging, min_age: min_age_ms.map_or(DEFAULT_MIN_AGE, Millis) }),
        window: window(given.ok_or_else(|| missing("window"))?)?,
        selector: selector(&nodes, &labels)?,
        patch,
        parallel: parallel.max(1),
        overdue_after: if overdue_after_ms == 0 { DEFAULT_OVERDUE_AFTER } else { Millis(overdue_after_ms) },
        is_exclusive: exclusive,
    })
}

/// All schedules, each with its last result.
pub fn all(state: &State, now: WallTime) -> Vec<v1::Schedule> {
    state.schedules().keys().filter_map(|name| named(state, name, now, 1)).collect()
}

/// The schedule with its last `result_count` results. With more than one, it also has the histories of its worst machines.
pub fn named(state: &State, name: &ScheduleName, now: WallTime, result_count: usize) -> Option<v1::Schedule> {
    let schedule = state.schedules().get(name)?;
    let halt = schedule.halt_in(state);
    let results =
        schedule.results.iter().rev().take(result_count).enumerate().map(|(age, result)| ended(result, age == 0));
    let machines = if result_count > 1 { machines_worst_first(state, schedule) } else { Vec::new() };
    Some(v1::Schedule {
        name: name.to_string(),
        spec: Some(spec(&schedule.spec)),
        set_by: schedule.set_by.0.clone(),
        modified_revision: schedule.modified_revision.0,
        next_at: schedule.next_opening(now).filter(|_| halt.is_none()).map(timestamp),
        has_ping: schedule.ping.is_some(),
        halted: halt.map(|halt| halt.to_string()).unwrap_or_default(),
        occurrences: schedule.running.iter().map(|it| naming_pause(state, it)).chain(results).collect(),
        machines: machines.iter().take(MAX_HISTORIES).map(|node| history(state, schedule, node)).collect(),
        machine_count: u32::try_from(machines.len()).unwrap_or(u32::MAX),
    })
}

fn history(state: &State, schedule: &Schedule, node: &Node) -> v1::ScheduledMachine {
    let outcome = |MachineResult { status, rollout, detail }| v1::MachineOutcome {
        status,
        rollout_id: rollout.map(|id| id.to_string()).unwrap_or_default(),
        detail: detail.chars().take(MAX_DETAIL).collect(),
    };
    let outcomes = machine_results(state, schedule, node).into_iter().map(outcome).collect();
    v1::ScheduledMachine { node: node.name.to_string(), outcomes }
}

fn group(part: &GroupPart) -> v1::ScheduledGroup {
    v1::ScheduledGroup {
        group: part.group.to_string(),
        status: part.outcome.to_string(),
        rollout_id: part.rollout.map(|id| id.to_string()).unwrap_or_default(),
        detail: part.to_string(),
    }
}

/// `state` is a copy in which the schedule was set.
pub fn preview(state: &State, name: &ScheduleName, now: WallTime, revision: Revision) -> v1::PreviewScheduleResponse {
    let schedule = &state.schedules()[name];
    let machines: Vec<_> = schedule.machines_in(state).collect();
    let groups: BTreeSet<_> = machines.iter().flat_map(|node| node.services.keys()).collect();
    v1::PreviewScheduleResponse {
        revision: revision.0,
        schedule: named(state, name, now, 1),
        machines: machines.iter().take(MAX_MACHINES).map(|node| node.name.to_string()).collect(),
        machine_count: u32::try_from(machines.len()).unwrap_or(u32::MAX),
        groups: groups.into_iter().map(ToString::to_string).collect(),
        installs: schedule.spec.patch.rules.in_words(),
        effects: schedule_effects(state, schedule),
        ..v1::PreviewScheduleResponse::default()
    }
}

/// What a person has set.
pub fn spec(
    ScheduleSpec { window, selector, patch, parallel, overdue_after, is_exclusive, follows }: &ScheduleSpec,
) -> v1::ScheduleSpec {
    let timeout_ms = patch.timeout.map_or(0, |timeout| timeout.0);
    v1::ScheduleSpec {
        window: Some(calendar(window)),
        nodes: selector.names.iter().map(ToString::to_string).collect(),
        labels: selector.labels.clone().into_iter().collect(),
        patch: Some(v1::PatchJob { rules: Some(rules(&patch.rules)), sets: Vec::new(), timeout_ms }),
        parallel: *parallel,
        overdue_after_ms: overdue_after.0,
        exclusive: *is_exclusive,
        follow: follows.as_ref().map(|follow| follow.staging.to_string()).unwrap_or_default(),
        min_age_ms: follows.as_ref().map(|follow| follow.min_age.0),
    }
}

/// A night goes on until its window closes, also while its work is paused.
fn naming_pause(state: &State, occurrence: &Occurrence) -> v1::Occurrence {
    let mut shown = running(occurrence);
    let patch =
        occurrence.patch.filter(|id| state.tasks().get(id).is_some_and(|it| it.status == RolloutStatus::Paused));
    let upgrades = occurrence.groups.values().filter_map(|part| state.rollouts().get(&part.rollout?));
    let upgrades = upgrades.filter(|rollout| rollout.status == RolloutStatus::Paused).map(|rollout| rollout.id);
    if let Some(id) = patch.into_iter().chain(upgrades).next() {
        shown.summary += &format!("; {id} is paused, and `rollcall explain {id}` says why");
    }
    shown
}

fn running(occurrence: &Occurrence) -> v1::Occurrence {
    let summary = match (occurrence.patch, occurrence.obstacle) {
        _ if occurrence.scans_until.is_some() => {
            "has ended its work, and asks the machines what they still lack".to_owned()
        }
        (Some(id), _) => format!("has started the patch {id}"),
        (None, Some(OccurrenceOutcome::Frozen)) => "waits for the end of a freeze".to_owned(),
        (None, Some(_)) => "waits for somebody to set it again".to_owned(),
        (None, None) if occurrence.has_asked_machines() => {
            "has nothing to patch, and waits for its upgrades".to_owned()
        }
        (None, None) if occurrence.problem.is_empty() => "asks the machines for their updates".to_owned(),
        (None, None) => format!("can't start its patch yet: {}", occurrence.problem),
    };
    let mut parts: Vec<&GroupPart> = occurrence.groups.values().filter(|part| part.is_notable()).collect();
    parts.stable_sort_by_key(|part| part.outcome);
    parts.truncate(MAX_GROUPS);
    v1::Occurrence {
        details: parts.iter().map(|part| format!("{} {part}", part.group)).collect(),
        groups: parts.into_iter().map(group).collect(),
        opens_at: Some(timestamp(occurrence.opens_at)),
        until: Some(timestamp(occurrence.until)),
        status: "running".to_owned(),
        by_request: occurrence.requested_by.is_some(),
        rollout_id: occurrence.patch.map(|id| id.to_string()).unwrap_or_default(),
        summary,
        ..v1::Occurrence::default()
    }
}

fn remainder(
    SharedRemainder { nodes, more_node_count, remainder }: &SharedRemainder,
    is_latest: bool,
) -> v1::Remainder {
    let named_count = if is_latest { usize::MAX } else { MAX_EARLIER_NAMES };
    let beyond = |length: usize| u32::try_from(length.saturating_sub(named_count)).unwrap_or(u32::MAX);
    let updates = remainder.updates.iter().take(named_count);
    v1::Remainder {
        nodes: nodes.iter().take(named_count).map(ToString::to_string).collect(),
        more_nodes: more_node_count.saturating_add(beyond(nodes.len())),
        kind: remainder.kind.to_string(),
        reason: <&str>::from(&remainder.reason).to_owned(),
        detail: remainder.to_string().chars().take(MAX_DETAIL).collect(),
        updates: updates.map(|it| v1::LackedUpdate { name: it.name.clone(), version: it.version.clone() }).collect(),
        more_updates: remainder.more_update_count.saturating_add(beyond(remainder.updates.len())),
        needs_person: remainder.needs_person,
        is_new: remainder.is_new,
        since: Some(timestamp(remainder.since)),
        until: if let LeftReason::Staging(wait) = &remainder.reason { wait.until.map(timestamp) } else { None },
    }
}

fn ended(result: &OccurrenceResult, is_latest: bool) -> v1::Occurrence {
    let left = result.left.iter().map(|left| v1::UnfinishedMachine {
        node: left.node.to_string(),
        reason: <&str>::from(&left.reason).to_owned(),
        detail: left.reason.to_string(),
    });
    v1::Occurrence {
        ended_at: Some(timestamp(result.ended_at)),
        status: result.outcome.to_string(),
        summary: result.summary(),
        details: result.details(),
        machine_count: result.machine_count,
        patched_count: result.patched_count,
        left_count: result.left_count,
        left: left.collect(),
        groups: result.groups.iter().map(group).collect(),
        needs_person: result.needs_person,
        lacking_count: result.remainders.lacking_count,
        put_off_count: result.remainders.put_off_count,
        waiting_count: result.remainders.waiting_count,
        unknown_count: result.remainders.unknown_count,
        remainders: result.remainders.listed.iter().map(|shared| remainder(shared, is_latest)).collect(),
        taken_back: Vec::from_iter(result.taken_back.iter().map(|machine| v1::TakenBackMachine {
            node: machine.node.to_string(),
            rollout_id: machine.rollback.to_string(),
            cause: machine.why.to_string(),
            versions: machine.versions.clone(),
        })),
        rebooted: result.rebooted.named().iter().map(ToString::to_string).collect(),
        ..running(&result.occurrence)
    }
}
