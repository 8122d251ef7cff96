//! The record of the machine's last patches, from which a rollback plans.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::config_way_back::ConfigChange;
use super::outcome::PatchPlan;
use super::running::boot_id;
use super::usage::Usage;
use crate::error::Result;
use crate::history::History;
use crate::manager::Installed;
use crate::plan::Change;
use crate::store::{load_json, store_json};
use crate::transaction::Folders;

const FILE: &str = "kept.json";

/// BOUND: the patches that a machine can take back.
pub(super) const MAX_KEPT_PATCHES: usize = 2;

/// What one patch has changed, or has begun to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct KeptPatch {
    pub rollout: String,
    /// The boot in which it has begun.
    pub boot: String,
    /// Each `from` is a version that was completely installed.
    pub changes: Vec<Change>,
    /// What has used its packages before it.
    pub usage: Usage,
    /// The units that it has left running on replaced files.
    pub unrestarted_units: Vec<String>,
    /// The packages from the sources whose scripts have failed its last installation.
    pub blamed: BTreeSet<String>,
    /// The configuration files that it has added or removed.
    pub config_changes: Vec<ConfigChange>,
    /// The patch whose damage it was to repair with newer versions.
    pub repairs: Option<String>,
}

/// Oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct KeptPatches {
    pub patches: Vec<KeptPatch>,
}

impl KeptPatches {
    pub fn load(folders: &Folders) -> Result<Self> {
        Ok(load_json(&folders.records.join(FILE), "the way back of the last patches")?.unwrap_or_default())
    }

    /// A damaged record costs the way back, and must not stop a patch.
    pub fn load_or_empty(folders: &Folders) -> Self {
        Self::load(folders).unwrap_or_default()
    }

    pub fn store(&self, folders: &Folders) -> Result<()> {
        store_json(&folders.records.join(FILE), self)
    }

    pub fn of(&self, rollout: &str) -> Option<&KeptPatch> {
        self.patches.iter().find(|patch| patch.rollout == rollout)
    }

    /// Lets the changes of `patch` end at the newer versions that have failed to repair it.
    pub fn add_failed_fixes(&self, patch: &mut KeptPatch) {
        let fixes = self.patches.iter().filter(|later| later.repairs.as_ref() == Some(&patch.rollout));
        for fix in fixes.flat_map(|later| &later.changes) {
            if let Some(change) = patch.changes.iter_mut().find(|change| change.name == fix.name) {
                change.to.clone_from(&fix.to);
            }
        }
    }

    /// Adds the changes of an installation that is about to begin.
    pub fn note(&mut self, patch: &PatchPlan, history: &History, installed: &Installed) -> Result<()> {
        let rollout = &patch.plan.occasion.rollout;
        let mut earlier = self.patches.extract_if(.., |kept| kept.rollout == *rollout).collect::<Vec<_>>();
        let mut kept = earlier.pop().unwrap_or(KeptPatch { boot: boot_id()?, ..KeptPatch::default() });
        kept.rollout.clone_from(rollout);
        kept.repairs.clone_from(&patch.repairs);
        for change in patch.plan.changes.iter().filter(|change| change.from != change.to) {
            // A half-installed version is nothing to return to.
            let is_half_installed = installed.0.get(&change.name).is_some_and(|package| !package.is_complete);
            let mut begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
            let origin = begun.find(|begun| is_half_installed && begun.name == change.name).unwrap_or(change);
            match kept.changes.iter_mut().find(|known| known.name == change.name) {
                Some(known) => known.to.clone_from(&change.to),
                None => kept.changes.push(Change { from: origin.from.clone(), ..change.clone() }),
            }
        }
        kept.usage.add(&patch.usage);
        kept.unrestarted_units.clone_from(&patch.listed_units);
        kept.blamed.clear();
        if !kept.changes.is_empty() {
            self.patches.push(kept);
        }
        self.patches.drain(..self.patches.len().saturating_sub(MAX_KEPT_PATCHES));
        Ok(())
    }
}

impl Folders {
    /// The packages from the sources whose scripts have failed the last installation of this patch.
    #[must_use]
    pub fn blamed_packages(&self, rollout: &str) -> Vec<String> {
        KeptPatches::load_or_empty(self).of(rollout).iter().flat_map(|patch| patch.blamed.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<KeptPatches>(FILE);
    }
}
