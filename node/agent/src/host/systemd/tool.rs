//! Runs systemd's programs, for what [`super::Bus`] can't reach or does not wait for: logind, the journal, and a job's end.

use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

/// What a program has printed.
#[derive(Debug)]
pub(super) struct Answer {
    /// Its output. `systemctl is-system-running` has one although it fails.
    pub text: String,
    /// The first line of its errors if it has failed, or why it has not run or ended.
    pub failure: Option<String>,
}

impl Answer {
    pub fn unless_failed(self) -> Result<String, String> {
        self.failure.map_or(Ok(self.text), Err)
    }
}

/// Runs the program without input, and kills it after `limit`.
pub(super) async fn run(program: &str, arguments: &[&str], limit: Duration) -> Answer {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    let failed = |why: String| Answer { text: String::new(), failure: Some(why) };
    match timeout(limit, command.output()).await {
        Ok(Ok(output)) => {
            let first_error = || String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned();
            let failure = (!output.status.success()).then(first_error);
            Answer { text: String::from_utf8_lossy(&output.stdout).into_owned(), failure }
        }
        Ok(Err(error)) => failed(format!("can't run {program}: {error}")),
        Err(_) => failed(format!("{program} has not ended within {} s", limit.as_secs())),
    }
}

/// Calls a method of logind, or reads a property: `verb` is `call` or `get-property`.
pub(super) async fn ask_logind(verb: &str, member: &str, limit: Duration) -> Result<String, String> {
    let arguments =
        [verb, "org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager", member];
    run("busctl", &arguments, limit).await.unless_failed()
}

/// Reloads the unit, and waits for the result.
///
/// # Errors
/// What systemd says.
pub async fn reload_and_wait(unit: &str, limit: Duration) -> Result<(), String> {
    run("systemctl", &["reload", "--", unit], limit).await.unless_failed().map(drop)
}
