//! Which services ship or load the packages of a patch. It is noted beforehand, because a service that has crashed has no
//! process to ask.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::is_database;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::Manager;
use crate::processes::Processes;
use crate::systemd;
use crate::units::Units;

/// The programs without which no container starts.
const RUNTIME_PROGRAMS: [&str; 9] = [
    "aardvark-dns",
    "conmon",
    "containerd",
    "containerd-shim-runc-v2",
    "crun",
    "dockerd",
    "netavark",
    "podman",
    "runc",
];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Usage {
    /// The packages that each running unit ships or loads.
    by_unit: BTreeMap<String, BTreeSet<String>>,
    /// The packages of the container runtimes.
    of_runtimes: BTreeSet<String>,
    /// The packages with the unit or a program of a database.
    of_databases: BTreeSet<String>,
}

/// What a machine no longer serves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Breakage {
    /// The units that are down, or that have lost a port, a site or a valid configuration.
    pub units: BTreeSet<String>,
    /// A container is missing.
    pub has_container: bool,
}

impl Usage {
    /// Looks at the installed versions of these packages.
    pub(super) fn of<'a>(names: impl Iterator<Item = &'a String>, manager: &dyn Manager) -> Result<Self> {
        let processes = Processes::scan()?;
        let is_program =
            |file: &&String| file.contains("/bin/") || file.contains("/sbin/") || file.contains("/libexec/");
        let is_runtime = |file: &String| RUNTIME_PROGRAMS.contains(&file.rsplit('/').next().unwrap_or_default());
        let mut usage = Self::default();
        for name in names {
            let files = manager.files_of(std::slice::from_ref(name))?;
            let programs: Vec<String> = files.iter().filter(is_program).cloned().collect();
            let unit_files = systemd::units_in(&files);
            if unit_files.iter().chain(&processes.units_using(&programs)).any(|unit| is_database(unit)) {
                usage.of_databases.insert(name.clone());
            }
            if programs.iter().any(is_runtime) {
                usage.of_runtimes.insert(name.clone());
            }
            for unit in systemd::running_among(&unit_files)?.into_iter().chain(processes.units_using(&files)) {
                usage.by_unit.entry(unit).or_default().insert(name.clone());
            }
        }
        Ok(usage)
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (unit, names) in &other.by_unit {
            self.by_unit.entry(unit.clone()).or_default().extend(names.iter().cloned());
        }
        self.of_runtimes.extend(other.of_runtimes.iter().cloned());
        self.of_databases.extend(other.of_databases.iter().cloned());
    }

    pub(super) fn is_of_database(&self, name: &str) -> bool {
        self.of_databases.contains(name)
    }

    /// The packages that the broken services ship or load.
    pub(super) fn packages_behind(&self, breakage: &Breakage) -> BTreeSet<String> {
        let of_units = breakage.units.iter().filter_map(|unit| self.by_unit.get(unit));
        of_units.chain(breakage.has_container.then_some(&self.of_runtimes)).flatten().cloned().collect()
    }
}

impl Breakage {
    /// A group may know its unit by an alias.
    pub(super) fn with_real_names(&self) -> Result<Self> {
        let names = Vec::from_iter(self.units.iter().cloned());
        let units = Units::load_alone(&names)?;
        Ok(Self { units: names.iter().map(|name| units.id_of(name).to_owned()).collect(), ..*self })
    }
}
