//! Checks the soak rule (I-05) against the health checks that the witness recorded.
//!
//! A soak starts when a good health check ends. It is over when another good check, begun after that start, ends at least
//! `min_healthy_time` later, with no bad check in between. The agent runs `undrain` only after that.
//!
//! The witness records the end of a check shortly before the agent sees it. To avoid a false alarm from that gap, each
//! check of the workload takes `min_healthy_time` or longer. A longer soak is measured up to the `undrain`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::check::Verdict;
use crate::disruptions::{Disruption, Work};
use crate::history::{EventKind, Record};
use crate::hosts::evidence::Logged;

const PROMISE: &str = "R5 a soak ends only with a new good health check";

const PASSIVE: &str = "after a command or a reboot, each service soaks for its own min_healthy_time";

/// Checks every step that the log declared soaked.
pub fn check(records: &[Record], log: &[Logged], min_healthy_time: Duration) -> Verdict {
    let mut violations = Vec::new();
    let mut count = 0;
    for fence in soaked_fences(log) {
        let is_of_step = |it: &Record| it.fence == fence && it.event == EventKind::Begin && !it.rollout.is_empty();
        let begin_of = |hook| records.iter().position(|it| is_of_step(it) && it.hook == hook);
        let Some(end) = begin_of("undrain") else { continue };
        // A step on a node that already runs the target may have no install, and may rely on earlier checks.
        let start = begin_of("install").or(begin_of("post-stop")).filter(|start| *start < end).unwrap_or(0);
        let undrain = &records[end];
        count += 1;
        if soak_start(&records[start..end], undrain, min_healthy_time).is_none() {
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

/// Checks the services that were drained for a lock or for another service's reboot. `groups` has each group's
/// `min_healthy_time`, and `check_time` is the shortest duration of a health check.
pub fn check_passive(
    records: &[Record],
    disruptions: &[Disruption],
    groups: &[(&str, Duration)],
    check_time: Duration,
) -> Verdict {
    let mut violations = Vec::new();
    let mut count = 0;
    for (name, min_healthy_time) in groups {
        for Disruption { node, fence, work, .. } in disruptions.iter().filter(|it| it.group == *name && !it.is_revoked)
        {
            let Some(Work { begin, ended_at, undrain: Some(undrain), .. }) = work else { continue };
            count += 1;
            let start = ended_at.and_then(|ended_at| soak_start_after(records, ended_at, undrain, check_time));
            if start.is_none_or(|start| start + *min_healthy_time > undrain.at) {
                let lack = format!("{min_healthy_time:?} of good checks after the {}", begin.hook);
                let at = undrain.at;
                violations.push(format!("{name} was undrained on {node} at {at:.2?} (fence {fence}) without {lack}"));
            }
        }
    }
    if count == 0 {
        return Verdict::unknown(PASSIVE, "no service was undrained after a command or a reboot");
    }
    Verdict::from_violations(PASSIVE, format!("{count} soaks"), &violations)
}

/// The start of the first soak after work that ended at `ended_at`.
fn soak_start_after(records: &[Record], ended_at: Duration, undrain: &Record, span: Duration) -> Option<Duration> {
    // The agent may see the result of the last earlier check only after the work.
    let is_earlier_check = |it: &Record| {
        let is_own = (&it.node, &it.group) == (&undrain.node, &undrain.group);
        is_own && it.hook == "health-check" && it.event == EventKind::Begin && it.at < ended_at
    };
    let end = records.iter().position(|it| it == undrain)?;
    let start = records[..end].iter().rposition(is_earlier_check).unwrap_or(0);
    Some(soak_start(&records[start..end], undrain, span)?.max(ended_at))
}

/// The fences of soaked steps. Each soak belongs to the latest grant to its node.
pub(super) fn soaked_fences(log: &[Logged]) -> BTreeSet<u64> {
    let grants: BTreeSet<(&String, u64)> =
        log.iter().flat_map(|it| it.granted.iter().map(|node| (node, it.revision))).collect();
    let soaks = log.iter().flat_map(|it| it.soaked.iter().map(|node| (node, it.revision)));
    soaks.filter_map(|(node, revision)| Some(grants.range((node, 0)..(node, revision)).next_back()?.1)).collect()
}

/// The start of the first complete soak in `records`.
fn soak_start(records: &[Record], undrain: &Record, min_healthy_time: Duration) -> Option<Duration> {
    let of_node = || records.iter().filter(|it| it.node == undrain.node);
    // An agent that is killed may never see or report a bad check.
    let last_kill = of_node().rfind(|it| it.event == EventKind::Killed).map(|kill| kill.at);
    let mut begun_at = BTreeMap::new();
    let mut soak_start = None;
    for record in
        of_node().filter(|it| it.hook == "health-check" && it.group == undrain.group && it.ident == undrain.ident)
    {
        if record.event == EventKind::Begin {
            begun_at.insert(record.pid, record.at);
            continue;
        }
        let began = begun_at.remove(&record.pid);
        if record.exit == Some(0) {
            let start = *soak_start.get_or_insert(record.at);
            if min_healthy_time.is_zero() || (began >= Some(start) && record.at >= start + min_healthy_time) {
                return Some(start);
            }
        } else if began >= soak_start && began > last_kill {
            soak_start = None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::disruptions::made_up;

    /// Checks a soak of 3 s in a step that installs at 10 s and undrains at 20 s. A check is (begin, end, exit code).
    fn outcome(checks: &[(u64, u64, i32)], killed_at: Option<u64>) -> Outcome {
        let record = |at, event, hook| Record::new(Duration::from_secs(at), event, "a", hook);
        let step = [(10, "install"), (20, "undrain")];
        let mut records = step
            .map(|(at, hook)| Record { fence: 5, rollout: "r1".into(), ..record(at, EventKind::Begin, hook) })
            .to_vec();
        for (&(begin, end, exit), pid) in checks.iter().zip(1..) {
            records.push(Record { pid, ..record(begin, EventKind::Begin, "health-check") });
            records.push(Record { pid, exit: Some(exit), ..record(end, EventKind::End, "health-check") });
        }
        records.extend(killed_at.map(|at| record(at, EventKind::Killed, "agent")));
        records.sort_by_key(|record| record.at);
        let log = [
            Logged { revision: 5, granted: vec!["a".into()], ..Logged::default() },
            Logged { revision: 9, soaked: vec!["a".into()], ..Logged::default() },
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

    /// Judges an `undrain` of `db` after this script. Its soak takes four seconds, which is two lines.
    fn passive_outcome(script: &str) -> Outcome {
        let records = made_up::records(&format!("a db health-check=2; a db drain 5; {script}; a db undrain 5"));
        let (groups, check_time) = ([("db", Duration::from_secs(4))], Duration::from_secs(1));
        check_passive(&records, &made_up::disruptions(&records), &groups, check_time).outcome
    }

    #[test]
    fn passive_service_needs_its_own_soak() {
        let (db, web) = ("a db health-check;", "a web health-check;");
        assert_eq!(passive_outcome(&format!("a - command 5; {}", db.repeat(3))), Outcome::Held);
        assert_eq!(passive_outcome(&format!("a - command 5; {}", db.repeat(2))), Outcome::Violated, "it is too short");
        assert_eq!(passive_outcome(&format!("a - command 5; {db} {}", web.repeat(3))), Outcome::Violated);
        assert_eq!(passive_outcome(""), Outcome::Unknown);
    }

    #[test]
    fn passive_soak_starts_after_the_command_and_its_reboot() {
        let checks = "a db health-check;".repeat(3);
        assert_eq!(passive_outcome(&format!("a - +command 5; {checks}")), Outcome::Violated);
        assert_eq!(passive_outcome(&format!("a - +command 5; {checks} a - -command 5")), Outcome::Violated);
        let with_reboot = "a - +command 5; a - +reboot; a - -command 5";
        assert_eq!(passive_outcome(&format!("{with_reboot}; {checks}")), Outcome::Violated);
        assert_eq!(passive_outcome(&format!("{with_reboot}; a - killed; {checks}")), Outcome::Held);
    }
}
