//! A summary of what a machine lacks. It refreshes no list, uses no network and takes no lock.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::coverage::Coverage;
use super::kernels::{BOOT, Kernels};
use super::outcome::{RebootCause, Urgency};
use super::owed::Owed;
use super::restarts::{CANCELLED_REBOOT_FILE, Needs, reboot_cause};
use super::scan_basis::ScanBasis;
use super::unused_versions::{OldCode, UnusedVersions, packages_owing_restarts, replaced_program_of};
use super::updater_block::UpdaterBlock;
use super::updaters::{self, Updater};
use super::wish::RestartRules;
use crate::error::Result;
use crate::known_sources::dead_source_mark;
use crate::manager::{Installed, Manager, Package, detect, detect_if_any};
use crate::patterns::PackagePatterns;
use crate::plan::Pin;
use crate::processes::{Processes, ReplacedFiles, Users, without_usr};
use crate::transaction::Folders;
use crate::updates::{Asker, Newer, Standing, Updates};

/// What is pending on a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pending {
    /// The packages with a newer version, and then those whose replaced files still run.
    pub updates: Vec<Update>,
    /// Every installed package, with the name of its source package.
    pub sources: BTreeMap<String, String>,
    /// The version of every installed package.
    pub versions: BTreeMap<String, String>,
    /// When each of the `updates` was first offered, by its [`Pin`] as text. [`Self::note_offers`] fills it.
    pub offered_since: BTreeMap<String, i64>,
    /// Those of the `versions` that are not in use.
    pub unused_versions: UnusedVersions,
    /// All newer versions that a patch could take, by package and the newest first.
    pub newer_versions: BTreeMap<String, Vec<String>>,
    /// The units that need a restart, and may get one.
    pub stale_units: Vec<String>,
    /// The units that need one, but must not get one.
    pub listed_units: Vec<String>,
    /// One process of each such unit. Its end is a reason to scan again.
    pub processes: Vec<u32>,
    /// Why a reboot is due.
    pub reboot: Option<RebootCause>,
    /// The installation and the refresh that this scan follows.
    pub basis: ScanBasis,
    /// What the sources leave unknown.
    pub coverage: Coverage,
    /// The last patch could not refresh a source.
    pub has_dead_source: bool,
    /// The programs that install or restart without asking the cluster.
    pub other_updaters: Vec<Updater>,
    /// The newer kernel that is installed and does not run.
    pub unbooted_kernel: Option<UnbootedKernel>,
}

/// A kernel that the boot loader prefers to the running one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnbootedKernel {
    /// Its release.
    pub release: String,
    /// The machine has booted since its installation.
    pub is_passed_over: bool,
}

/// What one package lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// For a replaced file that no package has any more: its path.
    pub name: String,
    /// The installed version.
    pub installed: String,
    /// The newer one, if there is one.
    pub offered: String,
    /// Nothing says what the version behind a replaced file has lacked.
    pub urgency: Urgency,
    /// Whether it can be installed, or is installed already.
    pub status: UpdateStatus,
}

/// Where an [`Update`] stands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpdateStatus {
    /// It can be installed.
    Pending,
    /// A hold, a version lock or a priority forbids it.
    Held,
    /// Its phase has not reached this machine.
    Phased,
    /// Its dependencies can't be met without a removal.
    Blocked,
    /// It is installed, and these units still use the files that it has replaced.
    OldRunning(BTreeSet<String>),
}

impl Pending {
    /// The packages that a shell pattern matches by their own name or that of their source package, in any case.
    ///
    /// # Errors
    /// It is no pattern.
    pub fn packages_like(&self, pattern: &str) -> Result<BTreeSet<&str>> {
        let pattern = PackagePatterns::new([pattern])?;
        let installed = self.sources.iter().filter(|(name, source)| pattern.matches(name, source));
        // A replaced file without a package may be that of any.
        let orphans = self.updates.iter().map(|update| &update.name).filter(|name| name.starts_with('/'));
        Ok(installed.map(|(name, _)| name).chain(orphans).map(String::as_str).collect())
    }
}

