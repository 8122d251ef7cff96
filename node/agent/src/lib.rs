//! The agent: installs releases, runs hooks and the service, keeps the step journal.
//!
//! [`app::run`] is the entry point. The other modules are public so that programs can embed parts of the agent.
//!
//! # Invariants
//! - The agent stores an intent before it acts, and an outcome before it reports it.
//! - The agent checks a process's pid and start time before it sends a signal.
//! - A step never polls: exits arrive by pidfd, and peers push orders.

pub mod app;
pub mod assignments;
pub mod check;
pub mod cli;
pub mod config;
pub mod contain;
pub mod disk;
pub mod driver;
pub mod hooks;
mod http;
pub mod init;
pub mod inventory;
pub mod join;
mod leftover;
pub mod lock;
pub mod logs;
pub mod metrics;
pub mod package;
mod pending;
pub mod process;
pub mod retire;
pub mod service;
pub mod session;
mod step;
pub mod systemd;
pub mod task;
pub mod transaction;
