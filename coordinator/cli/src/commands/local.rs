//! Runs `rollcall-coordinator` for commands that work on a peer's local files. It is looked up next to this program,
//! then in the PATH.

use std::ffi::OsStr;

use serde::de::DeserializeOwned;
use tokio::process::Command;

use crate::dev::find_program;
use crate::failure::Failure;

/// The program that knows the formats.
const PROGRAM: &str = "rollcall-coordinator";

/// Runs the coordinator program and parses its JSON output.
pub async fn ask<T: DeserializeOwned>(arguments: &[&OsStr]) -> Result<T, Failure> {
    let program = find_program(PROGRAM)?;
    // The CLI's variables would mean something else to the coordinator.
    let output = Command::new(&program).env_clear().args(arguments).output().await;
    let output = output.map_err(|error| Failure::Failed(format!("{}: {error}", program.display())))?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let text = text.trim();
        return Err(Failure::Failed(text.strip_prefix("rollcall-coordinator: ").unwrap_or(text).to_owned()));
    }
    serde_json::from_slice(&output.stdout).map_err(|error| {
        Failure::Failed(format!("{} has another version than this command: {error}", program.display()))
    })
}
