//! Finds the calls of `systemctl` that `SYSTEMD_OFFLINE` has made do nothing.
//!
//! `systemctl` says so in a message without the unit's name. A script may discard its output, so the message goes to the journal.

use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::error::{Error, Result};
use crate::plan::listed;
use crate::store::{append_lines, text_of};
use crate::systemd;
use crate::tool::{read, tool};
use crate::transaction::Folders;

/// The programs of systemd whose messages belong in the package manager's log.
const PROGRAMS: [&str; 3] = ["systemctl", "systemd-sysusers", "systemd-tmpfiles"];

/// A time during which direct calls do nothing.
pub(crate) struct Offline {
    began: SystemTime,
    uses_journal: bool,
}

/// The package manager's log.
pub(crate) struct IgnoredCalls(String);

/// Whose ignored stop fails an installation. The message of `systemctl` names no unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopsAtRisk {
    /// That of a running unit whose package has changed. An upgrade has stopped the unit that its scripts mean.
    OfChangedPackages,
    /// Any. A patch leaves every unit running.
    OfAnyUnit,
}

impl Folders {
    /// A program that a script calls can stop a unit past the stand-in, and no reading of the scripts shows that. A retry
    /// passes, because it installs nothing.
    ///
    /// # Errors
    /// Such a stop had no effect in the last installation, or its records can't be read.
    pub fn expect_no_ignored_stop(&self, at_risk: StopsAtRisk) -> Result<()> {
        let mut units = listed(self.script_effects()?.unstopped);
        if units.is_empty() {
            if at_risk == StopsAtRisk::OfChangedPackages || !IgnoredCalls::in_log(&self.log())?.has("stop") {
                return Ok(());
            }
            "that unit".clone_into(&mut units);
        }
        Err(Error::Failed(format!(
            "the packages are installed, but a script has tried to stop a unit in a way that Rollcall can't follow, and \
             {units} kept running. The package log has the time of that call. Check the data of the package that was being \
             installed then, and retry"
        )))
    }
}

impl Offline {
    pub fn begin() -> Self {
        let sample = || read(&mut tool("journalctl", ["--boot", "--quiet", "--lines=1", "PRIORITY=6"]));
        // A journal may store nothing, or only warnings.
        let uses_journal = systemd::is_running() && sample().is_ok_and(|entry| !entry.trim().is_empty());
        Self { began: SystemTime::now(), uses_journal }
    }

    pub fn apply_to(&self, command: &mut Command) {
        command.env("SYSTEMD_OFFLINE", "1").envs(self.uses_journal.then_some(("SYSTEMD_LOG_TARGET", "journal")));
    }

    /// Adds the journal's messages to the log.
    pub fn end(&self, log: &Path) -> Result<()> {
        if !self.uses_journal {
            return Ok(());
        }
        let began = self.began.duration_since(UNIX_EPOCH).unwrap_or_default();
        let since = format!("--since=@{}.{:06}", began.as_secs(), began.subsec_micros());
        let identifiers = PROGRAMS.map(|program| format!("--identifier={program}"));
        read(&mut tool("journalctl", ["--sync"]))?;
        let messages = read(tool("journalctl", ["--boot", "--quiet", "--output=short-iso", &since]).args(identifiers))?;
        append_lines(log, messages.lines().map(str::to_owned))
    }
}

impl IgnoredCalls {
    pub fn in_log(log: &Path) -> Result<Self> {
        text_of(log).map(Self)
    }

    /// It knows the newer and the older words of the message.
    pub fn has(&self, verb: &str) -> bool {
        let (newer, older) = (format!("ignoring command '{verb}'"), format!("ignoring request: {verb}"));
        self.0.lines().any(|line| line.contains(&newer) || line.ends_with(&older))
    }
}
