//! What only the results of occurrences at feature level 9 need.

use crate::model::schedule::{GroupVerdict, OccurrenceOutcome, OccurrenceResult};

/// A leader says only in words that a group has a newer version than its upgrade brings.
pub(crate) fn names_no_obstacle(verdict: &GroupVerdict) -> bool {
    verdict.why.is_empty()
}

/// Each result with trouble is news, also if the one before has had the same.
pub(crate) fn has_trouble(result: &OccurrenceResult) -> bool {
    result.outcome.has_run() && result.outcome != OccurrenceOutcome::Complete
}
