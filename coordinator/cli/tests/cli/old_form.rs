//! Recorded releases of the old form, whose hooks install their packages.

use std::path::Path;
use std::process::Command;

/// Both are from the pack `generic`, pin the package `web`, and have a `drain_command`. The first is from `rollcall pack`
/// of 0.3.0, and the second from `rollcall pack --old-agents` of 0.7.0.
pub const OLD_FORM: [&str; 2] = ["local/web/1/20260101000000", "local/web/2/20260101000000"];

/// Writes them into a depot.
pub fn unpack_old_form(depot: &Path) {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../../node/release/tests/old-form.tar.gz");
    assert!(Command::new("tar").args(["-xzf", archive]).current_dir(depot).status().unwrap().success());
}
