//! One service's transactions: their folders, their plans and their downloads. `installation.rs` runs them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result, retry_while_busy};
use crate::history::{History, Requester};
use crate::manager::{Installed, Lock, Manager, detect};
use crate::plan::{Change, Pin, Plan, Protected, Request, Wanted, Wish};
use crate::planning::{Planner, Solved, moved_groups};
use crate::platform::platform_of_packages;
use crate::processes::Processes;
use crate::shelf::Shelf;
use crate::store::{digest_of, load_json, store_json};
use crate::systemd;
use crate::unit_guard::{Bypass, Notes};
use crate::way_back::{KeptInstallations, OneWay, Usage};

pub(crate) const PLAN_FILE: &str = "plan.json";

/// Takes the place of a group for the machine's patches. No group's name has a leading dot.
const PATCHES: &str = ".patch";

/// BOUND: the part of the log that is shown. It fits into a pipe that nobody reads.
const LOG_END_BYTES: usize = 3000;

/// BOUND: the wait for the lock after an interrupted installation. The service can't start on half of its files.
const REPAIR_PATIENCE: Duration = Duration::from_secs(60);

/// BOUND: how long a plan without a download waits for another program. Its caller waits a minute for the answer, and
/// may ask again.
pub(crate) const PLAN_PATIENCE: Duration = Duration::from_secs(45);

/// Where a service keeps the records of its transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folders {
    /// The service's group, which names its folder of kept packages.
    pub group: String,
    /// Its own records. Programs can run from there.
    pub records: PathBuf,
    /// Those of the machine's other services.
    pub other_records: Vec<PathBuf>,
    /// Gets the machine's [`Installation`](crate::Installation)s.
    #[serde(default)]
    pub installations: Option<PathBuf>,
}

/// The transactions of one service, or the machine's patches.
pub struct Transactions {
    pub(crate) manager: Box<dyn Manager>,
    pub(crate) shelf: Shelf,
    pub(crate) folders: Folders,
}

impl Folders {
    /// Those of the machine's patches.
    #[must_use]
    pub fn for_patches(records: PathBuf) -> Self {
        let installations = Some(records.join("installed"));
        Self { group: PATCHES.to_owned(), records, other_records: Vec::new(), installations }
    }

    /// Those of the patches on the same machine.
    pub(crate) fn of_patches(&self) -> Option<Self> {
        Some(Self::for_patches(self.installations.as_ref()?.parent()?.to_owned()))
    }

    pub(crate) fn is_of_patches(&self) -> bool {
        self.group == PATCHES
    }

    /// The plan that [`Transactions::prepare`] has stored.
    ///
    /// # Errors
    /// It can't be read. The next plan replaces it.
    pub fn prepared_plan(&self) -> Result<Option<Plan>> {
        load_json(&self.records.join(PLAN_FILE), "the prepared plan")
    }

    /// Whether an installation has replaced one of these versions, or the same rollout takes it back now.
    ///
    /// # Errors
    /// The journal can't be read.
    pub fn has_way_back_to(&self, packages: &[Wanted], occasion: &Requester) -> Result<bool> {
        let kept = KeptInstallations::load(&self.records)?;
        let pins = packages.iter().flat_map(|it| it.names.iter().map(|name| Pin::new(name, &it.version)));
        Ok(kept.left_by(occasion).is_some() || kept.replacing(&pins.collect::<Vec<_>>()).is_some())
    }

    /// Records that the unit has replaced its processes, which settles a restart that it was owed.
    ///
    /// # Errors
    /// The record can't be written.
    pub fn note_switched(&self, unit: &str) -> Result<()> {
        crate::patch::Owed::note_started(&self.records, &[unit.to_owned()])
    }

    /// The output of the package manager in the last installation and its way back.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.records.join("install.log")
    }

    /// The last lines of that output.
    #[must_use]
    pub fn end_of_log(&self) -> String {
        let read = || -> std::io::Result<Vec<u8>> {
            let (file, mut end) = (File::open(self.log())?, vec![0; LOG_END_BYTES]);
            let count = file.read_at(&mut end, file.metadata()?.len().saturating_sub(LOG_END_BYTES as u64))?;
            end.truncate(count);
            Ok(end)
        };
        match read() {
            Ok(end) => String::from_utf8_lossy(&end).lines().map(|line| format!("{line}\n")).collect(),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => format!("{}: {error}\n", self.log().display()),
        }
    }
}

