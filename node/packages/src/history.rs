//! The journal of a service's installations. It tells what to resume, and what to take back.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::plan::{Change, Pin};
use crate::store::{load_json, store_json};

const FILE: &str = "history.json";

/// BOUND: the installations whose packages stay on the shelf. A failed one must not displace the last that worked.
const MAX_ENTRIES: usize = 2;

/// Who asks for an installation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occasion {
    /// The rollout.
    pub rollout: String,
    /// The release to install.
    pub release: String,
}

/// One installation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub occasion: Occasion,
    /// Each `from` is a version that was completely installed.
    pub changes: Vec<Change>,
    pub is_complete: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// Oldest first.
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
        Ok(load_json(&folder.join(FILE), "the record of an unfinished installation and of the way back")?
            .unwrap_or_default())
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

    /// The last installation, if the rollout of `occasion` has made it for another release. `occasion` is then its rollback.
    pub fn left_by(&self, occasion: &Occasion) -> Option<&Entry> {
        let is_rollback = |made: &Occasion| made.rollout == occasion.rollout && made.release != occasion.release;
        self.entries.last().filter(|entry| !occasion.rollout.is_empty() && is_rollback(&entry.occasion))
    }

    /// The installation that the last one has rolled back, if it has had to leave some of its changes.
    pub fn partly_undone(&self) -> Option<&Entry> {
        let [.., earlier, last] = &self.entries[..] else { return None };
        let is_rollback = !last.occasion.rollout.is_empty() && earlier.occasion.rollout == last.occasion.rollout;
        (is_rollback && last.is_complete).then_some(earlier)
    }

    /// The last installation that has replaced one of these versions.
    pub fn replacing(&self, pins: &[Pin]) -> Option<&Entry> {
        let replaces =
            |change: &Change| change.from != change.to && change.old_pin().is_some_and(|old| pins.contains(&old));
        self.entries.iter().rfind(|entry| entry.changes.iter().any(replaces))
    }

    /// Adds an installation. It continues the last one if that is unfinished or has the same occasion.
    pub fn begin(&mut self, occasion: &Occasion, changes: &[Change]) {
        let earlier = self.entries.pop_if(|last| !last.is_complete || last.occasion == *occasion);
        let mut all = earlier.map(|entry| entry.changes).unwrap_or_default();
        for change in changes {
            match all.iter_mut().find(|earlier| earlier.name == change.name) {
                Some(earlier) => earlier.to.clone_from(&change.to),
                None => all.push(change.clone()),
            }
        }
        self.entries.push(Entry { occasion: occasion.clone(), changes: all, is_complete: false });
    }

    /// Marks the last installation as complete, and forgets those that no way back needs.
    pub fn complete(&mut self) {
        let Some(mut last) = self.entries.pop() else { return };
        last.is_complete = true;
        self.doubtful.clear();
        self.triggered.clear();
        last.changes.retain(|change| change.from != change.to);
        let is_undone = |entry: &Entry| entry.changes.iter().all(|change| last.changes.contains(&change.reversed()));
        self.entries.retain(|entry| !is_undone(entry));
        let room = MAX_ENTRIES - usize::from(!last.changes.is_empty());
        self.entries.drain(..self.entries.len().saturating_sub(room));
        self.entries.push(last);
    }

    /// Every version that an entry names.
    pub fn pins(&self) -> impl Iterator<Item = Pin> {
        let changes = self.entries.iter().flat_map(|entry| &entry.changes);
        changes.flat_map(|change| change.old_pin().into_iter().chain(change.new_pin()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn occasion(rollout: &str, release: &str) -> Occasion {
        Occasion { rollout: rollout.to_owned(), release: release.to_owned() }
    }

    fn change(name: &str, from: &str, to: &str) -> Change {
        Change { name: name.to_owned(), from: Some(from.to_owned()), to: Some(to.to_owned()) }
    }

    fn install(history: &mut History, rollout: &str, from: &str, to: &str) {
        history.begin(&occasion(rollout, to), &[change("server", from, to)]);
        history.complete();
    }

    #[test]
    fn a_rolled_back_installation_keeps_the_way_back_of_the_one_before() {
        let mut history = History::default();
        install(&mut history, "r1", "1", "2");
        install(&mut history, "r2", "2", "3");
        assert!(history.left_by(&occasion("r2", "2")).is_some());
        assert!(history.left_by(&occasion("r3", "2")).is_none(), "another rollout is no rollback");
        install(&mut history, "r2", "3", "2");
        install(&mut history, "r4", "2", "2");
        assert_eq!(history.replacing(&[Pin::new("server", "1")]).unwrap().changes, [change("server", "1", "2")]);
        install(&mut history, "r5", "2", "4");
        assert_eq!(history.entries.len(), MAX_ENTRIES);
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
        assert!(history.replacing(&[Pin::new("sixth", "1")]).is_some());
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
