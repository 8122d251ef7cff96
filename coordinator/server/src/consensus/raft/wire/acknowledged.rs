//! Remembers how far each follower has acknowledged this peer's log.
//!
//! The record outlives a connection, because a follower may come back at a new address with an old copy of its data.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rollcall_ident::PeerId;

/// The acknowledgements of the latest term in which this peer has led. Clones share them.
///
/// Those of an earlier term prove nothing, because another leader may have truncated the entries since.
#[derive(Debug, Clone, Default)]
pub struct Acknowledged(Arc<Mutex<InTerm>>);

#[derive(Debug, Default)]
struct InTerm {
    term: u64,
    /// BOUND: the followers of one term.
    highest_index: BTreeMap<PeerId, u64>,
}

impl Acknowledged {
    /// Records that `follower` has synced the log of the leader of `term` up to `index`.
    pub fn record(&self, term: u64, follower: PeerId, index: u64) {
        let mut latest = self.lock();
        if term > latest.term {
            *latest = InTerm { term, highest_index: BTreeMap::new() };
        }
        if term == latest.term {
            let highest = latest.highest_index.entry(follower).or_default();
            *highest = index.max(*highest);
        }
    }

    /// Whether `follower` has acknowledged the entry at `index` in `term`.
    pub fn includes(&self, term: u64, follower: PeerId, index: u64) -> bool {
        let latest = self.lock();
        latest.term == term && latest.highest_index.get(&follower).is_some_and(|highest| index <= *highest)
    }

    fn lock(&self) -> MutexGuard<'_, InTerm> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWER: PeerId = PeerId(3);

    #[test]
    fn acknowledgement_covers_the_earlier_entries_of_one_follower() {
        let acknowledged = Acknowledged::default();
        acknowledged.record(2, FOLLOWER, 40);
        acknowledged.record(2, FOLLOWER, 30);
        assert_eq!([39, 40, 41].map(|index| acknowledged.includes(2, FOLLOWER, index)), [true, true, false]);
        assert!(!acknowledged.includes(2, PeerId(5), 0));
    }

    #[test]
    fn acknowledgement_of_an_earlier_term_does_not_count() {
        let acknowledged = Acknowledged::default();
        acknowledged.record(2, FOLLOWER, 40);
        assert!(!acknowledged.includes(4, FOLLOWER, 40));
        acknowledged.record(4, FOLLOWER, 35);
        // A stream of the earlier term may still deliver a reply.
        acknowledged.record(2, FOLLOWER, 41);
        assert_eq!([35, 36].map(|index| acknowledged.includes(4, FOLLOWER, index)), [true, false]);
    }
}
