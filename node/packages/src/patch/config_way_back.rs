//! Takes back the configuration files that a patch has added, moved or removed. dpkg's downgrade leaves an added file in
//! place, where a service may still read it, and does not return a moved one with its edits.
//!
//! INVARIANT: a rollback removes only files that nobody has edited, and overwrites none.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::kept::KeptPatches;
use crate::apt::has_checksum;
use crate::error::{Error, Result};
use crate::evidence::or_log;
use crate::manager::ConfigFile;
use crate::plan::{Change, Pin, Plan};
use crate::store::{entries_of, remove_file};
use crate::transaction::Transactions;

/// Has a folder for each kept patch, with the files that it has removed.
const FOLDER: &str = "removed-config";

/// Services pass over a file with this suffix, because dpkg's own helper uses it.
const ASIDE_SUFFIX: &str = "dpkg-remove";

/// A configuration file that an update has added or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ConfigChange {
    path: String,
    /// The version that the update has replaced.
    replaced: Pin,
    is_added: bool,
}

impl Transactions {
    /// Runs a patch's installation, and records what it does to the configuration files. That never fails the patch.
    pub(super) fn noting_config_files(&self, plan: &Plan, install: impl FnOnce() -> Result<()>) -> Result<()> {
        let before = or_log(self.copy_config_files(plan).map(Some), &self.folders);
        let outcome = install();
        if let Some(before) = before {
            or_log(self.note_config_changes(plan, &before), &self.folders);
        }
        outcome
    }

    /// Runs a rollback's installation with the configuration files of the earlier versions.
    ///
    /// ORDER: an added file goes before the downgrade, so that dpkg forgets it. Otherwise it would count as deleted by a
    /// person, and no later version would install it.
    pub(super) fn with_earlier_config_files(&self, plan: &Plan, install: impl FnOnce() -> Result<()>) -> Result<()> {
        let (kept, files) = (KeptPatches::load_or_empty(&self.folders), self.manager.lasting_config_files()?);
        let mut aside = Vec::new();
        for patch in &kept.patches {
            let goes_back =
                |file: &&ConfigChange| plan.changes.iter().any(|it| it.new_pin().as_ref() == Some(&file.replaced));
            for file in patch.config_changes.iter().filter(goes_back) {
                let (path, copy) = (on_machine(&file.path), self.copy_of(&patch.rollout, &file.path));
                if file.is_added {
                    let hidden = path.with_added_extension(ASIDE_SUFFIX);
                    if files.get(&file.path).is_some_and(|shipped| has_checksum(&path, &shipped.checksum)) {
                        fs::rename(&path, &hidden).map_err(Error::at(&path))?;
                    }
                    aside.push((path, hidden, &file.replaced));
                } else if path.symlink_metadata().is_err() && copy.exists() {
                    copy_with_owner(&copy, &path, 0o755).map_err(Error::at(&path))?;
                }
            }
        }
        let outcome = install();
        let installed = self.manager.installed()?;
        for (path, hidden, pin) in aside.into_iter().filter(|(_, hidden, _)| hidden.exists()) {
            if installed.version_of(&pin.name) == Some(&pin.version) {
                remove_file(&hidden)?;
            } else {
                fs::rename(&hidden, &path).map_err(Error::at(&path))?;
            }
        }
        outcome
    }

    /// Copies those of the replaced packages, and returns all that the machine has.
    fn copy_config_files(&self, plan: &Plan) -> Result<BTreeMap<String, ConfigFile>> {
        let files = self.manager.lasting_config_files()?;
        for (path, _) in files.iter().filter(|(_, file)| replaced_version(&plan.changes, &file.package).is_some()) {
            let (original, copy) = (on_machine(path), self.copy_of(&plan.occasion.rollout, path));
            if original.is_file() && !original.is_symlink() {
                copy_with_owner(&original, &copy, 0o700).map_err(Error::at(&copy))?;
            }
        }
        Ok(files)
    }

    fn note_config_changes(&self, plan: &Plan, before: &BTreeMap<String, ConfigFile>) -> Result<()> {
        let rollout = &plan.occasion.rollout;
        let mut kept = KeptPatches::load(&self.folders)?;
        let Some(patch) = kept.patches.iter_mut().find(|patch| patch.rollout == *rollout) else { return Ok(()) };
        let after = self.manager.lasting_config_files()?;
        let added = after.iter().filter(|(path, _)| !before.contains_key(*path)).map(|(path, file)| (path, file, true));
        for (path, file, is_added) in added.chain(before.iter().map(|(path, file)| (path, file, false))) {
            let Some(replaced) = replaced_version(&patch.changes, &file.package) else { continue };
            let (copy, change) = (self.copy_of(rollout, path), ConfigChange { path: path.clone(), replaced, is_added });
            if !is_added && on_machine(path).symlink_metadata().is_ok() {
                remove_file(&copy)?;
            } else if (is_added || copy.exists()) && !patch.config_changes.contains(&change) {
                patch.config_changes.push(change);
            }
        }
        kept.store(&self.folders)?;
        let is_needed = |folder: &PathBuf| {
            kept.patches
                .iter()
                .any(|it| folder.ends_with(&it.rollout) && it.config_changes.iter().any(|file| !file.is_added))
        };
        let folders = entries_of(self.folders.records.join(FOLDER))?;
        folders.iter().filter(|it| !is_needed(it)).try_for_each(|it| fs::remove_dir_all(it).map_err(Error::at(it)))
    }

    fn copy_of(&self, rollout: &str, path: &str) -> PathBuf {
        self.folders.records.join(FOLDER).join(rollout).join(path.trim_start_matches('/'))
    }
}

/// `None` unless the changes give the package another version.
fn replaced_version(changes: &[Change], package: &str) -> Option<Pin> {
    changes.iter().find(|change| change.name == package && change.to.is_some() && change.from != change.to)?.old_pin()
}

fn on_machine(path: &str) -> PathBuf {
    format!("{}{path}", std::env::var("DPKG_ROOT").unwrap_or_default()).into()
}

/// New folders above the copy get `folder_mode`.
fn copy_with_owner(original: &Path, copy: &Path, folder_mode: u32) -> io::Result<()> {
    let metadata = original.metadata()?;
    copy.parent().map_or(Ok(()), |folder| DirBuilder::new().recursive(true).mode(folder_mode).create(folder))?;
    fs::copy(original, copy)?;
    chown(copy, Some(metadata.uid()), Some(metadata.gid()))
}
