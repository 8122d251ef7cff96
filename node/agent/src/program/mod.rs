//! The top floor: the commands of `rollcall-node`, and the agent's connections to peers and browsers.

pub mod app;
pub mod check;
pub mod cli;
pub(crate) mod http;
pub mod init;
mod installations;
pub mod inventory;
pub mod join;
mod other_updaters;
pub(crate) mod pending;
pub mod retire;
pub mod session;
mod shortcomings;
pub mod survey;
