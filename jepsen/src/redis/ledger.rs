//! Records each Redis write and its outcome.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The outcome of a write, as its client sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// The primary has it and at least one replica confirmed it.
    Acknowledged,
    /// The write may or may not have taken effect.
    Unknown,
}

/// One write. Each has its own key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// Its key.
    pub key: String,
    /// What was written.
    pub value: String,
    /// The outcome.
    pub fate: Fate,
    /// The shard whose slots the key lies in.
    pub shard: usize,
    /// When the client had its answer, or gave up.
    pub ended_at: Duration,
    /// The primary that accepted it, whether or not a replica confirmed it.
    pub accepted_by: Option<SocketAddr>,
}

/// The first wrong answer for an acknowledged write since a client has last seen it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Miss {
    /// The write's key.
    pub key: String,
    /// The wrong answer.
    pub found: Option<String>,
    /// When the write was acknowledged, or the last correct read began.
    pub seen_at: Duration,
    /// When the wrong answer had arrived.
    pub missed_at: Duration,
}

impl std::fmt::Display for Miss {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { key, found, seen_at, missed_at } = self;
        write!(formatter, "{key} was {found:?} at {missed_at:.2?}, and was last seen at {seen_at:.2?}")
    }
}

/// All writes of a run, shared by the writers.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    entries: Arc<Mutex<Entries>>,
}

#[derive(Debug, Default)]
struct Entries {
    writes: Vec<Write>,
    /// By the key of each acknowledged write.
    sightings: BTreeMap<String, Sighting>,
    misses: Vec<Miss>,
    reads: u64,
}

#[derive(Debug)]
struct Sighting {
    value: String,
    seen_at: Duration,
    is_missing: bool,
}

impl Ledger {
    /// Records a finished write.
    pub fn wrote(&self, write: Write) {
        self.with(|entries| {
            if write.fate == Fate::Acknowledged {
                let sighting = Sighting { value: write.value.clone(), seen_at: write.ended_at, is_missing: false };
                entries.sightings.insert(write.key.clone(), sighting);
            }
            entries.writes.push(write);
        });
    }

    /// Records the answer to a read that began after the write was acknowledged. Ignores other keys.
    pub fn read(&self, key: &str, found: Option<String>, during: Range<Duration>) {
        self.with(|entries| {
            let Some(sighting) = entries.sightings.get_mut(key) else { return };
            entries.reads += 1;
            let is_missing = found.as_ref() != Some(&sighting.value);
            if !is_missing {
                sighting.seen_at = sighting.seen_at.max(during.start);
            } else if !sighting.is_missing {
                let miss = Miss { key: key.to_owned(), found, seen_at: sighting.seen_at, missed_at: during.end };
                entries.misses.push(miss);
            }
            sighting.is_missing = is_missing;
        });
    }

    /// The number of acknowledged writes.
    pub fn acknowledged_count(&self) -> usize {
        self.with(|entries| entries.sightings.len())
    }

    /// The number of reads during the run.
    pub fn read_count(&self) -> u64 {
        self.with(|entries| entries.reads)
    }

    /// All writes so far, in the order of their ends.
    pub fn writes(&self) -> Vec<Write> {
        self.with(|entries| entries.writes.clone())
    }

    /// The wrong results of reads during the run.
    pub fn misses(&self) -> Vec<Miss> {
        self.with(|entries| entries.misses.clone())
    }

    /// The same as text.
    pub fn missed(&self) -> Vec<String> {
        self.misses().iter().map(Miss::to_string).collect()
    }

    /// The acknowledged writes so far.
    pub fn acknowledged(&self) -> Vec<Write> {
        self.with(|entries| entries.writes.iter().filter(|write| write.fate == Fate::Acknowledged).cloned().collect())
    }

    fn with<T>(&self, action: impl FnOnce(&mut Entries) -> T) -> T {
        action(&mut self.entries.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The longest time between two acknowledged writes, from `from` to `to`; of one shard, or of all together.
pub fn longest_gap(writes: &[Write], from: Duration, to: Duration, shard: Option<usize>) -> Duration {
    let mut acknowledged: Vec<Duration> = writes
        .iter()
        .filter(|write| write.fate == Fate::Acknowledged && shard.is_none_or(|shard| write.shard == shard))
        .map(|write| write.ended_at)
        .filter(|at| (from..=to).contains(at))
        .collect();
    acknowledged.sort_unstable();
    let edges = std::iter::once(from).chain(acknowledged).chain(std::iter::once(to));
    let (mut longest, mut before) = (Duration::ZERO, from);
    for at in edges {
        longest = longest.max(at.saturating_sub(before));
        before = at;
    }
    longest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(ms: u64, fate: Fate, shard: usize) -> Write {
        let ended_at = Duration::from_millis(ms);
        Write { key: "k".to_owned(), value: "v".to_owned(), fate, shard, ended_at, accepted_by: None }
    }

    #[test]
    fn each_disappearance_of_a_key_is_one_miss() {
        let at = Duration::from_millis;
        let ledger = Ledger::default();
        ledger.wrote(write(10, Fate::Acknowledged, 0));
        for (ms, found) in [(20, None), (30, None), (40, Some("v")), (50, Some("w"))] {
            ledger.read("k", found.map(str::to_owned), at(ms)..at(ms + 1));
        }
        let spans: Vec<_> = ledger.misses().iter().map(|miss| (miss.seen_at, miss.missed_at)).collect();
        assert_eq!(spans, [(at(10), at(21)), (at(40), at(51))]);
    }

    #[test]
    fn gap_includes_both_ends_and_ignores_unacknowledged_writes() {
        let at = Duration::from_millis;
        let writes = [
            write(100, Fate::Acknowledged, 0),
            write(200, Fate::Unknown, 0),
            write(250, Fate::Acknowledged, 1),
            write(400, Fate::Acknowledged, 0),
        ];
        assert_eq!(longest_gap(&writes, at(0), at(500), None), at(150));
        assert_eq!(longest_gap(&writes, at(0), at(500), Some(0)), at(300));
        assert_eq!(longest_gap(&writes, at(0), at(900), Some(0)), at(500));
        assert_eq!(longest_gap(&[], at(0), at(900), None), at(900));
    }
}
