//! The coordinator peer: storage, consensus, sessions, services.
//!
//! `ARCHITECTURE.md` describes the floors. [`app`] assembles the parts. The names here are for other crates.

mod api;
mod consensus;
mod duties;
mod host;
mod messages;
mod program;

pub use consensus::{raft, storage};
pub use host::{environment, folder_owner, open_files, shared};
/// The parsers of session messages, for fuzzing.
#[doc(hidden)]
pub use messages::convert::{greeting, node_report};
#[doc(hidden)]
pub use program::bare::init_bare_cluster;
pub use program::{advertise, app, config, inspect, logging, refound, setup};

/// This peer's keys and certificates.
pub mod security {
    pub use crate::consensus::storage::{KeyError, KeyFolder, KeyUse, Roster, TLS_DIR};
    pub use crate::consensus::tls::*;
}
