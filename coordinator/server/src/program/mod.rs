//! The commands of `rollcall-coordinator`, their settings, and the assembly of a peer.

pub mod advertise;
pub mod app;
pub mod bare;
pub mod config;
pub mod inspect;
pub mod logging;
pub mod refound;
pub mod setup;
pub mod subcommands;