/// Scans the machine. `folders` are those of its patches, which may owe restarts. `spared` are the patterns of the
/// units that its config spares.
///
/// # Errors
/// The package manager or systemd can't be asked.
pub fn pending(folders: &Folders, spared: &[String]) -> Result<Pending> {
    let manager = detect()?;
    // ORDER: before all else, so that a change during the scan makes it outdated.
    let basis = ScanBasis::of(manager.as_ref(), folders)?;
    let installed = manager.installed()?;
    let offers = manager.updates(&installed, Asker::Scan)?;
    let mut updates = newer_packages(manager.as_ref(), &installed, &offers)?;
    updates.extend(unfinished_packages(&installed, &updates));
    let processes = Processes::scan()?;
    let replaced = processes.replaced_files(Some(manager.as_ref()))?;
    let stale = processes.users_among(&replaced);
    let mut old_code = old_code(manager.as_ref(), &stale, &replaced)?;
    updates.extend(replaced_packages(&installed, &old_code));
    let kernels = Kernels::load(&folders.records)?;
    let reboot = kernels.newer().cloned().map(RebootCause::Kernel).or(reboot_cause(manager.as_ref(), &kernels, &[])?);
    if let Some(RebootCause::Kernel(release)) = &reboot {
        updates.push(unbooted_kernel(manager.as_ref(), &installed, release));
    }
    let rules = RestartRules { no_restart: spared.to_vec(), ..RestartRules::default() };
    let needs = Needs::find(Owed::load(&folders.records)?, None, &stale.by_unit, &[], &rules)?;
    old_code
        .programs
        .extend(packages_owing_restarts(manager.as_ref(), &needs)?.into_iter().map(|(package, _)| package));
    let process_of = |unit: &String| {
        let main = needs.units.get(unit, "MainPID").parse().ok().filter(|pid| *pid != 0);
        stale.by_unit.get(unit).and_then(|pids| pids.iter().min().copied()).or(main)
    };
    Ok(Pending {
        updates,
        sources: installed.0.iter().map(|(name, package)| (name.clone(), package.source_name().to_owned())).collect(),
        versions: installed.0.iter().map(|(name, package)| (name.clone(), package.version.clone())).collect(),
        offered_since: BTreeMap::new(),
        unused_versions: UnusedVersions::of(manager.as_ref(), &installed, &kernels, old_code, &needs.listed),
        newer_versions: offers.iter().map(|(name, versions)| (name.clone(), offered_among(versions))).collect(),
        reboot: reboot.or_else(|| needs.reboot_cause()),
        processes: needs.restarted.iter().chain(&needs.listed).filter_map(process_of).collect(),
        stale_units: needs.restarted.into_iter().collect(),
        listed_units: needs.listed.into_iter().collect(),
        basis,
        coverage: Coverage::of(manager.as_ref(), basis.refreshed_at.is_some())?,
        has_dead_source: dead_source_mark(&manager.shelves()).exists(),
        other_updaters: updaters::active()?,
        unbooted_kernel: kernels.unbooted(),
    })
}

fn offered_among(versions: &[Newer]) -> Vec<String> {
    versions.iter().filter(|newer| newer.standing == Standing::Offered).map(|newer| newer.version.clone()).collect()
}

fn newer_packages(manager: &dyn Manager, installed: &Installed, offers: &Updates) -> Result<Vec<Update>> {
    let upgradable = if offers.is_empty() { None } else { manager.upgradable()? };
    let of_package = |(name, versions): (&String, &Vec<Newer>)| -> Vec<Update> {
        let Some(package) = installed.0.get(name) else { return Vec::new() };
        let update = |newer: &Newer| {
            let status = match newer.standing {
                _ if package.is_held => UpdateStatus::Held,
                Standing::Held | Standing::Optional => UpdateStatus::Held,
                Standing::Phased => UpdateStatus::Phased,
                Standing::Offered if upgradable.as_ref().is_some_and(|it| !it.contains(name)) => UpdateStatus::Blocked,
                Standing::Offered => UpdateStatus::Pending,
            };
            let (installed, offered) = (package.version.clone(), newer.version.clone());
            Update { name: name.clone(), installed, offered, urgency: newer.urgency, status }
        };
        versions_to_name(versions).into_iter().map(update).collect()
    };
    let successors = manager.successors(Asker::Scan)?;
    let obsolete = successors.iter().filter(|(name, _)| !offers.contains_key(*name)).map(|(name, successor)| Update {
        name: name.clone(),
        installed: installed.version_of(name).cloned().unwrap_or_default(),
        offered: successor.to_string(),
        urgency: Urgency::Unclassified,
        status: UpdateStatus::Pending,
    });
    Ok(offers.iter().flat_map(of_package).chain(obsolete).collect())
}

/// The packages whose installation has not finished, and that are not pending in `newer`. The package manager takes them for
/// current.
fn unfinished_packages(installed: &Installed, newer: &[Update]) -> Vec<Update> {
    let is_pending = |name: &str| newer.iter().any(|it| it.name == name && it.status == UpdateStatus::Pending);
    let unfinished = installed.0.iter().filter(|(name, package)| !package.is_complete && !is_pending(name));
    let update = |(name, package): (&String, &Package)| Update {
        name: name.clone(),
        installed: package.version.clone(),
        offered: package.version.clone(),
        urgency: Urgency::Unclassified,
        status: UpdateStatus::Pending,
    };
    unfinished.map(update).collect()
}

