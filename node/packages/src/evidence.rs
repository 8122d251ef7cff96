//! Records what each run of the package manager has really changed, until the cluster has heard of it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::first_offers::{FirstOffer, offers_taken_by};
use crate::history::Entry;
use crate::manager::Installed;
use crate::plan::Change;
use crate::store::{append_lines, entries_of, load_json, remove_file, store_json, store_text, text_of};
use crate::transaction::Folders;

const BASELINE_FILE: &str = "baseline.json";

/// Has the id of the machine's last installation, also after the cluster has heard of it.
const LAST_ID_FILE: &str = "last";

/// BOUND: the records that wait for the cluster. The oldest give way.
const MAX_RECORDS: usize = 1_000;

/// The changes of one run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    /// The end of the run, in nanoseconds since 1970. It names the record.
    pub id: u64,
    /// The rollout that has asked for it.
    pub rollout: String,
    /// `None` for a patch.
    pub group: Option<String>,
    /// The run has failed after these changes.
    pub has_failed: bool,
    /// By name.
    pub changes: Vec<Change>,
    /// What the machine knew about each update, by name.
    #[serde(default)]
    pub offers: BTreeMap<String, FirstOffer>,
}

/// The versions of a run's packages before it. It outlasts a power cut, so the run that finishes the work records all of it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Baseline {
    versions: BTreeMap<String, Option<String>>,
}

impl Baseline {
    /// CRASH: call this before the package manager starts. `entry` is the installation that the run belongs to.
    pub fn note(folders: &Folders, entry: &Entry, before: &Installed) -> Self {
        let file = folders.records.join(BASELINE_FILE);
        let earlier = Self::load(folders);
        let version = |name: &String| earlier.versions.get(name).cloned().unwrap_or(before.version_of(name).cloned());
        let baseline = Self {
            versions: entry.changes.iter().map(|change| (change.name.clone(), version(&change.name))).collect(),
        };
        or_log(store_json(&file, &baseline), folders);
        baseline
    }

    /// Credits the failed installation with the packages that a person has finished since, so that no later one claims them.
    pub fn record_finished_by_hand(folders: &Folders, entry: &Entry, now: &Installed) {
        let open = Self::load(folders);
        if open.versions.keys().any(|name| now.0.get(name).is_none_or(|package| package.is_complete)) {
            or_log(open.record(folders, entry, now, false), folders);
        }
    }

    fn load(folders: &Folders) -> Self {
        let stored =
            load_json(&folders.records.join(BASELINE_FILE), "the record of what an interrupted run has installed");
        or_log(stored, folders).unwrap_or_default()
    }

    /// Records the packages that differ now. One that is half installed waits for the run that completes it.
    pub fn record(mut self, folders: &Folders, entry: &Entry, now: &Installed, has_failed: bool) -> Result<()> {
        let settled = self.versions.extract_if(.., |name, _| now.0.get(name).is_none_or(|it| it.is_complete));
        let changes = settled.map(|(name, from)| Change { to: now.version_of(&name).cloned(), name, from });
        let changes: Vec<Change> = changes.filter(|change| change.from != change.to).collect();
        if let Some(folder) = folders.installations.as_ref().filter(|_| !changes.is_empty()) {
            let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let id = since_1970.as_nanos().try_into().unwrap_or(u64::MAX);
            let group = (!folders.is_of_patches()).then(|| folders.group.clone());
            let rollout = entry.occasion.rollout.clone();
            let offers = offers_taken_by(&changes, folders);
            store_json(&file_of(folder, id), &Installation { id, rollout, group, has_failed, changes, offers })?;
            store_text(&folder.join(LAST_ID_FILE), &id.to_string())?;
            records_in(folder)?.iter().rev().skip(MAX_RECORDS).try_for_each(|file| remove_file(file))?;
        }
        // CRASH: before this, the next run records the same changes again. None is lost.
        store_json(&folders.records.join(BASELINE_FILE), &self)
    }
}

impl Installation {
    pub(crate) fn last_id(folders: &Folders) -> Option<u64> {
        text_of(folders.installations.as_ref()?.join(LAST_ID_FILE)).ok()?.parse().ok()
    }

