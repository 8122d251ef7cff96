//! A summary of what a machine lacks. It refreshes no list, uses no network and takes no lock.

use std::path::PathBuf;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::kernels::{BOOT, Kernels};
use super::outcome::{RebootCause, Urgency};
use super::owed::Owed;
use super::restarts::{Needs, reboot_cause};
use super::updaters::{self, Updater};
use super::wish::RestartRules;
use crate::error::Result;
use crate::manager::detect;
use crate::processes::Processes;
use crate::transaction::Folders;
use crate::updates::{Asker, Standing};

/// What is pending on a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pending {
    /// The packages with a newer version on offer. Held and phased ones don't count.
    pub update_count: u32,
    /// Those with a security update.
    pub security_count: u32,
    /// Those from repositories without advisories.
    pub unclassified_count: u32,
    /// The units that need a restart, and may get one.
    pub stale_units: Vec<String>,
    /// The units that need one, but must not get one.
    pub listed_units: Vec<String>,
    /// One process of each such unit. Its end is a reason to look again.
    pub processes: Vec<u32>,
    /// Why a reboot is due.
    pub reboot: Option<RebootCause>,
    /// When the package lists were last refreshed. `None` if there are none.
    pub refreshed_at: Option<SystemTime>,
    /// The programs that install or restart without asking the cluster.
    pub other_updaters: Vec<Updater>,
}

/// Looks at the machine. `folders` are those of its patches, which may owe restarts. `spared` are the patterns of the
/// units that its config spares.
///
/// # Errors
/// The package manager or systemd can't be asked.
pub fn pending(folders: &Folders, spared: &[String]) -> Result<Pending> {
    let manager = detect()?;
    let installed = manager.installed()?;
    let updates = manager.updates(&installed, Asker::Look)?;
    let free = updates.iter().filter(|(name, _)| installed.0.get(*name).is_some_and(|package| !package.is_held));
    let offered = free.filter_map(|(_, versions)| versions.iter().find(|newer| newer.standing == Standing::Offered));
    let successors = manager.successors(Asker::Look)?;
    let obsolete = successors.keys().filter(|name| !updates.contains_key(*name)).map(|_| Urgency::Unclassified);
    let urgencies: Vec<Urgency> = offered.map(|newer| newer.urgency).chain(obsolete).collect();
    let count = |only: Option<Urgency>| {
        let matching = urgencies.iter().filter(|urgency| only.is_none_or(|it| it == **urgency));
        matching.count().try_into().unwrap_or(u32::MAX)
    };
    let stale = Processes::scan()?.stale(Some(manager.as_ref()))?;
    let rules = RestartRules { no_restart: spared.to_vec(), ..RestartRules::default() };
    let needs = Needs::find(Owed::load(&folders.records)?, None, &stale.by_unit, &[], &rules)?;
    let process_of = |unit: &String| {
        let main = needs.units.get(unit, "MainPID").parse().ok().filter(|pid| *pid != 0);
        stale.by_unit.get(unit).and_then(|pids| pids.iter().min().copied()).or(main)
    };
    Ok(Pending {
        update_count: count(None),
        security_count: count(Some(Urgency::Security)),
        unclassified_count: count(Some(Urgency::Unclassified)),
        processes: needs.restarted.iter().chain(&needs.listed).filter_map(process_of).collect(),
        stale_units: needs.restarted.into_iter().collect(),
        listed_units: needs.listed.into_iter().collect(),
        reboot: reboot_cause(manager.as_ref(), &Kernels::load(&folders.records)?, &[])?,
        refreshed_at: manager.refreshed_at()?,
        other_updaters: updaters::active()?,
    })
}

/// The files and folders whose change may change [`pending`], which itself changes none. Some may not exist.
///
/// # Errors
/// The machine has no package manager.
pub fn pending_inputs() -> Result<Vec<PathBuf>> {
    let others = updaters::SETTINGS.into_iter().chain([BOOT]).map(PathBuf::from);
    Ok(detect()?.state_paths()?.into_iter().chain(others).collect())
}
