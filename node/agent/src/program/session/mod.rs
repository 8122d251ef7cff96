//! The agent's session with a peer: orders come in, and reports go out through the outbox.

mod client;
mod end;
mod endpoints;
mod file_watch;
mod log_readers;
mod reconnect;
mod release_list;
mod security;

pub use client::Router;
pub use reconnect::run_session;
pub use security::Security;
