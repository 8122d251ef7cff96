//! What only the results of occurrences at feature levels 9 and 10 need.

use crate::model::schedule::{GroupVerdict, OccurrenceOutcome, OccurrenceResult, Schedule};
use crate::rules::concerns::nights::is_stuck;

/// A leader says only in words that a group has a newer version than its upgrade brings.
pub(crate) fn names_no_obstacle(verdict: &GroupVerdict) -> bool {
    verdict.why.is_empty()
}

/// Each result with trouble is news, also if the one before has had the same.
pub(crate) fn has_trouble(result: &OccurrenceResult) -> bool {
    result.outcome.has_run() && result.outcome != OccurrenceOutcome::Complete
}

/// Whether a person must act after a result of level 10. A frozen occurrence has the remainders of the one before.
pub(crate) fn result_needs_person(schedule: &Schedule, result: &OccurrenceResult) -> bool {
    // The counts of older agents include the excluded packages.
    let has_trouble_by_counts = |run: &OccurrenceResult| {
        let lacking = schedule.spec.patch.rules.excluded.is_empty().then_some(&run.with_security_updates);
        [&run.with_dead_source, &run.without_scan].into_iter().chain(lacking).any(|nodes| !nodes.named().is_empty())
    };
    match result.outcome {
        OccurrenceOutcome::Complete | OccurrenceOutcome::Incomplete => {
            result.remainders.needing_person_count > 0
                || (has_trouble_by_counts(result) && schedule.last_run().is_some_and(has_trouble_by_counts))
                || result.machine_count == 0
                || result.groups.iter().any(|part| is_stuck(schedule, result, part))
        }
        OccurrenceOutcome::Frozen => schedule.last_run().is_some_and(|run| run.needs_person),
        OccurrenceOutcome::Paused
        | OccurrenceOutcome::Stopped
        | OccurrenceOutcome::Missed
        | OccurrenceOutcome::Halted => true,
    }
}
