//! Restores the files around a downgrade, and then names what still differs.
//!
//! ORDER: the configuration returns before the downgrade. The earlier version's scripts then find their own files, and dpkg
//! forgets a file that the update has added. Otherwise it would count as deleted by a person, and no fix would install it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::claims::{Claim, Claims};
use super::record::{FileRecord, WITH_COPIES};
use super::restore::{Restorer, Targets};
use super::scan::{Depth, Disk};
use super::state::{Class, Kind, PathState, Tree, class_of, difference, differing_paths, is_within};
use crate::error::Result;
use crate::store::{load_json, remove_file, store_json};

/// CRASH: it exists while a rollback runs, because the files then no longer tell what others have changed.
const START_FILE: &str = "going-back.json";

/// The machine at the start of a rollback.
#[derive(Serialize, Deserialize)]
struct Start {
    /// Names the installations that go back.
    key: String,
    present: Tree,
    /// That of the versions which go.
    claim: Claim,
    /// Their files outside `/etc` that somebody has changed, each with a sentence about it.
    replaced_edits: BTreeMap<String, String>,
}

/// The files of one rollback.
pub(super) struct Undo<'a> {
    disk: &'a Disk,
    restorer: Restorer<'a>,
    /// Newest first.
    records: Vec<FileRecord>,
    start: Start,
    /// The states before the installations.
    earlier: Tree,
    /// The paths that somebody has changed since.
    edited: BTreeSet<String>,
    /// What was restored before the downgrade.
    early: Targets,
}

impl Disk {
    pub(super) fn is_going_back(&self) -> bool {
        self.folder.join(START_FILE).exists()
    }

    pub(super) fn end_going_back(&self) -> Result<()> {
        remove_file(&self.folder.join(START_FILE))
    }
}

impl<'a> Undo<'a> {
    /// Resumes the rollback with this `key`, if a crash has ended it.
    pub fn begin(
        disk: &'a Disk,
        records: Vec<FileRecord>,
        key: String,
        going: Claim,
        overwritten: PathBuf,
    ) -> Result<Self> {
        let (file, restorer) = (disk.folder.join(START_FILE), Restorer { disk, overwritten });
        let mut start = match load_json::<Start>(&file, "the state before the rollback")?.filter(|it| it.key == key) {
            Some(start) => start,
            None => {
                let since = records.first().and_then(|record| record.after.ended_at);
                let replaced_edits = since.map(|since| restorer.keep_edited(going.owned(), since)).unwrap_or_default();
                Start { key, present: scan(disk, &records, WITH_COPIES)?, claim: Claim::default(), replaced_edits }
            }
        };
        start.claim.add(going);
        store_json(&file, &start)?;
        let (mut earlier, mut edited) = (start.present.clone(), BTreeSet::new());
        let mut records = records;
        for record in &mut records {
            record.after.edited = record.edited_in(&earlier);
            edited.extend(record.after.edited.iter().cloned());
            earlier.retain(|path, _| edited.contains(path) || !record.covers(path));
            let unedited = record.before.iter().filter(|(path, _)| !edited.contains(*path));
            earlier.extend(unedited.map(|(path, state)| (path.clone(), state.clone())));
        }
        Ok(Self { disk, restorer, records, start, earlier, edited, early: Targets::new() })
    }

    /// Call it before the downgrade of `packages`.
    pub fn restore_early(&mut self, packages: &[String], staying: &Claim) -> Result<()> {
        let claims = Claims { going: &self.start.claim, staying };
        // dpkg would unpack the files of a folder through the link that has replaced it.
        let was_folder = |wanted: &Option<PathState>| wanted.as_ref().is_some_and(|it| it.kind == Kind::Folder);
        let mut early = self.targets(&self.start.present, &claims);
        early.retain(|path, wanted| class_of(path) == Class::Configuration || was_folder(wanted));
        self.restore(&early, &scan(self.disk, &self.records, WITH_COPIES)?);
        self.disk.restore_diversions(&self.earlier, packages, false);
        self.early = early;
        Ok(())
    }

    /// Call it after the downgrade, whether that has failed or not. `returned` is the claim of the versions that are `back`,
    /// and `staying` includes the packages that have `refused`. Returns what still differs.
    pub fn finish(
        mut self,
        (back, returned): (&[String], Claim),
        (refused, staying): (&[String], &Claim),
    ) -> Result<Vec<String>> {
        let disk = self.disk;
        let mut going = if back.is_empty() { Claim::default() } else { self.start.claim.clone() };
        going.add(returned);
        let claims = Claims { going: &going, staying };
        disk.restore_diversions(&self.earlier, back, true);
        disk.restore_diversions(&self.start.present, refused, true);
        disk.restore_stat_overrides(&self.earlier, &claims);
        let depth = Depth { reads_program: &|path| going.owns(path), keeps_copies: false };
        let now = scan(disk, &self.records, depth)?;
        let mut targets = self.targets(&now, &claims);
        for path in self.early.keys().filter(|path| !refused.is_empty() && !self.is_claimed(path, &now, &claims)) {
            targets.entry(path.clone()).or_insert_with(|| self.start.present.get(path).cloned());
        }
        let failures = self.restore(&targets, &now);
        let is_gone = |path: &&String| disk.on_machine(path).symlink_metadata().is_err();
        let restored: BTreeSet<&String> = targets.keys().chain(self.early.keys()).collect();
        disk.forget_in_ucf(restored.iter().copied().filter(is_gone));
        let mut unedited = self.earlier.clone();
        self.edited.iter().for_each(|path| put(&mut unedited, path, now.get(path)));
        disk.restore_alternatives(&unedited, &now, &claims);
        disk.regenerate_caches(&restored);
        let now = disk.scan(now.keys().chain(self.earlier.keys()), &now, depth)?;
        let differences = if back.is_empty() { Vec::new() } else { self.differences(&now, &claims, &failures) };
        self.records.iter_mut().try_for_each(|record| record.end_run(&now))?;
        Ok(differences)
    }

