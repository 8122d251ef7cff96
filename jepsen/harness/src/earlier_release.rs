//! Locates the programs of the previous release, which `ROLLCALL_OLD_PROGRAMS` names.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binaries::Binaries;

const PROGRAMS: [&str; 3] = ["rollcall", "rollcall-coordinator", "rollcall-node"];

/// The programs in the folder `ROLLCALL_OLD_PROGRAMS`.
///
/// # Errors
/// The variable is not set, or as [`in_folder`]. The message says how to get the programs.
pub fn find() -> Result<Binaries> {
    let folder = std::env::var_os("ROLLCALL_OLD_PROGRAMS").context("ROLLCALL_OLD_PROGRAMS is not set");
    folder.and_then(|folder| in_folder(&std::path::absolute(folder)?)).context(
        "this test needs the programs of the previous release; run it with `scripts/test --slow`, or after \
         `export ROLLCALL_OLD_PROGRAMS=$(scripts/old-programs)`",
    )
}

/// The programs in `folder`.
///
/// # Errors
/// A program is missing, or is no older than the one under test.
pub fn in_folder(folder: &Path) -> Result<Binaries> {
    let current = Binaries::find()?.folder;
    for name in PROGRAMS {
        let old = folder.join(name);
        let is_older = version_of(&old)? < version_of(&current.join(name))?;
        ensure!(is_older, "{} is no older than the program under test", old.display());
    }
    Binaries::in_folder(folder)
}

/// The parts of the version, and then the feature level.
fn version_of(program: &Path) -> Result<Vec<u32>> {
    let output = Command::new(program).arg("--version").output();
    let text = String::from_utf8(output.with_context(|| format!("can't run {}", program.display()))?.stdout)?;
    let parts = text.split(|character: char| !character.is_ascii_digit());
    let numbers: Vec<u32> = parts.filter_map(|part| part.parse().ok()).collect();
    ensure!(numbers.len() >= 3, "{} prints no version", program.display());
    Ok(numbers)
}
