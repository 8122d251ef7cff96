//! `rollcall-node check RELEASE`: runs the nodes' release checks on a laptop or in CI. Without a release, it checks the
//! config and its units.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;

use crate::config::Config;
use crate::package::check_release;
use crate::systemd::{Bus, check_unit};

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

/// Prints one line per configured service, and returns exit code 1 if one of them can't be rolled. Changes nothing.
///
/// # Errors
/// The output can't be written.
pub fn services(config: &Config) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut code = ExitCode::SUCCESS;
    for service in &config.services {
        let checked = match &service.unit {
            Some(unit) => runtime.block_on(check_unit(&mut Bus::default(), unit)).map(|state| state.to_string()),
            None => service
                .driver
                .check_built()
                .map(|()| "supervised by the agent".to_owned())
                .map_err(|error| error.to_string()),
        };
        if checked.is_err() {
            code = ExitCode::FAILURE;
        }
        let (Ok(line) | Err(line)) = checked;
        writeln!(std::io::stdout(), "{}: {line}", service.group)?;
    }
    Ok(code)
}
