//! Plans a patch, and downloads it.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::basis::basis_of;
use super::kernels::Kernels;
use super::old_kernels::OldKernels;
use super::outcome::{LeftOut, Omission, PatchPlan, Urgency};
use super::owed::Owed;
use super::restarts::{Needs, reboot_cause};
use super::rollback::Decision;
use super::scan_basis::note_obstacles;
use super::selection::{Selection, Selector};
use super::warnings::{Matter, Warning, warnings_for};
use super::wish::{PatchWish, RestartRules};
use crate::error::{Error, Result, retry_while_busy};
use crate::evidence::Baseline;
use crate::history::History;
use crate::known_sources::note_dead_source;
use crate::manager::Installed;
use crate::patterns::{PackagePatterns, Patterns};
use crate::plan::{Change, Pin, Plan, Protected, Request};
use crate::platform::{is_other_release, platform};
use crate::processes::{Processes, own_unit};
use crate::store::{load_json, remove_file, store_json};
use crate::transaction::{Folders, PLAN_FILE, PLAN_PATIENCE, Transactions};
use crate::updates::{Asker, Newer, Standing, Updates};

const PATCH_FILE: &str = "patch.json";

impl Folders {
    /// The plan that [`Transactions::prepare_patch`] has stored.
    ///
    /// # Errors
    /// It can't be read. The next plan replaces it.
    pub fn prepared_patch(&self) -> Result<Option<PatchPlan>> {
        load_json(&self.records.join(PATCH_FILE), "the prepared plan")
    }
}

impl Transactions {
    /// Plans a patch without a download.
    ///
    /// # Errors
    /// A pattern is bad, a source can't be refreshed, a version is withdrawn, `/boot` is full, or dpkg has unfinished work.
    /// [`Error::Busy`] if another program has used the package manager for 45 seconds.
    pub fn plan_patch(&self, wish: &PatchWish) -> Result<PatchPlan> {
        Patterns::new(&wish.exclude).and(Patterns::new(&wish.no_restart))?;
        if wish.rollback.is_some() {
            return retry_while_busy(PLAN_PATIENCE, || self.make_patch(wish, None));
        }
        let dead_sources = if wish.keeps_lists { None } else { Some(self.refresh_for(wish)?) };
        let mut patch = retry_while_busy(PLAN_PATIENCE, || self.make_patch(wish, dead_sources.as_deref()))?;
        if wish.packages.is_empty() {
            note_obstacles(&self.folders, &patch.left_out);
        }
        // Only a person reads a plan before its download.
        if wish.occasion.rollout.is_empty() && !wish.skips_dead_sources {
            patch.warnings.extend(self.foresee_missing_copies(&patch.plan.changes).unwrap_or_default());
        }
        Ok(patch)
    }

    /// Plans, downloads the new packages, keeps those that they replace, and stores the plan for [`Self::install_patch`].
    ///
    /// # Errors
    /// As for [`Self::plan_patch`], or a download has failed.
    pub fn prepare_patch(&self, wish: &PatchWish) -> Result<PatchPlan> {
        let mut patch = self.plan_patch(wish)?;
        let new: Vec<Pin> = patch.plan.changes.iter().filter_map(Change::new_pin).collect();
        self.tidy_shelf(&patch.plan.changes)?;
        let request = Request { install: new.clone(), remove: Vec::new() };
        retry_while_busy(PLAN_PATIENCE, || self.download_missing(&new, &request))?;
        self.note_downloads(&mut patch.plan, &new, &[])?;
        let protected = Protected { spared: wish.no_restart.clone(), of_groups: wish.units_of_groups.clone() };
        self.read_scripts(&mut patch.plan, &protected)?;
        if patch.plan.unguarded_units.is_some() {
            self.foresee_restarts(&mut patch, wish, &self.manager.installed()?)?;
        }
        if wish.rollback.is_none() {
            self.keep_copies(&mut patch, self.earlier_plan_for(wish).as_ref())?;
        } else {
            self.keep_way_forward(&patch.plan.changes)?;
        }
        if wish.rollback.is_none() {
            self.note_planned_offers(&patch.plan.changes, Some(&patch.urgencies));
        }
        store_json(&self.folders.records.join(PLAN_FILE), &patch.plan)?;
        store_json(&self.folders.records.join(PATCH_FILE), &patch)?;
        Ok(patch)
    }

