//! The audit chain. Each history record is hashed with the previous hash, so changing, removing or inserting a record
//! changes every later hash. The head of the chain is part of the replicated state.
//!
//! The hash is BLAKE3 over the previous 32-byte hash and the record's [`canonical_bytes`], so a client can verify it
//! without this crate.
//!
//! # Invariants
//! - INVARIANT I-18: the head covers every record that has events. Entries without events, such as rejections and
//!   retries, are in neither the history nor the chain. A removed record is detected because the next one names its
//!   hash.
//!
//! # Deliberately absent
//! Signatures. Someone who can rewrite the data of all peers can forge a chain. A head saved elsewhere (`rollcall
//! audit` prints it) reveals that.

use bincode::{Decode, Encode, Kind};
use rollcall_ident::{Digest, Revision};

use super::HistoryRecord;
use crate::model::state::State;

/// The head of the chain after a record. The default is the empty chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ChainHead {
    /// The revision of the record, or 0 for the empty chain.
    pub revision: Revision,
    /// The hash over everything up to it.
    pub hash: Digest,
}

impl Default for ChainHead {
    fn default() -> Self {
        Self { revision: Revision(0), hash: Digest([0; 32]) }
    }
}

impl ChainHead {
    /// The head after appending `record`.
    #[must_use]
    pub fn extended_by(self, record: &HistoryRecord) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.hash.0).update(&canonical_bytes(record));
        Self { revision: record.revision, hash: Digest(*hasher.finalize().as_bytes()) }
    }
}

/// The bytes of a record that are hashed: its envelope, which says the version of its format.
#[must_use]
pub fn canonical_bytes(record: &HistoryRecord) -> Vec<u8> {
    bincode::seal(Kind::HISTORY, record)
}

/// A record with its place in the chain, as histories keep it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ChainedRecord {
    /// The head before this record.
    pub previous: ChainHead,
    /// The record.
    pub record: HistoryRecord,
    /// The hash over everything up to it.
    pub hash: Digest,
}

impl ChainedRecord {
    /// Appends `record` to the chain at `previous`.
    #[must_use]
    pub fn new(previous: ChainHead, record: HistoryRecord) -> Self {
        let hash = previous.extended_by(&record).hash;
        Self { previous, record, hash }
    }

    /// The stored head after this record.
    #[must_use]
    pub fn head(&self) -> ChainHead {
        ChainHead { revision: self.record.revision, hash: self.hash }
    }

    /// Whether the stored hash matches the record.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.previous.extended_by(&self.record) == self.head()
    }
}

impl State {
    /// The head of the audit chain.
    #[must_use]
    pub fn audit_head(&self) -> ChainHead {
        self.audit
    }

    /// Appends an entry's record to the chain.
    pub(crate) fn chain(&mut self, record: &HistoryRecord) {
        if !record.events.is_empty() {
            self.audit = self.audit.extended_by(record);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Event;
    use crate::model::log::{Actor, Stamp};

    use super::*;

    fn record(revision: u64, reason: &str) -> HistoryRecord {
        HistoryRecord {
            revision: Revision(revision),
            stamp: Stamp::default(),
            actor: Actor("ann".into()),
            reason: Some(reason.into()),
            events: vec![Event::ChannelCreated { channel: "stable".parse().unwrap() }],
        }
    }

    /// The hash of format 1 must never change, because existing chains continue.
    #[test]
    fn golden_hash_of_version_1() {
        let head = ChainHead::default().extended_by(&record(299, "why"));
        assert_eq!(head.revision, Revision(299));
        assert_eq!(head.hash.to_string(), "13edc123d61056df74b88bb25a37c0f58b809ab7849c9f6ce3ed1bfacc461095");
    }

    #[test]
    fn any_change_alters_the_hash() {
        let first = ChainedRecord::new(ChainHead::default(), record(1, "a"));
        let second = ChainedRecord::new(first.head(), record(2, "b"));
        assert!(first.is_sound() && second.is_sound());
        let changed = ChainedRecord { record: record(2, "c"), ..second.clone() };
        let moved = ChainedRecord { record: record(3, "b"), ..second.clone() };
        let without_the_first = ChainedRecord { previous: ChainHead::default(), ..second };
        for broken in [changed, moved, without_the_first] {
            assert!(!broken.is_sound(), "{broken:?}");
        }
    }
}
