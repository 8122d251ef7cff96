//! Plans a patch, and downloads it.

use std::collections::BTreeSet;
use std::fs;

use super::kernels::Kernels;
use super::outcome::PatchPlan;
use super::owed::Owed;
use super::restarts::{Needs, reboot_cause};
use super::selection::{Selection, Selector};
use super::units::forbidden;
use super::wish::{PatchWish, RestartRules};
use crate::error::{Error, Result, retry_while_busy};
use crate::history::History;
use crate::manager::Installed;
use crate::patterns::Patterns;
use crate::plan::{Change, Pin, Plan, Request};
use crate::processes::Users;
use crate::store::{load_json, store_json};
use crate::systemd;
use crate::transaction::{Folders, PLAN_FILE, PLAN_PATIENCE, Transactions};
use crate::updates::{Asker, Newer, Standing, Updates};

const PATCH_FILE: &str = "patch.json";

impl Folders {
    /// The plan that [`Transactions::prepare_patch`] has stored.
    #[must_use]
    pub fn prepared_patch(&self) -> Option<PatchPlan> {
        load_json(&self.records.join(PATCH_FILE))
    }
}

impl Transactions {
    /// Plans a patch without a download.
    ///
    /// # Errors
    /// A pattern is bad, a source can't be refreshed, a version is withdrawn, `/boot` is full, or dpkg has unfinished work.
    /// [`Error::Busy`] if another program has used the package manager for 45 seconds.
    pub fn plan_patch(&self, wish: &PatchWish) -> Result<PatchPlan> {
        Patterns::new(&wish.exclude).and(forbidden(&wish.no_restart))?;
        if !wish.keeps_lists {
            self.refresh_every_source()?;
        }
        retry_while_busy(PLAN_PATIENCE, || self.make_patch(wish))
    }

    /// Plans, downloads the new packages, and stores the plan for [`Self::install_patch`].
    ///
    /// # Errors
    /// As for [`Self::plan_patch`], or a download has failed.
    pub fn prepare_patch(&self, wish: &PatchWish) -> Result<PatchPlan> {
        let mut patch = self.plan_patch(wish)?;
        let new: Vec<Pin> = patch.plan.changes.iter().filter_map(Change::new_pin).collect();
        self.shelf.keep_only(&new.iter().flat_map(|pin| self.manager.file_names(pin)).collect());
        let request = Request { install: new.clone(), remove: Vec::new() };
        retry_while_busy(PLAN_PATIENCE, || self.download_missing(&new, &request))?;
        self.note_downloads(&mut patch.plan, &new, &[])?;
        store_json(&self.folders.records.join(PLAN_FILE), &patch.plan)?;
        store_json(&self.folders.records.join(PATCH_FILE), &patch)?;
        Ok(patch)
    }

    /// Removes the downloads of a prepared patch, unless its installation has begun and needs them.
    pub fn discard_patch(&self) {
        if History::load(&self.folders.records).unfinished().is_none() {
            self.shelf.keep_only(&BTreeSet::new());
            for file in [PATCH_FILE, PLAN_FILE] {
                let _ = fs::remove_file(self.folders.records.join(file));
            }
        }
    }

    fn refresh_every_source(&self) -> Result<()> {
        let problem = match retry_while_busy(PLAN_PATIENCE, || self.manager.refresh()) {
            Ok(problems) => problems.into_iter().next(),
            Err(Error::Failed(problem)) => Some(problem),
            Err(busy) => return Err(busy),
        };
        let manager = self.manager.name();
        problem.map_or(Ok(()), |it| Err(Error::Failed(format!("{manager} can't refresh a repository: {it}"))))
    }

