//! The agent's session with a peer: orders come in, and reports go out through the [`Outbox`].

mod client;
mod credential_store;
mod dialer;
mod endpoints;
mod file_watch;
mod log_readers;
mod outbox;
mod reconnect;
mod release_list;
mod security;

pub use client::Router;
pub use credential_store::{CredentialStore, Joined};
pub(crate) use dialer::PeerDialer;
pub use outbox::Outbox;
pub use reconnect::run_session;
pub use security::{JoinSource, Security};