    /// The oldest record in the folder.
    ///
    /// # Errors
    /// It can't be read. It is then set aside, so that it holds up no later one.
    pub fn oldest_in(folder: &Path) -> Result<Option<Self>> {
        let Some(file) = records_in(folder)?.into_iter().next() else { return Ok(None) };
        load_json(&file, "that record").or_else(|_| {
            let aside = file.with_extension("damaged");
            fs::rename(&file, &aside).map_err(Error::at(&file))?;
            Err(Error::Failed(format!("{} can't be read, so the audit trail lacks its packages", aside.display())))
        })
    }

    /// Removes its record.
    ///
    /// # Errors
    /// The folder can't be changed.
    pub fn forget(&self, folder: &Path) -> Result<()> {
        remove_file(&file_of(folder, self.id))
    }
}

/// The evidence must not fail an installation or its way back, so its errors only go to the package log.
pub(crate) fn or_log<T: Default>(result: Result<T>, folders: &Folders) -> T {
    result.unwrap_or_else(|error| {
        // A log that can't be written fails the installation anyway.
        let _ = append_lines(&folders.log(), [format!("the audit trail may lack packages of this run: {error}")]);
        T::default()
    })
}

fn file_of(folder: &Path, id: u64) -> PathBuf {
    folder.join(format!("{id:020}.json"))
}

/// Oldest first.
fn records_in(folder: &Path) -> Result<Vec<PathBuf>> {
    Ok(entries_of(folder)?.into_iter().filter(|file| file.extension().is_some_and(|it| it == "json")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manager::Package;

    /// A version that ends with `?` is half installed.
    fn installed(packages: &[(&str, &str)]) -> Installed {
        let package = |version: &str| Package {
            version: version.trim_end_matches('?').to_owned(),
            architecture: String::new(),
            source: String::new(),
            is_complete: !version.ends_with('?'),
            is_held: false,
        };
        Installed(packages.iter().map(|(name, version)| ((*name).to_owned(), package(version))).collect())
    }

    fn take_records(folders: &Folders) -> Vec<String> {
        let folder = folders.installations.as_ref().unwrap();
        let next = || Installation::oldest_in(folder).unwrap().inspect(|record| record.forget(folder).unwrap());
        let words = |record: Installation| {
            let changes = record.changes.iter().map(|it| format!("{} {:?} {:?}", it.name, it.from, it.to));
            format!("failed={} {}", record.has_failed, changes.collect::<Vec<_>>().join(", ").replace('"', ""))
        };
        std::iter::from_fn(next).map(words).collect()
    }

    #[test]
    fn each_change_is_recorded_once_with_its_real_versions_through_a_power_cut_and_a_failure() {
        let folder = tempfile::tempdir().unwrap();
        let folders = Folders::for_patches(folder.path().to_owned());
        let change = |name: &str| Change { name: name.to_owned(), from: None, to: None };
        let entry = Entry { changes: ["early", "late", "new"].map(change).into(), ..Entry::default() };
        Baseline::note(&folders, &entry, &installed(&[("early", "1"), ("late", "1")]));

        let half = installed(&[("early", "2"), ("late", "2?")]);
        Baseline::note(&folders, &entry, &half).record(&folders, &entry, &half, true).unwrap();
        let whole = installed(&[("early", "2"), ("late", "2"), ("new", "1")]);
        Baseline::note(&folders, &entry, &half).record(&folders, &entry, &whole, false).unwrap();
        Baseline::note(&folders, &entry, &whole).record(&folders, &entry, &whole, false).unwrap();
        let expected = ["failed=true early Some(1) Some(2)", "failed=false late Some(1) Some(2), new None Some(1)"];
        assert_eq!(take_records(&folders), expected);
    }

    #[test]
    fn damaged_record_is_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(file_of(folder.path(), 1), "{").unwrap();
        assert!(Installation::oldest_in(folder.path()).unwrap_err().to_string().contains("1.damaged can't be read"));
        assert_eq!(Installation::oldest_in(folder.path()), Ok(None));
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<Baseline>(BASELINE_FILE);
        crate::store::assert_records_load::<Installation>(&file_of(Path::new(""), 7).to_string_lossy());
    }
}
