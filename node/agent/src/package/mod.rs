//! Releases: where they come from, what must be true of them, and where they lie.
//!
//! A release becomes visible under its name only after all of it was checked and synced, so whatever stands there is
//! whole. Nothing here disturbs a running service.

mod archive;
mod bring_error;
mod check;
mod contents;
mod digest;
mod elf;
mod environment;
mod error;
mod finding;
mod hook_file;
mod inspect;
mod listing;
mod manifest;
mod release;
mod source;
mod sparse;
mod store;
mod template;
mod tree;
mod unpack;
mod user;

use bring_error::BringError;
pub use check::{CheckedRelease, check_release};
pub use digest::{digest_of_file, digest_of_tree};
pub use environment::check_environment;
pub use error::FetchError;
pub use finding::{Finding, Findings, Problem};
pub use hook_file::hook_command;
pub use manifest::{HookSettings, Manifest, StopSignal};
pub use release::{HookConfig, Release};
pub use source::{Found, Source};
pub use store::{PackageStore, TakenOut};
