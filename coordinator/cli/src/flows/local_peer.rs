//! Runs `rollcall-coordinator` for commands that work on a peer's local files. It is looked up next to this program,
//! then in the PATH.

use std::ffi::OsStr;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use serde::de::DeserializeOwned;
use tokio::process::Command;

use crate::flows::binaries::find;
use crate::input::failure::Failure;

/// The program that knows the formats.
const PROGRAM: &str = "rollcall-coordinator";

/// Runs the coordinator program and parses its JSON output.
pub async fn ask<T: DeserializeOwned>(arguments: &[&OsStr]) -> Result<T, Failure> {
    let program = find(PROGRAM)?;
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

/// The options for creating a new cluster from one peer's local files.
#[derive(Debug, Clone, Args)]
pub struct RefoundArgs {
    /// The peer's data folder
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,

    /// Address at which others reach the peer [default: unchanged; after a restore, set it here or at start]
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,

    /// The file from `cluster export-ca-key`; without a CA key, all nodes and people must join again
    #[arg(long, value_name = "FILE")]
    pub ca_key: Option<PathBuf>,

    /// Reason, for the audit trail
    #[arg(long, env = "ROLLCALL_REASON", hide_env_values = true, value_name = "TEXT")]
    pub reason: Option<String>,

    /// Your name, for the audit trail (default: user@host)
    #[arg(long, env = "ROLLCALL_ACTOR", hide_env_values = true, value_name = "NAME")]
    pub actor: Option<String>,
}

impl RefoundArgs {
    /// Converts them to arguments of `rollcall-coordinator`.
    pub fn into_arguments(self) -> Vec<OsString> {
        let mut arguments = vec!["--data-dir".into(), self.data_dir.into_os_string()];
        arguments.extend(self.ca_key.into_iter().flat_map(|file| ["--ca-key".into(), file.into_os_string()]));
        let actor = self.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(crate::input::write::operator);
        for (option, value) in [("--advertise", self.advertise), ("--reason", self.reason), ("--actor", Some(actor))] {
            if let Some(value) = value {
                arguments.extend([option.into(), value.into()]);
            }
        }
        arguments
    }
}
