//! Reads the history from its end. Records can only be read forwards, so this reads one window at a time.

use rollcall_ident::Revision;
use rollcall_rollout::HistoryRecord;

use super::history::{History, HistoryError};
use super::history_index::{BLOCK_REVISIONS, Topic};

/// BOUND: the revisions in a window. Each is twice the one before, until the index passes over some.
const MAX_WINDOW: u64 = 1_024;

/// A search for the newest records on some topics.
pub struct Backwards<'a> {
    history: &'a History,
    topics: &'a [Topic],
    /// The newest revision that has not been read or passed over.
    unread: u64,
    stop: u64,
    window: u64,
}

impl<'a> Backwards<'a> {
    /// Searches from `newest` down to the revision after `stop`.
    pub fn new(history: &'a History, topics: &'a [Topic], newest: u64, stop: u64) -> Self {
        Self { history, topics, unread: newest, stop, window: BLOCK_REVISIONS }
    }

    /// The newest revision that the search has not covered.
    pub fn unread(&self) -> u64 {
        self.unread
    }

    /// The next older records, oldest first. They may include some on other topics. `None` ends the search: it has reached
    /// `stop`, or revisions that the history no longer has.
    ///
    /// # Errors
    /// The history is being rebuilt.
    pub async fn next(&mut self) -> Result<Option<Vec<HistoryRecord>>, HistoryError> {
        if self.unread > self.stop {
            let last = self.history.last_about(self.topics, Revision(self.unread)).await?.0;
            if last < self.unread {
                self.unread = last.max(self.stop);
                self.window = BLOCK_REVISIONS;
            }
        }
        if self.unread <= self.stop {
            return Ok(None);
        }
        let after = self.unread.saturating_sub(self.window).max(self.stop);
        let records = match self.read_after(after).await {
            Err(HistoryError::Compacted { .. }) => return Ok(None),
            records => records?,
        };
        // A recovery skips a trillion revisions.
        self.unread =
            records.iter().find_map(HistoryRecord::recovered_from).map_or(after, |former| former.0.min(after));
        self.window = (self.window * 2).min(MAX_WINDOW);
        Ok(Some(records))
    }

    async fn read_after(&self, after: u64) -> Result<Vec<HistoryRecord>, HistoryError> {
        let mut records = Vec::new();
        let mut next = after + 1;
        while next <= self.unread {
            let limit = usize::try_from(self.unread - next + 1).unwrap_or(usize::MAX);
            let page = self.history.read(Revision(next), limit).await?;
            let read = page.records.into_iter().map(|chained| chained.record);
            records.extend(read.filter(|record| record.revision.0 <= self.unread));
            if page.next > page.applied {
                break;
            }
            next = page.next.0;
        }
        Ok(records)
    }
}
