//! Keeps the agent's own runs of dnf from meeting at dnf's locks, which even a query takes.
//!
//! They take turns. A scan in the background takes none: with dnf 4 it has a cache folder of its own, and with dnf5 it skips the lock.

use std::fs::{self, File};
use std::os::unix::fs::{OpenOptionsExt as _, symlink};
use std::process::Command;

use tempfile::TempDir;

use super::dnf;
use super::generation::Generation;

const TURN_FILE: &str = "/run/rollcall-dnf.lock";

fn open() -> Option<File> {
    File::options().write(true).create(true).truncate(false).mode(0o600).open(TURN_FILE).ok()
}

/// Waits for the agent's other run of dnf. The turn ends with the file. Only root gets one.
pub(super) fn take() -> Option<File> {
    open().filter(|file| file.lock().is_ok())
}

pub(super) fn is_taken() -> bool {
    open().is_some_and(|file| file.try_lock().is_err())
}

/// A folder of links to dnf's package lists. dnf puts its locks and logs there.
pub(super) struct OwnCache(TempDir);

impl OwnCache {
    /// `None` unless dnf 4 has its lists in the usual place.
    pub fn new() -> Option<Self> {
        let settings = fs::read_to_string("/etc/dnf/dnf.conf").unwrap_or_default();
        let has_other_cache = settings.lines().any(|line| line.starts_with("cachedir"));
        if has_other_cache || Generation::installed() != Generation::Four {
            return None;
        }
        let folder = tempfile::Builder::new().prefix("rollcall-dnf-").tempdir().ok()?;
        for entry in fs::read_dir(Generation::Four.cache()).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() || path.extension().is_some_and(|it| it == "solv" || it == "solvx") {
                symlink(path, folder.path().join(entry.file_name())).ok()?;
            }
        }
        Some(Self(folder))
    }

    pub fn dnf(&self, arguments: &[&str]) -> Command {
        let folder = self.0.path().display();
        let mut command = dnf(["cachedir", "system_cachedir", "logdir"].map(|key| format!("--setopt={key}={folder}")));
        command.args(arguments);
        command
    }
}
