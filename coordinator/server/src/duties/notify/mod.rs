//! Sends notifications. `apply` decides what is queued for whom, and [`crate::duties::outbound`] does the HTTP and the SMTP.
//!
//! # Invariants
//! - A receiver's URL, signing key and header value appear in no event, log line, error or answer.
//! - Each receiver has a task of its own, and no other task waits for it.

mod fit;
mod mailing;
mod payload;
mod pings;
mod reaction;
mod secrets;
mod sender;

pub use payload::Payload;
pub use pings::send_pings;
pub use secrets::{GivenSecrets, Secrets};
pub use sender::{send_all, send_test};
