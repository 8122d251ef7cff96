//! Checks that a run tested enough: it had traffic before the first fault, each kind of operation succeeded, each
//! requested fault had a visible effect, and the peers took snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::check::Verdict;
use crate::check::budgets::Admission;
use crate::disruptions::Disruption;
use crate::history::{COMMAND, EventKind, Record};
use crate::nemesis::Fault;
use crate::nemesis::conductor::{Fate, Inflicted};
use crate::ops::{Kind, Op};
use crate::workload::budgets::repairer::Standing;
use crate::workload::{lock, maintenance, rollout};

/// BOUND: successful operations needed before the first fault.
pub const TRAFFIC_FLOOR: usize = 50;

/// Checks that all of `operations` and `faults` occurred.
pub fn check(history: &[Op], inflicted: &[Inflicted], operations: &[&str], faults: &[Fault]) -> Vec<Verdict> {
    vec![traffic(history, operations), fault_effects(inflicted, faults)]
}

/// Log entries between two snapshots of a peer. It is low, so that restarts and lagging peers use snapshots.
pub const SNAPSHOT_EVERY: u64 = 300;

/// Checks that the peers wrote snapshots. `peer_count` peers have one at the end of the run.
pub fn snapshots(peer_count: usize, last_revision: u64) -> Verdict {
    let promise = format!("peers took a snapshot every {SNAPSHOT_EVERY} entries");
    let evidence = format!("{peer_count} peers have a snapshot after {last_revision} entries");
    if peer_count == 0 && last_revision > 2 * SNAPSHOT_EVERY {
        return Verdict::unknown(&promise, evidence);
    }
    Verdict::held(&promise, evidence)
}

/// Checks that each kind of lock, a restart and a reboot completed, that a hook waited and one failed, and that a
/// member warned because a neighbour was down.
pub fn maintenance(history: &[Op], records: &[Record], disruptions: &[Disruption]) -> Verdict {
    const PROMISE: &str = "locks, restarts and reboots completed, with hooks that wait or fail and members that warn";
    let locks = |kind: &str| {
        let ended = disruptions.iter().filter(|it| it.to.is_some());
        let of_kind =
            ended.filter(|it| it.work.as_ref().is_some_and(|it| it.begin.hook == COMMAND && it.begin.reason == kind));
        of_kind.map(|it| it.fence).collect::<BTreeSet<u64>>().len()
    };
    let exits = |hooks: &[&str], code| {
        records.iter().filter(|it| it.exit == Some(code) && hooks.contains(&it.hook.as_str())).count()
    };
    let mut counts = lock::KINDS.map(|kind| (format!("{kind} locks"), locks(kind))).to_vec();
    let others = [
        ("restarts", rollout::succeeded_count(history, "restart")),
        ("reboots", rollout::succeeded_count(history, "reboot")),
        ("waiting hooks", exits(&maintenance::HOOKS, 75)),
        ("failed hooks", exits(&maintenance::HOOKS, 1)),
        ("warnings", exits(&["health-check"], 1)),
    ];
    counts.extend(others.map(|(name, count)| (name.to_owned(), count)));
    all_occurred(PROMISE, &counts)
}

/// Checks that members were down together, under a lock too, and that some went down while a node was discounted.
pub fn budgets(admissions: &[Admission]) -> Verdict {
    const PROMISE: &str = "members were down together, and beside a node that was out";
    let overlaps = || admissions.iter().filter(|it| it.disrupted.len() > 1);
    let beside = |wanted| admissions.iter().filter(|it| it.absent.is_some_and(|(_, it)| it == wanted)).count();
    let is_lock = |it: &&Admission| it.disruption.work.as_ref().is_some_and(|work| work.begin.hook == COMMAND);
    let counts = [
        ("overlaps", overlaps().count()),
        ("overlapping locks", overlaps().filter(is_lock).count()),
        ("beside a node that was out", beside(Standing::Out)),
        ("with a waiver", beside(Standing::Waived)),
    ];
    all_occurred(PROMISE, &counts.map(|(name, count)| (name.to_owned(), count)))
}

