//! Checks the soak rule (I-05) against the health checks that the witness recorded.
//!
//! A soak starts when a good health check ends. It is over when another good check, begun after that start, ends at least
//! `min_healthy_time` later, with no bad check in between. The agent runs `undrain` only after that.
//!
//! The witness records the end of a check shortly before the agent sees it. To avoid a false alarm from that gap, each
//! check of the workload takes `min_healthy_time` or longer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::check::Verdict;
use crate::history::{EventKind, Record};
use crate::hosts::evidence::Logged;

const PROMISE: &str = "R5 a soak ends only with a new good health check";

/// Checks every step that the log declared soaked. The group must update one node at a time.
pub fn check(records: &[Record], log: &[Logged], min_healthy_time: Duration) -> Verdict {
    let mut violations = Vec::new();
    let mut count = 0;
    for fence in soaked_fences(log) {
        let begin_of =
            |hook| records.iter().position(|it| it.fence == fence && it.event == EventKind::Begin && it.hook == hook);
        let Some(end) = begin_of("undrain") else { continue };
        // A step on a node that already runs the target may have no install, and may rely on earlier checks.
        let start = begin_of("install").filter(|start| *start < end).unwrap_or(0);
        let undrain = &records[end];
        count += 1;
        if !has_soaked(&records[start..end], undrain, min_healthy_time) {
            let Record { node, at, .. } = undrain;
            violations.push(format!(
                "{node} ended its soak at {at:.2?} (fence {fence}) without good checks spanning {min_healthy_time:?}"
            ));
        }
    }
    if count == 0 {
        return Verdict::unknown(PROMISE, "no step completed its soak");
    }
    Verdict::from_violations(PROMISE, format!("{count} soaks"), &violations)
}

/// The fences of soaked steps. With one token at a time, each soak belongs to the latest grant.
fn soaked_fences(log: &[Logged]) -> BTreeSet<u64> {
    let grants: BTreeSet<u64> = log.iter().filter(|it| !it.granted.is_empty()).map(|it| it.revision).collect();
    let soaks = log.iter().filter(|it| it.kinds.iter().any(|kind| kind == "step_soaked"));
    soaks.filter_map(|soak| grants.range(..soak.revision).next_back().copied()).collect()
}

fn has_soaked(records: &[Record], undrain: &Record, min_healthy_time: Duration) -> bool {
    let of_node = || records.iter().filter(|it| it.node == undrain.node);
    // An agent that is killed may never see or report a bad check.
    let last_kill = of_node().rfind(|it| it.event == EventKind::Killed).map(|kill| kill.at);
    let mut begun_at = BTreeMap::new();
    let mut soak_start = None;
    for record in of_node().filter(|it| it.hook == "health-check" && it.ident == undrain.ident) {
        if record.event == EventKind::Begin {
            begun_at.insert(record.pid, record.at);
            continue;
        }
        let began = begun_at.remove(&record.pid);
        if record.exit == Some(0) {
            let start = *soak_start.get_or_insert(record.at);
            if min_healthy_time.is_zero() || (began >= Some(start) && record.at >= start + min_healthy_time) {
                return true;
            }
        } else if began >= soak_start && began > last_kill {
            soak_start = None;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;

    /// Checks a soak of 3 s in a step that installs at 10 s and undrains at 20 s. A check is (begin, end, exit code).
    fn outcome(checks: &[(u64, u64, i32)], killed_at: Option<u64>) -> Outcome {
        let record = |at, event, hook| Record::new(Duration::from_secs(at), event, "a", hook);
        let step = [(10, "install"), (20, "undrain")];
        let mut records = step.map(|(at, hook)| Record { fence: 5, ..record(at, EventKind::Begin, hook) }).to_vec();
        for (&(begin, end, exit), pid) in checks.iter().zip(1..) {
            records.push(Record { pid, ..record(begin, EventKind::Begin, "health-check") });
            records.push(Record { pid, exit: Some(exit), ..record(end, EventKind::End, "health-check") });
        }
        records.extend(killed_at.map(|at| record(at, EventKind::Killed, "agent")));
        records.sort_by_key(|record| record.at);
        let log = [
            Logged { revision: 5, granted: vec!["a".into()], ..Logged::default() },
            Logged { revision: 9, kinds: vec!["step_soaked".into()], ..Logged::default() },
        ];
        check(&records, &log, Duration::from_secs(3)).outcome
    }

    #[test]
    fn silence_does_not_complete_a_soak() {
        assert_eq!(outcome(&[(11, 12, 0), (13, 15, 0)], None), Outcome::Held);
        assert_eq!(outcome(&[(11, 12, 0)], None), Outcome::Violated);
        assert_eq!(outcome(&[(11, 12, 0), (13, 21, 0)], None), Outcome::Violated, "the check was still running");
        assert_eq!(check(&[], &[], Duration::ZERO).outcome, Outcome::Unknown);
    }

    #[test]
    fn early_check_does_not_complete_a_soak() {
        assert_eq!(outcome(&[(11, 12, 0), (13, 14, 0)], None), Outcome::Violated, "it ended too early");
        assert_eq!(outcome(&[(11, 13, 0), (12, 19, 0)], None), Outcome::Violated, "it began too early");
        assert_eq!(outcome(&[(1, 2, 0), (12, 19, 0)], None), Outcome::Violated, "the first ran before the install");
    }

    #[test]
    fn bad_check_restarts_the_soak_unless_the_agent_died() {
        let checks = [(11, 12, 0), (13, 14, 2), (15, 16, 0), (17, 19, 0)];
        assert_eq!(outcome(&checks, None), Outcome::Held);
        assert_eq!(outcome(&checks[..3], None), Outcome::Violated);
        assert_eq!(outcome(&checks[..3], Some(14)), Outcome::Held);
    }
}
