//! Restarts a machine's program when it exits, like an init system, and logs each exit. A file named `hold` suspends
//! the restarts.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;

/// The delay before a restart, and the poll interval for the `hold` file.
const RESTARTS_AFTER: Duration = Duration::from_millis(100);

/// While this file exists in the keeper's folder, the program is not started.
pub const HOLD: &str = "hold";

/// A file with one line for each exit of the program.
pub const ENDS: &str = "ends";

/// Arguments of the keeper.
#[derive(Debug, Args)]
pub struct Keeper {
    /// The folder for the files `hold` and `ends`
    #[arg(long)]
    folder: PathBuf,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    command: Vec<String>,
}

/// Keeps the program running until the machine stops.
pub fn keep(keeper: &Keeper) -> Result<()> {
    let (program, arguments) = keeper.command.split_first().context("no program")?;
    loop {
        while keeper.folder.join(HOLD).exists() {
            std::thread::sleep(RESTARTS_AFTER);
        }
        let mut child = Command::new(program)
            .args(arguments)
            .process_group(0)
            .spawn()
            .with_context(|| format!("can't start {program}"))?;
        let status = child.wait()?;
        write_end(&keeper.folder, &status.to_string())?;
        std::thread::sleep(RESTARTS_AFTER);
    }
}

fn write_end(folder: &Path, how: &str) -> Result<()> {
    let mut ends = OpenOptions::new().create(true).append(true).open(folder.join(ENDS))?;
    Ok(writeln!(ends, "{how}")?)
}
