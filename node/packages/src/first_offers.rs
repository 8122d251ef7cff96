//! Remembers since when each update has been offered. The package lists don't say.
//!
//! Scans and plans add to the record, without a further question to the package manager. It is only evidence, so its errors fail
//! neither of them, and a damaged record begins anew.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::patch::{Pending, Update, Urgency};
use crate::plan::{Change, Pin};
use crate::store::{load_json, store_json};
use crate::transaction::{Folders, Transactions};
use crate::updates::{Asker, Updates};

const FILE: &str = "first-offers.json";

/// BOUND: how long an update is remembered that is neither offered nor installed. Its source may only be down.
const KEPT_SECONDS: i64 = 365 * 86_400;

/// One version of a package, as the machine has seen it on offer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstOffer {
    /// The offered version.
    pub version: String,
    /// The version that was installed when it was last seen.
    pub from: String,
    /// Its urgency as an update of that version.
    pub urgency: Urgency,
    /// The first refresh after which it was seen, in seconds since 1970.
    pub since: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct FirstOffers {
    packages: BTreeMap<String, Vec<FirstOffer>>,
}

impl FirstOffers {
    fn load(records: &Path) -> Self {
        load_json(&records.join(FILE), "the dates of the updates").ok().flatten().unwrap_or_default()
    }

    /// Writes only after a change. A scan and a plan may run at the same time.
    fn edit(records: &Path, change: impl FnOnce(&mut Self)) -> Result<Self> {
        let folder = fs::create_dir_all(records).and_then(|()| File::open(records)).map_err(Error::at(records))?;
        folder.lock().map_err(Error::at(records))?;
        let known = Self::load(records);
        let mut edited = known.clone();
        change(&mut edited);
        if edited != known {
            store_json(&records.join(FILE), &edited)?;
        }
        Ok(edited)
    }

    fn find(&self, name: &str, version: &str) -> Option<&FirstOffer> {
        self.packages.get(name)?.iter().find(|offer| offer.version == version)
    }

    fn taken_by(&self, change: &Change) -> Option<&FirstOffer> {
        self.find(&change.name, change.to.as_ref()?).filter(|offer| Some(&offer.from) == change.from.as_ref())
    }

    /// A known version keeps its date.
    fn note(&mut self, name: &str, seen: FirstOffer) {
        let offers = self.packages.entry(name.to_owned()).or_default();
        match offers.iter_mut().find(|known| known.version == seen.version) {
            Some(known) => *known = FirstOffer { since: known.since, ..seen },
            None => offers.push(seen),
        }
    }

    /// The installed version stays, because its installation may not be recorded yet, or may be taken back.
    fn follow_scan(&mut self, scan: &Pending, since: i64) {
        let updates =
            scan.updates.iter().filter(|update| !update.offered.is_empty() && update.offered != update.installed);
        for Update { name, installed, offered, urgency, .. } in updates {
            self.note(name, FirstOffer { version: offered.clone(), from: installed.clone(), urgency: *urgency, since });
        }
        self.packages.retain(|name, offers| {
            let installed = scan.versions.get(name);
            let is_offered =
                |version: &String| scan.updates.iter().any(|update| update.name == *name && update.offered == *version);
            offers.retain(|offer| {
                let may_return = installed == Some(&offer.from) && since - offer.since < KEPT_SECONDS;
                may_return || installed == Some(&offer.version) || is_offered(&offer.version)
            });
            !offers.is_empty()
        });
    }
}

/// Without a known refresh, it is now.
fn seconds_of(refreshed_at: Option<SystemTime>) -> i64 {
    let since_1970 = refreshed_at.unwrap_or_else(SystemTime::now).duration_since(UNIX_EPOCH).unwrap_or_default();
    since_1970.as_secs().try_into().unwrap_or(i64::MAX)
}

/// What the machine knew about the updates among these changes.
pub(crate) fn offers_taken_by(changes: &[Change], folders: &Folders) -> BTreeMap<String, FirstOffer> {
    let known = folders.of_patches().map(|patches| FirstOffers::load(&patches.records)).unwrap_or_default();
    changes.iter().filter_map(|change| Some((change.name.clone(), known.taken_by(change)?.clone()))).collect()
}

impl Pending {
    /// Adds its updates to the machine's record, and takes their dates from there. `folders` are those of its patches.
    pub fn note_offers(&mut self, folders: &Folders) {
        let since = seconds_of(self.basis.refreshed_at);
        let edited = FirstOffers::edit(&folders.records, |known| known.follow_scan(self, since));
        let known = edited.unwrap_or_else(|_| FirstOffers::load(&folders.records));
        let date = |update: &Update| {
            Some((
                Pin::new(&update.name, &update.offered).to_string(),
                known.find(&update.name, &update.offered)?.since,
            ))
        };
        self.offered_since = self.updates.iter().filter_map(date).collect();
    }

