//! Which installation and which refresh a scan follows, and what the last plan has found in the way of each update.

use std::collections::BTreeMap;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::outcome::{LeftOut, Omission};
use crate::error::Result;
use crate::evidence::Installation;
use crate::manager::{Manager, detect};
use crate::store::{load_json, store_json};
use crate::transaction::Folders;

const OBSTACLES_FILE: &str = "obstacles.json";

/// The machine's packages and lists at one moment. A scan is current while the machine has the same basis.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanBasis {
    /// The id of the last [`Installation`].
    pub installation: Option<u64>,
    /// When the lists were last refreshed. `None` if there are none.
    pub refreshed_at: Option<SystemTime>,
}

/// Why the solver has refused an update. Only a plan asks it about each one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// The update's version.
    pub version: String,
    /// For people.
    pub cause: String,
}

/// What a query needs beside the last scan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanContext {
    /// The present one.
    pub basis: ScanBasis,
    /// By package.
    pub obstacles: BTreeMap<String, Obstacle>,
}

impl ScanBasis {
    pub(super) fn of(manager: &dyn Manager, folders: &Folders) -> Result<Self> {
        Ok(Self { installation: Installation::last_id(folders), refreshed_at: manager.refreshed_at()? })
    }
}

/// `folders` are those of the machine's patches.
///
/// # Errors
/// The package manager can't be asked.
pub fn scan_context(folders: &Folders) -> Result<ScanContext> {
    Ok(ScanContext { basis: ScanBasis::of(detect()?.as_ref(), folders)?, obstacles: load_obstacles(folders) })
}

/// The next plan replaces a damaged record.
fn load_obstacles(folders: &Folders) -> BTreeMap<String, Obstacle> {
    load_json(&folders.records.join(OBSTACLES_FILE), "the causes of blocked updates").ok().flatten().unwrap_or_default()
}

/// Keeps the obstacles of a plan. Without the record, a result only lacks their causes.
pub(super) fn note_obstacles(folders: &Folders, left_out: &[LeftOut]) {
    let known = load_obstacles(folders);
    let entry = |update: &LeftOut| {
        let cause = match &update.reason {
            // The patch's versions lack it because of what the plan before has found.
            Omission::NotListed => known.get(&update.name).filter(|it| it.version == update.to)?.cause.clone(),
            Omission::Blocked(cause) => cause.clone(),
            removes @ Omission::Removes(_) => format!("it {removes}"),
            _ => return None,
        };
        Some((update.name.clone(), Obstacle { version: update.to.clone(), cause }))
    };
    let obstacles: BTreeMap<String, Obstacle> = left_out.iter().filter_map(entry).collect();
    if obstacles != known {
        let _ = store_json(&folders.records.join(OBSTACLES_FILE), &obstacles);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<BTreeMap<String, Obstacle>>(OBSTACLES_FILE);
    }
}
