//! The record of the last installations of a group, or of the machine's patches. Every way back plans from it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use super::usage::Usage;
use crate::error::Result;
use crate::history::{History, Requester};
use crate::manager::Installed;
use crate::patch::boot_id;
use crate::plan::{Change, Pin, Plan};
use crate::store::{load_json, store_json};
use crate::transaction::Folders;

const FILE: &str = "kept.json";

/// The installations that stay, however old they are. A failed one must not displace the last that worked.
const LEAST_KEPT: usize = 2;

/// How long a patch stays. A clock that jumps ahead only shortens the way back.
const KEPT_FOR: Duration = Duration::from_hours(14 * 24);

/// BOUND: the patches that a machine can take back.
const MAX_KEPT_PATCHES: usize = 64;

/// What one installation has changed, or has begun to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KeptInstallation {
    pub rollout: String,
    /// Empty for a patch.
    pub release: String,
    /// When it has begun, in nanoseconds since 1970. It names the record of its files. 0 in a record of 0.7.
    pub begun_at: u64,
    /// The boot in which it has begun.
    pub boot: String,
    /// Each `from` is a version that was completely installed.
    pub changes: Vec<Change>,
    /// The packages that its group pins.
    pub pinned: BTreeSet<String>,
    /// The packages that it has changed in spite of a hold.
    pub held: BTreeSet<String>,
    /// What has used its packages before it.
    pub usage: Usage,
    /// The units that it has left running on replaced files.
    pub unrestarted_units: Vec<String>,
    /// The packages from the source packages whose scripts have failed its last run.
    pub blamed: BTreeSet<String>,
    /// FORMAT: only a patch of 0.7 has any, in place of a record of its files.
    pub config_changes: Vec<ConfigChange>,
    /// The patch whose damage it was to repair with newer versions.
    pub repairs: Option<String>,
}

/// A configuration file that an update has added or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConfigChange {
    pub path: String,
    /// The version that the update has replaced.
    pub replaced: Pin,
    pub is_added: bool,
}

/// Names an installation that a plan takes back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Undone {
    /// The folder of its record.
    pub records: PathBuf,
    pub occasion: Requester,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct KeptInstallations {
    /// Oldest first.
    #[serde(rename = "patches")]
    pub all: Vec<KeptInstallation>,
    #[serde(skip)]
    pub records: PathBuf,
}

impl KeptInstallation {
    pub fn occasion(&self) -> Requester {
        Requester { rollout: self.rollout.clone(), release: self.release.clone() }
    }
}

impl Undone {
    pub fn load(&self) -> Result<Option<KeptInstallation>> {
        Ok(KeptInstallations::load(&self.records)?.all.into_iter().rfind(|kept| kept.occasion() == self.occasion))
    }
}

impl KeptInstallations {
    pub fn load(records: &Path) -> Result<Self> {
        let all = match load_json::<Self>(&records.join(FILE), "the way back of the last installations")? {
            Some(stored) => stored.all,
            None => in_journal(History::load(records)?),
        };
        Ok(Self { all, records: records.to_owned() })
    }

    /// A damaged record costs the way back, and must not stop a patch.
    pub fn load_or_empty(records: &Path) -> Self {
        Self::load(records).unwrap_or_else(|_| Self { all: Vec::new(), records: records.to_owned() })
    }

    pub fn store(&self) -> Result<()> {
        store_json(&self.records.join(FILE), self)
    }

    pub fn name_of(&self, kept: &KeptInstallation) -> Undone {
        Undone { records: self.records.clone(), occasion: kept.occasion() }
    }

    pub fn of(&self, rollout: &str) -> Option<&KeptInstallation> {
        self.all.iter().find(|kept| kept.rollout == rollout)
    }

    /// The last installation that the rollout of `occasion` has made for another release. `occasion` is then its rollback.
    pub fn left_by(&self, occasion: &Requester) -> Option<&KeptInstallation> {
        let latest = self.all.iter().rev().take_while(|kept| kept.rollout == occasion.rollout);
        latest.filter(|_| !occasion.rollout.is_empty()).find(|kept| kept.release != occasion.release)
    }

    /// The installation that the last one has rolled back. It has only the changes that have had to stay.
    pub fn partly_undone(&self) -> Option<&KeptInstallation> {
        self.left_by(&self.all.last()?.occasion())
    }

