//! The record of the files before and after one installation.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::scan::{Depth, Disk};
use super::state::{PathState, Tree, difference, differing_paths, is_in_roots};
use crate::error::{Error, Result};
use crate::store::{entries_of, load_json, store_json};

/// Has a folder for each installation.
const RECORDS: &str = "records";
const BEFORE_FILE: &str = "before.json";
const AFTER_FILE: &str = "after.json";

/// The last scan before a turn. The turn then reads only what has changed since.
const LATEST_FILE: &str = "latest.json";

const LOSS: &str = "the record of the files";

pub(super) const WITH_ALL: Depth<'_> = Depth { reads_program: &|_| true, keeps_copies: true };
pub(super) const WITH_COPIES: Depth<'_> = Depth { reads_program: &|_| false, keeps_copies: true };
const ONLY_STATES: Depth<'_> = Depth { reads_program: &|_| false, keeps_copies: false };

/// The files of one installation.
pub(super) struct FileRecord {
    folder: PathBuf,
    pub before: Tree,
    pub after: After,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct After {
    /// How its last run has left the paths that differ. `None` while a run lasts, and after a power cut in one.
    changes: Option<BTreeMap<String, Option<PathState>>>,
    /// The paths that somebody else has changed between two runs.
    pub edited: BTreeSet<String>,
    /// When its last run has ended. A package's file that is newer has somebody's changes.
    pub ended_at: Option<SystemTime>,
}

/// The JSON of a tree. Its keys are paths, so it needs an object around it for the checksum.
#[derive(Serialize, Deserialize)]
struct Stored<T> {
    paths: T,
}

impl FileRecord {
    /// A record that is never stored.
    pub fn of(before: Tree, after: &Tree) -> Self {
        let mut record = Self { folder: PathBuf::new(), before, after: After::default() };
        record.set_after(after);
        record
    }

    pub fn covers(&self, path: &str) -> bool {
        is_in_roots(path) || self.before.contains_key(path)
    }

    /// Whether the last run has changed the path.
    pub fn has_changed(&self, path: &str) -> bool {
        self.after.changes.as_ref().is_none_or(|changes| changes.contains_key(path))
    }

    /// The paths that somebody else has changed, if the machine now has these states.
    pub fn edited_in(&self, now: &Tree) -> BTreeSet<String> {
        let Some(changes) = &self.after.changes else { return self.after.edited.clone() };
        let left_as = |path: &String| changes.get(path).map_or(self.before.get(path), Option::as_ref);
        let paths = self.before.keys().chain(changes.keys()).chain(now.keys()).filter(|path| self.covers(path));
        let changed = paths.filter(|path| difference(left_as(path), now.get(*path)).is_some());
        changed.chain(&self.after.edited).cloned().collect()
    }

    fn set_after(&mut self, now: &Tree) {
        let changed = differing_paths(&self.before, now).into_iter().filter(|path| self.covers(path));
        self.after.changes = Some(changed.map(|path| (path.clone(), now.get(path).cloned())).collect());
    }

    /// Stores how a run or a rollback has left the machine.
    pub fn end_run(&mut self, now: &Tree) -> Result<()> {
        self.after.ended_at.get_or_insert_with(SystemTime::now);
        self.set_after(now);
        if self.folder.as_os_str().is_empty() { Ok(()) } else { store_json(&self.folder.join(AFTER_FILE), &self.after) }
    }
}

impl Disk {
    fn folder_of(&self, id: u64) -> PathBuf {
        self.folder.join(RECORDS).join(id.to_string())
    }

    /// A damaged one only costs time.
    fn latest(&self) -> Tree {
        let stored = load_json::<Stored<Tree>>(&self.folder.join(LATEST_FILE), LOSS);
        stored.unwrap_or_default().map(|stored| stored.paths).unwrap_or_default()
    }

    pub(super) fn load_record(&self, id: u64) -> Result<Option<FileRecord>> {
        let folder = self.folder_of(id);
        let Some(Stored { paths: before }) = load_json(&folder.join(BEFORE_FILE), LOSS)? else { return Ok(None) };
        let after = load_json(&folder.join(AFTER_FILE), LOSS)?.unwrap_or_default();
        Ok(Some(FileRecord { folder, before, after }))
    }

    /// Reads what the next record will need, and removes the records of all but the `kept` installations.
    pub(super) fn prepare_record(&self, files: &[String], kept: &[u64]) -> Result<()> {
        let kept: Vec<PathBuf> = kept.iter().map(|id| self.folder_of(*id)).collect();
        let (kept, forgotten): (Vec<PathBuf>, Vec<PathBuf>) =
            entries_of(self.folder.join(RECORDS))?.into_iter().partition(|folder| kept.contains(folder));
        let latest = self.scan(&self.real_paths(files), &self.latest(), WITH_ALL)?;
        store_json(&self.folder.join(LATEST_FILE), &Stored { paths: &latest })?;
        if forgotten.is_empty() || self.is_going_back() {
            return Ok(());
        }
        let mut digests = BTreeSet::from_iter(latest.values().filter_map(PathState::digest).cloned());
        for folder in kept {
            let before = load_json::<Stored<Tree>>(&folder.join(BEFORE_FILE), LOSS).unwrap_or_default();
            digests.extend(before.iter().flat_map(|it| it.paths.values()).filter_map(PathState::digest).cloned());
        }
        forgotten.iter().try_for_each(|folder| fs::remove_dir_all(folder).map_err(Error::at(folder)))?;
        self.keep_only(&digests)
    }

    /// Records the machine before the first run of an installation. `files` are those of the packages that it replaces.
    pub(super) fn begin_record(&self, id: u64, files: &[String]) -> Result<FileRecord> {
        let (folder, before) = (self.folder_of(id), self.scan(&self.real_paths(files), &self.latest(), WITH_ALL)?);
        store_json(&folder.join(BEFORE_FILE), &Stored { paths: &before })?;
        Ok(FileRecord { folder, before, after: After::default() })
    }

    /// Notes what others have changed since the record's last run.
    pub(super) fn continue_record(&self, mut record: FileRecord) -> Result<FileRecord> {
        record.after = After { edited: record.edited_in(&self.states_of(&record)?), changes: None, ended_at: None };
        store_json(&record.folder.join(AFTER_FILE), &record.after)?;
        Ok(record)
    }

    /// The present states of the record's paths.
    pub(super) fn states_of(&self, record: &FileRecord) -> Result<Tree> {
        self.scan(record.before.keys(), &record.before, ONLY_STATES)
    }
}
