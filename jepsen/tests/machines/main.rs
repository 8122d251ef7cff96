//! Tests on Debian machines with systemd. `suite` has the tests, which run the scripts of this folder and some pages of the manual.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

// The slow tests of all suites share one table, so the names of these begin with `machines::`.
#[path = "suite/mod.rs"]
mod machines;

#[path = "../manual"]
#[allow(dead_code, reason = "the suite `manual` uses the rest")]
mod manual {
    pub mod machine_pages;
    pub mod output;
    pub mod page;
    pub mod query;
    pub mod tree;
}

use manual::{machine_pages, output, page, query, tree};
