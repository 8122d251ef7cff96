//! `rollcall-node check RELEASE`: runs the nodes' release checks on a laptop or in CI.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;

use crate::package::check_release;

/// Prints one line per finding and returns exit code 1, or prints the ident and digest of a valid release. Findings
/// that depend on the machine go to stderr as notes.
///
/// # Errors
/// The release can't be read.
pub fn run(release: &Path) -> Result<ExitCode> {
    let checked = check_release(release)?;
    for note in &checked.notes {
        eprintln!("note: {note}");
    }
    let mut out = std::io::stdout().lock();
    for problem in &checked.problems {
        writeln!(out, "{problem}")?;
    }
    match checked.ident {
        Some(ident) if checked.problems.is_empty() => {
            writeln!(out, "{ident} {}", checked.digest)?;
            Ok(ExitCode::SUCCESS)
        }
        _ => Ok(ExitCode::FAILURE),
    }
}