/// The version that a patch would take or leave out, and a security update beyond it that the machine's rules keep back.
pub(super) fn versions_to_name(newest_first: &[Newer]) -> Vec<&Newer> {
    let with = |standing: Standing| newest_first.iter().find(|newer| newer.standing == standing);
    let next = with(Standing::Offered).or(with(Standing::Phased)).or(with(Standing::Held));
    let fix = newest_first.iter().rfind(|newer| newer.urgency == Urgency::Security);
    next.into_iter().chain(fix.filter(|_| next.is_none_or(|next| next.urgency != Urgency::Security))).collect()
}

/// The package of a new kernel that waits for a reboot.
fn unbooted_kernel(manager: &dyn Manager, installed: &Installed, release: &str) -> Update {
    let mut pins = installed.0.iter().map(|(name, package)| Pin::new(name, &package.version));
    let pin = pins.find(|pin| manager.kernel_in(pin).as_deref() == Some(release));
    let Pin { name, version } = pin.unwrap_or_else(|| Pin::new("/boot", release));
    let status = UpdateStatus::OldRunning(["kernel".to_owned()].into());
    Update { name, installed: version, offered: String::new(), urgency: Urgency::Unclassified, status }
}

/// The packages whose replaced files the units still use. The package manager is asked once for each.
pub(super) fn old_code(manager: &dyn Manager, stale: &Users, replaced: &ReplacedFiles) -> Result<OldCode> {
    let mut owners: BTreeMap<String, String> = BTreeMap::new();
    let mut found = OldCode::default();
    for (unit, pids) in &stale.by_unit {
        for file in pids.iter().filter_map(|pid| replaced.get(pid)).flatten() {
            let key = without_usr(file);
            if !owners.contains_key(key) {
                let owner = present_owner(manager, file)?;
                for other in manager.files_of(owner.as_slice())? {
                    owners.extend(owner.clone().map(|owner| (without_usr(&other).to_owned(), owner)));
                }
                owners.insert(key.to_owned(), owner.unwrap_or_else(|| file.clone()));
            }
            found.units.entry(owners[key].clone()).or_default().insert(unit.clone());
        }
        let programs = pids.iter().filter_map(|pid| replaced_program_of(*pid));
        found.programs.extend(programs.filter_map(|program| owners.get(without_usr(&program)).cloned()));
    }
    Ok(found)
}

pub(super) fn replaced_packages(installed: &Installed, old_code: &OldCode) -> Vec<Update> {
    let update = |(name, units): (String, BTreeSet<String>)| Update {
        installed: installed.version_of(&name).cloned().unwrap_or_default(),
        name,
        offered: String::new(),
        urgency: Urgency::Unclassified,
        status: UpdateStatus::OldRunning(units),
    };
    old_code.units.clone().into_iter().map(update).collect()
}

/// A new version may give a library's file another number, and keeps its link: `libssl.so.3` for `libssl.so.3.0.7`.
fn present_owner(manager: &dyn Manager, file: &str) -> Result<Option<String>> {
    let shorter = |path: &&str| -> Option<usize> {
        path.rsplit_once('.').filter(|(rest, _)| rest.contains(".so.")).map(|(rest, _)| rest.len())
    };
    let paths = std::iter::successors(Some(file), |path| shorter(path).map(|length| &file[..length]));
    for path in paths.filter(|path| path.len() > 1) {
        if let Some(owner) = manager.owner_of(path)? {
            return Ok(Some(owner));
        }
    }
    Ok(None)
}

/// The files and folders whose change may change [`pending`], which itself changes none. Some may not exist.
/// `None` if the machine has no package manager.
///
/// # Errors
/// The package manager can't tell its settings.
pub fn pending_inputs() -> Result<Option<Vec<PathBuf>>> {
    let others = updaters::SETTINGS
        .into_iter()
        .chain([BOOT, CANCELLED_REBOOT_FILE])
        .map(PathBuf::from)
        .chain(UpdaterBlock::files());
    let Some(manager) = detect_if_any()? else { return Ok(None) };
    Ok(Some(manager.state_paths()?.into_iter().chain([dead_source_mark(&manager.shelves())]).chain(others).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn security_update_that_a_priority_keeps_back_is_named() {
        let named = |versions: &[(&str, Standing, Urgency)]| {
            let newer =
                |&(version, standing, urgency): &(&str, _, _)| Newer { version: version.to_owned(), urgency, standing };
            let versions: Vec<Newer> = versions.iter().map(newer).collect();
            versions_to_name(&versions).iter().map(|it| it.version.as_str()).collect::<Vec<_>>().join(" ")
        };
        let (backport, fix) = (("3", Standing::Optional, Urgency::Other), ("2", Standing::Optional, Urgency::Security));
        assert_eq!(named(&[backport]), "");
        assert_eq!(named(&[fix]), "2");
        assert_eq!(named(&[fix, ("1", Standing::Offered, Urgency::Other)]), "1 2");
        assert_eq!(named(&[fix, ("1", Standing::Offered, Urgency::Security)]), "1");
    }
}