    /// Refreshes the lists as a patch that keeps going does. Returns the message of each source that could not be read.
    ///
    /// # Errors
    /// No source has answered, or another program keeps the lists locked.
    pub fn refresh_lists(&self) -> Result<Vec<String>> {
        self.refresh_for(&PatchWish { skips_dead_sources: true, ..PatchWish::default() })
    }

    /// Removes the downloads of a prepared patch, unless its installation has begun and needs them.
    ///
    /// # Errors
    /// The records can't be read or changed.
    pub fn discard_patch(&self) -> Result<()> {
        if History::load(&self.folders.records)?.unfinished().is_some() {
            return Ok(());
        }
        self.tidy_shelf(&[])?;
        [PATCH_FILE, PLAN_FILE].into_iter().try_for_each(|file| remove_file(&self.folders.records.join(file)))
    }

    /// The new plan replaces one that is damaged.
    fn earlier_plan_for(&self, wish: &PatchWish) -> Option<PatchPlan> {
        self.folders.prepared_patch().unwrap_or_default().filter(|earlier| earlier.plan.occasion == wish.occasion)
    }

    /// Refreshes the lists, and returns the message of each source that the patch does without.
    fn refresh_for(&self, wish: &PatchWish) -> Result<Vec<String>> {
        if wish.skips_dead_sources {
            // ORDER: a refresh may remove the list of a source that has died.
            self.manager.remember_sources()?;
        }
        let problem = match retry_while_busy(PLAN_PATIENCE, || self.manager.refresh()) {
            Ok(problems) if problems.is_empty() || wish.skips_dead_sources => {
                note_dead_source(&self.manager.shelves(), !problems.is_empty())?;
                return Ok(problems);
            }
            Ok(problems) => problems.join("; "),
            Err(Error::Failed(problem)) => problem,
            Err(busy) => return Err(busy),
        };
        Err(Error::Failed(format!("{} can't refresh a repository: {problem}", self.manager.name())))
    }

    /// `dead_sources` is `None` if the lists were not refreshed for this plan.
    fn make_patch(&self, wish: &PatchWish, dead_sources: Option<&[String]>) -> Result<PatchPlan> {
        let history = History::load(&self.folders.records)?;
        let begun: Vec<&Change> = history.unfinished().iter().flat_map(|entry| &entry.changes).collect();
        let installed = &{
            let lock = self.manager.lock(None)?;
            self.manager.check_whole(&self.manager.installed()?, &history.begun_packages(), &lock)?;
            let installed = self.manager.installed()?;
            if let Some(entry) = history.unfinished() {
                Baseline::record_finished_by_hand(&self.folders, entry, &installed);
            }
            installed
        };
        let kernels = Kernels::load(&self.folders.records)?;
        let kept_kernels = kernels.note_running(&self.folders.records)?;
        // ORDER: before the choice, so that a change during it counts for the next plan.
        let basis = basis_of(wish, self.manager.state_paths()?)?;
        let earlier = self.earlier_plan_for(wish);
        let has_fresh_lists = !wish.keeps_lists || earlier.as_ref().is_some_and(|earlier| earlier.has_fresh_lists);
        let earlier_dead = earlier.as_ref().map(|earlier| earlier.dead_sources.as_slice()).unwrap_or_default();
        let has_same_sources = dead_sources.is_none_or(|dead| dead == earlier_dead);
        let dead_sources = dead_sources.unwrap_or(earlier_dead).to_vec();
        let fingerprint = installed.fingerprint();
        // Which kernels are old also depends on the boot loader and on apt's marks.
        let is_settled =
            begun.is_empty() && history.doubtful.is_empty() && !wish.removes_old_kernels && has_same_sources;
        let mut decision = earlier.as_ref().and_then(Decision::of);
        let (Selection { changes, left_out, kept_kernels }, urgencies) = match (earlier, &wish.rollback) {
            (Some(earlier), _) if is_settled && earlier.basis == basis && earlier.plan.fingerprint == fingerprint => (
                Selection { changes: earlier.plan.changes, left_out: earlier.left_out, ..Selection::default() },
                earlier.urgencies,
            ),
            (_, Some(rollback)) => {
                let (selection, made) = self.choose_way_back(wish, rollback, installed, &history, decision.as_ref())?;
                decision = Some(made);
                (selection, BTreeMap::new())
            }
            (earlier, None) => {
                self.choose_changes(wish, installed, earlier.as_ref(), &history, &kept_kernels, &dead_sources)?
            }
        };
        let withdrawn = decision.as_ref().map(|decision| decision.withdrawn.clone());
        let Decision { breakage, undone, .. } = decision.unwrap_or_default();
        let plan = Plan { occasion: wish.occasion.clone(), changes, fingerprint, undone, ..Plan::default() };
        let mut revived_units = wish.repairs.as_ref().map_or(Ok(Vec::new()), |it| self.folders.units_broken_by(it))?;
        revived_units.extend(wish.rollback.iter().flat_map(|rollback| rollback.dead_units.clone()));
        let mut patch = PatchPlan {
            plan,
            urgencies,
            left_out,
            matched_patterns: matched_patterns(wish, installed)?,
            basis,
            has_fresh_lists,
            dead_sources,
            withdrawn,
            repairs: wish.repairs.clone(),
            breakage,
            revived_units,
            ..PatchPlan::default()
        };
        self.foresee_reboot(&mut patch, kernels, wish, &advice_on_full_boot(wish, &kept_kernels))?;
        patch.warnings.extend(kept_kernels.into_iter().map(|subject| Warning { subject, matter: Matter::KeptKernel }));
        self.foresee_restarts(&mut patch, wish, installed)?;
        Ok(patch)
    }

