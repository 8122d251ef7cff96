//! Runs the benchmark's auxiliary programs, which print JSON.

use std::ffi::OsStr;
use std::process::Command;

use anyhow::{Context, Result, bail};
use rollcall_harness::binaries::Binaries;
use serde_json::Value;

/// Runs the program `name` and parses its output.
pub fn run(binaries: &Binaries, name: &str, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Result<Value> {
    let output = Command::new(binaries.other(name)?).args(arguments).output().context(name.to_owned())?;
    if !output.status.success() {
        bail!("{name}: {}", String::from_utf8_lossy(&output.stderr));
    }
    serde_json::from_slice(&output.stdout).with_context(|| format!("parse the output of {name}"))
}