    fn make_patch(&self, wish: &PatchWish) -> Result<PatchPlan> {
        let history = History::load(&self.folders.records);
        let begun: Vec<&Change> = history.unfinished().iter().flat_map(|entry| &entry.changes).collect();
        let installed = &{
            let lock = self.manager.lock(None)?;
            let own: Vec<String> = begun.iter().map(|change| change.name.clone()).collect();
            self.manager.check_whole(&self.manager.installed()?, &own, &lock)?;
            self.manager.installed()?
        };
        let mut updates = self.manager.updates(installed, Asker::Plan)?;
        self.add_downloaded(wish, installed, &mut updates);
        let selector = Selector {
            wish,
            excluded: Patterns::new(&wish.exclude)?,
            installed,
            updates: &updates,
            solve: &|pins| self.manager.simulate_upgrade(pins, installed, &self.shelf),
            is_lower: &|left, right| self.manager.is_lower(left, right),
        };
        let is_half_installed = |pin: &Pin| installed.0.get(&pin.name).is_some_and(|package| !package.is_complete);
        let mut unfinished: Vec<Pin> = begun.iter().filter_map(|it| it.new_pin()).filter(is_half_installed).collect();
        if unfinished.is_empty() {
            // Otherwise a machine with broken dependencies would only have blocked updates.
            self.manager.simulate_upgrade(&[], installed, &self.shelf)?;
        }
        let Selection { mut changes, left_out } = selector.select(&unfinished)?;
        let is_doubtful = |pin: &&Pin| installed.has(pin) && !selector.excluded.matches(&pin.name);
        unfinished.extend(history.doubtful.iter().filter(is_doubtful).cloned());
        // The solver finishes such a package without listing it.
        for Pin { name, version } in unfinished {
            if !changes.iter().any(|change| change.name == name) {
                changes.push(Change { from: installed.version_of(&name).cloned(), name, to: Some(version) });
            }
        }
        let urgencies = changes.iter().map(|change| (change.name.clone(), selector.urgency_of(change))).collect();
        let plan =
            Plan { occasion: wish.occasion.clone(), changes, fingerprint: installed.fingerprint(), ..Plan::default() };
        let mut patch = PatchPlan { plan, urgencies, left_out, ..PatchPlan::default() };
        self.foresee_reboot(&mut patch)?;
        self.foresee_restarts(&mut patch, wish)?;
        Ok(patch)
    }

    /// A version that this patch has downloaded stays on offer, although its source may have dropped it since.
    fn add_downloaded(&self, wish: &PatchWish, installed: &Installed, updates: &mut Updates) {
        let Some(earlier) = self.folders.prepared_patch().filter(|it| it.plan.occasion == wish.occasion) else {
            return;
        };
        for change in earlier.plan.changes.iter().filter(|it| it.from.is_some() && it.from != it.to) {
            let Some(pin) = change.new_pin().filter(|it| wish.versions.iter().flatten().any(|listed| listed == it))
            else {
                continue;
            };
            let is_kept = self.shelf.find(&self.manager.file_names(&pin)).is_some();
            if !is_kept || installed.version_of(&pin.name) != change.from.as_ref() {
                continue;
            }
            let versions = updates.entry(pin.name.clone()).or_default();
            if let Some(&urgency) = earlier.urgencies.get(&pin.name)
                && !versions.iter().any(|newer| newer.version == pin.version)
            {
                let place = versions.partition_point(|newer| self.manager.is_lower(&pin.version, &newer.version));
                versions.insert(place, Newer { version: pin.version, urgency, standing: Standing::Offered });
            }
        }
    }

    fn foresee_reboot(&self, patch: &mut PatchPlan) -> Result<()> {
        let new = patch.plan.changes.iter().filter_map(Change::new_pin);
        let releases = Vec::from_iter(new.filter_map(|pin| self.manager.kernel_in(&pin)).collect::<BTreeSet<_>>());
        let kernels = Kernels::load(&self.folders.records);
        kernels.check_room(releases.len())?;
        let kernels = kernels.with(&releases);
        patch.reboot = reboot_cause(self.manager(), &kernels, &patch.plan.changes)?;
        patch.expected_kernel = kernels.expected().cloned();
        Ok(())
    }

    fn foresee_restarts(&self, patch: &mut PatchPlan, wish: &PatchWish) -> Result<()> {
        let plan = &mut patch.plan;
        let replaced: Vec<String> = plan.changes.iter().filter_map(Change::old_pin).map(|pin| pin.name).collect();
        let files = self.manager.files_of(&replaced)?;
        plan.shipped_units = systemd::running_among(&systemd::units_in(&files));
        plan.using_units = Users::of(&files).by_unit.into_keys().collect();
        let stale = Users::of_replaced_files();
        let users = Users::of_these_or_replaced(&files);
        let rules = RestartRules { no_restart: wish.no_restart.clone(), ..RestartRules::default() };
        let owed = Owed::load(&self.folders.records);
        let needs = Needs::find(owed, Some(&wish.occasion.rollout), &users.by_unit, &plan.shipped_units, &rules)?;
        let reach: BTreeSet<&str> = needs.restarted.iter().flat_map(|unit| needs.units.reach_of(unit)).collect();
        let stale_units: BTreeSet<&String> = stale.by_unit.keys().chain(needs.owed.units.keys()).collect();
        patch.restarted_units = reach.into_iter().map(str::to_owned).collect();
        patch.stale_units = stale_units.into_iter().cloned().collect();
        patch.listed_units = needs.listed.into_iter().filter(|unit| !patch.restarted_units.contains(unit)).collect();
        patch.is_init_stale = stale.has_init();
        patch.processes = users.pids;
        Ok(())
    }
}
