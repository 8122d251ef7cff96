//! A1: writes succeed while a majority of the peers is free of faults and has had time to recover.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::check::Verdict;
use crate::nemesis::conductor::{Fate, Inflicted};
use crate::ops::{Kind, Op, pairs};

const PROMISE: &str = "A1 writes succeed while a majority is healthy";

/// The time for a peer to restart and catch up after a fault, including an election.
const COMES_BACK_WITHIN: Duration = Duration::from_secs(10);

/// The longest time without a successful write. It allows for several election rounds on a busy machine.
const LONGEST_SILENCE: Duration = Duration::from_secs(8);

/// Checks the period from `from` to `to`, in nanoseconds since the run began.
pub fn check(history: &[Op], inflicted: &[Inflicted], peers: usize, from: u64, to: u64) -> Verdict {
    let mut writes: Vec<u64> = pairs(history)
        .iter()
        .filter(|pair| pair.kind() == Kind::Ok && matches!(pair.invoked.f.as_str(), "write" | "cas"))
        .filter_map(|pair| Some(pair.completed?.time))
        .collect();
    writes.sort_unstable();
    let periods = healthy_periods(inflicted, peers, from, to);
    let longest = nanos(LONGEST_SILENCE);
    let mut violations = Vec::new();
    let mut worst = 0;
    for (begins, ends) in &periods {
        let within = writes.iter().copied().filter(|at| (begins..=ends).contains(&at));
        let mut before = *begins;
        for at in within.chain([*ends]) {
            let silence = at - before;
            worst = worst.max(silence);
            if silence > longest {
                violations.push(format!("no write succeeded from {:.1} s to {:.1} s", seconds(before), seconds(at)));
            }
            before = at;
        }
    }
    let all: u64 = periods.iter().map(|(begins, ends)| ends - begins).sum();
    if all < longest {
        return Verdict::unknown(PROMISE, format!("a majority was healthy for {:.1} s only", seconds(all)));
    }
    let evidence = format!("healthy for {:.0} s, at most {:.1} s without a write", seconds(all), seconds(worst));
    Verdict::from_violations(PROMISE, evidence, &violations)
}

/// The periods in which a majority of the peers is free of faults.
fn healthy_periods(inflicted: &[Inflicted], peers: usize, from: u64, to: u64) -> Vec<(u64, u64)> {
    let tolerated = peers.saturating_sub(1) / 2;
    let faults: Vec<(u64, u64, &Inflicted)> = inflicted
        .iter()
        .filter(|it| it.fate != Fate::Skipped)
        .map(|it| (it.began, it.ended.saturating_add(nanos(COMES_BACK_WITHIN)), it))
        .collect();
    let mut edges: BTreeSet<u64> = BTreeSet::from([from, to]);
    edges.extend(faults.iter().flat_map(|(begins, ends, _)| [*begins, *ends]).filter(|at| (from..to).contains(at)));
    let edges: Vec<u64> = edges.into_iter().collect();
    let mut periods: Vec<(u64, u64)> = Vec::new();
    for pair in edges.windows(2) {
        let (begins, ends) = (pair[0], pair[1]);
        let active = faults.iter().filter(|(since, until, _)| *since < ends && *until > begins);
        let mut affected = BTreeSet::new();
        for (.., it) in active {
            // A fault without known targets counts against all peers.
            affected.extend(it.targets.iter().filter(|target| target.starts_with("peer-")).cloned());
            if it.targets.is_empty() {
                affected.extend((1..=peers).map(|number| format!("peer-{number}")));
            }
        }
        if affected.len() > tolerated {
            continue;
        }
        match periods.last_mut() {
            Some(period) if period.1 == begins => period.1 = ends,
            _ => periods.push((begins, ends)),
        }
    }
    periods
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

fn seconds(nanos: u64) -> f64 {
    Duration::from_nanos(nanos).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::nemesis::Fault;

    const SECOND: u64 = 1_000_000_000;

    fn writes(at: impl Iterator<Item = u64>) -> Vec<Op> {
        let op = |second: u64, kind| {
            let value = serde_json::Value::Null;
            let (f, time) = ("write".to_owned(), second * SECOND);
            Op { index: time, time, process: Some(0), kind, f, value, peer: None, error: None }
        };
        at.flat_map(|second| [op(second, Kind::Invoke), op(second, Kind::Ok)]).collect()
    }

    fn kill(peer: &str, from: u64, to: u64) -> Inflicted {
        Inflicted::seen(Fault::Kill, peer, Duration::from_secs(from), Duration::from_secs(to))
    }

    #[test]
    fn outage_with_a_healthy_majority_is_found() {
        let judge = |history: &[Op], faults: &[Inflicted]| check(history, faults, 3, 0, 60 * SECOND).outcome;
        let gap = writes((0..60).filter(|second| !(20..40).contains(second)));
        assert_eq!(judge(&writes(0..60), &[]), Outcome::Held);
        assert_eq!(judge(&gap, &[]), Outcome::Violated);
        assert_eq!(judge(&gap, &[kill("peer-1", 19, 40)]), Outcome::Violated, "two of three are well");
        assert_eq!(judge(&gap, &[kill("peer-1", 19, 38), kill("peer-2", 20, 38)]), Outcome::Held);
        assert_eq!(judge(&gap, &[kill("node-1", 19, 38), kill("node-2", 20, 38)]), Outcome::Violated);
        let never = [kill("peer-1", 0, 60), kill("peer-2", 0, 60)];
        assert_eq!(judge(&gap, &never), Outcome::Unknown);
    }
}
