//! Looks up one CVE in the changelogs of the installed and the pending packages, and in dnf's advisories.
//!
//! It keeps nothing. It downloads the smallest pending package of each source, and the kernels that the updates would add.

mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use rollcall_ident::{CveId, StableSort as _};

use self::verdict::{Build, Offer, RunningKernel, judge};
pub use self::verdict::{CveAnswer, Finding, Verdict};
use super::kernels::Kernels;
use super::owed::Owed;
use super::pending::{UpdateStatus, old_code, replaced_packages, versions_to_name};
use super::restarts::Needs;
use super::unused_versions::packages_owing_restarts;
use super::wish::RestartRules;
use crate::changelog::{Advisory, Changelog};
use crate::error::{Error, Result};
use crate::manager::{Installed, Manager, detect};
use crate::plan::{Change, Pin};
use crate::platform::platform_of_packages;
use crate::processes::Processes;
use crate::shelf::Shelf;
use crate::transaction::Folders;
use crate::updates::{Asker, NewerRelease};

/// These also build headers and tools, whose changelog names the kernel's fixes.
const KERNEL_SOURCES: [&str; 3] = ["linux", "kernel", "kernel-headers"];

/// BOUND: what the downloads leave free.
const RESERVE_BYTES: u64 = 256 << 20;

/// An update of one [`Build`], before its changelog is read.
struct Download {
    place: usize,
    offer: Offer,
    /// The packages that may have the changelog and are not tried yet, the smallest first.
    candidates: Vec<Pin>,
}

/// `folders` are those of the machine's patches. Only one call may run at a time.
///
/// # Errors
/// The package manager can't be asked, or the packages have changed meanwhile.
pub fn look_up_cve(folders: &Folders, id: &str) -> Result<CveAnswer> {
    let id: CveId = id.parse().map_err(Error::Failed)?;
    let manager = detect()?;
    let manager = manager.as_ref();
    let installed = manager.installed()?;
    let kernels = Kernels::load(&folders.records)?;
    let mut builds = builds_of(manager, &installed, &kernels, &id)?;
    // A patch would find and rely on a file that lies among the shelves.
    let folder = manager.shelves().with_extension("changelogs");
    let _ = fs::remove_dir_all(&folder);
    let added = Shelf::open(&folder, "files", &platform_of_packages())
        .and_then(|shelf| add_offers(manager, &installed, &id, &shelf, &mut builds));
    let _ = fs::remove_dir_all(&folder);
    added?;
    for advisory in manager.changelogs().advisories(&id, &installed)? {
        add_advisory(advisory, &mut builds);
    }
    // ORDER: last, so that no changelog is newer than this.
    let orphans = add_old_code(manager, folders, &installed, &mut builds)?;
    // The initramfs loads the microcode, and Debian asks for no reboot.
    for build in builds.iter_mut().filter(|build| build.source.ends_with("-microcode")) {
        build.awaits_reboot |= kernels.has_new_initrd();
    }
    if manager.installed()? != installed {
        return Err(Error::Failed("its packages are changing; ask again".to_owned()));
    }
    let running = RunningKernel {
        is_from_host: kernels.is_from_host(),
        is_replaced: kernels.is_running_replaced(),
        release: kernels.running,
    };
    Ok(judge(&builds, &running, &orphans, &|left, right| manager.is_lower(left, right)))
}

fn builds_of(manager: &dyn Manager, installed: &Installed, kernels: &Kernels, id: &CveId) -> Result<Vec<Build>> {
    let mut changelogs = manager.changelogs().of_installed(id, installed)?;
    let mut builds: BTreeMap<(&String, &String), Build> = BTreeMap::new();
    for (name, package) in &installed.0 {
        let build = builds.entry((&package.source, &package.version)).or_default();
        build.source = installed.source_of(name).to_owned();
        build.version.clone_from(&package.version);
        build.packages.push(name.clone());
        build.is_unfinished |= !package.is_complete;
        let own = changelogs.remove(name).map(|changelog| changelog.without_entries_after(&package.version));
        let changelogs = build.changelog.take().into_iter().chain(own);
        build.changelog = changelogs.max_by_key(Changelog::mention_count);
        // Ubuntu's changelog is in the package with the modules.
        let in_name =
            || kernels.releases().find(|release| name.contains(*release) && !name.contains("headers")).cloned();
        build.release =
            build.release.take().or_else(|| manager.kernel_in(&Pin::new(name, &package.version))).or_else(in_name);
    }
    let of_kernels = builds.values().filter(|build| build.release.is_some()).map(|build| build.source.clone());
    let kernel_sources: BTreeSet<String> = of_kernels.chain(KERNEL_SOURCES.map(str::to_owned)).collect();
    let marked = |build: Build| Build { is_of_kernel: kernel_sources.contains(&build.source), ..build };
    Ok(builds.into_values().map(marked).collect())
}

fn add_offers(
    manager: &dyn Manager,
    installed: &Installed,
    id: &CveId,
    shelf: &Shelf,
    builds: &mut [Build],
) -> Result<()> {
    let mut downloads = downloads_for(manager, installed, builds, shelf)?;
    // Mostly the smallest package has the changelog. Otherwise it links to that of any other.
    for count in [1, usize::MAX] {
        let take =
            |download: &mut Download| Vec::from_iter(download.candidates.drain(..count.min(download.candidates.len())));
        let tries: Vec<Vec<Pin>> = downloads.iter_mut().map(take).collect();
        let problem = fetch(manager, &tries.concat(), shelf).err();
        for (download, pins) in downloads.iter_mut().zip(tries).filter(|(_, pins)| !pins.is_empty()) {
            let read = |pin: &Pin| match shelf.find(&manager.file_names(pin)) {
                Some(file) => manager.changelogs().in_file(id, &file),
                None => Err(problem.clone().unwrap_or_else(|| Error::Failed(format!("the download lacks {pin}")))),
            };
            if let Some(found) = pins.iter().find_map(|pin| read(pin).transpose()) {
                download.offer.changelog = found.map_err(|error| error.to_string());
                download.candidates.clear();
            }
        }
        shelf.keep_only(&BTreeSet::new());
    }
    downloads.into_iter().for_each(|download| builds[download.place].offers.push(download.offer));
    Ok(())
}

