//! Installs a prepared patch, while every running unit keeps running.

use std::collections::BTreeSet;

use super::outcome::PatchPlan;
use super::owed::Owed;
use super::units::Units;
use crate::error::Result;
use crate::history::History;
use crate::manager::Lock;
use crate::plan::{Change, Plan};
use crate::systemd;
use crate::transaction::Transactions;
use crate::unit_guard::GuardedUnits;

impl Transactions {
    /// Installs a prepared patch, or finishes it after a failure or an interruption. The restarts that the scripts ask for
    /// are left to [`Self::restart_after_patch`]. The installation may replace this program.
    ///
    /// # Errors
    /// The cause. Nothing was changed if the plan is outdated.
    pub fn install_patch(&self, patch: &PatchPlan, units: &GuardedUnits, lock: &Lock) -> Result<()> {
        let records = &self.folders.records;
        let history = History::load(records);
        let installed = self.manager.installed()?;
        let has_begun = history.entries.last().is_some_and(|entry| entry.occasion == patch.plan.occasion);
        // Somebody may have upgraded or removed a package since an interruption.
        let is_overtaken = |change: &Change| match (installed.version_of(&change.name), &change.to) {
            (Some(now), Some(to)) => Some(now) != change.from.as_ref() && now != to && self.manager.is_lower(to, now),
            (None, _) | (_, None) => change.from.is_some(),
        };
        let changes = patch.plan.changes.iter().filter(|change| !has_begun || !is_overtaken(change)).cloned().collect();
        let plan = Plan { changes, ..patch.plan.clone() };
        if history.unfinished().is_some() || !plan.changes.iter().all(|change| installed.is_done(change)) {
            self.owe_restarts_to(&[&plan.shipped_units[..], &patch.restarted_units].concat())?;
            let units = GuardedUnits { deferred_in: Some(Owed::notes_file(records)), ..units.clone() };
            let outcome = self.install(&plan, &units, lock);
            self.forget_doubts()?;
            outcome?;
        }
        self.start_owed_units()?;
        let mut owed = Owed::load(records);
        owed.fix_invocations(&Units::load(owed.units.keys(), &[])?);
        owed.store(records)?;
        self.shelf.keep_only(&BTreeSet::new());
        Ok(())
    }

    /// A script that calls `systemctl` by its full path leaves no note, so each changed service is owed a restart. So is
    /// each user of a changed library, which shows if it fails after a reboot.
    fn owe_restarts_to(&self, units: &[String]) -> Result<()> {
        let records = &self.folders.records;
        let running = systemd::running_among(units);
        let units = Units::load(&running, &[])?;
        let mut owed = Owed::load(records);
        owed.add(running.iter().map(String::as_str).filter(|unit| units.get(unit, "SubState") == "running"));
        owed.store(records)
    }

    /// Without a downgrade, dpkg knows which scripts have failed. The others need not run again.
    fn forget_doubts(&self) -> Result<()> {
        let mut history = History::load(&self.folders.records);
        if self.manager.hides_failed_scripts() || history.doubtful.is_empty() {
            return Ok(());
        }
        history.doubtful.clear();
        history.store(&self.folders.records)
    }
}
