//! R6: a hook begins once per rollout, node and attempt.
//!
//! A hook may run again if it exited with 75, or if its agent was killed before it could sync the outcome. A disk fault
//! extends that window.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::check::Verdict;
use crate::history::{EventKind, History, Record};
use crate::nemesis::Fault;
use crate::nemesis::conductor::Inflicted;

const PROMISE: &str = "no step is repeated";

/// BOUND: the time from a hook's end until its outcome is synced, on a busy machine.
const RECORDED_WITHIN: Duration = Duration::from_millis(500);

/// BOUND: the time in which a hook that was just forked can still reach the witness after its agent was killed.
const ORPHAN_BEGINS_WITHIN: Duration = Duration::from_millis(500);

/// Hooks that a step runs once per attempt. `undrain` may follow several times where a step is turned back.
const ONCE: [&str; 5] = ["drain", "pre-stop", "post-stop", "install", "run"];

/// Checks all hooks that belong to a rollout. `faults` are the run's injected faults.
pub fn check(history: &History, faults: &[Inflicted]) -> Verdict {
    let mut latest: BTreeMap<(&str, &str, &str, &str, u32), &Record> = BTreeMap::new();
    let mut violations = Vec::new();
    let mut count = 0;
    for begin in history.records.iter().filter(|record| record.event == EventKind::Begin) {
        if begin.rollout.is_empty() || !ONCE.contains(&begin.hook.as_str()) {
            continue;
        }
        count += 1;
        let (rollout, node, hook) = (begin.rollout.as_str(), begin.node.as_str(), begin.hook.as_str());
        // The old release's `run` may come in a step too, where its process dies before the stop.
        let key = (rollout, node, hook, begin.ident.as_str(), begin.attempt);
        if let Some(before) = latest.insert(key, begin)
            && !may_repeat(history, faults, before, begin)
        {
            violations.push(format!(
                "{} began again on {} in attempt {} of {}, at {:.2} s",
                begin.hook,
                begin.node,
                begin.attempt,
                begin.rollout,
                begin.at.as_secs_f64()
            ));
        }
    }
    if count == 0 {
        return Verdict::unknown(PROMISE, "no hook of a rollout began");
    }
    Verdict::from_violations(PROMISE, format!("{count} hook runs"), &violations)
}

fn may_repeat(history: &History, faults: &[Inflicted], before: &Record, again: &Record) -> bool {
    let end = history.end_of(before);
    if end.and_then(|end| end.exit) == Some(75) {
        return true;
    }
    let on_disk_at = end.map(|end| disk_writable_at(faults, &end.node, end.at) + RECORDED_WITHIN);
    history.records.iter().any(|kill| {
        kill.event == EventKind::Killed
            && kill.node == again.node
            && kill.at + ORPHAN_BEGINS_WITHIN >= before.at
            && kill.at <= again.at
            && (again.hook == "run" || on_disk_at.is_none_or(|at| kill.at <= at))
    })
}

/// The first time from `at` on when the node's disk accepts writes.
fn disk_writable_at(faults: &[Inflicted], node: &str, at: Duration) -> Duration {
    let blocks_writes = |fault: &&Inflicted| fault.fault == Fault::Disk && fault.hit(node, at, at + RECORDED_WITHIN);
    faults.iter().filter(blocks_writes).map(|fault| Duration::from_nanos(fault.ended)).fold(at, Duration::max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;

    fn record(ms: u64, event: EventKind, exit: Option<i32>) -> Record {
        let mut record = Record::new(Duration::from_millis(ms), event, "a", "install");
        (record.rollout, record.attempt, record.exit) = ("r".into(), 1, exit);
        (record.pid, record.hook) = (u32::try_from(ms / 1_000).unwrap(), record.hook);
        record
    }

    fn judge(records: Vec<Record>) -> Outcome {
        check(&History { records }, &[]).outcome
    }

    #[test]
    fn a_second_begin_in_one_attempt_is_found() {
        use EventKind::{Begin, End, Killed};
        let (begin, end, again) = (record(1_000, Begin, None), record(1_200, End, Some(0)), record(5_000, Begin, None));
        assert_eq!(judge(vec![begin.clone()]), Outcome::Held);
        assert_eq!(judge(vec![begin.clone(), end.clone(), again.clone()]), Outcome::Violated);
        assert_eq!(judge(vec![begin.clone(), record(1_200, End, Some(75)), again.clone()]), Outcome::Held);
        let kill = |ms| Record::new(Duration::from_millis(ms), Killed, "a", "agent");
        assert_eq!(judge(vec![begin.clone(), kill(1_100), again.clone()]), Outcome::Held);
        assert_eq!(judge(vec![begin.clone(), end.clone(), kill(1_300), again.clone()]), Outcome::Held);
        assert_eq!(judge(vec![kill(900), begin.clone(), end.clone(), again.clone()]), Outcome::Held, "an orphan");
        assert_eq!(judge(vec![kill(100), begin.clone(), end.clone(), again.clone()]), Outcome::Violated);
        assert_eq!(judge(vec![begin, end, kill(4_000), again]), Outcome::Violated);
    }

    #[test]
    fn hook_may_run_again_if_a_disk_fault_lost_its_outcome() {
        use EventKind::{Begin, End, Killed};
        let kill = Record::new(Duration::from_millis(2_500), Killed, "a", "agent");
        let records = vec![record(1_000, Begin, None), record(1_200, End, Some(0)), kill, record(5_000, Begin, None)];
        let history = History { records };
        let disk = |node: &str, began_ms: u64, ended_ms: u64| {
            Inflicted::seen(Fault::Disk, node, Duration::from_millis(began_ms), Duration::from_millis(ended_ms))
        };
        assert_eq!(check(&history, &[disk("a", 1_100, 2_600)]).outcome, Outcome::Held);
        for other in [disk("b", 1_100, 2_600), disk("a", 1_100, 1_300), disk("a", 1_900, 2_600)] {
            assert_eq!(check(&history, std::slice::from_ref(&other)).outcome, Outcome::Violated, "{other:?}");
        }
    }

    #[test]
    fn a_new_attempt_may_begin() {
        let second = Record { attempt: 2, ..record(5_000, EventKind::Begin, None) };
        assert_eq!(judge(vec![record(1_000, EventKind::Begin, None), second]), Outcome::Held);
    }
}
