//! Records the files before an installation, and restores those that a downgrade alone leaves different.
//!
//! The record has `/etc` with its contents, dpkg's diversions, and the attributes of the replaced packages' files. It has
//! no service's data, and only root can read it.
//!
//! INVARIANT: a rollback restores only a path that a package which goes back owns or names, and that nobody else has
//! changed since. A failure here fails no installation and no rollback. The rollback then says what it does not know.

mod claims;
mod record;
mod restore;
mod scan;
mod state;
#[cfg(test)]
mod tests;
mod tools;
mod undo;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use rollcall_ident::StableSort as _;
use serde::{Deserialize, Serialize};

use self::claims::Claim;
use self::record::{FileRecord, WITH_COPIES};
use self::scan::Disk;
use self::undo::Undo;
use super::{KeptInstallation, KeptInstallations, OneWay, Undone};
use crate::apt::has_checksum;
use crate::error::{Error, Result};
use crate::history::Requester;
use crate::manager::Installed;
use crate::plan::{Change, Plan};
use crate::store::{append_lines, entries_of, load_json, remove_file, store_json};
use crate::transaction::{Folders, Transactions};

const FOLDER: &str = "files";
const DIFFERENCES_FILE: &str = "differences.json";

/// Has a folder for each rollback.
const OVERWRITTEN: &str = "overwritten";

/// BOUND: the rollbacks whose overwritten files stay.
const MAX_OVERWRITTEN: usize = 32;

/// BOUND: the differences that the cluster hears of. The package log has all.
const MAX_NAMED: usize = 20;

/// FORMAT: 0.7 kept the configuration files that a patch has removed here, in a folder with its id.
const REMOVED_CONFIG: &str = "removed-config";

/// What the last installation has left different, if it was a rollback.
#[derive(Serialize, Deserialize)]
struct Differences {
    rollout: String,
    sentences: Vec<String>,
    /// The new versions that have not gone back, as `NAME=VERSION`.
    staying_versions: Vec<String>,
}

impl Folders {
    /// How the machine's files differ from those before the update that the last installation has taken back. With a
    /// `rollout`, that installation must be its own.
    #[must_use]
    pub fn differences(&self, rollout: Option<&str>) -> Vec<String> {
        match load_json::<Differences>(&self.records.join(DIFFERENCES_FILE), "the list of the differences") {
            Ok(found) => found.filter(|it| rollout.is_none_or(|own| own == it.rollout)).map(|it| it.sentences),
            Err(error) => Some(vec![error.to_string()]),
        }
        .unwrap_or_default()
    }

    /// The versions of an update that the last installation, its rollback, has left in place, as `NAME=VERSION`.
    #[must_use]
    pub fn staying_versions(&self) -> Vec<String> {
        let found = load_json::<Differences>(&self.records.join(DIFFERENCES_FILE), "the list of the differences");
        found.unwrap_or_default().map(|it| it.staying_versions).unwrap_or_default()
    }
}

fn disk_of(records: &Path) -> Result<Disk> {
    let root = std::env::var_os("DPKG_ROOT").filter(|root| !root.is_empty());
    Disk::open(Path::new(&root.unwrap_or("/".into())), records.join(FOLDER))
}

impl Transactions {
    /// Does the slow part of the record while the machine waits for its turn.
    pub(crate) fn prepare_file_record(&self, changes: &[Change], installed: &Installed) {
        let prepare = || {
            let kept = KeptInstallations::load(&self.folders.records)?;
            let is_needed = |folder: &&PathBuf| kept.all.iter().any(|kept| folder.ends_with(&kept.rollout));
            for folder in entries_of(self.folders.records.join(REMOVED_CONFIG))?.iter().filter(|it| !is_needed(it)) {
                fs::remove_dir_all(folder).map_err(Error::at(folder))?;
            }
            let ids = Vec::from_iter(kept.all.iter().map(|kept| kept.begun_at));
            disk_of(&self.folders.records)?.prepare_record(&self.replaced_files(changes, installed)?, &ids)
        };
        // The installation tries again, and logs the cause.
        let _ = prepare();
    }

