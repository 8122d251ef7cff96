//! Checks a refusal as a read: what it says must be true at some revision during the operation (L1).

use std::ops::RangeInclusive;

use super::Operation;
use super::replay::Replay;
use crate::workload::register::Refusal;

/// Returns a revision that the log must have reached to give this refusal, or says why the refusal is wrong.
pub fn check<'a>(
    operation: &'a Operation,
    refusal: Refusal,
    window: &RangeInclusive<u64>,
    replay: &mut Replay<'a>,
) -> Result<u64, String> {
    let key = operation.access.key.as_str();
    let current = replay.latest(key, *window.start());
    match (refusal, operation.access.expected) {
        (Refusal::Absent, _) if matches!(operation.f, "read" | "cas" | "delete") => {
            if current.exists && replay.may_have_toggled(key, current, operation) {
                return Ok(current.revision);
            }
            let absence = replay.first_absence(key, window);
            absence.ok_or_else(|| format!("as absent, but revision {} wrote the register", current.revision))
        }
        (Refusal::Moved(named), Some(expected)) => {
            let change = replay.latest(key, named);
            if named <= expected || named < current.revision {
                Err(format!("with the old revision {named}; the register changed at {}", current.revision))
            } else if named > *window.end() {
                Err(format!("with the future revision {named}; the log had not passed {}", window.end()))
            } else if change.revision == named || replay.assign_open_write(key, named) {
                Ok(named)
            } else {
                Err(format!("without a cause: no write to the register has revision {named}"))
            }
        }
        (Refusal::Absent | Refusal::Moved(_) | Refusal::Unexpected, _) => {
            let error = operation.pair.completed.and_then(|op| op.error.as_deref());
            Err(format!("without a cause: {}", error.unwrap_or_default()))
        }
    }
}