    /// The last installation that has replaced one of these versions.
    pub fn replacing(&self, pins: &[Pin]) -> Option<&KeptInstallation> {
        let replaces = |change: &Change| change.old_pin().is_some_and(|old| pins.contains(&old));
        self.all.iter().rfind(|kept| kept.changes.iter().any(replaces))
    }

    /// Every version that an installation names.
    pub fn pins(&self) -> impl Iterator<Item = Pin> {
        let changes = self.all.iter().flat_map(|kept| &kept.changes);
        changes.flat_map(|change| change.old_pin().into_iter().chain(change.new_pin()))
    }

    /// Adds the changes of a run that is about to begin, and returns its installation.
    pub fn note(&mut self, plan: &Plan, history: &History, installed: &Installed) -> Result<&mut KeptInstallation> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let earlier = self.take_continued(plan, history).filter(|kept| !kept.changes.is_empty());
        let begun_at = now.as_nanos().try_into().unwrap_or(u64::MAX);
        let mut kept = earlier.unwrap_or(KeptInstallation { begun_at, boot: boot_id()?, ..Default::default() });
        Requester { rollout: kept.rollout, release: kept.release } = plan.occasion.clone();
        for change in plan.changes.iter().filter(|change| change.from != change.to) {
            // A half-installed version is nothing to return to.
            let is_half_installed = installed.0.get(&change.name).is_some_and(|package| !package.is_complete);
            let mut begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
            let origin = begun.find(|begun| is_half_installed && begun.name == change.name).unwrap_or(change);
            match kept.changes.iter_mut().find(|known| known.name == change.name) {
                Some(known) => known.to.clone_from(&change.to),
                None => kept.changes.push(Change { from: origin.from.clone(), ..change.clone() }),
            }
        }
        kept.changes.retain(|change| change.from != change.to);
        kept.pinned.extend(plan.pins.iter().map(|pin| pin.name.clone()));
        kept.held.extend(plan.held.iter().cloned());
        kept.usage.add(&plan.usage);
        kept.blamed.clear();
        self.all.push(kept);
        self.forget_old(now);
        Ok(self.all.last_mut().expect("the last one always stays"))
    }

    /// A patch continues its own earlier run. A group's upgrade also continues one that has failed, so that its way back
    /// ends at versions that have worked.
    fn take_continued(&mut self, plan: &Plan, history: &History) -> Option<KeptInstallation> {
        if plan.occasion.release.is_empty() {
            return self.all.extract_if(.., |kept| kept.rollout == plan.occasion.rollout).last();
        }
        let failed = history.unfinished().filter(|_| plan.undone.is_empty()).map(|entry| &entry.occasion);
        self.all.pop_if(|last| last.occasion() == plan.occasion || Some(&last.occasion()) == failed)
    }

    /// A group's copies have no limit of space, so a group keeps only the last installations.
    fn forget_old(&mut self, now: Duration) {
        let Some(last) = self.all.last().cloned() else { return };
        let is_of_patches = last.release.is_empty();
        let is_recent = |kept: &KeptInstallation| {
            kept.begun_at == 0 || now.saturating_sub(Duration::from_nanos(kept.begun_at)) < KEPT_FOR
        };
        let mut later_count = 0;
        let stays = |(age, kept): &(usize, KeptInstallation)| {
            let has_room = later_count < if is_of_patches && is_recent(kept) { MAX_KEPT_PATCHES } else { LEAST_KEPT };
            later_count += usize::from(!kept.changes.is_empty());
            let is_of_last_rollout = *age == 0 || (*age == 1 && kept.rollout == last.rollout);
            is_of_last_rollout || (has_room && !kept.changes.is_empty())
        };
        let newest_first = std::mem::take(&mut self.all).into_iter().rev().enumerate();
        self.all = newest_first.filter(stays).map(|(_, kept)| kept).collect();
        self.all.reverse();
    }

    /// Drops from a group's installation what has gone back.
    pub fn note_taken_back(&mut self, occasion: &Requester, installed: &Installed) {
        if let Some(kept) = self.all.iter_mut().rfind(|kept| kept.occasion() == *occasion) {
            kept.changes.retain(|change| !installed.is_done(&change.reversed()));
        }
    }
}

/// FORMAT: until 0.7, a group had its way back in its journal. The entries of patches have no release.
fn in_journal(history: History) -> Vec<KeptInstallation> {
    let of_group = history.entries.into_iter().filter(|entry| !entry.occasion.release.is_empty());
    let kept = of_group.map(|entry| {
        let changes = Vec::from_iter(entry.changes.into_iter().filter(|change| change.from != change.to));
        // The journal does not say which packages were held.
        let held = changes.iter().map(|change| change.name.clone()).collect();
        let Requester { rollout, release } = entry.occasion;
        KeptInstallation { rollout, release, changes, held, ..KeptInstallation::default() }
    });
    kept.collect()
}

