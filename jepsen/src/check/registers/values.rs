//! Checks successful operations against the state at their revision (L1).
//!
//! Comparing revisions is enough here, because `resolve` has matched each returned value to its revision.

use super::replay::{Change, Replay};
use super::{ORDER, Operation, Violations};

/// Checks what reads and lists returned, and the preconditions of writes.
pub fn check(operations: &[Operation], replay: &Replay, violations: &mut Violations) {
    for operation in operations {
        let Some(revision) = operation.revision else { continue };
        let mut report = |problem: String, key: &str, actual: Change| {
            let verb = if actual.exists { "written" } else { "deleted" };
            let actual = format!("{key} was {verb} at {}", actual.revision);
            violations.add(ORDER, format!("{operation} at revision {revision} {problem}, but {actual}"));
        };
        for (key, version) in operation.access.returned() {
            let actual = replay.latest(key, revision);
            match version {
                Some(version) if version.modified != actual.revision => {
                    report(format!("returned the value of revision {}", version.modified), key, actual);
                }
                None if actual.exists && !replay.may_have_toggled(key, actual, operation) => {
                    report(format!("left out {key}"), key, actual);
                }
                _ => {}
            }
        }
        if operation.is_write() {
            let key = operation.access.key.as_str();
            let before = replay.latest(key, revision.saturating_sub(1));
            match operation.access.expected {
                Some(expected) if before.revision > expected || !before.exists => {
                    report(format!("was accepted with expected revision {expected}"), key, before);
                }
                None if operation.is_delete() && !before.exists && !replay.may_have_toggled(key, before, operation) => {
                    report("was accepted".to_owned(), key, before);
                }
                _ => {}
            }
        }
    }
}
