//! Controls one node: its agent process and the processes that the agent starts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use serde::Serialize;

use crate::process::Process;
use crate::run_dir::kill_processes_of;

/// An agent's folder and, while it runs, its process.
#[derive(Debug)]
pub struct Agent {
    /// The node's name.
    pub name: String,
    folder: PathBuf,
    program: PathBuf,
    config: PathBuf,
    log: PathBuf,
    process: Option<Process>,
}

/// The agent's config file.
#[derive(Debug, Clone, Default, Serialize)]
pub struct AgentConfig {
    /// The node's name.
    pub name: String,
    /// The peers to start with. Empty leaves them out, so that the agent has only those of its invitation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
    /// Filled in by [`Agent::create`].
    pub data_dir: PathBuf,
    /// The address of its HTTP port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// The peer on the same machine, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts_peer: Option<String>,
    /// The machine id, if not the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine_id: Option<String>,
    /// Whether the node accepts assignments and tasks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub managed: bool,
    /// The reboot command. Empty selects the agent's default.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reboot_command: Vec<String>,
    /// The node's labels.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The `[download]` table.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub download: BTreeMap<String, String>,
    /// The services to run.
    pub service: Vec<ServiceConfig>,
}

/// A service of an agent.
#[derive(Debug, Clone, Serialize)]
pub struct ServiceConfig {
    /// `service.group`
    pub group: String,
    /// `dir:…`. Empty leaves it out, so that the agent fetches from the peers.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// The time between health checks outside a step.
    pub health_check_interval: String,
    /// Values for the hooks.
    pub config: BTreeMap<String, toml::Value>,
}

impl AgentConfig {
    /// Writes the config to `path`.
    pub fn write(&self, path: &Path) -> Result<()> {
        Ok(std::fs::write(path, toml::to_string(self)?)?)
    }
}

impl Agent {
    /// Creates the node's files in `folder` without starting the agent.
    pub fn create(folder: PathBuf, program: PathBuf, mut config: AgentConfig) -> Result<Self> {
        config.data_dir = folder.join("data");
        std::fs::create_dir_all(&config.data_dir)?;
        let path = folder.join("agent.toml");
        config.write(&path)?;
        let log = folder.join("log");
        Ok(Self { name: config.name, folder, program, config: path, log, process: None })
    }

    /// Starts the agent's process.
    pub fn start(&mut self) -> Result<()> {
        if self.is_running() {
            bail!("the agent of {} runs already", self.name);
        }
        let config = self.config.to_str().context("the run's path isn't UTF-8")?;
        self.process = Some(Process::start(&self.program, &["--config", config], &self.log)?);
        Ok(())
    }

    /// The program with this config, for a subcommand such as `join`.
    pub fn command(&self) -> tokio::process::Command {
        let mut command = tokio::process::Command::new(&self.program);
        command.arg("--config").arg(&self.config);
        command
    }

    /// Sends SIGKILL to the agent only. Its services keep running.
    pub fn kill(&mut self) -> Result<()> {
        let mut process = self.process.take().with_context(|| format!("the agent of {} doesn't run", self.name))?;
        process.kill()
    }

    /// Kills the agent, its services and its hooks, and waits until they are gone. Returns the number of killed
    /// processes, including the agent.
    pub fn cut_power(&mut self) -> Result<usize> {
        self.kill()?;
        Ok(1 + kill_processes_of(&self.folder)?)
    }

    /// The agent's process id while it runs.
    pub fn id(&self) -> Option<u32> {
        self.process.as_ref().map(Process::id)
    }

    /// Whether the agent was started and has not been killed.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// The node's folder. It holds all of the node's files, and all of its processes refer to it.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Fails if the agent has exited by itself.
    pub fn ensure_alive(&mut self) -> Result<()> {
        if let Some(how) = self.process.as_mut().and_then(Process::ended) {
            bail!("the agent of {} ended by itself ({how}); its log: {}", self.name, self.log.display());
        }
        Ok(())
    }

    /// Restarts the agent if it has exited, as an init system would. Returns whether it had exited.
    pub fn start_again_if_ended(&mut self) -> Result<bool> {
        let has_ended = self.process.as_mut().is_some_and(|process| process.ended().is_some());
        if has_ended {
            self.process = None;
            self.start()?;
        }
        Ok(has_ended)
    }
}
