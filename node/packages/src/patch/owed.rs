//! The journal of the restarts that patches owe.
//!
//! CRASH: a restart is on disk before a script is denied it, and stays there until the unit runs under a new invocation id.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::units::Units;
use crate::error::Result;
use crate::store::{load_json, store_json};

const FILE: &str = "restarts.json";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Owed {
    pub units: BTreeMap<String, Debt>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Debt {
    /// The invocation that must end. `None` until the installation is complete, because no earlier restart counts.
    pub invocation: Option<String>,
    /// The rollout that has tried the restart.
    pub tried_by: Option<String>,
    /// The unit was active after the restart. It is owed another only if it fails while that rollout lasts.
    pub has_come_back: bool,
}

impl Owed {
    /// The scripts' `systemctl` adds a line to this file for each unit that it leaves running.
    pub fn notes_file(records: &Path) -> PathBuf {
        records.join("suppressed")
    }

    pub fn load(records: &Path) -> Self {
        let mut owed: Self = load_json(&records.join(FILE)).unwrap_or_default();
        let notes = fs::read_to_string(Self::notes_file(records)).unwrap_or_default();
        // A socket keeps listening, and its service has its own entry.
        owed.add(notes.lines().filter(|unit| unit.ends_with(".service") || unit.ends_with(".target")));
        owed
    }

    /// No script may run meanwhile.
    pub fn store(&self, records: &Path) -> Result<()> {
        store_json(&records.join(FILE), self)?;
        let _ = fs::remove_file(Self::notes_file(records));
        Ok(())
    }

    pub fn add<'a>(&mut self, units: impl IntoIterator<Item = &'a str>) {
        for unit in units {
            let debt = self.units.entry(unit.to_owned()).or_default();
            debt.invocation = None;
            debt.has_come_back = false;
        }
    }

    /// Notes the present invocations as those that must end.
    pub fn fix_invocations(&mut self, units: &Units) {
        for (unit, debt) in &mut self.units {
            debt.invocation.get_or_insert_with(|| units.get(unit, "InvocationID").to_owned());
        }
    }

    /// Forgets the units that have restarted, and those that somebody has stopped or removed. A unit that is down after a
    /// restart by this `rollout` is dead, however it has ended.
    pub fn forget_settled(&mut self, units: &Units, rollout: Option<&str>) {
        self.units.retain(|unit, debt| match units.get(unit, "ActiveState") {
            state if debt.has_come_back => {
                state == "failed" && debt.tried_by.as_deref() == rollout && units.get(unit, "LoadState") == "loaded"
            }
            "active" | "reloading" => debt.invocation.as_ref().is_none_or(|it| it == units.get(unit, "InvocationID")),
            _ if matches!(units.get(unit, "LoadState"), "masked" | "not-found" | "") => false,
            "inactive" => debt.tried_by.is_some() && debt.tried_by.as_deref() == rollout,
            _ => true,
        });
    }
}
