//! Streams past events from a revision, then new events as they happen.
//!
//! # Invariants
//! - No event is lost, repeated or reordered. Each page starts after the last revision sent, and all events of a
//!   revision go into one message.

use futures::Stream;
use rollcall_ident::Revision;
use rollcall_proto::v1;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::event::read;
use super::event_filter::EventFilter;
use crate::consensus::storage::History;
use crate::messages::convert;

/// A watch without matching events reports progress after this many revisions, so its cursor is not compacted.
const PROGRESS_EVERY: u64 = 1_000;

/// Streams events from `from` until `stopping` is cancelled.
pub fn watch(
    history: History,
    stopping: CancellationToken,
    from: Revision,
    filter: EventFilter,
) -> impl Stream<Item = Result<v1::WatchEventsResponse, Status>> + Send {
    async_stream::try_stream! {
        let mut bounds = history.subscribe();
        let mut next = from;
        let mut last_sent = None;
        loop {
            bounds.mark_unchanged();
            let page = read(&history, &filter, next).await?;
            for record in page.records.iter().map(|chained| &chained.record) {
                let events = filter.events(record);
                if !events.is_empty() {
                    last_sent = Some(record.revision.0);
                    yield v1::WatchEventsResponse { revision: record.revision.0, events };
                }
            }
            next = page.next;
            if page.next <= page.applied {
                continue;
            }
            let seen = next.0.saturating_sub(1);
            if last_sent.is_none_or(|last_sent| seen >= last_sent + PROGRESS_EVERY) {
                last_sent = Some(seen);
                yield v1::WatchEventsResponse { revision: seen, events: Vec::new() };
            }
            let more = tokio::select! {
                more = bounds.wait_for(|bounds| bounds.applied >= next) => more.is_ok(),
                () = stopping.cancelled() => false,
            };
            if !more {
                Err(convert::retry_later("stopping", "the peer is stopping; resume at another"))?;
            }
        }
    }
}
