//! Installs a prepared patch. Every running unit keeps running, unless a script stops it.

use super::blame::{blamed_in, with_sources};
use super::outcome::PatchPlan;
use super::owed::Owed;
use crate::error::Result;
use crate::evidence::or_log;
use crate::history::History;
use crate::manager::Lock;
use crate::plan::{Change, Plan};
use crate::systemd;
use crate::transaction::Transactions;
use crate::unit_guard::{GuardedUnits, Notes, StopsAtRisk};
use crate::units::Units;
use crate::way_back::{KeptInstallation, KeptInstallations};

impl Transactions {
    /// Installs a prepared patch, or finishes it after a failure or an interruption. The restarts that the scripts ask for
    /// are left to [`Self::restart_after_patch`]. The installation may replace this program.
    ///
    /// # Errors
    /// The cause. Nothing was changed if the plan is outdated.
    pub fn install_patch(&self, patch: &PatchPlan, units: &GuardedUnits, _lock: &Lock) -> Result<()> {
        let records = &self.folders.records;
        let history = History::load(records)?;
        let noted_patch = patch.repairs.as_ref().unwrap_or(&patch.plan.occasion.rollout);
        let has_begun = history.entries.last().is_some_and(|entry| entry.occasion == patch.plan.occasion);
        // The agent has just journalled the units, unless it compares nothing or the installation was interrupted.
        if has_begun || !self.folders.has_running_units_of(noted_patch) {
            self.folders.note_running_units(noted_patch)?;
        }
        self.folders.require_units(noted_patch, &patch.revived_units)?;
        self.folders.note_config_files(&patch.plan.occasion.rollout)?;
        self.folders.note_installation(patch)?;
        let installed = self.manager.installed()?;
        // Somebody may have upgraded or removed a package since an interruption.
        let is_overtaken = |change: &Change| match (installed.version_of(&change.name), &change.to) {
            (Some(now), Some(to)) => Some(now) != change.from.as_ref() && now != to && self.manager.is_lower(to, now),
            (None, _) => change.from.is_some(),
            (now, None) => now != change.from.as_ref(),
        };
        let changes = patch.plan.changes.iter().filter(|change| !has_begun || !is_overtaken(change)).cloned().collect();
        let plan = Plan { changes, usage: patch.usage.clone(), ..patch.plan.clone() };
        let mut owed = Owed::load(records)?;
        owed.revive(&patch.revived_units, &plan.occasion.rollout);
        owed.store(records)?;
        if history.unfinished().is_some() || !plan.changes.iter().all(|change| installed.is_done(change)) {
            self.owe_restarts_to(&[&plan.shipped_units[..], &patch.restarted_units].concat())?;
            let describe = |kept: &mut KeptInstallation| {
                kept.repairs.clone_from(&patch.repairs);
                kept.unrestarted_units.clone_from(&patch.listed_units);
            };
            let describe = patch.withdrawn.is_none().then_some(describe);
            let outcome = self.guard_for_patch(units).and_then(|units| self.run_plan(&plan, &units, describe));
            if outcome.is_err() {
                or_log(self.note_blame(&plan), &self.folders);
            }
            // After a refused downgrade, dpkg calls a package installed whose script has failed.
            if patch.withdrawn.is_none() || outcome.is_ok() {
                self.forget_doubts()?;
            }
            outcome.and(self.folders.note_installation(patch))?;
        }
        self.start_owed_units()?;
        Owed::close_notes(records)?;
        self.tidy_shelf(&[])?;
        self.folders.expect_no_ignored_stop(StopsAtRisk::OfAnyUnit)
    }

    /// Records whose script has failed, or else who has activated a trigger that has failed. A script that has failed because it was denied a stop is not at fault.
    fn note_blame(&self, plan: &Plan) -> Result<()> {
        let mut kept = KeptInstallations::load(&self.folders.records)?;
        let Some(patch) = kept.all.iter_mut().find(|patch| patch.rollout == plan.occasion.rollout) else {
            return Ok(());
        };
        if Notes::in_records(&self.folders.records).needed()?.is_empty() {
            let log = std::fs::read(self.folders.log()).unwrap_or_default();
            let installed = self.manager.installed()?;
            patch.blamed = blamed_in(&String::from_utf8_lossy(&log), &patch.changes, &installed);
            if patch.blamed.is_empty() {
                let names: Vec<String> = patch.changes.iter().map(|change| change.name.clone()).collect();
                for host in History::load(&self.folders.records)?.triggered {
                    let activators = self.manager.activators_of(&host, &names)?;
                    patch.blamed.extend(with_sources(activators.iter(), &patch.changes, &installed));
                }
            }
        }
        kept.store()
    }

    /// Of the units that no script may start, only those remain that were down before the patch.
    fn guard_for_patch(&self, units: &GuardedUnits) -> Result<GuardedUnits> {
        let records = &self.folders.records;
        let stopped: Vec<String> = Notes::in_records(records).stops()?.into_keys().collect();
        let held = Units::load_alone(&units.held_down)?;
        let was_down = |name: &&String| !held.is_up(held.id_of(name)) && !held.is_among(held.id_of(name), &stopped);
        let held_down = units.held_down.iter().filter(was_down).cloned().collect();
        Ok(GuardedUnits { held_down, owed_in: Some(records.clone()), defers_restarts: true, ..units.clone() })
    }

    /// A script that calls `systemctl` by its full path leaves no note, so each changed service is owed a restart. So is
    /// each user of a changed library, which shows if it fails after a reboot.
    fn owe_restarts_to(&self, units: &[String]) -> Result<()> {
        let records = &self.folders.records;
        let running = systemd::running_among(units)?;
        let units = Units::load_alone(&running)?;
        let mut owed = Owed::load(records)?;
        owed.add(running.iter().map(String::as_str).filter(|unit| units.get(unit, "SubState") == "running"));
        owed.store(records)
    }

    /// Without a downgrade, dpkg knows which scripts have failed. The others need not run again.
    fn forget_doubts(&self) -> Result<()> {
        let mut history = History::load(&self.folders.records)?;
        if self.manager.hides_failed_scripts() || history.doubtful.is_empty() {
            return Ok(());
        }
        history.doubtful.clear();
        history.store(&self.folders.records)
    }
}
