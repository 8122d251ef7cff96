//! Remembers the packages' files outside the system's folders that processes have mapped. Once an update has removed such
//! a file, the package manager can't tell it from a temporary library.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::Manager;
use crate::store::{load_json, store_json};

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OwnedFiles {
    pub paths: BTreeSet<String>,
}

impl OwnedFiles {
    pub fn load(manager: &dyn Manager) -> Result<Self> {
        Ok(load_json(&file(manager), "the list of replaced files outside the system's folders")?.unwrap_or_default())
    }

    pub fn store(&self, manager: &dyn Manager) -> Result<()> {
        store_json(&file(manager), self)
    }
}

/// Group names have no leading dot.
fn file(manager: &dyn Manager) -> PathBuf {
    manager.shelves().join(".owned.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<OwnedFiles>("owned.json");
    }
}
