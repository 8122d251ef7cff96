//! R7: after a step fails or an updated member becomes unhealthy, no new step begins until the rollout is resumed or
//! rolled back. The group must tolerate no failure.

use std::collections::BTreeMap;

use crate::check::Verdict;
use crate::check::grants::hook_between;
use crate::history::Record;
use crate::hosts::evidence::Logged;

const PROMISE: &str = "R7 no step begins after a failure until a resume or rollback";

/// Events that pause a rollout.
const BAD: [&str; 2] = ["step_failed", "member_went_bad"];

/// Events that let it continue.
const RESUMING_EVENTS: [&str; 2] = ["rollout_resumed", "rollback_begun"];

/// Checks the hooks against the failures in the audit trail.
pub fn check(records: &[Record], log: &[Logged]) -> Verdict {
    let has = |logged: &Logged, kinds: &[&str]| logged.kinds.iter().any(|kind| kinds.contains(&kind.as_str()));
    // Keep one copy of each record.
    let by_revision: BTreeMap<u64, &Logged> = log.iter().map(|logged| (logged.revision, logged)).collect();
    let turned_at = |rollout: &str| {
        let of_it = by_revision.values().filter(|logged| logged.rollout == rollout);
        of_it.filter(|logged| has(logged, &["rollback_begun"])).map(|logged| logged.revision).min().unwrap_or(u64::MAX)
    };
    let mut violations = Vec::new();
    let mut count = 0;
    for bad in by_revision.values().filter(|logged| !logged.rollout.is_empty() && has(logged, &BAD)) {
        // The rule does not cover failures during a rollback.
        if bad.revision >= turned_at(&bad.rollout) {
            continue;
        }
        count += 1;
        let resumed_at = by_revision
            .range(bad.revision + 1..)
            .find(|(_, logged)| logged.rollout == bad.rollout && has(logged, &RESUMING_EVENTS))
            .map_or(u64::MAX, |(revision, _)| *revision);
        violations.extend(hook_between(records, &bad.rollout, bad.revision, resumed_at).map(|record| {
            let Record { hook, node, fence, .. } = record;
            format!("{hook} on {node} under fence {fence}, granted after the failure at {}", bad.revision)
        }));
    }
    if count == 0 {
        return Verdict::unknown(PROMISE, "nothing failed");
    }
    Verdict::from_violations(PROMISE, format!("{count} failures"), &violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::history::EventKind;
    use std::time::Duration;

    fn logged(revision: u64, kind: &str) -> Logged {
        Logged { revision, rollout: "r1".into(), kinds: vec![kind.into()], ..Logged::default() }
    }

    #[test]
    fn step_after_a_failure_is_found() {
        let mut begin = Record::new(Duration::ZERO, EventKind::Begin, "b", "drain");
        begin.rollout = "r1".into();
        let mut judge = |fence, log: &[Logged]| {
            begin.fence = fence;
            check(std::slice::from_ref(&begin), log).outcome
        };
        let failed = [logged(10, "step_failed"), logged(20, "rollout_resumed")];
        assert_eq!(judge(9, &failed), Outcome::Held, "it was granted before");
        assert_eq!(judge(15, &failed), Outcome::Violated);
        assert_eq!(judge(21, &failed), Outcome::Held);
        assert_eq!(judge(15, &[logged(10, "member_went_bad")]), Outcome::Violated, "nobody let it go on");
        let back = [logged(5, "rollback_begun"), logged(10, "step_failed")];
        assert_eq!(judge(15, &back), Outcome::Unknown, "it was on its way back");
        assert_eq!(judge(15, &[]), Outcome::Unknown);
    }
}
