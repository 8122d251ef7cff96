//! Checks that every acknowledged write stays in the history at its revision, and that all peers have the same history.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_rollout::ChainedRecord;

use super::Violation;

/// The operator's writes, and the records in the peers' histories.
#[derive(Default)]
pub struct Writes {
    /// The actors of all requested writes. Each write has its own actor name, or with a proved actor its own reason.
    asked: BTreeSet<String>,
    /// The actor of each acknowledged write, by revision.
    acknowledged: BTreeMap<u64, String>,
    /// Each record's actor, chain hash and first peer, by revision.
    records: BTreeMap<u64, (String, String, String)>,
}

impl Writes {
    /// Checks a record from a peer's history.
    pub fn recorded(&mut self, peer: &str, record: &ChainedRecord) -> Option<Violation> {
        let revision = record.record.revision.0;
        let name = record.record.reason.as_ref().filter(|_| record.record.proof().is_some());
        let observed = (name.unwrap_or(&record.record.actor.0).clone(), record.hash.to_string(), peer.to_owned());
        if observed.0.starts_with("op-") && !self.asked.contains(&observed.0) {
            let what = format_args!("revision {revision} on {peer} is of {}, who never asked", observed.0);
            return Some(Violation::new("L3", what));
        }
        let known = self.records.entry(revision).or_insert_with(|| observed.clone());
        (known.1 != observed.1).then(|| {
            Violation::new("L6", format_args!("the record of revision {revision} on {peer} isn't that of {}", known.2))
        })
    }

    /// Records that `actor` requests a write.
    pub fn asked(&mut self, actor: &str) {
        self.asked.insert(actor.to_owned());
    }

    /// A write was acknowledged at this revision.
    pub fn acknowledged(&mut self, revision: u64, actor: String) {
        self.acknowledged.insert(revision, actor);
    }

    /// The highest revision at which a write was acknowledged: no read that begins now may be older.
    #[must_use]
    pub fn floor(&self) -> u64 {
        self.acknowledged.keys().next_back().copied().unwrap_or_default()
    }

    /// How many writes were acknowledged.
    #[must_use]
    pub fn count(&self) -> usize {
        self.acknowledged.len()
    }

    /// The acknowledged writes missing from the history. Call it once all peers have caught up.
    pub fn broken(&self) -> Vec<Violation> {
        let is_kept =
            |revision: &u64, actor: &String| self.records.get(revision).is_some_and(|found| found.0 == *actor);
        let lost = self.acknowledged.iter().filter(|(revision, actor)| !is_kept(revision, actor));
        lost.map(|(revision, actor)| {
            let found = self.records.get(revision).map_or("nothing", |found| &found.0);
            Violation::new(
                "L2",
                format_args!("the write of {actor} was acknowledged at {revision}; the history has {found}"),
            )
        })
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{ClusterTime, Revision, WallTime};
    use rollcall_rollout::{Actor, ChainHead, HistoryRecord, Stamp};

    use super::*;

    fn record(revision: u64, actor: &str) -> ChainedRecord {
        let stamp = Stamp { cluster_time: ClusterTime(0), wall_time: WallTime(0) };
        let (actor, events) = (Actor(actor.to_owned()), Vec::new());
        let record = HistoryRecord { revision: Revision(revision), stamp, actor, reason: None, events };
        ChainedRecord::new(ChainHead::default(), record)
    }

    fn rules(found: impl IntoIterator<Item = Violation>) -> Vec<String> {
        found.into_iter().map(|violation| violation.rule).collect()
    }

    #[test]
    fn acknowledged_write_must_be_in_the_history() {
        let mut writes = Writes::default();
        writes.asked("op-1");
        writes.acknowledged(7, "op-1".to_owned());
        assert_eq!(writes.floor(), 7);
        assert_eq!(rules(writes.broken()), ["L2"]);
        assert_eq!(writes.recorded("p1", &record(7, "op-1")), None);
        assert_eq!(writes.broken(), []);
    }

    #[test]
    fn unrequested_or_divergent_records_are_violations() {
        let mut writes = Writes::default();
        assert_eq!(rules(writes.recorded("p1", &record(7, "op-9"))), ["L3"]);
        assert_eq!(writes.recorded("p1", &record(8, "rollcall")), None);
        assert_eq!(writes.recorded("p2", &record(8, "rollcall")), None);
        writes.asked("op-1");
        assert_eq!(rules(writes.recorded("p2", &record(8, "op-1"))), ["L6"]);
    }
}
