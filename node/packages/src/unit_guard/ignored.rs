//! Finds the calls of `systemctl` that `SYSTEMD_OFFLINE` has made do nothing.
//!
//! `systemctl` says so in a message without the unit's name. A script may discard its output, so the message goes to the journal.

use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::error::Result;
use crate::store::{append_lines, text_of};
use crate::systemd;
use crate::tool::{read, tool};

/// The programs of systemd whose messages belong in the package manager's log.
const PROGRAMS: [&str; 3] = ["systemctl", "systemd-sysusers", "systemd-tmpfiles"];

/// A time during which direct calls do nothing.
pub(crate) struct Offline {
    began: SystemTime,
    uses_journal: bool,
}

/// The package manager's log.
pub(crate) struct IgnoredCalls(String);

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
