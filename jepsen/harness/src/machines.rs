//! One run of `scripts/machines`: Debian machines with systemd, in a network of their own. It needs root.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::binaries::Binaries;

/// BOUND: the longest that one script may take on a busy machine. A full run has more cases, and the default soaks.
/// `--slow` runs the longest tests side by side.
/// It is below the limit of a job in `scripts/test`, so that a test which hangs still prints the machines' logs.
fn script_timeout() -> &'static str {
    if ["ROLLCALL_FULL", "ROLLCALL_SLOW"].iter().any(|name| std::env::var_os(name).is_some()) { "100m" } else { "23m" }
}

/// The release of Debian that the machines run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suite {
    /// That of `ROLLCALL_SUITE`, or else Debian 13. That has dnf 4.23 and Valkey.
    Default,
    /// It has dnf 4.14.
    Debian12,
    /// The next release. It has dnf5, and the apt of the newest Ubuntu.
    Testing,
}

impl Suite {
    fn environment(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Default => None,
            Self::Debian12 => Some(("ROLLCALL_SUITE", "bookworm")),
            Self::Testing => Some(("ROLLCALL_SUITE", "forky")),
        }
    }
}

/// Dropping it removes the machines.
#[derive(Debug)]
pub struct Machines {
    run: Child,
    repository: PathBuf,
    suite: Suite,
}

impl Machines {
    /// Moves this thread, and threads that it starts later, into the machines' network.
    pub fn start(repository: &Path, suite: Suite) -> Result<Self> {
        let mut run = Command::new(repository.join("scripts/machines"))
            .args(["run", "bash", "-c", "echo ready; cat"])
            .envs(suite.environment())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("can't start scripts/machines")?;
        let lines = BufReader::new(run.stdout.take().context("scripts/machines has no output")?).lines();
        let machines = Self { run, repository: repository.to_owned(), suite };
        ensure!(lines.map_while(Result::ok).any(|it| it == "ready"), "scripts/machines failed; stderr has the cause");
        let unshare = fs::read_to_string(format!("/proc/{0}/task/{0}/children", machines.run.id()))?;
        let network = File::open(format!("/proc/{}/ns/net", unshare.trim()))?;
        rustix::thread::move_into_link_name_space(network.as_fd(), None)?;
        Ok(machines)
    }

    /// Programs that a later system has linked don't start on Debian 12, so `scripts/test` builds others there.
    fn programs(&self) -> Result<PathBuf> {
        let portable = std::env::var_os("ROLLCALL_PORTABLE_BIN_DIR").filter(|_| self.suite == Suite::Debian12);
        portable.map_or_else(|| Ok(Binaries::find()?.folder), |folder| Ok(folder.into()))
    }

    /// Runs a script in `jepsen/tests/machines`. Returns the exit code, and stdout mixed with stderr.
    pub fn run(&self, script: &str, arguments: &[&str]) -> Result<(i32, String)> {
        // A pipe would stay open while a background job of a failed script runs.
        let output = tempfile::NamedTempFile::new()?;
        let status = Command::new(self.repository.join("scripts/machines"))
            .args(["enter", &self.run.id().to_string(), "timeout", script_timeout(), "bash", "-c", script, "test"])
            .args(arguments)
            .current_dir(self.repository.join("jepsen/tests/machines"))
            .env("PROGRAMS", self.programs()?.canonicalize()?)
            .stdin(Stdio::null())
            .stdout(output.as_file().try_clone()?)
            .stderr(output.as_file().try_clone()?)
            .status()?;
        Ok((status.code().unwrap_or(-1), String::from_utf8_lossy(&fs::read(output.path())?).into_owned()))
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        // `wait` closes stdin, which ends the run.
        let _ = self.run.wait();
    }
}

/// Downloads Debian packages with what the machines lack to install them, and returns their folder. Call it before
/// [`Machines::start`], whose network reaches no other host.
pub fn download(repository: &Path, suite: Suite, packages: &[&str]) -> Result<String> {
    let output = Command::new(repository.join("jepsen/tests/machines/download"))
        .args(packages)
        .envs(suite.environment())
        .output()?;
    ensure!(output.status.success(), "can't download {packages:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// A port on the machine with this number.
pub fn address(machine: u8, port: u16) -> SocketAddr {
    ([10, 0, 0, machine], port).into()
}
