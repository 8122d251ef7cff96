//! What the stand-in leaves in a transaction's records. Each file has one line for each unit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::error::Result;
use crate::store::{append_lines, remove_file, text_of};
use crate::systemd;
use crate::transaction::Folders;
use crate::units::Units;

/// The units that scripts have stopped, each with its `UnitFileState` at that time. It lasts until an installation succeeds.
const STOPS: &str = "stopped-units";

/// The groups' units whose stop has ended an installation. It lasts until an installation with them in its scope succeeds.
const NEEDED: &str = "needed-units";

/// These are about the last run of the package manager.
const FORBIDDEN: &str = "forbidden-stops";
const KILLED: &str = "killed-units";
const RESTARTED: &str = "restarted-units";
const UNSTOPPED: &str = "unstopped-units";

/// What the scripts of the last installation have done to units, by their real names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScriptEffects {
    /// They were stopped, and started again.
    pub restarted: BTreeSet<String>,
    /// systemd has killed them in that stop, or in the one before the installation.
    pub killed: BTreeSet<String>,
    /// Their packages have changed while they ran, and a script's stop of some unit had no effect.
    pub unstopped: BTreeSet<String>,
}

/// The notes of one transaction.
pub(crate) struct Notes<'a>(&'a Path);

impl Folders {
    /// What the scripts of the last installation have done.
    ///
    /// # Errors
    /// The records can't be read.
    pub fn script_effects(&self) -> Result<ScriptEffects> {
        let notes = Notes::in_records(&self.records);
        Ok(ScriptEffects {
            restarted: notes.lines(RESTARTED)?,
            killed: notes.lines(KILLED)?,
            unstopped: notes.lines(UNSTOPPED)?,
        })
    }

    /// Call it before an installation begins anew, and not before one resumes.
    ///
    /// # Errors
    /// The records can't be changed.
    pub fn forget_script_effects(&self) -> Result<()> {
        [RESTARTED, KILLED, UNSTOPPED].into_iter().try_for_each(|file| remove_file(&self.records.join(file)))
    }
}

impl<'a> Notes<'a> {
    pub fn in_records(records: &'a Path) -> Self {
        Self(records)
    }

    fn lines(&self, file: &str) -> Result<BTreeSet<String>> {
        Ok(text_of(self.0.join(file))?.lines().map(str::to_owned).collect())
    }

    pub fn stops(&self) -> Result<BTreeMap<String, String>> {
        let lines = self.lines(STOPS)?;
        Ok(lines
            .iter()
            .filter_map(|line| line.split_once(' '))
            .map(|(unit, state)| (unit.into(), state.into()))
            .collect())
    }

    pub fn add_stops<'u>(&self, stopped: impl Iterator<Item = &'u str>, units: &Units) -> Result<()> {
        append_lines(&self.0.join(STOPS), stopped.map(|unit| format!("{unit} {}", units.get(unit, "UnitFileState"))))
    }

    /// Notes those of these stopped units that have outlasted their time limit.
    pub fn add_kills(&self, stopped: &[impl AsRef<str>]) -> Result<()> {
        let names: Vec<String> = stopped.iter().map(|unit| unit.as_ref().to_owned()).collect();
        let mut units = systemd::show("Id,Result", &names)?;
        units.retain(|unit| unit.get("Result").is_some_and(|result| result == "timeout"));
        append_lines(&self.0.join(KILLED), units.into_iter().filter_map(|mut unit| unit.remove("Id")))
    }

    pub fn add_unstopped(&self, units: Vec<String>) -> Result<()> {
        append_lines(&self.0.join(UNSTOPPED), units)
    }

    pub(super) fn add_forbidden<'u>(&self, units: impl Iterator<Item = &'u str>) -> Result<()> {
        let units: Vec<String> = units.map(str::to_owned).collect();
        append_lines(&self.0.join(NEEDED), units.clone())?;
        append_lines(&self.0.join(FORBIDDEN), units)
    }

    /// The units whose stop has ended the last run.
    pub fn take_forbidden(&self) -> Result<BTreeSet<String>> {
        let units = self.lines(FORBIDDEN)?;
        remove_file(&self.0.join(FORBIDDEN)).map(|()| units)
    }

    /// The units that the next plan must take down.
    pub fn needed(&self) -> Result<BTreeSet<String>> {
        self.lines(NEEDED)
    }

    pub fn forget_needed(&self) -> Result<()> {
        remove_file(&self.0.join(NEEDED))
    }

    /// What the scripts have stopped and left down, except `kept_down` and what they have disabled or removed.
    pub fn left_down(&self, kept_down: &[String]) -> Result<Vec<String>> {
        let stops = self.stops()?;
        let units = Units::load(stops.keys(), &[])?;
        let is_owed = |(unit, earlier): &(&String, &String)| {
            let state = units.get(unit, "UnitFileState");
            let is_retired = units.get(unit, "LoadState") != "loaded" || (state == "disabled" && state != *earlier);
            !units.is_up(unit) && !is_retired && !units.is_among(unit, kept_down) && !units.is_job(unit)
        };
        Ok(stops.iter().filter(is_owed).map(|(unit, _)| unit.clone()).collect())
    }

    /// Starts those units, and returns them. One that fails to start shows in the checks that follow.
    pub fn start_what_is_left_down(&self, kept_down: &[String]) -> Result<Vec<String>> {
        let stopped: Vec<String> = self.stops()?.into_keys().collect();
        if stopped.is_empty() {
            return Ok(Vec::new());
        }
        systemd::order("daemon-reload", &[])?;
        let owed = self.left_down(kept_down)?;
        // Many servers exit with a failure when they are stopped. For one that is disabled for good, that is no fault.
        systemd::reset_failed(&stopped);
        systemd::start_and_wait(&owed);
        append_lines(&self.0.join(RESTARTED), stopped)?;
        remove_file(&self.0.join(STOPS)).map(|()| owed)
    }
}
