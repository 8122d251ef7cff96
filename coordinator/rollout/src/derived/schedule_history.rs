//! What the recent occurrences of a schedule have done to each of its machines.

use rollcall_ident::{RolloutId, StableSort as _, natural_key};

use crate::model::schedule::{MachineMark, MachineOutcome, OccurrenceResult, Remainder, RemainderKind, Schedule};
use crate::model::state::{Node, State};
use crate::rules::occurrence::groups::why_not_upgraded;

/// What one occurrence has done to one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineResult {
    /// The name of a [`MachineOutcome`], `not_covered`, or that of an occurrence that runs or has not run.
    pub status: String,
    /// The work that has its step, while the state keeps that.
    pub rollout: Option<RolloutId>,
    /// A sentence about the machine.
    pub detail: String,
}

/// The machines that the schedule selects. Those in trouble in the latest occurrence are first, then those in the one before.
#[must_use]
pub fn machines_worst_first<'a>(state: &'a State, schedule: &'a Schedule) -> Vec<&'a Node> {
    let mut machines: Vec<&Node> = schedule.machines_in(state).collect();
    machines.stable_sort_by_key(|node| {
        let marks = schedule.marks.get(&node.id).into_iter().flatten();
        let well = MachineOutcome::Changed.rank();
        let mut outcomes: Vec<u8> = marks.map(|mark| mark.outcome.rank().min(well)).collect();
        outcomes.resize(schedule.results.len(), well);
        (outcomes, natural_key(node.name.as_str()))
    });
    machines
}

/// One for the running occurrence, and one for each result, the newest first.
#[must_use]
pub fn machine_results(state: &State, schedule: &Schedule, node: &Node) -> Vec<MachineResult> {
    let has_step = |id: &RolloutId| state.step_in(*id, node.id).is_some();
    let running = schedule.running.iter().map(|running| MachineResult {
        status: "running".to_owned(),
        rollout: running.patch.into_iter().chain(running.upgrade_ids()).find(has_step),
        detail: "the night has not ended".to_owned(),
    });
    let without_step = |status: String, detail: String| MachineResult { status, rollout: None, detail };
    let mut marks = schedule.marks.get(&node.id).into_iter().flatten();
    let ended = schedule.results.iter().rev().map(|result| {
        if !result.outcome.has_run() {
            return without_step(result.outcome.to_string(), format!("the schedule {}", result.summary()));
        }
        match marks.next() {
            Some(mark) => {
                let remainders = remainders_on(schedule, result, node);
                MachineResult {
                    status: shown_outcome(*mark, &remainders).to_string(),
                    rollout: mark.rollout.filter(has_step),
                    detail: remainders_in_words(&remainders, *mark)
                        .unwrap_or_else(|| detail_of(state, result, node, *mark)),
                }
            }
            None => without_step("not_covered".to_owned(), "the schedule has no record of it".to_owned()),
        }
    });
    running.chain(ended).collect()
}

/// Only the last result has the remainders of all machines.
fn remainders_on<'a>(schedule: &'a Schedule, result: &'a OccurrenceResult, node: &Node) -> Vec<&'a Remainder> {
    if schedule.last_run().is_some_and(|last| std::ptr::eq(last, result)) {
        schedule.remainders_of(node.id).iter().filter(|remainder| !remainder.is_unconfirmed).collect()
    } else {
        let listed = result.remainders.listed.iter().filter(|shared| shared.nodes.contains(&node.name));
        listed.map(|shared| &shared.remainder).collect()
    }
}

/// A machine that the night could not see is unknown, also if it got no turn. It may have needed none.
fn shown_outcome(mark: MachineMark, remainders: &[&Remainder]) -> MachineOutcome {
    let worst = remainders.iter().map(|remainder| remainder.kind).min();
    match mark.outcome {
        MachineOutcome::Left | MachineOutcome::Out if worst == Some(RemainderKind::Unknown) => MachineOutcome::Unknown,
        outcome => outcome,
    }
}

fn remainders_in_words(remainders: &[&Remainder], mark: MachineMark) -> Option<String> {
    let troubles = remainders.iter().filter(|remainder| remainder.kind.is_trouble()).map(ToString::to_string);
    Some(Vec::from_iter(troubles).join("; ")).filter(|words| {
        !words.is_empty() && !matches!(mark.outcome, MachineOutcome::Failed | MachineOutcome::TakenBack)
    })
}

fn detail_of(state: &State, result: &OccurrenceResult, node: &Node, mark: MachineMark) -> String {
    let of_result = || result.left.iter().find(|left| left.node == node.name).map(|left| left.reason.to_string());
    let of_step = || {
        let id = mark.rollout?;
        let step = state.step_in(id, node.id)?;
        let of_upgrade = state.rollouts.get(&id).and_then(|upgrade| why_not_upgraded(upgrade, step));
        of_upgrade.map(|reason| reason.to_string()).or_else(|| step.left_reason())
    };
    let of_group = || {
        let part =
            result.groups.iter().find(|part| part.outcome.is_trouble() && node.services.contains_key(&part.group))?;
        Some(format!("its group {} {part}", part.group))
    };
    let text = match mark.outcome {
        MachineOutcome::Left => match of_result().or_else(of_step).or_else(of_group) {
            Some(reason) => return reason,
            None => "it was not updated, and the result does not have the reason",
        },
        MachineOutcome::Failed => "its step has failed, or it was not well afterwards",
        MachineOutcome::TakenBack => match result.taken_back.iter().find(|machine| machine.node == node.name) {
            Some(machine) => return machine.to_string(),
            None => "the patch was taken back there",
        },
        MachineOutcome::Unknown => "some of its updates are unknown",
        MachineOutcome::Lacking => "it lacks security updates",
        MachineOutcome::Out => "it was out",
        MachineOutcome::Changed if mark.rollout == result.occurrence.patch => "it was patched",
        MachineOutcome::Changed => "it was upgraded",
        MachineOutcome::Unchanged => "the schedule has installed nothing on it",
    };
    text.to_owned()
}
