//! The installed versions that a machine does not run yet. Other machines must not follow it in those.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde::{Deserialize, Serialize};

use super::kernels::Kernels;
use super::restarts::Needs;
use crate::error::Result;
use crate::manager::{Installed, Manager};
use crate::patterns::Patterns;
use crate::plan::Pin;
use crate::systemd;

/// The part of a scan that names them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnusedVersions {
    /// The packages that are half installed, kernels that don't run, and the packages of programs that run in an old version.
    certain: BTreeSet<String>,
    /// The units that use each package's replaced files, unless a patch only lists them.
    old_users: BTreeMap<String, BTreeSet<String>>,
}

/// The replaced files that units still use.
#[derive(Debug, Default)]
pub(super) struct OldCode {
    /// The units, by the package of the file.
    pub units: BTreeMap<String, BTreeSet<String>>,
    /// The packages whose replaced file is the program of a process, or that ship a unit which is owed a restart.
    pub programs: BTreeSet<String>,
}

/// Each running unit that is owed a restart, after the package that ships it. A script or a Java service maps no file of its
/// package, so only this shows its old code.
pub(super) fn packages_owing_restarts(manager: &dyn Manager, needs: &Needs) -> Result<Vec<(String, String)>> {
    let running = needs.owed.units.keys().filter(|unit| needs.units.get(unit, "SubState") == "running");
    let units = Vec::from_iter(running.cloned());
    let shown = if units.is_empty() { Vec::new() } else { systemd::show("FragmentPath", &units)? };
    let mut found = Vec::new();
    for (unit, properties) in units.into_iter().zip(shown) {
        if let Some(file) = properties.get("FragmentPath").filter(|file| !file.is_empty()) {
            found.extend(manager.owner_of(file)?.map(|package| (package, unit)));
        }
    }
    Ok(found)
}

/// The path of the process's program, if that file was replaced.
pub(super) fn replaced_program_of(pid: u32) -> Option<String> {
    let link = fs::read_link(format!("/proc/{pid}/exe")).ok()?;
    Some(link.to_str()?.strip_suffix(" (deleted)")?.to_owned())
}

impl UnusedVersions {
    pub(super) fn of(
        manager: &dyn Manager,
        installed: &Installed,
        kernels: &Kernels,
        old_code: OldCode,
        listed_units: &BTreeSet<String>,
    ) -> Self {
        let is_booted = |release: &String| *release == kernels.running && !kernels.is_running_replaced();
        let mut unused = Self { certain: old_code.programs, old_users: old_code.units };
        unused.old_users.values_mut().for_each(|units| units.retain(|unit| !listed_units.contains(unit)));
        for (name, package) in &installed.0 {
            let kernel = manager.kernel_in(&Pin::new(name, &package.version));
            if kernel.is_some_and(|release| !is_booted(&release)) || !package.is_complete {
                unused.certain.insert(name.clone());
            }
        }
        unused
    }

    /// Their packages. `spared` are the patterns of further units that a patch only lists.
    ///
    /// # Errors
    /// One of them is no pattern.
    pub fn packages(&self, spared: &[String]) -> Result<BTreeSet<&String>> {
        let spared = Patterns::new(spared)?;
        let is_spared = |unit: &String| spared.matches(unit) || spared.matches(unit.trim_end_matches(".service"));
        let awaiting_restart = self.old_users.iter().filter(|(_, units)| !units.iter().all(is_spared));
        Ok(awaiting_restart.map(|(name, _)| name).chain(&self.certain).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spared_unit_counts_only_for_the_package_of_its_own_program() {
        let users = BTreeSet::from(["shop.service".to_owned()]);
        let unused = UnusedVersions {
            certain: ["shop".to_owned()].into(),
            old_users: ["libssl3", "shop"].map(|name| (name.to_owned(), users.clone())).into(),
        };
        assert_eq!(Vec::from_iter(unused.packages(&[]).unwrap()), ["libssl3", "shop"]);
        assert_eq!(Vec::from_iter(unused.packages(&["shop".to_owned()]).unwrap()), ["shop"]);
    }
}
