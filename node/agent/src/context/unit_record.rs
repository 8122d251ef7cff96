//! What the agent remembers about a unit besides its journal. If the record is lost, `install` runs once more.

use rollcall_ident::ReleaseIdent;
use serde::{Deserialize, Serialize};

use crate::host::disk::{DiskError, ServiceLayout, read_sealed_text, seal_text, write_atomic};

/// The file `unit` in a service's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnitRecord {
    /// The unit's name, for the time after the service has left the config.
    pub name: String,
    /// The boot in which the agent last started or adopted the unit. `None` after a step has stopped it.
    pub started_in_boot: Option<String>,
    /// The release whose hooks serve a unit that was adopted without one.
    pub hooks_from: Option<String>,
    /// The unit ran although it is disabled, and no person has stopped it since.
    pub runs_while_disabled: bool,
    /// The last invocation that a step has asked to stop.
    pub stopped_invocation: Option<String>,
    /// The other units that ran before that stop.
    pub companions: Vec<String>,
    /// Those that were disabled already. One that a person disables later stays down.
    pub disabled_companions: Vec<String>,
    /// Their starts have not been queued yet.
    pub owes_companions: bool,
    /// The units that the service starts and stops itself, as its health check has named them last.
    pub started_units: Vec<String>,
    /// The release with which a group's assignment adopted the unit.
    pub assigned_release: Option<String>,
    /// The agent has given the service up, so the next assignment may adopt the unit anew.
    pub is_unassigned: bool,
    /// The last `install`. System packages replace each other, so no earlier one counts.
    pub installation: Option<Installation>,
}

/// One release's `install`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    release: String,
    is_complete: bool,
}

impl Installation {
    /// The hook may have changed the machine.
    #[must_use]
    pub fn begun(release: &ReleaseIdent) -> Self {
        Self { release: release.bare().to_string(), is_complete: false }
    }

    /// The machine has this release's packages.
    #[must_use]
    pub fn complete(release: &ReleaseIdent) -> Self {
        Self { is_complete: true, ..Self::begun(release) }
    }

    /// Makes the next step run `install`, even for the same release.
    pub fn doubt(&mut self) {
        self.is_complete = false;
    }

    /// The release, without a configuration.
    #[must_use]
    pub fn release(&self) -> Option<ReleaseIdent> {
        self.release.parse().ok()
    }
}

impl UnitRecord {
    /// Reads the record. A missing or damaged one is empty.
    #[must_use]
    pub fn load(layout: &ServiceLayout) -> Self {
        let text = read_sealed_text(&layout.unit()).ok().flatten();
        text.and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
    }

    /// Changes the record durably. Call it only on the runtime's thread, which orders the changes.
    ///
    /// # Errors
    /// [`DiskError`]. The record is unchanged.
    pub fn update(layout: &ServiceLayout, change: impl FnOnce(&mut Self)) -> Result<(), DiskError> {
        let before = Self::load(layout);
        let mut record = before.clone();
        change(&mut record);
        if record == before {
            return Ok(());
        }
        let text = toml::to_string(&record).expect("strings and booleans always serialise");
        write_atomic(&layout.unit(), seal_text(&text).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let agent = crate::host::disk::Layout::prepare(folder.path()).unwrap();
        let layout = agent.prepare_service(&"shop.default".parse().unwrap()).unwrap();
        for file in crate::host::disk::recorded::files_named("unit") {
            std::fs::copy(&file, layout.unit()).unwrap();
            let recorded = toml::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
            crate::host::disk::recorded::assert_is_kept(&file, &recorded, &UnitRecord::load(&layout));
        }
    }
}
