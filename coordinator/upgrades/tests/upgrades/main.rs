//! The decisions of `adopt` and `upgrade`, from inventories and histories that the tests write.

#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod adoption;
mod choice;
mod decision;
mod discovery;
mod history;
mod hops;
mod options;
mod patch;
mod properties;
mod support;
