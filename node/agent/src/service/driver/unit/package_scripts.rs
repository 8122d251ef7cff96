//! Keeps the package tools that a hook runs from asking questions and from starting services.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use crate::host::disk::{DiskError, sync_dir};

const SCRIPT: &str = include_str!("policy-rc.d");
const SIGNATURE: &str = "# Written by rollcall-node";

/// Debian's `policy-rc.d`, which package scripts ask before they start a service.
///
/// CRASH: the script refuses only callers that descend from a hook, so it does no harm if it is left behind.
#[derive(Debug)]
pub struct ServiceStartPolicy {
    folder: PathBuf,
}

impl ServiceStartPolicy {
    /// The machine's policy.
    #[must_use]
    pub fn of_machine() -> Self {
        Self { folder: "/usr/sbin".into() }
    }

    fn path(&self, suffix: &str) -> PathBuf {
        self.folder.join(format!("policy-rc.d{suffix}"))
    }

    fn original(&self) -> PathBuf {
        self.path(".before-rollcall")
    }

    fn is_replaced(&self) -> bool {
        fs::read_to_string(self.path("")).is_ok_and(|text| text.contains(SIGNATURE))
    }

    /// Installs the script and keeps the machine's own. Does nothing on other distributions.
    ///
    /// # Errors
    /// [`DiskError`]. The machine's policy is unchanged.
    pub fn deny_starts(&self) -> Result<(), DiskError> {
        if self.is_replaced() || !self.folder.join("invoke-rc.d").exists() {
            return Ok(());
        }
        let (policy, new) = (self.path(""), self.path(".rollcall-new"));
        let replace = || -> io::Result<()> {
            let mut file = File::create(&new)?;
            file.write_all(SCRIPT.as_bytes())?;
            file.set_permissions(Permissions::from_mode(0o755))?;
            file.sync_all()?;
            ignore_missing(fs::remove_file(self.original()))?;
            // With a link instead of a rename, the machine has a policy at every moment.
            ignore_missing(fs::hard_link(&policy, self.original()))?;
            fs::rename(&new, &policy)
        };
        replace().map_err(DiskError::new("replace", &policy))
    }

    /// Puts the machine's own policy back. A failure is only logged.
    pub fn restore(&self) {
        if !self.is_replaced() {
            return;
        }
        let policy = self.path("");
        let restored = match fs::rename(self.original(), &policy) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => fs::remove_file(&policy),
            renamed => renamed,
        };
        if let Err(error) = restored.map_err(DiskError::new("restore", &policy)).and_then(|()| sync_dir(&self.folder)) {
            tracing::warn!(%error, "the agent's policy-rc.d stays; it affects only hooks");
        }
    }
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn only_hooks_are_refused_and_the_original_policy_returns() {
        let dir = tempfile::tempdir().unwrap();
        let policy = ServiceStartPolicy { folder: dir.path().to_owned() };
        let ask = |unit| Command::new("sh").arg(policy.path("")).env("ROLLCALL_UNIT", unit).status().unwrap().code();
        fs::write(dir.path().join("invoke-rc.d"), "").unwrap();
        for (original, answer) in [(None, 0), (Some("/bin/false"), 1)] {
            if let Some(original) = original {
                std::os::unix::fs::symlink(original, policy.path("")).unwrap();
            }
            // The second call stands for an agent that restarts during the hook.
            policy.deny_starts().unwrap();
            policy.deny_starts().unwrap();
            assert_eq!((ask("a.service"), ask("")), (Some(101), Some(answer)));
            policy.restore();
            assert_eq!(fs::read_link(policy.path("")).ok(), original.map(PathBuf::from));
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1 + original.iter().count());
        }
    }
}
