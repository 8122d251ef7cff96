//! The agent: installs releases, runs hooks and the service, keeps the step journal.
//!
//! [`program::app::run`] is the entry point. The other modules are public so that programs can embed parts of the agent.
//!
//! The floors are [`host`], [`tools`], [`context`], [`service`], [`duties`] and [`program`]. Each imports only those before it.
//!
//! # Invariants
//! - The agent stores an intent before it acts, and an outcome before it reports it.
//! - The agent checks a process's pid and start time before it sends a signal.
//! - A step never polls: exits arrive by pidfd, and peers push orders.

pub mod context;
pub mod duties;
pub mod host;
pub mod program;
pub mod service;
pub mod tools;
