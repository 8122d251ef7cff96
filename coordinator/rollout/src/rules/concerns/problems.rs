//! Decides which findings of `doctor` need a person, how severe they are, and when they have ended.
//!
//! From feature level 11 on, the state tells of a schedule's trouble and of a lost service in the entry that causes it, and of
//! each finding of `conditions.rs` once it has lasted. The leader looks for what no state shows, asks here, and logs it:
//!
//! | Only the leader has | Checks |
//! | --- | --- |
//! | The answers of the peers and their refusals | `peer_unreachable`, `disk_low`, `release_missing`, `agent_too_old` and the like |
//! | The present time, which an idle cluster's state lacks | `stuck_token`, `lock_stalled`, `not_recovered`, `cloned_node`, `degraded`, `window_never_opens`, `schedule_needs_person`, `ca_expiring`, `receiver_missed`, and those of overdue machines |
//! | This release's packs and linter, on which `apply` must not depend | `pack_outdated`, `state_unsound` |

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, ScheduleName, lacks_data_guard};

use crate::model::concern::{ConcernSeverity, Subject};
use crate::model::problem::{
    ConditionStage, DEGRADED_CHECK, DEMOTED_CHECK, HALTED_CHECK, LEFT_CHECK, LOST_CHECK, MISSED_CHECK, NIGHT_CHECK,
    OUTDATED_PACK_CHECK, ProblemKey, REMINDER_CHECK, UNREACHABLE_CHECK, WITHHELD_CHECKS,
};
use crate::model::problem_subject::ProblemSubject;
use crate::model::schedule::{OccurrenceOutcome, OccurrenceResult, Schedule};
use crate::model::state::{Group, Node, RolloutStatus, State};
use crate::rules::concerns::conditions::is_condition;

/// The checks whose errors are concerns of their own kinds.
pub const CHECKS_OF_CONCERNS: [&str; 11] = [
    "group_down",
    "group_drained",
    "drain_mismatch",
    "missed_work",
    "rollout_paused",
    "rollout_blocked",
    "stalled",
    "stuck_lock",
    "node_departed",
    "word_pending",
    "adoption_awaits_approval",
];

/// The checks that describe why a group or its work is in trouble. A concern of that group covers them.
const CHECKS_OF_CAUSES: [&str; 9] = [
    "stuck_token",
    "lock_stalled",
    "not_recovered",
    "target_quarantined",
    "release_not_fetched",
    "budget_used_by_departed",
    "member_unhealthy",
    "every_member_held",
    "alerts_unknown",
];

/// The state tells of these through other concerns: a blocked rollout, and a dead agent or its turn.
const CHECKS_OF_SYMPTOMS: [&str; 2] = ["release_not_fetched", "budget_used_by_departed"];

/// The problems of a schedule that the state tells.
const CHECKS_OF_SCHEDULES: [&str; 4] = [HALTED_CHECK, MISSED_CHECK, LEFT_CHECK, NIGHT_CHECK];

/// The one gate. Below it, the leader logs every problem.
pub(crate) fn state_tells_problems(state: &State) -> bool {
    state.has(Feature::TypedConcerns)
}

/// Whether it is open by the state alone, so that the leader does not log it.
pub(crate) fn is_told_by_state(state: &State, key: &ProblemKey) -> bool {
    let check = key.check.as_str();
    state_tells_problems(state)
        && (check == LOST_CHECK
            || CHECKS_OF_SCHEDULES.contains(&check)
            || CHECKS_OF_SYMPTOMS.contains(&check)
            || is_condition(check))
}

/// The problems that the state may tell of this schedule.
pub(crate) fn subjects_of_schedule(name: &ScheduleName) -> [Subject; 4] {
    CHECKS_OF_SCHEDULES.map(|check| ProblemKey::new(check, ProblemSubject::Schedule(name.clone())).into())
}

/// The problem that the state tells of this node, if it has one.
pub(crate) fn subject_of_loss(node: &Node) -> Option<Subject> {
    let is_lost = node.out.is_none() && node.losses.iter().flat_map(|losses| losses.iter()).any(|loss| loss.is_lasting);
    is_lost.then(|| ProblemKey::new(LOST_CHECK, ProblemSubject::Node(node.name.clone())).into())
}

