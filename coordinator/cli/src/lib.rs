//! The operator's command: `rollcall`.
//!
//! It parses arguments (`args`), calls a peer over gRPC (`client`), converts responses to views (`view`) and
//! prints them as tables, JSON or YAML (`output`). It stores only logins. The cluster decides what is allowed.

mod app;
mod args;
mod client;
mod commands;
mod config;
mod contexts;
mod dev;
mod failure;
mod group_file;
mod guided;
mod help;
mod live;
mod logging;
mod maintenance;
mod output;
mod release_arg;
mod store;
mod table;
mod view;
mod when;

pub use app::run;
#[doc(hidden)]
pub use group_file::parse as parse_group_file;
