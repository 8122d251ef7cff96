//! R3: each hook of a step carries a fence that the log granted to its node. A fence is the revision of its grant.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Verdict;
use crate::history::{EventKind, Record};
use crate::hosts::evidence::Logged;

const PROMISE: &str = "R3 each hook carries a fence that the log granted to that node";

/// Checks all hooks that carry a fence.
pub fn check(records: &[Record], log: &[Logged]) -> Verdict {
    let grants: BTreeMap<u64, &Logged> =
        log.iter().filter(|logged| !logged.granted.is_empty()).map(|logged| (logged.revision, logged)).collect();
    let begins: Vec<&Record> =
        records.iter().filter(|record| record.event == EventKind::Begin && record.fence > 0).collect();
    if begins.is_empty() || grants.is_empty() {
        return Verdict::unknown(PROMISE, "no hook began under a fence, or the log wasn't read");
    }
    let violations: Vec<String> = begins
        .iter()
        .filter(|begin| !grants.get(&begin.fence).is_some_and(|grant| grant.granted.contains(&begin.node)))
        .map(|begin| {
            format!("{} on {} under fence {}, which was not granted to it", begin.hook, begin.node, begin.fence)
        })
        .collect();
    Verdict::from_violations(PROMISE, format!("{} hook runs, {} grants", begins.len(), grants.len()), &violations)
}

/// The fences of tokens revoked by force. Their nodes continue until they learn of it.
pub fn revoked_fences(log: &[Logged]) -> BTreeSet<u64> {
    let mut held: BTreeMap<&str, u64> = BTreeMap::new();
    let mut revoked = BTreeSet::new();
    let by_revision: BTreeMap<u64, &Logged> = log.iter().map(|logged| (logged.revision, logged)).collect();
    for (revision, logged) in by_revision {
        revoked.extend(logged.revoked.iter().filter_map(|node| held.remove(node.as_str())));
        held.extend(logged.granted.iter().map(|node| (node.as_str(), revision)));
    }
    revoked
}

/// Finds a hook of `rollout` whose fence lies strictly between two revisions.
pub(super) fn hook_between<'a>(records: &'a [Record], rollout: &str, after: u64, before: u64) -> Option<&'a Record> {
    records.iter().find(|record| {
        record.event == EventKind::Begin && record.rollout == rollout && record.fence > after && record.fence < before
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use std::time::Duration;

    #[test]
    fn a_fence_that_was_granted_to_another_or_to_nobody_is_found() {
        let log = [Logged { revision: 7, granted: vec!["a".into()], ..Logged::default() }];
        let begin = |node: &str, fence| {
            let mut record = Record::new(Duration::ZERO, EventKind::Begin, node, "drain");
            record.fence = fence;
            [record]
        };
        assert_eq!(check(&begin("a", 7), &log).outcome, Outcome::Held);
        assert_eq!(check(&begin("b", 7), &log).outcome, Outcome::Violated);
        assert_eq!(check(&begin("a", 8), &log).outcome, Outcome::Violated);
        assert_eq!(check(&[], &log).outcome, Outcome::Unknown);
    }

    #[test]
    fn revocation_applies_to_the_latest_grant() {
        let granted = |revision| Logged { revision, granted: vec!["a".into()], ..Logged::default() };
        let revoked = Logged { revision: 9, revoked: vec!["a".into()], ..Logged::default() };
        assert_eq!(revoked_fences(&[granted(3), granted(7), revoked, granted(12)]), BTreeSet::from([7]));
    }
}