pub(super) fn is_open(state: &State, key: &ProblemKey) -> bool {
    if !is_told_by_state(state, key) {
        return state.problems.contains_key(key);
    }
    match &key.subject {
        ProblemSubject::Schedule(name) => {
            state.schedules.get(name).is_some_and(|schedule| has_problem(state, schedule, &key.check))
        }
        ProblemSubject::Node(name) if key.check == LOST_CHECK => {
            state.node_named(name).and_then(subject_of_loss).is_some()
        }
        _ => state.conditions.get(key).is_some_and(|condition| condition.stage == ConditionStage::Open),
    }
}

fn has_problem(state: &State, schedule: &Schedule, check: &str) -> bool {
    match check {
        HALTED_CHECK => schedule.halt_in(state).is_some(),
        MISSED_CHECK => missed_night(schedule).is_some(),
        LEFT_CHECK => !schedule.left_twice.is_empty(),
        NIGHT_CHECK => {
            !schedule.in_need.is_empty() || has_paused_work(state, schedule) || has_found_no_machine(schedule)
        }
        _ => false,
    }
}

/// Whether the schedule has a concern after its last result. That decides on its ping.
pub(crate) fn schedule_needs_person(state: &State, name: &ScheduleName, schedule: &Schedule) -> bool {
    // A night that has run knows the machines better than the leader did when it logged a problem.
    let has_run = schedule.results.last().is_some_and(|last| last.outcome.has_run());
    CHECKS_OF_SCHEDULES.iter().any(|check| has_problem(state, schedule, check))
        || (!has_run && has_logged_problem(state, name))
}

fn has_logged_problem(state: &State, name: &ScheduleName) -> bool {
    state.problems.keys().any(|key| key.schedule() == Some(name))
}

/// Its last night, if that was missed and no patch makes up for it yet. A night in which it was halted does not count.
pub(crate) fn missed_night(schedule: &Schedule) -> Option<&OccurrenceResult> {
    let is_patching = schedule.running.as_ref().is_some_and(|running| running.patch.is_some());
    let last = schedule.results.iter().rfind(|result| result.outcome != OccurrenceOutcome::Halted)?;
    (last.outcome == OccurrenceOutcome::Missed && !is_patching).then_some(&**last)
}

fn has_paused_work(state: &State, schedule: &Schedule) -> bool {
    schedule.last_run().is_some_and(|run| {
        let mut work = run.occurrence.patch.into_iter().chain(run.groups.iter().filter_map(|part| part.rollout));
        run.outcome == OccurrenceOutcome::Paused && work.any(|id| state.status_of(id) == Some(RolloutStatus::Paused))
    })
}

/// Whether its last night had no machine, and nobody has set it again since.
pub(crate) fn has_found_no_machine(schedule: &Schedule) -> bool {
    schedule
        .last_run()
        .is_some_and(|run| run.machine_count == 0 && schedule.modified_revision <= run.occurrence.revision)
}

/// A halt stands for all else that is wrong with a schedule. Any other of its concerns stands for what its night has left.
/// For a night from before feature level 11, only its result does, so that an upgrade adds no concern.
pub(super) fn is_listed(state: &State, key: &ProblemKey) -> bool {
    let Some(name) = key.schedule().filter(|_| state_tells_problems(state) && key.check != HALTED_CHECK) else {
        return true;
    };
    state.schedules.get(name).is_none_or(|schedule| {
        let is_told_otherwise = || {
            schedule.has_earlier_last_run
                || !schedule.left_twice.is_empty()
                || has_paused_work(state, schedule)
                || has_logged_problem(state, name)
        };
        schedule.halt_in(state).is_none() && !(key.check == NIGHT_CHECK && is_told_otherwise())
    })
}

/// Whether the message with a night's result tells of it, so that it gets no message of its own.
pub(crate) fn is_told_by_result(subject: &Subject) -> bool {
    matches!(subject, Subject::Problem(key) if key.check == NIGHT_CHECK)
}

