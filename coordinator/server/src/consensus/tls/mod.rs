//! This peer's keys and certificates, and what it knows about each connection.
//!
//! # Invariants
//! - A peer signs its own certificate from its own disk. It needs neither a majority nor a correct clock.
//! - What a peer trusts never goes back in time, even while it replays its log: see [`Roster`](crate::consensus::storage::Roster).
//! - A simulated peer has no keys and uses no TLS.
//!
//! # Deliberately absent
//! The roles of nodes and people, and the calls that move the CA key.

mod admission;
mod connection;
mod handle;
mod http_certificate;
mod leader_clock;
mod own_certificate;
mod sealing_key;
mod stream;

pub use admission::{NotAdmitted, Route, Sender};
pub use connection::{ConnectionInfo, Presented, Transport};
pub use handle::{Adopt, Security, SecurityConfig};
pub use rollcall_tls::KeyId;
pub use sealing_key::SealingKey;
pub use stream::Connection;