impl Folders {
    /// The packages of this patch that the unit has shipped or loaded.
    #[must_use]
    pub fn packages_used_by(&self, rollout: &str, unit: &str) -> BTreeSet<String> {
        let breakage = super::Breakage { units: [unit.to_owned()].into(), ..super::Breakage::default() };
        let kept = KeptInstallations::load_or_empty(&self.records);
        kept.of(rollout).map(|patch| patch.usage.packages_behind(&breakage)).unwrap_or_default()
    }

    /// The packages from the source packages whose scripts have failed the last installation of this patch.
    #[must_use]
    pub fn blamed_packages(&self, rollout: &str) -> Vec<String> {
        let kept = KeptInstallations::load_or_empty(&self.records);
        kept.of(rollout).iter().flat_map(|patch| patch.blamed.clone()).collect()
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

    fn note(kept: &mut KeptInstallations, occasion: Requester, changes: &[Change], history: &History) {
        let plan = Plan { occasion, changes: changes.to_vec(), ..Plan::default() };
        kept.note(&plan, history, &Installed::default()).unwrap();
    }

    fn upgrade(kept: &mut KeptInstallations, rollout: &str, from: &str, to: &str) {
        note(kept, occasion(rollout, to), &[change("server", from, to)], &History::default());
    }

    fn rollouts(kept: &KeptInstallations) -> String {
        crate::plan::listed(kept.all.iter().map(|kept| &kept.rollout))
    }

    #[test]
    fn patch_stays_for_two_weeks_and_the_last_two_stay_longer() {
        let mut kept = KeptInstallations::default();
        for rollout in ["r1", "r2", "r3", "r4"] {
            note(&mut kept, occasion(rollout, ""), &[change(rollout, "1", "2")], &History::default());
        }
        let begun = Duration::from_nanos(kept.all[0].begun_at);
        kept.forget_old(begun + Duration::from_hours(13 * 24));
        assert_eq!(rollouts(&kept), "r1 r2 r3 r4");
        kept.forget_old(begun + Duration::from_hours(15 * 24));
        assert_eq!(rollouts(&kept), "r3 r4");
    }

    #[test]
    fn rollout_finds_its_own_installation_also_in_a_retry_of_its_rollback() {
        let mut kept = KeptInstallations::default();
        upgrade(&mut kept, "r1", "1", "2");
        upgrade(&mut kept, "r2", "2", "3");
        assert!(kept.left_by(&occasion("r3", "2")).is_none(), "another rollout is no rollback");
        for _ in 0..2 {
            assert_eq!(kept.left_by(&occasion("r2", "2")).unwrap().release, "3");
            upgrade(&mut kept, "r2", "3", "2");
        }
    }

    #[test]
    fn upgrade_without_changes_displaces_no_way_back() {
        let mut kept = KeptInstallations::default();
        upgrade(&mut kept, "r1", "1", "2");
        upgrade(&mut kept, "r2", "2", "3");
        upgrade(&mut kept, "r3", "3", "3");
        assert_eq!(kept.replacing(&[Pin::new("server", "1")]).unwrap().rollout, "r1");
        upgrade(&mut kept, "r4", "3", "4");
        assert_eq!(rollouts(&kept), "r2 r4");
    }

    #[test]
    fn repair_goes_back_to_the_last_versions_that_worked() {
        let (mut kept, mut history) = (KeptInstallations::default(), History::default());
        let failed = [change("server", "1", "2"), change("library", "1", "2")];
        note(&mut kept, occasion("r1", "2"), &failed, &history);
        history.begin(&occasion("r1", "2"), &failed);
        note(&mut kept, occasion("r2", "3"), &[change("server", "2", "3")], &history);
        assert_eq!(kept.all.last().unwrap().changes, [change("server", "1", "3"), change("library", "1", "2")]);
    }

    #[test]
    fn journal_of_a_released_agent_gives_the_way_back() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("history.json"), include_str!("../../tests/history-0.4.0.json")).unwrap();
        let kept = KeptInstallations::load(folder.path()).unwrap();
        assert_eq!(kept.replacing(&[Pin::new("sixth", "1")]).unwrap().changes, [change("sixth", "1", "2")]);
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<KeptInstallations>(FILE);
    }
}
