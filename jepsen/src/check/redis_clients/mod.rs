//! What the clients of a Redis Cluster may rely on: no replicated write is lost, no key is hidden, and no shard stays
//! without a primary. The check knows no budget, role or health of Rollcall, and no rule of the pack.

mod excuses;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::check::{Outcome, Verdict, lost_writes};
use crate::history::Record;
use crate::redis::evidence::Evidence;
use crate::redis::ledger::{Miss, Write};
use crate::redis::sampler::Member;
use excuses::Excuse;

/// BOUND: a shard's time without a primary. It allows for a reboot, and for an election that is lost once.
pub const LONGEST_WITHOUT_PRIMARY: Duration = Duration::from_secs(20);

/// Judges a run. From the witness's `records` it takes only that a `drain` has failed.
pub fn check(evidence: &Evidence, records: &[Record]) -> Vec<Verdict> {
    let excuses = excuses::find(evidence, records);
    let (lost, hidden) = split_misses(evidence);
    vec![check_lost(evidence, &lost, &excuses), check_hidden(evidence, &hidden, &excuses), check_primaries(evidence)]
}

/// Returns the misses after which a key never returned, and the others.
fn split_misses(evidence: &Evidence) -> (Vec<&Miss>, Vec<&Miss>) {
    let mut gone = BTreeSet::new();
    let is_last = |miss: &&Miss| evidence.read_back.get(&miss.key) == Some(&None) && gone.insert(miss.key.clone());
    evidence.misses.iter().rev().partition(is_last)
}

fn check_lost(evidence: &Evidence, lost: &[&Miss], excuses: &[Excuse]) -> Verdict {
    let judged = Judged::of(lost, excuses);
    // That check finds what the reads have missed: wrong values, unread keys, and too few writes.
    let lost_keys: BTreeSet<&str> = lost.iter().map(|miss| miss.key.as_str()).collect();
    let others: Vec<Write> =
        evidence.writes.iter().filter(|it| !lost_keys.contains(it.key.as_str())).cloned().collect();
    let mut verdict = lost_writes::check(&others, &evidence.read_back, &judged.violations);
    if verdict.outcome == Outcome::Held {
        verdict.evidence += &judged.describe_excused();
    }
    verdict
}

fn check_hidden(evidence: &Evidence, hidden: &[&Miss], excuses: &[Excuse]) -> Verdict {
    const PROMISE: &str = "no key was hidden";
    if evidence.read_back.is_empty() {
        return Verdict::unknown(PROMISE, "no key was read");
    }
    let judged = Judged::of(hidden, excuses);
    let moved_count: usize = evidence.moves.iter().map(|it| it.slots.len()).sum();
    let summary = format!("in {moved_count} attempts to move a slot{}", judged.describe_excused());
    Verdict::from_violations(PROMISE, summary, &judged.violations)
}

/// Misses, sorted into those with and without an excuse.
#[derive(Default)]
struct Judged {
    violations: Vec<String>,
    excused_counts: BTreeMap<&'static str, usize>,
}

impl Judged {
    fn of(newest_first: &[&Miss], excuses: &[Excuse]) -> Self {
        let mut judged = Self::default();
        for miss in newest_first.iter().rev() {
            match excuses.iter().find(|excuse| excuse.covers(miss)) {
                Some(excuse) => *judged.excused_counts.entry(excuse.name).or_default() += 1,
                None => judged.violations.push(miss.to_string()),
            }
        }
        judged
    }

    fn describe_excused(&self) -> String {
        self.excused_counts.iter().map(|(name, count)| format!("; {count} excused by {name}")).collect()
    }
}

fn check_primaries(evidence: &Evidence) -> Verdict {
    const PROMISE: &str = "no shard stayed without a primary";
    if evidence.until.saturating_sub(evidence.from) <= LONGEST_WITHOUT_PRIMARY {
        return Verdict::unknown(PROMISE, "the clients did not write for long enough");
    }
    let mut violations = Vec::new();
    let mut longest = Duration::ZERO;
    for shard in &evidence.shards {
        for (from, until) in gaps(evidence, shard) {
            let gap = (until - from).saturating_sub(excuses::time_without_a_copy(evidence, shard, from..until));
            longest = longest.max(gap);
            if gap > LONGEST_WITHOUT_PRIMARY {
                let names: Vec<&str> = shard.iter().map(|member| member.name.as_str()).collect();
                violations.push(format!("{} accepted no write from {from:.1?} to {until:.1?}", names.join(" and ")));
            }
        }
    }
    Verdict::from_violations(PROMISE, format!("at most {longest:.1?} without an accepted write"), &violations)
}

/// The times between the writes that a shard accepted, with the start and the end of the load.
fn gaps(evidence: &Evidence, shard: &[Member]) -> Vec<(Duration, Duration)> {
    let is_accepted = |write: &&Write| shard.iter().any(|member| write.accepted_by == Some(member.address));
    let mut times: Vec<Duration> = evidence.writes.iter().filter(is_accepted).map(|write| write.ended_at).collect();
    times.extend([evidence.from, evidence.until]);
    times.sort_unstable();
    times.windows(2).map(|pair| (pair[0], pair[1])).collect()
}