/// Checks that an update, a reboot and a lock of the Redis Cluster completed, and that a fault of Redis, if there was
/// any, happened while a member was drained.
pub fn redis(history: &[Op], records: &[Record], inflicted: &[Inflicted]) -> Verdict {
    const PROMISE: &str = "updates, reboots and locks of Redis completed, and its faults met them";
    let is_drained_at = |node: &str, at: Duration| {
        let is_edge = |it: &&Record| it.node == node && it.exit == Some(0) && it.hook.ends_with("drain");
        records.iter().rev().filter(is_edge).find(|it| it.at <= at).is_some_and(|it| it.hook == "drain")
    };
    let nodes: BTreeSet<&str> = records.iter().map(|record| record.node.as_str()).collect();
    let meets_a_turn = |fault: &&&Inflicted| {
        let times = [fault.began, fault.ended].map(Duration::from_nanos);
        nodes.iter().any(|node| times.iter().any(|at| is_drained_at(node, *at)))
    };
    let faults: Vec<_> = inflicted.iter().filter(|it| it.fault.needs_redis() && it.fate == Fate::Installed).collect();
    let commands = records.iter().filter(|it| it.hook == COMMAND && it.event == EventKind::End);
    let mut counts = vec![
        ("updates".to_owned(), rollout::succeeded_count(history, "start")),
        ("reboots".to_owned(), rollout::succeeded_count(history, "reboot")),
        ("locks".to_owned(), commands.count()),
    ];
    if !faults.is_empty() {
        counts.push(("faults beside a drained member".to_owned(), faults.iter().filter(meets_a_turn).count()));
    }
    all_occurred(PROMISE, &counts)
}

fn all_occurred(promise: &str, counts: &[(String, usize)]) -> Verdict {
    let evidence = counts.iter().map(|(name, count)| format!("{name} {count}")).collect::<Vec<_>>().join(", ");
    if counts.iter().any(|(_, count)| *count == 0) {
        return Verdict::unknown(promise, evidence);
    }
    Verdict::held(promise, evidence)
}

fn traffic(history: &[Op], operations: &[&str]) -> Verdict {
    const PROMISE: &str = "there was traffic before the first fault, and each kind of operation worked";
    let first_fault = history.iter().position(|op| op.process.is_none()).unwrap_or(history.len());
    let is_ok = |op: &&Op| op.kind == Kind::Ok && op.process.is_some();
    let before = history[..first_fault].iter().filter(is_ok).count();
    let mut counts: BTreeMap<&str, usize> = operations.iter().map(|name| (*name, 0)).collect();
    for op in history.iter().filter(is_ok) {
        if let Some(count) = counts.get_mut(op.f.as_str()) {
            *count += 1;
        }
    }
    let missing: Vec<&str> = counts.iter().filter(|(_, count)| **count == 0).map(|(name, _)| *name).collect();
    if !missing.is_empty() {
        return Verdict::unknown(PROMISE, format!("never ok: {}", missing.join(", ")));
    }
    if before < TRAFFIC_FLOOR {
        return Verdict::unknown(PROMISE, format!("{before} operations before the first fault are too few to tell"));
    }
    let listed: Vec<String> = counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
    Verdict::held(PROMISE, format!("{before} before it; ok in all: {}", listed.join(", ")))
}

