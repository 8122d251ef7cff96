//! The words of the message about a night: who needs a person, what is new, and who still lacks what.

use rollcall_ident::{GroupName, NodeName, RolloutId, ScheduleName, StableSort as _};

use crate::model::answer::NameList;
use crate::model::concern::Subject;
use crate::model::schedule::{
    GroupOutcome, GroupPart, LeftReason, OccurrenceOutcome, OccurrenceResult, RemainderKind, SharedRemainder,
};
use crate::model::state::{RolloutStatus, State};

/// BOUND: the characters of the names in one clause of a subject.
const MAX_NAME_CHARS: usize = 40;

/// BOUND: the remainders of earlier nights that a message repeats.
const MAX_REPEATED: usize = 5;

/// The clauses of its subject, the most urgent first. They begin with the `outages`.
pub(crate) fn headline_of_night(
    state: &State,
    schedule: &ScheduleName,
    result: &OccurrenceResult,
    outages: Vec<String>,
) -> Vec<String> {
    let mut clauses = outages;
    clauses.extend(halts(state, result));
    let is_call_due = result.needs_person && clauses.is_empty();
    let call = is_call_due.then(|| call_for_help(state, schedule, result)).flatten();
    let mut report = result.report();
    if is_call_due && call.is_none() {
        report.insert(0, "needs your help".to_owned());
    }
    clauses.extend(call);
    let subjects = std::iter::once(format!("schedule {schedule}")).chain(std::iter::repeat("it".to_owned()));
    clauses.extend(subjects.zip(report).map(|(subject, clause)| format!("{subject} {clause}")));
    clauses
}

/// The night's patch and upgrades that were paused or stopped at its end, and the pauses that have kept it from a group.
pub(crate) fn halted_work(result: &OccurrenceResult) -> impl Iterator<Item = RolloutId> {
    let is_halted = matches!(result.outcome, OccurrenceOutcome::Paused | OccurrenceOutcome::Stopped);
    let troubled = result.groups.iter().filter(|part| part.outcome.is_trouble());
    let upgrades = troubled.filter_map(|part| part.rollout.or(part.other_rollout));
    result.occurrence.patch.filter(|_| is_halted).into_iter().chain(upgrades)
}

fn halts(state: &State, result: &OccurrenceResult) -> Vec<String> {
    let patch = result.occurrence.patch.zip(result.halt_of_patch()).map(|(id, halt)| format!("patch {id} {halt}"));
    let of_group = |part: &GroupPart| match part.other_rollout {
        _ if part.outcome == GroupOutcome::Paused => Some(format!("the upgrade of {} is paused", part.group)),
        Some(other) if state.status_of(other) == Some(RolloutStatus::Paused) => {
            Some(format!("rollout {other} of {} is still paused", part.group))
        }
        _ => None,
    };
    patch.into_iter().chain(result.groups.iter().filter_map(of_group)).collect()
}

/// Names the machines that need a person, or else such a staging or group.
fn call_for_help(state: &State, name: &ScheduleName, result: &OccurrenceResult) -> Option<String> {
    let is_of_machine = |reason: &LeftReason| !matches!(reason, LeftReason::Adopted { .. } | LeftReason::Staging(_));
    let urgent = || result.remainders.listed.iter().filter(|shared| shared.remainder.needs_person);
    let of_machines = || urgent().filter(|shared| is_of_machine(&shared.remainder.reason));
    let mut names = Vec::from_iter(of_machines().flat_map(|shared| &shared.nodes));
    // A machine that this night could not see keeps what it lacked before.
    let unseen = state.schedules.get(name).into_iter().flat_map(|schedule| schedule.unconfirmed_needs(result));
    names.extend(unseen.filter_map(|(node, _)| state.nodes.get(&node)).map(|node| &node.name));
    // A night that has not run has no remainders, and its schedule still knows those of the last one.
    let waiting = state.schedules.get(name).filter(|_| !result.outcome.has_run()).into_iter();
    names.extend(waiting.flat_map(|schedule| schedule.in_need.keys()).filter_map(|subject| match subject {
        Subject::Node(id) => Some(&state.nodes.get(id)?.name),
        Subject::Group(_) | Subject::Rollout(_) | Subject::Problem(_) => None,
    }));
    names.stable_sort();
    names.dedup();
    if !names.is_empty() {
        let is_partial = result.remainders.more_count > 0 || of_machines().any(|shared| shared.more_node_count > 0);
        let count =
            if is_partial { names.len().max(result.remainders.needing_person_count as usize) } else { names.len() };
        return Some(format!("{} {} your help", short_list(&names, count), if count == 1 { "needs" } else { "need" }));
    }
    if let Some(wait) = urgent().find_map(|shared| shared.remainder.reason.staging_wait()) {
        return Some(format!("the machines of {} need your help", wait.staging));
    }
    let troubled = result.groups.iter().filter(|part| part.outcome.is_trouble() && !result.has_taken_back(part));
    let group = urgent().find_map(adopting_group).or(troubled.map(|part| &part.group).next())?;
    Some(format!("{group} needs your help"))
}

fn adopting_group(shared: &SharedRemainder) -> Option<&GroupName> {
    if let LeftReason::Adopted { group, .. } = &shared.remainder.reason { Some(group) } else { None }
}

/// The first of `count` machines, as far as a subject has room for them.
pub(crate) fn short_list(names: &[&NodeName], count: usize) -> String {
    let fits = |end: &usize| names[..*end].iter().map(|name| name.as_str().len() + 2).sum::<usize>() <= MAX_NAME_CHARS;
    match (1..=names.len().min(3)).take_while(fits).count() {
        0 if count == 1 => "1 machine".to_owned(),
        0 => format!("{count} machines"),
        end => NameList::of(names[..end].iter().copied(), count).to_string(),
    }
}

/// Its details. They have the reasons of the new remainders, and name a group that stays only if a machine lacks its updates.
pub(crate) fn news_of_night(result: &OccurrenceResult) -> Vec<String> {
    let is_lacked = |group: &GroupName| result.remainders.news().any(|shared| adopting_group(shared) == Some(group));
    let is_news = |part: &&GroupPart| part.rollout.is_some() || part.outcome.is_trouble() || is_lacked(&part.group);
    let groups = Vec::from_iter(result.groups.iter().filter(is_news));
    let mut clauses = result.clauses(&Vec::from_iter(result.remainders.news()), &groups);
    let known = result.remainders.listed.iter().filter(|shared| !shared.remainder.is_new);
    let mut known = known.filter(|shared| shared.remainder.kind.is_trouble());
    clauses.extend(known.by_ref().take(MAX_REPEATED).map(repetition_of));
    clauses.extend(known.next().map(|_| "further machines lack what they lacked before".to_owned()));
    clauses
}

fn repetition_of(shared: &SharedRemainder) -> String {
    let SharedRemainder { remainder, .. } = shared;
    let machines = shared.machines();
    match remainder.kind {
        RemainderKind::SecurityUpdates if !remainder.needs_person => {
            format!("still pending on {machines}: {}", remainder.updates_in_words())
        }
        _ => format!("as before, {shared}"),
    }
}