    /// Runs an installation, and records the files before and after it.
    pub(crate) fn recording_files(
        &self,
        kept: &KeptInstallation,
        installed: &Installed,
        install: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let begin = || {
            let disk = disk_of(&self.folders.records)?;
            disk.end_going_back()?;
            remove_file(&self.folders.records.join(DIFFERENCES_FILE))?;
            let is_untouched = kept.changes.iter().all(|change| installed.is_done(&change.reversed()));
            let record = match disk.load_record(kept.begun_at)? {
                Some(record) => disk.continue_record(record)?,
                None if is_untouched && kept.begun_at > 0 => {
                    disk.begin_record(kept.begun_at, &self.replaced_files(&kept.changes, installed)?)?
                }
                None => return Err(Error::Failed("an earlier run has changed them already".to_owned())),
            };
            Ok((disk, record))
        };
        let begun = begin();
        let outcome = install();
        if let Err(error) = begun.and_then(|(disk, mut record)| record.end_run(&disk.states_of(&record)?)) {
            let _ = append_lines(&self.folders.log(), [format!("can't record the files for a rollback: {error}")]);
        }
        outcome
    }

    /// The files of the installed packages among these changes, except those that never go back.
    fn replaced_files(&self, changes: &[Change], installed: &Installed) -> Result<Vec<String>> {
        let one_way = OneWay::on(installed)?;
        let names = changes.iter().map(|change| &change.name);
        let replaced = names.filter(|name| installed.0.contains_key(*name) && one_way.part_of(name).is_none());
        self.manager.files_of(&Vec::from_iter(replaced.cloned()))
    }

    /// Runs the downgrade of a plan between the two halves of the restoration, and stores what still differs.
    pub(super) fn restoring_files(&self, plan: &Plan, downgrade: impl FnOnce() -> Result<()>) -> Result<()> {
        let disk = disk_of(&self.folders.records);
        let mut remarks = Vec::new();
        let begun = disk.as_ref().map_err(Error::clone).and_then(|disk| self.begin_undo(disk, plan, &mut remarks));
        let outcome = downgrade();
        let finish = |(disk, undo, changes): (&Disk, Undo<'_>, Vec<Change>)| {
            let installed = self.manager.installed()?;
            let is_back = |change: &&Change| installed.version_of(&change.name) == change.from.as_ref();
            let back = Vec::from_iter(changes.iter().filter(is_back).map(|change| change.name.clone()));
            let staying = Vec::from_iter(changes.iter().map(|it| it.name.clone()).filter(|it| !back.contains(it)));
            let refused = Vec::from_iter(moved_by(plan).into_iter().filter(|name| staying.contains(name)));
            let returned = self.claim_of(disk, &back, &installed)?;
            let differences =
                undo.finish((&back, returned), (&refused, &self.claim_of(disk, &staying, &installed)?))?;
            let removed = Vec::from_iter(back.into_iter().filter(|name| !installed.0.contains_key(name)));
            self.manager.forget_removed(&removed)?;
            let kept = changes.iter().filter(|change| installed.is_done(change) && !refused.contains(&change.name));
            let versions = kept.filter_map(|change| Some(format!("{}={}", change.name, change.to.as_ref()?)));
            Ok((differences, versions.collect()))
        };
        let finished = begun.and_then(finish);
        // After a refused downgrade, a person may edit the files before the next try.
        let ended = disk.iter().filter(|_| outcome.is_ok() || finished.is_ok()).try_for_each(Disk::end_going_back);
        let (differences, staying_versions) = finished.unwrap_or_else(|error| {
            (vec![format!("its files may differ, because they could not be restored: {error}")], Vec::new())
        });
        remarks.extend(differences);
        let stored = self.store_differences(&plan.occasion, remarks, staying_versions);
        outcome.and(stored).and(ended)
    }

