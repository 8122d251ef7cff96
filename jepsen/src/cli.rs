//! Runs the `rollcall` CLI and prints each command with its output.

use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context, Result};
use rollcall_harness::secure::Login;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;

use crate::screen::Screen;

/// The CLI for one cluster.
#[derive(Debug, Clone)]
pub struct Cli {
    login: Login,
    screen: Arc<Screen>,
}

impl Cli {
    /// `rollcall` as the person who logged in.
    pub fn new(login: Login, screen: Arc<Screen>) -> Self {
        Self { login, screen }
    }

    /// Runs a command and prints it with its output. Fails if the command fails.
    pub async fn show(&self, arguments: &[&str]) -> Result<String> {
        self.screen.command(&format!("rollcall {}", shown(arguments)));
        let output = self.login.run(arguments).await?;
        self.screen.output(&output);
        Ok(output)
    }

    /// Starts `rollcall dashboard` and prints its link. The page is served until the process is dropped.
    pub async fn show_page(&self) -> Result<Child> {
        self.screen.command("rollcall dashboard &");
        let mut command = self.login.command();
        command.arg("dashboard").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        let mut process = command.spawn()?;
        let output = process.stdout.as_mut().context("the dashboard has no output")?;
        self.screen
            .output(&BufReader::new(output).lines().next_line().await?.context("the dashboard has printed no link")?);
        Ok(process)
    }

    /// Runs a command silently with `-o json` and parses its output.
    pub async fn json(&self, arguments: &[&str]) -> Result<serde_json::Value> {
        let mut all = arguments.to_vec();
        all.extend(["-o", "json"]);
        let output = self.login.run(&all).await?;
        serde_json::from_str(&output).with_context(|| format!("rollcall {}: not JSON: {output}", shown(&all)))
    }
}

/// Formats a command line for display. Paths are shortened to file names.
fn shown(arguments: &[&str]) -> String {
    let short = |argument: &&str| match argument.strip_prefix('/') {
        Some(path) => path.rsplit('/').next().unwrap_or(path).to_owned(),
        None => (*argument).to_owned(),
    };
    arguments.iter().map(short).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_shown_as_it_would_be_typed() {
        assert_eq!(shown(&["group", "apply", "-f", "/a/b/redis.toml"]), "group apply -f redis.toml");
    }
}
