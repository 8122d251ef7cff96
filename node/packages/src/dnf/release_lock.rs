//! Amazon Linux locks a machine's repositories to one release, whose lists never change. Its updates come with the next release.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rollcall_ident::compare_rpm_with_epochs;

use super::{dnf, run_dnf};
use crate::error::{Error, Result};
use crate::manager::Installed;
use crate::platform::platform;
use crate::store::{metadata_of, remove_file, store_text, text_of};
use crate::updates::NewerRelease;

/// Its version is the release, unless [`VARIABLE_FILE`] names another.
pub(super) const RELEASE_PACKAGE: &str = "system-release";
pub(super) const VARIABLE_FILE: &str = "/etc/dnf/vars/releasever";

/// The lock of a machine that has one.
pub(super) struct ReleaseLock {
    /// Empty if the installed package decides.
    chosen: String,
    /// Has the newest release that the last refresh has found, or nothing.
    note: PathBuf,
}

pub(super) fn note_in(shelves: &Path) -> PathBuf {
    shelves.join(".newest-release")
}

impl ReleaseLock {
    pub fn find(shelves: &Path) -> Result<Option<Self>> {
        if !platform().starts_with("amzn-") {
            return Ok(None);
        }
        let chosen = text_of(VARIABLE_FILE)?.trim().to_owned();
        Ok((chosen != "latest").then(|| Self { chosen, note: note_in(shelves) }))
    }

    /// Asks Amazon's plugin, which needs the network. After a failure, the newest release is unknown.
    pub fn refresh(&self) -> Result<()> {
        let ended = run_dnf(&mut dnf(["check-release-update"]))?;
        match newest_in(&ended.text) {
            Some(newest) => store_text(&self.note, newest),
            None if ended.is_ok() && !ended.text.to_lowercase().contains("error") => store_text(&self.note, ""),
            None => remove_file(&self.note),
        }
    }

    /// When a refresh has last found out the newest release.
    pub fn refreshed_at(&self) -> Result<Option<SystemTime>> {
        metadata_of(&self.note)?.map(|metadata| metadata.modified().map_err(Error::at(&self.note))).transpose()
    }

    /// `None` if the machine is locked to the newest release.
    pub fn newer(&self, installed: &Installed) -> Result<Option<NewerRelease>> {
        if self.refreshed_at()?.is_none() {
            return Ok(Some(NewerRelease::Unknown));
        }
        let newest = text_of(&self.note)?;
        let own = installed.version_of(RELEASE_PACKAGE).and_then(|version| version.split('-').next());
        let present = if self.chosen.is_empty() { own.unwrap_or_default() } else { &self.chosen };
        Ok((!newest.is_empty() && compare_rpm_with_epochs(&newest, present).is_gt())
            .then_some(NewerRelease::Known(newest)))
    }
}

/// The plugin announces each newer release with a line `Version 2023.6.20250123:`.
fn newest_in(output: &str) -> Option<&str> {
    let releases = output.lines().filter_map(|line| line.trim().strip_prefix("Version ")?.strip_suffix(':'));
    let is_release = |word: &&str| !word.is_empty() && word.chars().all(|it| it.is_ascii_digit() || it == '.');
    releases.filter(is_release).max_by(|left, right| compare_rpm_with_epochs(left, right))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnf::parse;

    #[test]
    fn newest_announced_release_counts_until_the_machine_has_moved_to_it() {
        let newest =
            newest_in("  Version 2023.10.20260330:\n    Release notes:\n  Version 2023.9.20251208:\n").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let newer = |chosen: &str, version: &str| {
            let installed = parse::installed(&format!("system-release noarch {version}-0.amzn2023 source"), "x86_64");
            ReleaseLock { chosen: chosen.to_owned(), note: note_in(folder.path()) }.newer(&installed).unwrap()
        };
        assert_eq!(newer("", "2023.6.20250123"), Some(NewerRelease::Unknown));
        store_text(&note_in(folder.path()), newest).unwrap();
        assert_eq!(newer("", "2023.6.20250123"), Some(NewerRelease::Known("2023.10.20260330".to_owned())));
        assert_eq!(newer("", newest), None);
        assert_eq!(newer(newest, "2023.6.20250123"), None);
    }
}
