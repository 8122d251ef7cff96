//! The operator's command: `rollcall`.
//!
//! It parses arguments, calls a peer over gRPC, converts responses to views and prints them as tables, JSON or YAML. It stores
//! only logins. The cluster decides what is allowed. `ARCHITECTURE.md` describes the floors.

mod commands;
mod display;
mod flows;
mod input;
mod program;
mod remote;

#[doc(hidden)]
pub use display::group_file::parse as parse_group_file;
pub use program::dispatch::run;
