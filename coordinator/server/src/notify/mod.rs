//! Sends notifications. `apply` decides what is queued for whom; this module keeps the secrets and does the HTTP.
//!
//! # Invariants
//! - A receiver's URL and signing key appear in no event, log line, error or answer.
//! - Each receiver has a task of its own, and no other task waits for it.

mod destination;
mod keys;
mod payload;
mod post;
mod sender;

pub use destination::Destination;
pub use keys::{keep_keys, key_for};
pub use payload::Payload;
pub use sender::{deliver, send_all};
