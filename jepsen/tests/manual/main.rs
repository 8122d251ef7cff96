//! Tests the manual: runs its commands against the real programs, and compares its tables with the code.
//!
//! `docs/internals/testing.md` describes the markup. The ignored tests need root, and the tools that
//! `scripts/test --system` installs.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod commands;
mod credentials;
mod links;
mod machine_pages;
mod output;
mod page;
mod query;
mod reference;
mod runner;
mod shell;
mod tree;
