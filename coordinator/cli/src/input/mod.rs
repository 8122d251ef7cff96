//! What the user gives: options, the config file and logins. Also the failures and their exit codes.

pub mod args;
pub mod config;
pub mod contexts;
pub mod failure;
pub mod logging;
pub mod maintenance;
pub mod transport;
pub mod when;
pub mod write;