    /// When the update was first offered, in seconds since 1970.
    #[must_use]
    pub fn first_offer_of(&self, update: &Update) -> Option<i64> {
        self.offered_since.get(&Pin::new(&update.name, &update.offered).to_string()).copied()
    }
}

impl Transactions {
    /// Notes the updates of a plan that no scan has seen yet. Without their `urgencies`, it asks the package manager.
    pub(crate) fn note_planned_offers(&self, changes: &[Change], urgencies: Option<&BTreeMap<String, Urgency>>) {
        let Some(Folders { records, .. }) = self.folders.of_patches() else { return };
        let known = FirstOffers::load(&records);
        let unseen = changes.iter().filter(|change| known.taken_by(change).is_none());
        let moves = unseen.filter_map(|change| Some((&change.name, change.from.as_ref()?, change.to.as_ref()?)));
        let upgrades = Vec::from_iter(moves.filter(|(_, from, to)| self.manager.is_lower(from, to)));
        if upgrades.is_empty() {
            return;
        }
        let ask = || self.manager.installed().and_then(|installed| self.manager.updates(&installed, Asker::Plan));
        let updates = if urgencies.is_some() { Updates::new() } else { ask().unwrap_or_default() };
        let urgency_of = |name: &String, version: &String| match urgencies {
            Some(urgencies) => urgencies.get(name).copied(),
            None => Some(updates.get(name)?.iter().find(|newer| newer.version == *version)?.urgency),
        };
        let since = seconds_of(self.manager.refreshed_at().unwrap_or_default());
        let _ = FirstOffers::edit(&records, |known| {
            for (name, from, to) in upgrades {
                if let Some(urgency) = urgency_of(name, to) {
                    known.note(name, FirstOffer { version: to.clone(), from: from.clone(), urgency, since });
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;
    use std::time::Duration;

    use super::*;
    use crate::patch::{ScanBasis, UpdateStatus};

    /// Scans a machine with one package, after a refresh at `second`. Returns the date of its update.
    fn scan(folders: &Folders, second: u64, installed: &str, offered: Option<&str>) -> Option<i64> {
        let update = |offered: &str| Update {
            name: "ssl".to_owned(),
            installed: installed.to_owned(),
            offered: offered.to_owned(),
            urgency: Urgency::Security,
            status: UpdateStatus::Pending,
        };
        let mut pending = Pending {
            updates: offered.map(update).into_iter().collect(),
            versions: [("ssl".to_owned(), installed.to_owned())].into(),
            basis: ScanBasis { refreshed_at: Some(UNIX_EPOCH + Duration::from_secs(second)), installation: None },
            ..Pending::default()
        };
        pending.note_offers(folders);
        pending.first_offer_of(pending.updates.first()?)
    }

    #[test]
    fn date_outlasts_a_dead_source_and_a_rollback_and_each_version_has_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let folders = Folders::for_patches(folder.path().join("packages"));
        assert_eq!(scan(&folders, 10, "1", Some("2")), Some(10));
        scan(&folders, 20, "1", None);
        assert_eq!(scan(&folders, 30, "1", Some("2")), Some(10));
        assert_eq!(scan(&folders, 40, "1", Some("3")), Some(40));
        scan(&folders, 50, "3", None);
        let change =
            |from: &str| Change { name: "ssl".to_owned(), from: Some(from.to_owned()), to: Some("3".to_owned()) };
        assert_eq!(offers_taken_by(&[change("1")], &folders)["ssl"].since, 40);
        assert_eq!(offers_taken_by(&[change("4")], &folders), BTreeMap::new(), "a downgrade is no update");
        assert_eq!(scan(&folders, 60, "1", Some("3")), Some(40));
        assert_eq!(FirstOffers::load(&folders.records).packages["ssl"].len(), 1);
    }

    #[test]
    fn scan_without_news_writes_nothing_and_a_damaged_record_begins_anew() {
        let folder = tempfile::tempdir().unwrap();
        let folders = Folders::for_patches(folder.path().to_owned());
        let file = folder.path().join(FILE);
        scan(&folders, 10, "1", Some("2"));
        let inode = file.metadata().unwrap().ino();
        scan(&folders, 20, "1", Some("2"));
        assert_eq!(file.metadata().unwrap().ino(), inode);
        fs::write(&file, "{").unwrap();
        assert_eq!(scan(&folders, 30, "1", Some("2")), Some(30));
    }
}
