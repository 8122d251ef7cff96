//! Checks that an operation that starts after another has completed also comes after it in the log (L5).
//!
//! The same rule gives each refusal a window of revisions. Its floor is the highest revision seen before the invocation.
//! Its ceiling comes from the operations invoked after the completion.

use super::replay::Replay;
use super::{ORDER, Operation, TIME, Violations, refusals};

/// Walks through the history in real-time order, and checks revisions and refusals.
pub fn check<'a>(operations: &'a [Operation], replay: &mut Replay<'a>, violations: &mut Violations) {
    let mut completions: Vec<usize> = (0..operations.len()).collect();
    completions.sort_by_key(|index| operations[*index].pair.ends_at());
    let ceilings = ceilings(operations);
    // The floor of each operation invoked so far.
    let mut floors = Vec::new();
    let mut highest_seen = 0;
    for index in completions {
        let operation = &operations[index];
        for invoked in
            operations[floors.len()..].iter().take_while(|it| it.pair.invoked.index < operation.pair.ends_at())
        {
            floors.push(highest_seen);
            replay.add_if_open(invoked, highest_seen);
        }
        let floor = floors[index];
        if let Some(revision) = operation.revision {
            if state_seen_by(operation).is_some_and(|seen| seen < floor) {
                violations.add(TIME, format!("{operation} has revision {revision}, but {floor} was seen before it"));
            }
            highest_seen = highest_seen.max(revision);
        } else if let Some(refusal) = operation.refusal.filter(|_| operation.is_linearizable()) {
            // A ceiling below the floor is the fault of a later operation, which is reported in its turn.
            match refusals::check(operation, refusal, &(floor..=ceilings[floors.len()].max(floor)), replay) {
                Ok(revision) => highest_seen = highest_seen.max(revision),
                Err(problem) => violations.add(ORDER, format!("{operation} was refused {problem}")),
            }
        }
    }
}

/// The revision of the state that a linearizable operation read or changed.
fn state_seen_by(operation: &Operation) -> Option<u64> {
    let revision = operation.revision.filter(|_| operation.is_linearizable())?;
    Some(revision.saturating_sub(operation.is_write().into()))
}

/// For each `n`, the oldest state seen by the `n`-th operation or a later one.
fn ceilings(operations: &[Operation]) -> Vec<u64> {
    let mut ceilings = vec![u64::MAX; operations.len() + 1];
    for (index, operation) in operations.iter().enumerate().rev() {
        ceilings[index] = ceilings[index + 1].min(state_seen_by(operation).unwrap_or(u64::MAX));
    }
    ceilings
}