    /// Asks the package manager. Also returns the urgency of each change.
    fn choose_changes(
        &self,
        wish: &PatchWish,
        installed: &Installed,
        earlier: Option<&PatchPlan>,
        history: &History,
        kept_kernels: &[String],
        dead_sources: &[String],
    ) -> Result<(Selection, BTreeMap<String, Urgency>)> {
        let begun: Vec<&Change> = history.unfinished().iter().flat_map(|entry| &entry.changes).collect();
        let mut updates = self.manager.updates(installed, Asker::Plan)?;
        // A successor may come from another origin than the package that it replaces.
        let (cut_off, successors) = match dead_sources {
            [] => (BTreeSet::new(), self.manager.successors(Asker::Plan)?),
            _ => (self.manager.cut_off_versions(&updates, dead_sources)?, BTreeMap::new()),
        };
        earlier.iter().for_each(|earlier| self.add_downloaded(earlier, wish, installed, &mut updates));
        // A machine with unmet dependencies would only have blocked updates. A request that the solver accepts rules that
        // out, so this is asked only after a refusal, or if there is no request.
        let checked = OnceCell::new();
        let check_dependencies =
            || checked.get_or_init(|| self.manager.simulate_upgrade(&[], installed, &self.shelf).map(drop)).clone();
        let solve = |pins: &[Pin]| {
            checked.get().cloned().unwrap_or(Ok(()))?;
            self.manager.simulate_upgrade(pins, installed, &self.shelf).or_else(|it| check_dependencies().and(Err(it)))
        };
        let selector = Selector {
            wish,
            named: PackagePatterns::new(&wish.packages)?,
            excluded: Patterns::new(&wish.exclude)?,
            installed,
            updates: &updates,
            successors: &successors,
            cut_off: &cut_off,
            solve: &solve,
            is_lower: &|left, right| self.manager.is_lower(left, right),
        };
        let selection = if !begun.is_empty() && matches!(check_dependencies(), Err(Error::Failed(_))) {
            rest_of(&begun, &selector)
        } else {
            self.expect_same_release(wish, &updates)?;
            let selection = self.select(&selector, history, kept_kernels);
            let has_solved = selection.as_ref().is_ok_and(|it| it.changes.iter().any(|change| change.to.is_some()));
            if !has_solved || checked.get().is_some() {
                check_dependencies()?;
            }
            selection?
        };
        let urgency = |change: &Change| (change.name.clone(), selector.urgency_of(change));
        let urgencies = selection.changes.iter().map(urgency).collect();
        Ok((selection, urgencies))
    }

