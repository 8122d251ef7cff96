//! Tests of the state machine, each file about one thing that holds of it. They are one program: what all of them are made of is
//! compiled and linked once.
#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod expectation;
mod history;
mod script;
#[path = "../support/mod.rs"]
mod support;

mod access;
mod advice;
mod cloned_hosts;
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
mod masking;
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

/// The number of cases of a property test. `scripts/test` can ask for a sample, which is the first quarter.
fn sampled(cases: u32) -> u32 {
    if is_sample() { cases / 4 } else { cases }
}

fn is_sample() -> bool {
    std::env::var_os("ROLLCALL_SAMPLE").is_some_and(|value| value == "1")
}
