//! Connects to the peers with the node's credentials. The session and the downloads both use it.

mod credential_store;
mod dialer;
mod join_source;

pub use credential_store::{CredentialStore, Joined};
pub(crate) use dialer::{DialError, PeerDialer, dial, endpoint_at};
pub use join_source::{JOIN_VARIABLE, JoinSource};
