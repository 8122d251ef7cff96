//! What a patch's installations leave for its final check, also across retries, further turns and a reboot.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::outcome::{PatchPlan, RebootCause};
use crate::dnf::passed_script_failures;
use crate::error::Result;
use crate::store::{load_json, store_json};
use crate::transaction::Folders;

const FILE: &str = "installation-notes.json";

/// BOUND: the failed scripts that one patch names.
const MAX_SCRIPTS: usize = 50;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct InstallationNotes {
    rollout: String,
    /// The release for which a plan has foreseen a reboot.
    pub kernel: Option<String>,
    /// That of an earlier patch.
    pub earlier_kernel: Option<String>,
    /// The scripts that have failed without failing the installation.
    pub failed_scripts: BTreeSet<String>,
}

impl Folders {
    pub(super) fn installation_notes(&self, rollout: &str) -> Result<InstallationNotes> {
        let stored: Option<InstallationNotes> =
            load_json(&self.records.join(FILE), "the kernel that the last patch expects")?;
        let stored = stored.unwrap_or_default();
        if stored.rollout == rollout {
            return Ok(stored);
        }
        let earlier_kernel = stored.kernel.or(stored.earlier_kernel);
        Ok(InstallationNotes { rollout: rollout.to_owned(), earlier_kernel, ..InstallationNotes::default() })
    }

    /// Adds the plan's kernel, and what the package manager's log says so far.
    pub(super) fn note_installation(&self, patch: &PatchPlan) -> Result<()> {
        let mut notes = self.installation_notes(&patch.plan.occasion.rollout)?;
        if let Some(RebootCause::Kernel(release)) = &patch.reboot
            // A retry installs nothing new, and must still expect the first plan's kernel.
 && (notes.kernel.is_none() || !patch.plan.changes.is_empty())
        {
            notes.kernel = Some(release.clone());
        }
        let log = std::fs::read(self.log()).unwrap_or_default();
        let room = MAX_SCRIPTS.saturating_sub(notes.failed_scripts.len());
        notes.failed_scripts.extend(passed_script_failures(&String::from_utf8_lossy(&log)).into_iter().take(room));
        store_json(&self.records.join(FILE), &notes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<InstallationNotes>(FILE);
    }
}