    /// Also returns the changes of the installations that go back, each from its first version.
    fn begin_undo<'a>(
        &self,
        disk: &'a Disk,
        plan: &Plan,
        remarks: &mut Vec<String>,
    ) -> Result<(&'a Disk, Undo<'a>, Vec<Change>)> {
        let (mut records, mut changes) = (Vec::new(), Vec::<Change>::new());
        for undone in &plan.undone {
            let Some(kept) = undone.load()?.filter(|kept| !kept.changes.is_empty()) else { continue };
            changes.retain(|later| !kept.changes.iter().any(|change| change.name == later.name));
            changes.extend(kept.changes.iter().cloned());
            let own_disk = disk_of(&undone.records)?;
            match own_disk.load_record(kept.begun_at)? {
                Some(record) => {
                    disk.take_copies_from(&own_disk, &record.before);
                    records.push(record);
                }
                None => {
                    remarks.push(format!(
                        "its files may differ, because it has no record of those before {}",
                        kept.rollout
                    ));
                    records.push(self.record_of_config_changes(disk, undone, &kept)?);
                }
            }
        }
        let (installed, going) = (self.manager.installed()?, moved_by(plan));
        let is_staying = |change: &&Change| {
            !going.contains(&change.name) && installed.version_of(&change.name) != change.from.as_ref()
        };
        let staying = Vec::from_iter(changes.iter().filter(is_staying).map(|change| change.name.clone()));
        let key = serde_json::to_string(&plan.undone).expect("the agent's paths are text");
        let claim = self.claim_of(disk, &going, &installed)?;
        let mut undo = Undo::begin(disk, records, key, claim, self.folder_for_overwritten(&plan.occasion)?)?;
        undo.restore_early(&going, &self.claim_of(disk, &staying, &installed)?)?;
        Ok((disk, undo, changes))
    }

    /// What the installed ones among these packages own or name.
    fn claim_of(&self, disk: &Disk, names: &[String], installed: &Installed) -> Result<Claim> {
        let names = Vec::from_iter(names.iter().filter(|name| installed.0.contains_key(*name)).cloned());
        let files = self.manager.files_of(&names)?;
        let owned: BTreeSet<String> = disk.real_paths(&files).into_iter().chain(files).collect();
        Ok(Claim::new(owned, &self.manager.installed_scripts(&names)?))
    }

    /// FORMAT: a patch of 0.7 has recorded only the configuration files that it has added or removed.
    fn record_of_config_changes(&self, disk: &Disk, undone: &Undone, kept: &KeptInstallation) -> Result<FileRecord> {
        let (now, shipped) = (disk.scan([], &Default::default(), WITH_COPIES)?, self.manager.lasting_config_files()?);
        let mut before = now.clone();
        for change in &kept.config_changes {
            let copy =
                undone.records.join(REMOVED_CONFIG).join(&kept.rollout).join(change.path.trim_start_matches('/'));
            let is_unedited =
                |path| shipped.get(path).is_some_and(|it| has_checksum(&disk.on_machine(path), &it.checksum));
            if change.is_added && is_unedited(&change.path) {
                before.remove(&change.path);
            } else if !change.is_added && !now.contains_key(&change.path) && copy.exists() {
                before.insert(change.path.clone(), disk.adopt(&copy).map_err(Error::at(&copy))?);
            }
        }
        Ok(FileRecord::of(before, &now))
    }

    /// Also removes the folders of the oldest rollbacks.
    fn folder_for_overwritten(&self, occasion: &Requester) -> Result<PathBuf> {
        let all = self.folders.records.join(FOLDER).join(OVERWRITTEN);
        let mut folders = entries_of(&all)?;
        folders.stable_sort_by_key(|folder| folder.metadata().and_then(|found| found.modified()).ok());
        for oldest in folders.iter().rev().skip(MAX_OVERWRITTEN) {
            fs::remove_dir_all(oldest).map_err(Error::at(oldest))?;
        }
        Ok(all.join(if occasion.rollout.is_empty() { "without-rollout" } else { &occasion.rollout }))
    }

    fn store_differences(
        &self,
        occasion: &Requester,
        mut sentences: Vec<String>,
        staying_versions: Vec<String>,
    ) -> Result<()> {
        let log = self.folders.log();
        append_lines(&log, sentences.iter().map(|sentence| format!("after the rollback, {sentence}")))?;
        if sentences.len() > MAX_NAMED {
            let more_count = sentences.drain(MAX_NAMED - 1..).count();
            sentences.push(format!("{more_count} more paths differ, which {} names", log.display()));
        }
        let differences = Differences { rollout: occasion.rollout.clone(), sentences, staying_versions };
        store_json(&self.folders.records.join(DIFFERENCES_FILE), &differences)
    }
}

/// The packages that get another version, or go.
fn moved_by(plan: &Plan) -> Vec<String> {
    plan.changes.iter().filter(|change| change.from != change.to).map(|change| change.name.clone()).collect()
}
