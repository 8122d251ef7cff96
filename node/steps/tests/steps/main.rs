//! Tests of the agent's rules. They share one program to save compile and link time.

#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod format;
mod properties;
mod sequence;
mod shutdowns;
mod tables;
mod tasks;
