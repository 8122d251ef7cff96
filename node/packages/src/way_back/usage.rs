//! Which services ship or load the packages of an installation. It is noted beforehand, because a service that has crashed has no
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
    /// The own packages of each running unit: those with its unit file, or with a daemon that it runs.
    of_services: BTreeMap<String, BTreeSet<String>>,
    /// The packages of the container runtimes.
    of_runtimes: BTreeSet<String>,
    /// The packages with the unit or a program of a database.
    of_databases: BTreeSet<String>,
}

/// What a machine no longer serves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Breakage {
    /// The units that are down, or that have lost a port or a valid configuration.
    pub units: BTreeSet<String>,
    /// A container is missing.
    pub has_container: bool,
    /// The units that run, but fail their health check. The fault may lie elsewhere.
    pub unhealthy_units: BTreeSet<String>,
    /// The proxies that run, but have a broken site. The fault may lie behind them.
    pub proxies: BTreeSet<String>,
}

impl Usage {
    /// Looks at the installed versions of these packages.
    pub fn of<'a>(names: impl Iterator<Item = &'a String>, manager: &dyn Manager) -> Result<Self> {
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
            let shipped = systemd::running_among(&unit_files)?;
            // A program in `bin` may be an interpreter or a tool, which many services run.
            let daemons = Vec::from_iter(programs.into_iter().filter(|file| file.contains("/sbin/")));
            for unit in shipped.iter().cloned().chain(processes.units_using(&daemons)) {
                usage.of_services.entry(unit).or_default().insert(name.clone());
            }
            for unit in shipped.into_iter().chain(processes.units_using(&files)) {
                usage.by_unit.entry(unit).or_default().insert(name.clone());
            }
        }
        Ok(usage)
    }

    pub fn add(&mut self, other: &Self) {
        for (unit, names) in &other.by_unit {
            self.by_unit.entry(unit.clone()).or_default().extend(names.iter().cloned());
        }
        for (unit, names) in &other.of_services {
            self.of_services.entry(unit.clone()).or_default().extend(names.iter().cloned());
        }
        self.of_runtimes.extend(other.of_runtimes.iter().cloned());
        self.of_databases.extend(other.of_databases.iter().cloned());
    }

    pub fn is_of_database(&self, name: &str) -> bool {
        self.of_databases.contains(name) || is_database(name)
    }

    /// The packages that the broken services ship or load.
    pub fn packages_behind(&self, breakage: &Breakage) -> BTreeSet<String> {
        let of_units = breakage.first_suspects().into_iter().filter_map(|unit| self.by_unit.get(unit));
        of_units.chain(breakage.has_container.then_some(&self.of_runtimes)).flatten().cloned().collect()
    }

    /// The own packages of the broken services, each with its unit. A proxy with a broken site is not among them.
    pub fn of_broken_services<'a>(&'a self, breakage: &'a Breakage) -> impl Iterator<Item = (&'a String, &'a String)> {
        let is_broken = |unit: &&String| breakage.units.contains(*unit) || !breakage.proxies.contains(*unit);
        let units = breakage.first_suspects().into_iter().filter(is_broken);
        units.flat_map(|unit| self.of_services.get(unit).into_iter().flatten().map(move |name| (name, unit)))
    }

    /// A unit among the `running` ones whose own package this is, and against which nothing speaks.
    pub fn running_owner(&self, name: &str, running: &[String], breakage: &Breakage) -> Option<&String> {
        let is_only_site_broken = breakage.do_all_run() && !breakage.proxies.is_empty();
        if is_only_site_broken || (breakage.has_container && self.of_runtimes.contains(name)) {
            return None;
        }
        let suspects = breakage.first_suspects();
        let mut owners = self.of_services.iter().filter(|(_, names)| names.contains(name)).map(|(unit, _)| unit);
        owners.find(|unit| running.contains(unit) && !suspects.contains(unit))
    }
}

impl Breakage {
    fn do_all_run(&self) -> bool {
        self.units.is_empty() && !self.has_container
    }

    /// A unit that is down explains the failing checks and sites of the others.
    fn first_suspects(&self) -> BTreeSet<&String> {
        if self.do_all_run() {
            self.unhealthy_units.union(&self.proxies).collect()
        } else {
            self.units.iter().collect()
        }
    }

    /// A group may know its unit by an alias.
    pub(crate) fn with_real_names(&self) -> Result<Self> {
        let names = Vec::from_iter(self.units.iter().chain(&self.unhealthy_units).chain(&self.proxies).cloned());
        let loaded = Units::load_alone(&names)?;
        let real = |names: &BTreeSet<String>| names.iter().map(|name| loaded.id_of(name).to_owned()).collect();
        let [units, unhealthy_units, proxies] = [&self.units, &self.unhealthy_units, &self.proxies].map(real);
        Ok(Self { units, unhealthy_units, proxies, ..*self })
    }
}
