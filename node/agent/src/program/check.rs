//! `rollcall-node check RELEASE`: runs the nodes' release checks on a laptop or in CI. Without a release, it checks the
//! config and its units.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;

use crate::context::assignments::Assignments;
use crate::context::config::{Config, ServiceConfig};
use crate::host::systemd::{Bus, Companions, UnitState, check_with_companions};
use crate::tools::releases::check_release;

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

/// Prints one line per configured or assigned service, and returns exit code 1 if one of them can't be rolled. Changes nothing.
///
/// # Errors
/// The output can't be written.
pub fn services(config: &Config) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut code = ExitCode::SUCCESS;
    let services = Assignments::load(config).with_own(config);
    for service in &services {
        let checked = match &service.unit {
            Some(unit) => runtime
                .block_on(check_with_companions(&mut Bus::default(), unit))
                .map(|(state, companions)| format!("{state}{}", describe(&companions, &services))),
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

/// Names the units that a step stops and starts too, each with its group if it has one.
fn describe(companions: &Companions, services: &[ServiceConfig]) -> String {
    let with_group = |unit: &UnitState| {
        let is_its = |service: &&ServiceConfig| service.unit.iter().any(|name| unit.is_called(name));
        let group = services.iter().find(is_its).map(|service| format!(" (of {})", service.group));
        format!("{}{}", unit.id, group.unwrap_or_default())
    };
    let names: Vec<String> = companions.running().map(with_group).collect();
    if names.is_empty() { String::new() } else { format!("; a step also stops and starts {}", names.join(", ")) }
}
