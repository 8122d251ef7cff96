//! One permanent peer as a process.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use serde::Serialize;

use crate::process::Process;

/// A peer's folder and, while it runs, its process.
#[derive(Debug)]
pub struct Peer {
    /// The display name, such as `peer-1`.
    pub name: String,
    /// host:port for gRPC.
    pub grpc: String,
    /// host:port for HTTP.
    pub http: String,
    program: PathBuf,
    config: PathBuf,
    log: PathBuf,
    process: Option<Process>,
}

/// The peer's config file.
#[derive(Debug, Serialize)]
pub struct PeerConfig<'a> {
    /// The data folder.
    pub data_dir: &'a Path,
    /// host:port for gRPC.
    pub grpc: &'a str,
    /// host:port for HTTP.
    pub http: &'a str,
}

impl PeerConfig<'_> {
    /// Writes the config to `path`.
    pub fn write(&self, path: &Path) -> Result<()> {
        Ok(std::fs::write(path, toml::to_string(self)?)?)
    }
}

impl Peer {
    /// Creates the peer's files in `folder` without starting it.
    pub fn create(name: &str, folder: PathBuf, program: PathBuf, grpc_port: u16, http_port: u16) -> Result<Self> {
        let grpc = format!("127.0.0.1:{grpc_port}");
        let http = format!("127.0.0.1:{http_port}");
        let data_dir = folder.join("data");
        std::fs::create_dir_all(&data_dir)?;
        let config = folder.join("coordinator.toml");
        PeerConfig { data_dir: &data_dir, grpc: &grpc, http: &http }.write(&config)?;
        let log = folder.join("log");
        Ok(Self { name: name.to_owned(), grpc, http, program, config, log, process: None })
    }

    /// Starts its process.
    pub fn start(&mut self) -> Result<()> {
        if self.is_running() {
            bail!("{} runs already", self.name);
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

    /// The folder with its config, its `log` and its `data`.
    pub fn folder(&self) -> &Path {
        self.config.parent().expect("the config is in the peer's folder")
    }

    /// Kills the peer with SIGKILL.
    pub fn kill(&mut self) -> Result<()> {
        let mut process = self.process.take().with_context(|| format!("{} doesn't run", self.name))?;
        process.kill()
    }

    /// Its process id while it runs.
    pub fn id(&self) -> Option<u32> {
        self.process.as_ref().map(Process::id)
    }

    /// Whether it was started and has not been killed.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Fails if the peer has exited by itself.
    pub fn ensure_alive(&mut self) -> Result<()> {
        if let Some(how) = self.process.as_mut().and_then(Process::ended) {
            bail!("{} ended by itself ({how}); its log: {}", self.name, self.log.display());
        }
        Ok(())
    }
}
