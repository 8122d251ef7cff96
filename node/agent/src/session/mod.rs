//! The agent's session with a peer: orders come in, and reports go out through the [`Outbox`].

mod client;
mod endpoints;
mod outbox;
mod release_list;

pub use client::{Router, run_session};
pub use outbox::Outbox;
