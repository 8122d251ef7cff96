//! Verifies the audit chain of records read from disk.

use rollcall_ident::Revision;
use rollcall_rollout::{ChainHead, ChainedRecord};

/// Verifies records in order. INVARIANT I-18: each accepted record matches its hash and links to the previous record.
#[derive(Debug, Default)]
pub(super) struct ChainWalk {
    /// The chain's head before the first accepted record and after the last.
    ends: Option<(ChainHead, ChainHead)>,
}

impl ChainWalk {
    /// Verifies the next record.
    ///
    /// # Errors
    /// The record's revision if its hash or link is wrong. Verification then restarts after it.
    pub(super) fn take(&mut self, record: &ChainedRecord) -> Result<(), Revision> {
        let (anchor, head) = self.ends.unwrap_or((record.previous, record.previous));
        if record.previous == head && record.is_sound() {
            self.ends = Some((anchor, record.head()));
            return Ok(());
        }
        self.ends = Some((record.head(), record.head()));
        Err(record.record.revision)
    }

    /// Returns the start of the verified chain, which must end at `end`, the head in the replicated state.
    ///
    /// # Errors
    /// The revision of the last record, if the chain does not end at `end`.
    pub(super) fn anchor(&self, end: ChainHead) -> Result<ChainHead, Revision> {
        match self.ends {
            None => Ok(end),
            Some((anchor, head)) if head == end => Ok(anchor),
            Some((_, head)) => Err(head.revision),
        }
    }
}