fn fault_effects(inflicted: &[Inflicted], faults: &[Fault]) -> Verdict {
    const PROMISE: &str = "each kind of fault that was requested had a visible effect";
    let count = |fault: Fault, fate| inflicted.iter().filter(|it| it.fault == fault && it.fate == fate).count();
    let listed: Vec<String> = faults
        .iter()
        .map(|fault| {
            let (all, good) =
                (inflicted.iter().filter(|it| it.fault == *fault).count(), count(*fault, Fate::Installed));
            format!("{} {good}/{all}", fault.name())
        })
        .collect();
    let missing: Vec<String> = faults
        .iter()
        .filter(|fault| count(**fault, Fate::Installed) == 0)
        .map(|fault| {
            let why = inflicted.iter().find(|it| it.fault == *fault).map(|it| it.evidence.as_str());
            format!("{} ({})", fault.name(), why.unwrap_or("the run was too short"))
        })
        .collect();
    if missing.is_empty() {
        Verdict::held(PROMISE, if listed.is_empty() { "none was requested".into() } else { listed.join(", ") })
    } else {
        Verdict::unknown(PROMISE, format!("not seen: {}", missing.join("; ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;

    fn op(process: Option<u64>, f: &str) -> Op {
        let value = serde_json::Value::Null;
        Op { index: 0, time: 0, process, kind: Kind::Ok, f: f.into(), value, peer: None, error: None }
    }

    fn fault(fault: Fault, fate: Fate) -> Inflicted {
        let (what, evidence) = (String::new(), String::new());
        Inflicted { number: 0, fault, what, targets: Vec::new(), fate, evidence, began: 0, ended: 0 }
    }

    #[test]
    fn long_run_without_a_snapshot_is_unknown() {
        assert_eq!([snapshots(3, 5_000).outcome, snapshots(0, 5_000).outcome], [Outcome::Held, Outcome::Unknown]);
    }

    /// Missing evidence is never [`Outcome::Violated`]: it says nothing of the product.
    #[test]
    fn too_little_traffic_or_an_ineffective_fault_is_unknown() {
        let judge = |history: &[Op], inflicted: &[Inflicted]| {
            let verdicts = check(history, inflicted, &["read"], &[Fault::Kill]);
            verdicts.into_iter().map(|verdict| verdict.outcome).collect::<Vec<_>>()
        };
        let enough = vec![op(Some(1), "read"); TRAFFIC_FLOOR];
        let injected = [fault(Fault::Kill, Fate::Installed)];
        assert_eq!(judge(&enough, &injected), [Outcome::Held, Outcome::Held]);
        assert_eq!(judge(&enough[1..], &injected), [Outcome::Unknown, Outcome::Held]);
        assert_eq!(judge(&vec![op(Some(1), "write"); 99], &injected), [Outcome::Unknown, Outcome::Held]);
        assert_eq!(judge(&enough, &[fault(Fault::Kill, Fate::Skipped)]), [Outcome::Held, Outcome::Unknown]);
        let late = [vec![op(None, "kill")], enough].concat();
        assert_eq!(judge(&late, &injected), [Outcome::Unknown, Outcome::Held]);
    }

    #[test]
    fn redis_run_whose_faults_met_no_turn_is_unknown() {
        let at = Duration::from_secs;
        let end = |second, hook| Record { exit: Some(0), ..Record::new(at(second), EventKind::End, "a", hook) };
        let records = [end(10, "drain"), end(11, COMMAND), end(12, "undrain")];
        let op = |(f, rollout): (&str, &str)| Op {
            value: serde_json::json!({ "rollout": rollout, "status": "succeeded" }),
            ..op(Some(0), f)
        };
        let history = [("start", "r1"), ("look", "r1"), ("reboot", "r2"), ("look", "r2")].map(op);
        let judge = |history: &[Op], second| {
            redis(history, &records, &[Inflicted::seen(Fault::Crash, "b", at(second), at(second))]).outcome
        };
        assert_eq!(judge(&history, 11), Outcome::Held);
        assert_eq!(judge(&history, 13), Outcome::Unknown);
        assert_eq!(judge(&history[..3], 11), Outcome::Unknown, "the reboot has only started");
    }

    #[test]
    fn run_without_an_overlap_or_a_discounted_node_is_unknown() {
        let parts = [
            "2 down; 3 down; 3 command; 2 undrain; 3 undrain",
            "6 leave; 6 absent out; 4 down; 4 undrain",
            "6 leave; 6 out waived; 6 absent waived; 1 down",
        ];
        let judge = |parts: &[&str]| {
            let (records, placement) = crate::placement::made_up::run(&parts.join(";"));
            let disruptions = crate::disruptions::made_up::disruptions(&records);
            budgets(&crate::check::budgets::admissions(&disruptions, "db", &placement, &[])).outcome
        };
        assert_eq!(judge(&parts), Outcome::Held);
        for missing in 0..parts.len() {
            let mut parts = parts;
            parts[missing] = "";
            assert_eq!(judge(&parts), Outcome::Unknown, "{parts:?}");
        }
    }

    #[test]
    fn run_without_a_completed_lock_restart_or_reboot_is_unknown() {
        use crate::disruptions::made_up;
        let hooks = "a db drain=75 1; a db undrain=1 1; a db undrain; b db health-check=1";
        let mut records = made_up::records(&format!("{hooks}; a - command 2; a - command 3; a - command 4"));
        for record in records.iter_mut().filter(|record| record.hook == COMMAND) {
            record.reason = lock::KINDS[usize::try_from(record.fence).unwrap() - 2].to_owned();
        }
        let op = |(f, rollout, status): (&str, &str, &str)| {
            let (f, value) = (f.to_owned(), serde_json::json!({ "rollout": rollout, "status": status }));
            Op { index: 0, time: 0, process: Some(0), kind: Kind::Ok, f, value, peer: None, error: None }
        };
        let started = [("restart", "r1", "running"), ("reboot", "r2", "running")].map(op);
        let history = [started, [("look", "r1", "succeeded"), ("look", "r2", "succeeded")].map(op)].concat();
        let judge =
            |history: &[Op], records: &[Record]| maintenance(history, records, &made_up::disruptions(records)).outcome;
        assert_eq!(judge(&history, &records), Outcome::Held);
        assert_eq!(judge(&history[..3], &records), Outcome::Unknown, "the reboot has only started");
        assert_eq!(judge(&history, &records[..records.len() - 1]), Outcome::Unknown, "a command has not ended");
    }
}