pub(crate) fn severity_of(key: &ProblemKey) -> ConcernSeverity {
    let check = key.check.as_str();
    let is_decision = [REMINDER_CHECK, DEGRADED_CHECK, OUTDATED_PACK_CHECK, DEMOTED_CHECK, NIGHT_CHECK]
        .contains(&check)
        || WITHHELD_CHECKS.contains(&check);
    if is_decision { ConcernSeverity::Decision } else { ConcernSeverity::Error }
}

/// Whether the leader logs this finding if it lasts.
pub(crate) fn is_for_the_log(state: &State, key: &ProblemKey, is_error: bool) -> bool {
    let check = key.check.as_str();
    // Without a leader nothing is logged, and `status` says that itself.
    if CHECKS_OF_CONCERNS.contains(&check) || check == "no_leader" || is_told_by_state(state, key) {
        return false;
    }
    // A schedule swaps no hooks, so only a person brings a new guard to a group.
    let lacks_guard = |name: &GroupName| state.groups.get(name).is_some_and(|group| lacks_guard_for_data(state, group));
    is_error
        || [REMINDER_CHECK, DEMOTED_CHECK].contains(&check)
        || WITHHELD_CHECKS.contains(&check)
        || (check == OUTDATED_PACK_CHECK && groups_of(state, &key.subject).iter().any(lacks_guard))
}

/// Whether a member's hooks lack a guard for data that this program's pack has. It reads every member.
pub(crate) fn lacks_guard_for_data(state: &State, group: &Group) -> bool {
    let mut facts = state.members(group).map(|(_, service)| &service.facts);
    facts.any(|facts| facts.pack_revision.is_some_and(|revision| lacks_data_guard(&facts.pack, revision)))
}

/// Whether another concern has the same cause. `troubled` are the groups with an error that is no problem.
pub(crate) fn is_covered(
    state: &State,
    key: &ProblemKey,
    found: &BTreeSet<ProblemKey>,
    troubled: &BTreeSet<GroupName>,
) -> bool {
    match (key.check.as_str(), &key.subject) {
        // A turn that takes too long has a concern of its own.
        (UNREACHABLE_CHECK, ProblemSubject::Peer(id)) => state.peers.contains_key(id) && state.is_peer_in_turn(*id),
        ("quorum", _) => found.iter().any(|other| other.check == UNREACHABLE_CHECK),
        (check, subject) => {
            CHECKS_OF_CAUSES.contains(&check) && groups_of(state, subject).iter().any(|group| troubled.contains(group))
        }
    }
}

/// Whether a logged problem is known to be over. Nobody knows whether the disk of a silent peer is still full, or the
/// service of a silent node still unhealthy. And `doctor` looks at nothing else of a schedule that has halted.
pub(crate) fn has_ended(state: &State, key: &ProblemKey, found: &BTreeSet<ProblemKey>) -> bool {
    let is_unknown = match &key.subject {
        ProblemSubject::Peer(_) => found.contains(&ProblemKey::new(UNREACHABLE_CHECK, key.subject.clone())),
        ProblemSubject::Node(_) => is_of_silent_node(state, key),
        ProblemSubject::Schedule(name) => {
            state.schedules.get(name).is_some_and(|schedule| schedule.halt_in(state).is_some())
        }
        _ => false,
    };
    !is_unknown && !found.contains(key)
}

pub(crate) fn is_of_silent_node(state: &State, key: &ProblemKey) -> bool {
    let ProblemSubject::Node(name) = &key.subject else { return false };
    state.node_named(name).is_some_and(|node| node.session().is_none() && node.out.is_none())
}

pub(crate) fn groups_of(state: &State, subject: &ProblemSubject) -> Vec<GroupName> {
    match subject {
        ProblemSubject::Group(name) => vec![name.clone()],
        ProblemSubject::Rollout(id) => state.groups_behind(&Subject::Rollout(*id)),
        ProblemSubject::Node(name) => {
            state.node_named(name).map(|node| state.group_names_of(node.id)).unwrap_or_default()
        }
        _ => Vec::new(),
    }
}
