//! The journal of the package manager's last run. It tells what to resume.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::plan::{Change, Pin};
use crate::store::{load_json, store_json};

const FILE: &str = "history.json";

/// Who asks for an installation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    /// The rollout.
    pub rollout: String,
    /// The release to install.
    pub release: String,
}

/// One installation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub occasion: Requester,
    /// Each `from` is a version that was completely installed.
    pub changes: Vec<Change>,
    pub is_complete: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// The last installation. FORMAT: a journal of 0.7 also has earlier ones before it.
    pub entries: Vec<Entry>,
    /// The other services' units that an installation has stopped, and not started again yet.
    #[serde(default)]
    pub stopped_units: Vec<String>,
    /// The versions that a failed run has handled. The package manager may call one installed although its script failed:
    /// rpm always does, and dpkg does after a refused downgrade.
    #[serde(default)]
    pub doubtful: BTreeSet<Pin>,
    /// The other packages that a failed run has left unconfigured, because their triggers have failed.
    #[serde(default)]
    pub triggered: BTreeSet<String>,
}

impl History {
    pub fn load(folder: &Path) -> Result<Self> {
        Ok(load_json(&folder.join(FILE), "the record of an unfinished installation")?.unwrap_or_default())
    }

    pub fn store(&self, folder: &Path) -> Result<()> {
        store_json(&folder.join(FILE), self)
    }

    /// The last installation, if it has not ended well.
    pub fn unfinished(&self) -> Option<&Entry> {
        self.entries.last().filter(|entry| !entry.is_complete)
    }

    /// The packages that the next installation may find half installed, and finishes.
    pub fn begun_packages(&self) -> Vec<String> {
        let changed = self.unfinished().into_iter().flat_map(|entry| &entry.changes).map(|change| &change.name);
        changed.chain(&self.triggered).cloned().collect()
    }

    /// Adds an installation. It continues the last one if that is unfinished or has the same occasion.
    pub fn begin(&mut self, occasion: &Requester, changes: &[Change]) {
        let earlier = self.entries.pop_if(|last| !last.is_complete || last.occasion == *occasion);
        let mut all = earlier.map(|entry| entry.changes).unwrap_or_default();
        for change in changes {
            match all.iter_mut().find(|earlier| earlier.name == change.name) {
                Some(earlier) => earlier.to.clone_from(&change.to),
                None => all.push(change.clone()),
            }
        }
        self.entries = vec![Entry { occasion: occasion.clone(), changes: all, is_complete: false }];
    }

    /// Marks the last installation as complete.
    pub fn complete(&mut self) {
        self.doubtful.clear();
        self.triggered.clear();
        if let Some(last) = self.entries.last_mut() {
            last.is_complete = true;
            last.changes.retain(|change| change.from != change.to);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn occasion(rollout: &str, release: &str) -> Requester {
        Requester { rollout: rollout.to_owned(), release: release.to_owned() }
    }

    fn change(name: &str, from: &str, to: &str) -> Change {
        Change { name: name.to_owned(), from: Some(from.to_owned()), to: Some(to.to_owned()) }
    }

    /// Version 0.4.0 has written it, before a power cut.
    const RELEASED: &str = include_str!("../tests/history-0.4.0.json");

    fn load_text(text: &str) -> Result<History> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), text).unwrap();
        History::load(folder.path())
    }

    #[test]
    fn released_journal_loads() {
        let history = load_text(RELEASED).unwrap();
        assert_eq!(history.unfinished().unwrap().changes, [change("sixth", "2", "3"), change("beside", "2", "3")]);
        assert_eq!(history.stopped_units, ["beside.service"]);
    }

    #[test]
    fn damaged_journal_names_its_repair_and_a_missing_one_is_empty() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(History::load(folder.path()), Ok(History::default()));
        load_text(RELEASED).unwrap().store(folder.path()).unwrap();
        let stored = std::fs::read_to_string(folder.path().join(FILE)).unwrap();
        assert_eq!(load_text(&stored), load_text(RELEASED));
        for damaged in ["", "{}", &stored[..stored.len() / 2], &stored.replace("false", "true")] {
            let message = load_text(damaged).unwrap_err().to_string();
            assert!(message.contains("history.json is damaged") && message.contains("run `rm /"), "{message}");
        }
        std::fs::create_dir_all(folder.path().join("unreadable").join(FILE)).unwrap();
        History::load(&folder.path().join("unreadable")).unwrap_err();
    }

    #[test]
    fn a_repair_goes_back_to_the_last_versions_that_worked() {
        let mut history = History::default();
        history.begin(&occasion("r1", "2"), &[change("server", "1", "2"), change("library", "1", "2")]);
        history.begin(&occasion("r2", "3"), &[change("server", "2", "3")]);
        assert_eq!(history.unfinished().unwrap().changes, [change("server", "1", "3"), change("library", "1", "2")]);
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<History>(FILE);
    }
}