    fn restore(&self, targets: &Targets, now: &Tree) -> BTreeMap<String, io::Error> {
        let mut open = targets.clone();
        open.retain(|path, wanted| difference(wanted.as_ref(), now.get(path)).is_some());
        self.restorer.restore(&open, now)
    }

    fn states_of<'b>(&'b self, path: &str, now: &'b Tree) -> [Option<&'b PathState>; 3] {
        [&self.earlier, &self.start.present, now].map(|tree| tree.get(path))
    }

    fn is_claimed(&self, path: &str, now: &Tree, claims: &Claims<'_>) -> bool {
        claims.is_going(path, &self.states_of(path, now))
    }

    /// For a path that somebody has changed, `earlier` has their state. In `/etc`, it returns if the downgrade has replaced it.
    fn targets(&self, now: &Tree, claims: &Claims<'_>) -> Targets {
        let is_due = |path: &&String| {
            self.is_claimed(path, now, claims)
                && (class_of(path) == Class::Configuration || !self.edited.contains(*path))
        };
        let mut paths = BTreeSet::from_iter(differing_paths(&self.earlier, now).into_iter().filter(is_due).cloned());
        let (returning, going): (Vec<String>, Vec<String>) =
            paths.iter().cloned().partition(|path| self.earlier.contains_key(path));
        let was_removed = |folder: &String| {
            self.earlier.contains_key(folder) && !(self.start.present.contains_key(folder) && now.contains_key(folder))
        };
        paths.extend(folders_of(&returning).filter(was_removed));
        // rpm makes the folders of a package's files, and leaves those that no package owns.
        let holders = BTreeSet::from_iter(folders_of(&going));
        let was_added = |folder: &String| {
            !self.earlier.contains_key(folder)
                && !self.edited.contains(folder)
                && !claims.is_staying(folder, &self.states_of(folder, now))
                && now
                    .keys()
                    .filter(|path| *path != folder && is_within(path, folder))
                    .all(|path| going.contains(path) || holders.contains(path))
        };
        paths.extend(holders.iter().filter(|it| class_of(it) == Class::Configuration && was_added(it)).cloned());
        paths.into_iter().map(|path| (path.clone(), self.earlier.get(&path).cloned())).collect()
    }

    /// The paths that the installations or the rollback have left different, except those of the packages that stay.
    fn differences(&self, now: &Tree, claims: &Claims<'_>, failures: &BTreeMap<String, io::Error>) -> Vec<String> {
        let mut found = BTreeMap::new();
        for path in differing_paths(&self.earlier, now).into_iter().filter(|path| !self.edited.contains(*path)) {
            let is_named = match class_of(path) {
                Class::Program | Class::Data | Class::Cache => self.is_claimed(path, now, claims),
                // Such a name marks the tools' backup.
                Class::Account if path.ends_with('-') => false,
                _ => !claims.is_staying(path, &self.states_of(path, now)),
            };
            let words = difference(self.earlier.get(path), now.get(path)).filter(|_| is_named);
            let failure = failures.get(path).filter(|error| error.kind() != io::ErrorKind::DirectoryNotEmpty);
            let cause = failure.map(|error| format!(" ({error})")).unwrap_or_default();
            found.extend(words.map(|words| (path, format!("{path} {words}{cause}"))));
        }
        let is_contested = |path: &String| {
            self.is_claimed(path, now, claims)
                && self.records.iter().any(|record| {
                    record.has_changed(path) && difference(record.before.get(path), now.get(path)).is_some()
                })
        };
        for path in self.edited.iter().filter(|path| class_of(path) == Class::Configuration) {
            let fate = match difference(self.earlier.get(path), now.get(path)) {
                Some(_) if self.is_claimed(path, now, claims) => "the downgrade has changed it again",
                None if is_contested(path) => "stays",
                _ => continue,
            };
            found.insert(path, format!("{path} was changed after the update, and {fate}"));
        }
        let replaced = self.start.replaced_edits.iter().filter(|(path, _)| self.is_claimed(path, now, claims));
        found.extend(replaced.map(|(path, sentence)| (path, sentence.clone())));
        found.into_values().collect()
    }
}

fn scan(disk: &Disk, records: &[FileRecord], depth: Depth<'_>) -> Result<Tree> {
    let none = Tree::new();
    let known = records.first().map_or(&none, |record| &record.before);
    disk.scan(records.iter().flat_map(|record| record.before.keys()), known, depth)
}

fn folders_of(paths: &[String]) -> impl Iterator<Item = String> {
    let folders = paths.iter().flat_map(|path| Path::new(path).ancestors().skip(1)).filter_map(Path::to_str);
    BTreeSet::from_iter(folders.map(str::to_owned)).into_iter()
}

fn put(tree: &mut Tree, path: &str, state: Option<&PathState>) {
    match state {
        Some(state) => tree.insert(path.to_owned(), state.clone()),
        None => tree.remove(path),
    };
}
