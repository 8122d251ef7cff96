//! Reads a unit's last lines from systemd's journal. They are empty if the journal is unavailable.

use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

/// BOUND: a large or damaged journal must not delay the report of a failure for long.
const READ_LIMIT: Duration = Duration::from_secs(3);

/// The last lines that the unit's own processes wrote.
pub async fn last_output(unit: &str, line_count: u32) -> String {
    last_lines(&format!("_SYSTEMD_UNIT={unit}"), line_count).await
}

/// The last lines from the unit's processes, and from systemd about the unit.
pub async fn last_messages(unit: &str, line_count: u32) -> String {
    last_lines(&format!("--unit={unit}"), line_count).await
}

async fn last_lines(filter: &str, line_count: u32) -> String {
    // The last lines of a process that just exited may still be queued.
    journalctl(&["--sync"]).await;
    journalctl(&["--quiet", "--no-pager", "--output=cat", &format!("--lines={line_count}"), filter]).await
}

async fn journalctl(arguments: &[&str]) -> String {
    let mut command = Command::new("journalctl");
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    match tokio::time::timeout(READ_LIMIT, command.output()).await {
        Ok(Ok(output)) => String::from_utf8_lossy(&output.stdout).into_owned(),
        Ok(Err(_)) | Err(_) => String::new(),
    }
}