fn fetch(manager: &dyn Manager, pins: &[Pin], shelf: &Shelf) -> Result<()> {
    let pins = Vec::from_iter(pins.iter().cloned().collect::<BTreeSet<Pin>>());
    if pins.is_empty() {
        return Ok(());
    }
    if shelf.free_bytes() < manager.download_bytes(&pins)?.saturating_add(RESERVE_BYTES) {
        return Err(Error::Failed("the disk has no room for the pending packages".to_owned()));
    }
    manager.changelogs().fetch_files(&pins, shelf)
}

fn downloads_for(
    manager: &dyn Manager,
    installed: &Installed,
    builds: &[Build],
    shelf: &Shelf,
) -> Result<Vec<Download>> {
    let updates = manager.updates(installed, Asker::Scan)?;
    // That is the name of a release, and no source has it as a package.
    let newer_release = manager.newer_release(installed)?;
    let sizes = manager.changelogs().sizes()?;
    let mut downloads = Vec::new();
    for (place, build) in builds.iter().enumerate() {
        let mut by_version: BTreeMap<&String, Vec<Pin>> = BTreeMap::new();
        for (name, versions) in build.packages.iter().filter_map(|name| updates.get_key_value(name)) {
            for newer in versions_to_name(versions) {
                by_version.entry(&newer.version).or_default().push(Pin::new(name, &newer.version));
            }
        }
        by_version.retain(|version, _| newer_release != Some(NewerRelease::Known((*version).clone())));
        for (version, mut candidates) in by_version {
            let offer = |is_new_kernel, changelog| Offer { version: version.clone(), is_new_kernel, changelog };
            match new_kernels(manager, installed, &candidates, shelf) {
                Ok(kernels) => downloads.extend(kernels.into_iter().map(|kernel| Download {
                    place,
                    offer: offer(true, Ok(Changelog::default())),
                    candidates: vec![kernel],
                })),
                Err(error) => {
                    downloads.push(Download {
                        place,
                        offer: offer(true, Err(error.to_string())),
                        candidates: Vec::new(),
                    });
                }
            }
            candidates.stable_sort_by_key(|pin| sizes.get(&pin.name).copied());
            downloads.push(Download { place, offer: offer(false, Ok(Changelog::default())), candidates });
        }
    }
    Ok(downloads)
}

/// With apt, a kernel is a new package, on which a package such as `linux-image-amd64` depends.
fn new_kernels(manager: &dyn Manager, installed: &Installed, updates: &[Pin], shelf: &Shelf) -> Result<Vec<Pin>> {
    let is_meta = |pin: &&Pin| pin.name.starts_with("linux-image-") && manager.kernel_in(pin).is_none();
    let metas: Vec<Pin> = updates.iter().filter(is_meta).cloned().collect();
    if metas.is_empty() {
        return Ok(Vec::new());
    }
    let changes = manager.simulate_upgrade(&metas, installed, shelf)?;
    let new = changes.iter().filter(|change| change.from.is_none()).filter_map(Change::new_pin);
    let has_modules = |pin: &Pin| pin.name.starts_with("linux-modules-") && !pin.name.contains("-extra-");
    Ok(new.filter(|pin| manager.kernel_in(pin).is_some() || has_modules(pin)).collect())
}

/// An advisory counts as a line in the changelog of its version.
fn add_advisory(Advisory { package, version, is_installed }: Advisory, builds: &mut [Build]) {
    let Some(build) = builds.iter_mut().find(|build| build.packages.contains(&package)) else { return };
    let line = format!("an advisory names version {version}");
    if is_installed {
        build.changelog.get_or_insert_default().add(line);
    } else {
        let mut changelog = Changelog::default();
        changelog.add(line);
        build.offers.push(Offer { version, is_new_kernel: false, changelog: Ok(changelog) });
    }
}

/// Notes who runs replaced files of each build. Returns those files that no package has any more.
fn add_old_code(
    manager: &dyn Manager,
    folders: &Folders,
    installed: &Installed,
    builds: &mut [Build],
) -> Result<Vec<String>> {
    let processes = Processes::scan()?;
    let replaced = processes.replaced_files(Some(manager))?;
    let mut stale = processes.users_among(&replaced);
    let needs = Needs::find(Owed::load(&folders.records)?, None, &stale.by_unit, &[], &RestartRules::default())?;
    if stale.has_init() {
        stale.by_unit.insert("init.scope".to_owned(), vec![1]);
    }
    let mut old_code = old_code(manager, &stale, &replaced)?;
    for (package, unit) in packages_owing_restarts(manager, &needs)? {
        old_code.units.entry(package).or_default().insert(unit);
    }
    let mut orphans = Vec::new();
    for update in replaced_packages(installed, &old_code) {
        match (builds.iter_mut().find(|build| build.packages.contains(&update.name)), update.status) {
            (Some(build), UpdateStatus::OldRunning(units)) => build.stale_units.extend(units),
            _ => orphans.push(update.name),
        }
    }
    let awaiting_reboot = manager.reboot_signal(&[])?.unwrap_or_default();
    for build in builds {
        build.awaits_reboot = build.packages.iter().any(|name| awaiting_reboot.contains(name));
    }
    Ok(orphans)
}
