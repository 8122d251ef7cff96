//! R2: the fences of a group's hooks never decrease.
//!
//! The step of a member that does not run may overlap another node's lock. So a hook outside a step is compared only
//! with the hooks of its own member.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Verdict;
use crate::history::{EventKind, History};

const PROMISE: &str = "fences never decrease";

/// Checks all hooks that carry a fence, per group. Skips `run` and `init`, because a restarted service carries the
/// fence of the step that installed it. Skips the fences in `revoked`, because their nodes learn of the revocation
/// late.
pub fn check(history: &History, revoked: &BTreeSet<u64>) -> Verdict {
    check_with(history, revoked, true)
}

/// Like [`check`], for a group whose steps run in parallel. Only the hooks of one member have an order.
pub fn check_each_member(history: &History, revoked: &BTreeSet<u64>) -> Verdict {
    check_with(history, revoked, false)
}

fn check_with(history: &History, revoked: &BTreeSet<u64>, is_serial: bool) -> Verdict {
    let mut highest: BTreeMap<(&str, Option<&str>), u64> = BTreeMap::new();
    let mut violations = Vec::new();
    let mut count = 0;
    let steps = history.records.iter().filter(|record| {
        record.event == EventKind::Begin
            && record.fence > 0
            && !revoked.contains(&record.fence)
            && !matches!(record.hook.as_str(), "run" | "init")
    });
    for begin in steps {
        count += 1;
        let mut raise = |node| {
            let highest = highest.entry((&begin.group, node)).or_default();
            *highest = begin.fence.max(*highest);
            *highest
        };
        let of_member = raise(Some(begin.node.as_str()));
        let highest = if begin.rollout.is_empty() || !is_serial { of_member } else { of_member.max(raise(None)) };
        if begin.fence < highest {
            violations.push(format!("{} on {} began with {} after {highest}", begin.hook, begin.node, begin.fence));
        }
    }
    if count == 0 {
        return Verdict::unknown(PROMISE, "no hook carried a fence");
    }
    Verdict::from_violations(PROMISE, format!("{count} hook runs"), &violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::history::Record;
    use std::time::Duration;

    #[test]
    fn a_lower_fence_after_a_higher_one_is_found() {
        let begin = |fence| {
            let mut record = Record::new(Duration::ZERO, EventKind::Begin, "a", "drain");
            record.fence = fence;
            record
        };
        let judge = |records, revoked: &[u64]| check(&History { records }, &revoked.iter().copied().collect()).outcome;
        assert_eq!(judge(vec![begin(1), begin(1), begin(4)], &[]), Outcome::Held);
        assert_eq!(judge(vec![begin(4), begin(1)], &[]), Outcome::Violated);
        assert_eq!(judge(vec![begin(4), begin(1)], &[1]), Outcome::Held, "its token had been taken away");
        assert_eq!(judge(vec![], &[]), Outcome::Unknown);
    }

    #[test]
    fn only_steps_are_ordered_across_nodes() {
        let judge = |rollout: &str| {
            let begin = |node, fence| Record {
                fence,
                rollout: rollout.into(),
                ..Record::new(Duration::ZERO, EventKind::Begin, node, "drain")
            };
            check(&History { records: vec![begin("a", 4), begin("b", 1)] }, &BTreeSet::new()).outcome
        };
        assert_eq!((judge("r1"), judge("")), (Outcome::Violated, Outcome::Held));
    }
}
