//! I-45: a node that returns catches up exactly once.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Verdict;
use crate::check::soak::soaked_fences;
use crate::history::{EventKind, Record};
use crate::hosts::evidence::Logged;
use crate::placement::Return;

const PROMISE: &str = "I-45 a node that returns catches up exactly once";

/// Checks each of `returns`, and that no other catch-up repeats a step that had succeeded.
pub fn check(records: &[Record], log: &[Logged], returns: &[Return]) -> Verdict {
    let is_install = |record: &Record| record.event == EventKind::Begin && record.hook == "install";
    let mut violations = Vec::new();
    for Return { node, missed, at } in returns {
        let installs = records.iter().filter(|it| is_install(it) && it.at >= *at);
        let steps: BTreeSet<_> = installs.map(|it| (it.fence, &it.node, &it.ident)).collect();
        if steps.len() != 1 || steps.iter().any(|(_, other, release)| (*other, *release) != (node, missed)) {
            let steps: Vec<_> = steps.iter().map(|(_, node, release)| format!("{release} on {node}")).collect();
            violations.push(format!("{node} returned without {missed}, and the installs were [{}]", steps.join(", ")));
        }
    }
    let soaked = soaked_fences(log);
    let mut latest: BTreeMap<&str, &Record> = BTreeMap::new();
    let mut catch_ups = BTreeSet::new();
    for record in records {
        // A service that has lost its process may need a repair.
        if record.event == EventKind::Killed {
            latest.remove(record.node.as_str());
        } else if is_install(record) {
            let before = latest.insert(&record.node, record).filter(|before| soaked.contains(&before.fence));
            let is_new_catch_up = record.reason == "catch-up" && catch_ups.insert(record.fence);
            if is_new_catch_up && before.is_some_and(|it| it.ident == record.ident && it.rollout != record.rollout) {
                violations.push(format!("{} installed {} again at {:.2?}", record.node, record.ident, record.at));
            }
        }
    }
    if returns.is_empty() && violations.is_empty() {
        return Verdict::unknown(PROMISE, "no node returned after the last update");
    }
    Verdict::from_violations(PROMISE, format!("{} catch-ups", catch_ups.len()), &violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::placement::made_up::run;

    /// Every install is a catch-up to `new`, in a rollout of its own. The step of `node-1` with fence 5 has soaked.
    fn judge(script: &str) -> Outcome {
        let (mut records, placement) = run(script);
        for record in &mut records {
            (record.ident, record.reason) = ("new".into(), "catch-up".into());
            record.rollout = format!("r{}", record.fence);
        }
        let granted = Logged { revision: 5, granted: vec!["node-1".into()], ..Logged::default() };
        let soaked = Logged { revision: 6, soaked: vec!["node-1".into()], ..Logged::default() };
        check(&records, &[granted, soaked], &placement.returns).outcome
    }

    #[test]
    fn missing_second_or_foreign_catch_up_is_found() {
        assert_eq!(judge("6 return new; 6 install 9"), Outcome::Held);
        for installs in ["", "6 install 9; 6 install 12", "6 install 9; 2 install 12", "2 install 9"] {
            assert_eq!(judge(&format!("6 return new; {installs}")), Outcome::Violated, "{installs}");
        }
        assert_eq!(judge("6 return newer; 6 install 9"), Outcome::Violated);
        assert_eq!(judge("6 install 9"), Outcome::Unknown);
    }

    #[test]
    fn catch_up_that_repeats_a_successful_step_is_found() {
        let before_last_return = |script| judge(&format!("{script}; 6 return new; 6 install 9"));
        assert_eq!(before_last_return("1 install 5; 1 install 7"), Outcome::Violated);
        assert_eq!(before_last_return("1 install 3; 1 install 5"), Outcome::Held, "the first has not soaked");
        assert_eq!(before_last_return("1 install 5; 1 killed; 1 install 7"), Outcome::Held);
    }
}