    /// The updates, what an earlier installation has left unfinished, and the old kernels.
    fn select(&self, selector: &Selector<'_>, history: &History, kept_kernels: &[String]) -> Result<Selection> {
        let installed = selector.installed;
        let is_unfinished = |change: &&Change| installed.0.get(&change.name).is_some_and(|it| !it.is_complete);
        let begun = || history.unfinished().into_iter().flat_map(|entry| &entry.changes).filter(is_unfinished);
        let mut unfinished: Vec<Pin> = begun().filter_map(Change::new_pin).collect();
        let mut selection = selector.select(&unfinished)?;
        let is_doubtful = |pin: &&Pin| installed.has(pin) && !selector.excluded.matches(&pin.name);
        unfinished.extend(history.doubtful.iter().filter(is_doubtful).cloned());
        let mut removed: Vec<String> = begun().filter(|it| it.to.is_none()).map(|it| it.name.clone()).collect();
        if selector.wish.removes_old_kernels {
            let old = self.manager.old_kernels(installed, &selection.changes, kept_kernels)?;
            let old = OldKernels::choose(old, |name| selector.ban_on(name), |names| self.manager.dependents_of(names))?;
            removed.extend(old.removed);
            selection.kept_kernels = old.kept;
        }
        // The solver finishes an unfinished package without listing it.
        let further = unfinished.into_iter().map(|pin| (pin.name, Some(pin.version)));
        for (name, to) in further.chain(removed.into_iter().map(|name| (name, None))) {
            if !selection.changes.iter().any(|change| change.name == name) {
                selection.changes.push(Change { from: installed.version_of(&name).cloned(), name, to });
            }
        }
        Ok(selection)
    }

    /// Refuses sources that point to another release. A patch would do half of the upgrade to it.
    fn expect_same_release(&self, wish: &PatchWish, updates: &Updates) -> Result<()> {
        for (name, versions) in updates {
            let mut candidates =
                versions.iter().filter(|it| matches!(it.standing, Standing::Offered | Standing::Phased));
            let is_wanted =
                |pin: &Pin| wish.takes_unlisted || wish.versions.as_ref().is_none_or(|listed| listed.contains(pin));
            let Some(pin) = candidates.find_map(|it| Some(Pin::new(name, &it.version)).filter(is_wanted)) else {
                continue;
            };
            if let Some(other) = self.manager.platform_after(&pin, &self.shelf)?.filter(|it| is_other_release(it)) {
                return Err(Error::Failed(format!(
                    "its sources offer {pin} of {other}, but it runs {}, and a patch does no release upgrade. Name the \
                     present release by its code name in apt's sources, or upgrade the machine by hand",
                    platform()
                )));
            }
        }
        Ok(())
    }

