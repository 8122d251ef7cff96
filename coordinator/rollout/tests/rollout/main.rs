//! Tests of the state machine, each file about one thing that holds of it. They are one program: what all of them are made of is
//! compiled and linked once.
#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod history;
mod script;
#[path = "../support/mod.rs"]
mod support;

mod access;
mod advice;
mod doctor;
mod downgrades;
mod expected_revision;
mod format;
mod format_levels;
mod golden;
mod identity;
mod level_change;
mod machine;
mod maintenance;
mod natural_order;
mod orders;
mod ordinary;
mod outlook;
mod properties;
mod quorum;
mod reasons;
mod requests;
mod tables;
mod verbs;