impl Transactions {
    /// Uses the machine's package manager.
    ///
    /// # Errors
    /// There is none, or the kept packages can't be read.
    pub fn open(folders: Folders) -> Result<Self> {
        let manager = detect()?;
        Ok(Self { shelf: Shelf::open(&manager.shelves(), &folders.group, &platform_of_packages())?, manager, folders })
    }

    /// The package manager.
    #[must_use]
    pub fn manager(&self) -> &dyn Manager {
        self.manager.as_ref()
    }

    /// The packages that are not completely installed in these versions.
    ///
    /// # Errors
    /// The package manager can't be asked.
    pub fn missing_among(&self, pins: &[Pin]) -> Result<Vec<String>> {
        let installed = self.manager.installed()?;
        Ok(pins.iter().filter(|pin| !installed.has(pin)).map(|pin| pin.name.clone()).collect())
    }

    pub(crate) fn with_planner<T>(&self, work: impl FnOnce(&Planner<'_>) -> Result<T>) -> Result<T> {
        let other_kept: Vec<KeptInstallations> =
            self.folders.other_records.iter().map(|it| KeptInstallations::load(it)).collect::<Result<_>>()?;
        work(&Planner {
            manager: self.manager(),
            shelf: &self.shelf,
            installed: &self.manager.installed()?,
            history: &History::load(&self.folders.records)?,
            kept: &KeptInstallations::load(&self.folders.records)?,
            other_kept: &other_kept,
            obtainable: &|changes| self.obtainable(changes),
        })
    }

    /// Takes the lock for an installation or its way back. `held` is a descriptor that may have it already.
    ///
    /// # Errors
    /// Another program has it.
    pub fn lock(&self, held: Option<File>) -> Result<Lock> {
        let is_interrupted = History::load(&self.folders.records)?.unfinished().is_some();
        let patience = if is_interrupted { REPAIR_PATIENCE } else { Duration::ZERO };
        retry_while_busy(patience, || self.manager.lock(held.as_ref().and_then(|held| held.try_clone().ok())))
    }

    /// A plan that only names the packages as this machine does.
    ///
    /// # Errors
    /// The package manager can't be asked.
    pub fn resolve(&self, packages: &[Wanted]) -> Result<Plan> {
        self.with_planner(|planner| Ok(Plan { pins: planner.resolve(packages)?, ..Plan::default() }))
    }

    /// Plans without a download. It refreshes the package lists if the present ones give no plan.
    ///
    /// # Errors
    /// Why the packages can't be installed, or not yet.
    pub fn plan(&self, wish: &Wish) -> Result<Plan> {
        retry_while_busy(PLAN_PATIENCE, || {
            self.with_fresh_lists_if_needed(|source_problems| {
                self.with_planner(|planner| Ok(self.make_plan(planner, wish, source_problems)?.0))
            })
        })
    }

    /// Plans, downloads the new packages, keeps those that they replace, and stores the plan for [`Self::install`].
    ///
    /// # Errors
    /// Why the packages can't be installed, or not yet.
    pub fn prepare(&self, wish: &Wish) -> Result<Plan> {
        let attempt = |source_problems: &[String]| {
            self.with_planner(|planner| {
                let (mut plan, solved) = self.make_plan(planner, wish, source_problems)?;
                self.download(&mut plan, &solved, planner)?;
                self.read_scripts(&mut plan, &wish.protected)?;
                Ok(plan)
            })
        };
        let plan = self.with_fresh_lists_if_needed(attempt)?;
        // An installation by somebody else makes files look damaged.
        if plan.no_way_back.is_some() && !self.manager.lock(None).and_then(|_lock| self.is_current(&plan))? {
            return Err(Error::Busy("the installed packages have changed during the check".to_owned()));
        }
        self.note_planned_offers(&plan.changes, None);
        store_json(&self.folders.records.join(PLAN_FILE), &plan)?;
        self.folders.forget_script_effects()?;
        Ok(plan)
    }

    fn with_fresh_lists_if_needed(&self, attempt: impl Fn(&[String]) -> Result<Plan>) -> Result<Plan> {
        if let answer @ (Ok(_) | Err(Error::Busy(_))) = attempt(&[]) {
            return answer;
        }
        self.shelf.remove_damaged(|file| self.manager.is_intact(file));
        match self.manager.refresh() {
            Ok(source_problems) => attempt(&source_problems),
            Err(Error::Failed(problem)) => attempt(&[problem]),
            Err(busy) => Err(busy),
        }
    }

    fn make_plan(&self, planner: &Planner<'_>, wish: &Wish, source_problems: &[String]) -> Result<(Plan, Solved)> {
        let pins = planner.resolve(&wish.packages)?;
        let left = planner.kept.left_by(&wish.occasion);
        let unfinished = planner.history.unfinished();
        if left.is_some() || unfinished.is_some() || !pins.iter().all(|pin| planner.installed.has(pin)) {
            let mut own = planner.history.begun_packages();
            for pin in &pins {
                own.extend(planner.installed.siblings_of(&pin.name).chain([&pin.name]).cloned());
            }
            self.manager.check_whole(planner.installed, &own, &self.manager.lock(None)?)?;
        }
        let solved = match left {
            Some(kept) => planner.plan_rollback(kept, &pins, &wish.claims)?,
            None => planner.solve(&pins, &wish.claims, source_problems)?,
        };
        if left.is_none() {
            planner.check_claims(&self.folders.group, wish, &solved.changes)?;
        }
        planner.forbidden_downgrade(&solved.changes)?.map_or(Ok(()), |cause| Err(Error::Failed(cause)))?;
        let replaced: Vec<String> = solved.changes.iter().filter_map(Change::old_pin).map(|pin| pin.name).collect();
        let files = self.manager.files_of(&replaced)?;
        let ends_at = |pin: &Pin| match solved.changes.iter().find(|change| change.name == pin.name) {
            Some(change) => change.to.as_ref() == Some(&pin.version),
            None => planner.installed.has(pin),
        };
        let is_held = |name: &String| planner.installed.0.get(name).is_some_and(|package| package.is_held);
        let plan = Plan {
            restores_other_versions: left.is_some() && !pins.iter().all(ends_at),
            occasion: wish.occasion.clone(),
            pins,
            changes: solved.changes.clone(),
            shipped_units: self.units_that_scripts_stop(&files)?,
            using_units: Processes::scan()?.users_of(&files, self.manager())?.by_unit.into_keys().collect(),
            moved_groups: moved_groups(&wish.claims, &solved.changes),
            held: replaced.into_iter().filter(is_held).collect(),
            fingerprint: planner.installed.fingerprint(),
            undone: solved.undone.clone(),
            ..Plan::default()
        };
        Ok((plan, solved))
    }

    /// The running units among these files, and those whose stop has ended an earlier try.
    pub(crate) fn units_that_scripts_stop(&self, files: &[String]) -> Result<Vec<String>> {
        let mut patterns = systemd::units_in(files);
        patterns.extend(Notes::in_records(&self.folders.records).needed()?.into_iter().filter(|_| !files.is_empty()));
        systemd::running_among(&patterns)
    }

    /// Adds what only the downloaded packages tell.
    pub(crate) fn read_scripts(&self, plan: &mut Plan, protected: &Protected) -> Result<()> {
        Bypass::mark(plan, protected, self.manager(), &self.shelf)?;
        let named = plan.unguarded_units.iter().flatten().filter(|unit| !plan.shipped_units.contains(unit));
        plan.shipped_units.extend(named.cloned().collect::<Vec<String>>());
        Ok(())
    }

    fn download(&self, plan: &mut Plan, solved: &Solved, planner: &Planner<'_>) -> Result<()> {
        let (installed, one_way) = (planner.installed, OneWay::on(planner.installed)?);
        let new: Vec<Pin> = plan.changes.iter().filter_map(Change::new_pin).collect();
        self.download_missing(&new, &solved.request)?;
        let moved = || plan.changes.iter().filter(|change| change.from != change.to);
        let replaced = moved().filter_map(Change::old_pin).filter(|pin| one_way.part_of(&pin.name).is_none());
        let replaced: Vec<Pin> = replaced.collect();
        let failures = self.manager.keep_installed(&self.without_own_copy(&replaced)?, installed, &self.shelf, 0)?;
        let is_own =
            |name: &str| plan.pins.iter().any(|pin| installed.source_of(&pin.name) == installed.source_of(name));
        let own_way_back = Vec::from_iter(moved().filter(|change| is_own(&change.name)).map(Change::reversed));
        // Only the dependencies can be another service's database.
        if replaced.iter().any(|pin| !is_own(&pin.name)) {
            plan.usage = Usage::of(replaced.iter().map(|pin| &pin.name), self.manager())?;
        }
        plan.no_way_back = planner.forbidden_downgrade(&own_way_back)?.or(failures.into_iter().next().map(|it| it.1));
        if plan.undone.is_empty() && !plan.changes.is_empty() {
            self.prepare_file_record(&plan.changes, installed);
        }
        let old: Vec<Pin> = plan.changes.iter().filter_map(Change::old_pin).collect();
        self.note_downloads(plan, &new, &old)?;
        plan.own_files = self.own_files(&plan.pins, installed);
        Ok(())
    }

    pub(crate) fn download_missing(&self, pins: &[Pin], request: &Request) -> Result<()> {
        let missing = self.without_own_copy(pins)?;
        if missing.is_empty() {
            return Ok(());
        }
        self.download_with_room(&missing, pins, || self.manager.download(&missing, request, &self.shelf))
    }

    /// The pins that no shelf has whole. It copies the others to the own shelf, because another group may remove its copy.
    fn without_own_copy(&self, pins: &[Pin]) -> Result<Vec<Pin>> {
        // Without the earlier plan, each file is checked anew.
        let known = self.folders.prepared_plan().unwrap_or_default().unwrap_or_default().downloads;
        let is_known = |file: &Path| known.get(file).is_some_and(|digest| digest_of(file).as_ref() == Ok(digest));
        let mut missing = Vec::new();
        for pin in pins {
            match self.shelf.find(&self.manager.file_names(pin)) {
                Some(file) if is_known(&file) || self.manager.is_intact(&file) => {
                    self.shelf.keep(&file, &file.file_name().unwrap_or_default().to_string_lossy())?;
                }
                damaged => {
                    damaged.map_or(Ok(()), |file| fs::remove_file(&file).map_err(Error::at(&file)))?;
                    missing.push(pin.clone());
                }
            }
        }
        Ok(missing)
    }

    /// Records the digests of the kept files. Those of the `new` packages must be there.
    pub(crate) fn note_downloads(&self, plan: &mut Plan, new: &[Pin], old: &[Pin]) -> Result<()> {
        for pin in new.iter().chain(old) {
            match self.shelf.find(&self.manager.file_names(pin)) {
                Some(file) => drop(plan.downloads.insert(file.clone(), digest_of(&file)?)),
                None if new.contains(pin) => return Err(Error::Failed(format!("{pin} was not downloaded"))),
                None => {}
            }
        }
        Ok(())
    }

    fn own_files(&self, pins: &[Pin], installed: &Installed) -> Vec<PathBuf> {
        let own = pins.iter().flat_map(|pin| {
            [&pin.name].into_iter().chain(installed.siblings_of(&pin.name)).map(|name| Pin::new(name, &pin.version))
        });
        let files: BTreeSet<PathBuf> = own.filter_map(|pin| self.shelf.find(&self.manager.file_names(&pin))).collect();
        files.into_iter().collect()
    }

    /// Whether the machine's packages and the downloaded files are still those of the plan.
    ///
    /// # Errors
    /// The package manager can't be asked.
    pub fn is_current(&self, plan: &Plan) -> Result<bool> {
        let are_files_same = plan.downloads.iter().all(|(file, digest)| digest_of(file).as_ref() == Ok(digest));
        Ok(are_files_same && self.manager.installed()?.fingerprint() == plan.fingerprint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<Plan>(PLAN_FILE);
    }
}
