//! Fetches, validates and stores releases. `rollcall-release` checks and unpacks them.
//!
//! A release appears under its name only after it is fully checked and synced, so every stored release is complete.
//! Nothing here affects a running service.

mod access;
mod acl;
mod added_files;
mod error;
mod https;
mod listing;
mod private_files;
mod record;
mod release;
mod removal;
mod source;
mod store;
mod user;

pub use acl::Reader;
pub use error::FetchError;
pub use https::{
    DepotAddress, DownloadProblem, DownloadProgress, DownloadSettings, Downloader, Staged, hide_credentials,
};
pub use private_files::share_private_files;
pub use release::{HookConfig, Release};
pub use removal::TakenOut;
#[doc(hidden)]
pub use rollcall_release::for_fuzzing;
pub use rollcall_release::{
    CheckedRelease, Finding, Findings, Found, HookSettings, Manifest, Problem, SourceDigests, StopSignal,
    check_release, digest_of_tree, hook_command, obstacle_to_start,
};
pub use source::Source;
pub use store::PackageStore;
pub(crate) use user::allow_traversal;
