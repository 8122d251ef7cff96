//! What an entry leaves in the history: its events, and their place in the hash chain.

mod audit;
mod event;

pub use audit::{ChainHead, ChainedRecord, canonical_bytes};
pub use event::{Event, EventCause, HistoryRecord};