    /// A version that this patch has downloaded stays on offer, although its source may have dropped it since.
    fn add_downloaded(&self, earlier: &PatchPlan, wish: &PatchWish, installed: &Installed, updates: &mut Updates) {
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

    fn foresee_reboot(&self, patch: &mut PatchPlan, kernels: Kernels, wish: &PatchWish, advice: &str) -> Result<()> {
        let changes = &patch.plan.changes;
        let new = changes.iter().filter_map(Change::new_pin);
        let releases = Vec::from_iter(new.filter_map(|pin| self.manager.kernel_in(&pin)).collect::<BTreeSet<_>>());
        let removed = changes.iter().filter(|change| change.to.is_none()).filter_map(Change::old_pin);
        let removed: BTreeSet<String> = removed.filter_map(|pin| self.manager.kernel_in(&pin)).collect();
        kernels.check_room(releases.len(), &Vec::from_iter(removed), advice)?;
        let mut kernels = kernels.with(&releases);
        // A new build of a suspect release is not suspect.
        if kernels.newer().is_some_and(|newer| !releases.contains(newer)) {
            kernels = self.withhold_suspect_kernel(kernels, &wish.suspects, wish.rollback.is_some())?;
        }
        patch.reboot = reboot_cause(self.manager(), &kernels, &patch.plan.changes)?;
        patch.warnings.extend(Warning::of_missing_fallback(&self.folders, &kernels));
        patch.expected_kernel =
            kernels.wanted(self.folders.installation_notes(&patch.plan.occasion.rollout)?.earlier_kernel);
        Ok(())
    }

    fn foresee_restarts(&self, patch: &mut PatchPlan, wish: &PatchWish, installed: &Installed) -> Result<()> {
        let plan = &mut patch.plan;
        let replaced: Vec<String> = plan.changes.iter().filter_map(Change::old_pin).map(|pin| pin.name).collect();
        let files = self.manager.files_of(&replaced)?;
        let shipped =
            self.units_that_scripts_stop(&files)?.into_iter().chain(plan.unguarded_units.clone().unwrap_or_default());
        plan.shipped_units = Vec::from_iter(BTreeSet::from_iter(shipped));
        let processes = Processes::scan()?.without(&wish.finishing_processes);
        let users =
            processes.users_of(&files, self.manager())?.without_hooks(own_unit().as_deref(), std::process::id());
        plan.using_units = users.by_unit.keys().cloned().collect();
        let stale = processes.stale(Some(self.manager()))?;
        let users = users.with(&stale);
        let rules = RestartRules { no_restart: wish.no_restart.clone(), ..RestartRules::default() };
        let mut owed = Owed::load(&self.folders.records)?;
        owed.revive(&patch.revived_units, &wish.occasion.rollout);
        let needs = Needs::find(owed, Some(&wish.occasion.rollout), &users.by_unit, &plan.shipped_units, &rules)?;
        let reach: BTreeSet<&str> = needs.restarted.iter().flat_map(|unit| needs.units.reach_of(unit)).collect();
        let stale_units: BTreeSet<&String> = stale.by_unit.keys().chain(needs.owed.units.keys()).collect();
        patch.reboot = patch.reboot.take().or_else(|| needs.reboot_cause());
        patch.restarted_units = reach.into_iter().map(str::to_owned).collect();
        patch.stale_units = stale_units.into_iter().cloned().collect();
        patch.listed_units = needs.listed.into_iter().filter(|unit| !patch.restarted_units.contains(unit)).collect();
        patch.is_init_stale = stale.has_init();
        patch.processes = users.pids;
        let newer_release = self.manager.newer_release(installed)?;
        let warnings = newer_release.map(Warning::from).into_iter().chain(warnings_for(patch, &needs.units)?);
        patch.warnings.retain(|warning| matches!(warning.matter, Matter::KeptKernel | Matter::NoFallback));
        patch.warnings.extend(warnings);
        Ok(())
    }
}

fn matched_patterns(wish: &PatchWish, installed: &Installed) -> Result<Vec<String>> {
    let mut matched = Vec::new();
    for text in &wish.packages {
        let pattern = PackagePatterns::new([text])?;
        if installed.0.iter().any(|(name, package)| pattern.matches(name, package.source_name())) {
            matched.push(text.clone());
        }
    }
    Ok(matched)
}

fn advice_on_full_boot(wish: &PatchWish, kept_kernels: &[String]) -> String {
    if !wish.removes_old_kernels {
        "remove an old kernel, which `rollcall patch --remove-old-kernels` does".to_owned()
    } else if kept_kernels.is_empty() {
        "the patch may remove no further kernel, so remove one by hand, or make room otherwise".to_owned()
    } else {
        format!("make room by hand; an old kernel stays, because {}", kept_kernels.join(", and "))
    }
}

/// What remains of an interrupted installation that has left dependencies unmet. No solver works in that state, but the
/// checked plan still leads out of it.
fn rest_of(begun: &[&Change], selector: &Selector<'_>) -> Selection {
    let installed = selector.installed;
    let rest = begun.iter().filter(|change| !installed.is_done(change));
    let changes: Vec<Change> =
        rest.map(|&change| Change { from: installed.version_of(&change.name).cloned(), ..change.clone() }).collect();
    let others = selector.updates.iter().filter(|(name, _)| !changes.iter().any(|change| change.name == **name));
    let left_out = others.filter_map(|(name, versions)| {
        let newer = versions.iter().find(|newer| newer.standing == Standing::Offered)?;
        let waits = || Omission::Blocked("an interrupted installation must finish first".to_owned());
        let (from, reason) = (installed.version_of(name)?.clone(), selector.ban_on(name).unwrap_or_else(waits));
        Some(LeftOut { name: name.clone(), from, to: newer.version.clone(), urgency: newer.urgency, reason })
    });
    Selection { left_out: left_out.collect(), changes, ..Selection::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<PatchPlan>(PATCH_FILE);
    }
}
