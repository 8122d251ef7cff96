//! R6: no phase starts twice in one attempt. This check uses the journals that hooks sync to their own disks before
//! they act, so it needs no clock.
//!
//! A hook may run again only if a power cut interrupted it: the earlier run has no end and a different boot id. The
//! notification hooks `pre-stop` and `post-stop` never run again.

use std::collections::BTreeMap;

use crate::check::Verdict;
use crate::history::{EventKind, Record};

const PROMISE: &str = "the hook journals show no phase started twice in one attempt";

/// Hooks that run once per attempt.
const ONCE: [&str; 4] = ["drain", "pre-stop", "post-stop", "install"];

/// Hooks that do not run again even after a power cut.
const NOTIFICATIONS: [&str; 2] = ["pre-stop", "post-stop"];

/// Identifies a hook run: rollout, hook, release and attempt.
type Start<'a> = (&'a str, &'a str, &'a str, u32);

/// Checks each machine's journal. `witnessed` holds the witness's records.
pub fn check(journals: &BTreeMap<String, Vec<Record>>, witnessed: &[Record]) -> Verdict {
    let mut violations = Vec::new();
    let mut phases = 0;
    for (node, records) in journals {
        let mut latest: BTreeMap<Start, (&Record, Option<i32>)> = BTreeMap::new();
        for record in records.iter().filter(|record| !record.rollout.is_empty() && ONCE.contains(&record.hook.as_str()))
        {
            let key = (record.rollout.as_str(), record.hook.as_str(), record.ident.as_str(), record.attempt);
            match record.event {
                EventKind::Begin => {
                    let before = latest.insert(key, (record, None));
                    phases += usize::from(before.is_none());
                    if let Some(why) = before.and_then(|(before, exit)| repeated(before, exit, record)) {
                        violations.push(format!("{} on {node}, attempt {}: {why}", record.hook, record.attempt));
                    }
                }
                EventKind::End => {
                    if let Some((_, exit)) = latest.get_mut(&key) {
                        *exit = record.exit;
                    }
                }
                EventKind::Killed => {}
            }
        }
    }
    violations.extend(forgotten(journals, witnessed));
    if phases == 0 {
        return Verdict::unknown(PROMISE, "the journals show no phase");
    }
    Verdict::from_violations(PROMISE, format!("{phases} phases on {} machines", journals.len()), &violations)
}

fn repeated(before: &Record, exit: Option<i32>, again: &Record) -> Option<&'static str> {
    match exit {
        // The hook asked to be called again.
        Some(75) => None,
        Some(0) => Some("begun again after it had succeeded"),
        Some(_) => Some("begun again after it had failed"),
        None if NOTIFICATIONS.contains(&again.hook.as_str()) => Some("begun a second time"),
        None if before.boot == again.boot => Some("begun again in the same boot"),
        None => None,
    }
}

/// Finds witnessed records that a journal lacks. They mean that synced data was lost.
fn forgotten(journals: &BTreeMap<String, Vec<Record>>, witnessed: &[Record]) -> Vec<String> {
    let same = |own: &Record, record: &Record| {
        (own.event, own.pid, &own.hook, &own.boot) == (record.event, record.pid, &record.hook, &record.boot)
    };
    witnessed
        .iter()
        .filter(|record| record.event != EventKind::Killed)
        .filter(|record| !journals.get(&record.node).is_some_and(|own| own.iter().any(|own| same(own, record))))
        .map(|record| format!("{} forgot the {:?} of {} that it had synced", record.node, record.event, record.hook))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use std::time::Duration;

    fn record(event: EventKind, hook: &str, exit: Option<i32>, boot: &str) -> Record {
        let mut record = Record::new(Duration::ZERO, event, "a", hook);
        (record.rollout, record.attempt, record.exit, record.boot) = ("r2".into(), 1, exit, boot.into());
        record
    }

    fn begin(hook: &str, boot: &str) -> Record {
        record(EventKind::Begin, hook, None, boot)
    }

    fn end(hook: &str, exit: i32, boot: &str) -> Record {
        record(EventKind::End, hook, Some(exit), boot)
    }

    fn judge(records: Vec<Record>) -> Verdict {
        check(&BTreeMap::from([("a".to_owned(), records)]), &[])
    }

    #[test]
    fn hook_may_run_again_only_if_a_power_cut_interrupted_it() {
        assert_eq!(judge(vec![begin("install", "1"), begin("install", "2")]).outcome, Outcome::Held);
        assert_eq!(judge(vec![begin("install", "1"), begin("install", "1")]).outcome, Outcome::Violated);
        let ended = vec![begin("install", "1"), end("install", 0, "1"), begin("install", "2")];
        assert!(judge(ended).evidence.contains("after it had succeeded"));
        let failed = vec![begin("install", "1"), end("install", 1, "1"), begin("install", "1")];
        assert!(judge(failed).evidence.contains("after it had failed"));
    }

    #[test]
    fn hook_may_run_again_after_exit_75() {
        let records = vec![begin("drain", "1"), end("drain", 75, "1"), begin("drain", "1"), end("drain", 0, "1")];
        assert_eq!(judge(records).outcome, Outcome::Held);
    }

    #[test]
    fn notification_hook_never_runs_again() {
        assert_eq!(judge(vec![begin("pre-stop", "1"), begin("pre-stop", "2")]).outcome, Outcome::Violated);
    }

    #[test]
    fn another_attempt_may_begin_anew() {
        let mut again = begin("install", "1");
        again.attempt = 2;
        assert_eq!(judge(vec![begin("install", "1"), end("install", 1, "1"), again]).outcome, Outcome::Held);
    }

    #[test]
    fn a_journal_that_lost_what_was_witnessed_is_found() {
        let journals = BTreeMap::from([("a".to_owned(), vec![begin("install", "1")])]);
        let record = [begin("install", "1"), end("install", 0, "1")];
        assert!(check(&journals, &record).evidence.contains("forgot"));
        assert_eq!(check(&BTreeMap::new(), &[]).outcome, Outcome::Unknown);
    }
}
