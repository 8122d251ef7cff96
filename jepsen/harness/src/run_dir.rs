//! The folder of one run. Every process of the run refers to it, which lets the harness find and kill them all.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::procfs;

/// BOUND: how long killed processes may take to vanish.
const GONE_WITHIN: Duration = Duration::from_secs(5);

/// A run's folder. Dropping it kills the run's processes and removes the folder, unless [`Self::keep`] was called.
#[derive(Debug)]
pub struct RunDir {
    folder: Option<TempDir>,
    path: PathBuf,
}

impl RunDir {
    /// A new folder whose name begins with `prefix`.
    pub fn create(prefix: &str) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix(prefix).tempdir().context("can't create the run's folder")?;
        let path = folder.path().to_path_buf();
        Ok(Self { folder: Some(folder), path })
    }

    /// The folder's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns a subfolder, creating it if needed.
    pub fn folder(&self, name: &str) -> Result<PathBuf> {
        let path = self.path.join(name);
        std::fs::create_dir_all(&path)?;
        Ok(path)
    }

    /// Keeps the folder so that its logs can be inspected.
    pub fn keep(&mut self) {
        if let Some(folder) = self.folder.take() {
            self.path = folder.keep();
        }
    }
}

impl Drop for RunDir {
    fn drop(&mut self) {
        if let Err(error) = kill_processes_of(&self.path) {
            eprintln!("{error:#}");
        }
        crate::cgroups::remove_empty();
    }
}

/// BOUND: consecutive scans that must find nothing. A single scan misses a process that forks or is in the middle of
/// `exec`.
const EMPTY_SCANS: usize = 3;

/// Kills every process that refers to `path` until none is left. Returns their number.
pub fn kill_processes_of(path: &Path) -> Result<usize> {
    let begun = Instant::now();
    let mut empty_scans = 0;
    let mut killed = std::collections::BTreeSet::new();
    loop {
        let living: Vec<Pid> = procfs::processes_of(path)
            .into_iter()
            .filter(|pid| u32::try_from(pid.as_raw()).is_ok_and(procfs::is_alive))
            .collect();
        empty_scans = if living.is_empty() { empty_scans + 1 } else { 0 };
        if empty_scans == EMPTY_SCANS {
            return Ok(killed.len());
        }
        if !living.is_empty() && begun.elapsed() > GONE_WITHIN {
            bail!("processes of {} outlive SIGKILL: {living:?}", path.display());
        }
        for pid in living {
            // The process may have exited already.
            let _ = kill(pid, Signal::SIGKILL);
            killed.insert(pid);
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn dropping_a_run_ends_its_processes_and_removes_it() {
        let run = RunDir::create("rollcall-test-").unwrap();
        let path = run.path().to_path_buf();
        let script = "sleep 60 & wait";
        let mut child = Command::new("sh").args(["-c", script]).env("DATA", path.join("x")).spawn().unwrap();
        drop(run);
        assert!(!child.wait().unwrap().success());
        assert!(procfs::processes_of(&path).is_empty());
        assert!(!path.exists());
    }
}
