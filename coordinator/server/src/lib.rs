//! The coordinator peer: storage, consensus, sessions, services.
//!
//! [`app`] assembles the parts. `services`, `sessions` and `leader` write to the log through [`raft`], and derive
//! responses, orders and plans from the applied state.

mod access;
pub mod advertise;
mod alerts;
mod announce;
pub mod app;
mod authority;
pub mod config;
mod convert;
mod doctor;
pub mod environment;
pub mod folder_owner;
mod http;
pub mod inspect;
mod leader;
mod listener;
pub mod logging;
mod metrics;
mod notify;
pub mod open_files;
mod outbound;
pub mod raft;
pub mod refound;
pub mod security;
mod services;
mod sessions;
pub mod setup;
pub mod shared;
pub mod storage;
mod store;
mod subcommands;
mod task;
mod view;

/// The parsers of session messages, for fuzzing.
#[doc(hidden)]
pub use convert::{greeting, node_report};
