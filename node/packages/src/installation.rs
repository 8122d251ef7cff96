//! Installs a prepared plan, and takes it back after a failure.

use std::fs::File;

use rollcall_ident::StableSort as _;

use crate::error::{Error, Result};
use crate::evidence::{Baseline, or_log};
use crate::history::{History, Requester};
use crate::manager::{Installed, Lock};
use crate::plan::{Change, Pin, Plan};
use crate::planning::Planner;
use crate::systemd;
use crate::transaction::Transactions;
use crate::unit_guard::{GuardedUnits, Notes};
use crate::way_back::{KeptInstallation, KeptInstallations};

impl Transactions {
    /// Installs a prepared plan, or finishes it after an interruption. After a failure, call [`Self::go_back`].
    ///
    /// # Errors
    /// The cause. Nothing was changed if the plan is outdated.
    pub fn install(&self, plan: &Plan, units: &GuardedUnits, _lock: &Lock) -> Result<()> {
        self.run_plan(plan, units, Some(|_: &mut KeptInstallation| {}))?;
        self.tidy_after(plan)
    }

    /// `describe` adds to the record of the installation. Without it, there is no record, and so no way back.
    pub(crate) fn run_plan(
        &self,
        plan: &Plan,
        units: &GuardedUnits,
        describe: Option<impl FnOnce(&mut KeptInstallation)>,
    ) -> Result<()> {
        let installed = self.manager.installed()?;
        let mut history = History::load(&self.folders.records)?;
        let has_begun = history.entries.last().is_some_and(|entry| entry.occasion == plan.occasion);
        if !has_begun && installed.fingerprint() != plan.fingerprint {
            return Err(Error::Failed("the installed packages have changed since the plan was made".to_owned()));
        }
        if !has_begun {
            // The caller may keep the log under a second name.
            let _ = File::options().write(true).truncate(true).open(self.folders.log());
        }
        // CRASH: a half-installed plan can be taken back too.
        let kept = describe.map(|describe| self.keep_record(plan, &history, &installed, describe)).transpose()?;
        history.begin(&plan.occasion, &plan.changes);
        match kept.filter(|kept| plan.undone.is_empty() && !kept.changes.is_empty()) {
            Some(kept) => self.recording_files(&kept, &installed, || self.change(history, plan, units))?,
            None => self.change(history, plan, units)?,
        }
        Notes::in_records(&self.folders.records).forget_needed()
    }

    fn keep_record(
        &self,
        plan: &Plan,
        history: &History,
        installed: &Installed,
        describe: impl FnOnce(&mut KeptInstallation),
    ) -> Result<KeptInstallation> {
        let mut all = KeptInstallations::load_or_empty(&self.folders.records);
        let kept = all.note(plan, history, installed)?;
        describe(kept);
        let kept = kept.clone();
        all.store().map(|()| kept)
    }

    /// Forgets what a group's plan has taken back, and removes the packages that no way back needs.
    fn tidy_after(&self, plan: &Plan) -> Result<()> {
        let mut kept = KeptInstallations::load(&self.folders.records)?;
        if let Some(undone) = plan.undone.iter().find(|undone| undone.records == self.folders.records) {
            kept.note_taken_back(&undone.occasion, &self.manager.installed()?);
            kept.store()?;
        }
        let planned = self.folders.prepared_plan()?.unwrap_or_default().changes;
        let needed = kept.pins().chain(planned.iter().filter_map(Change::new_pin));
        // The hooks of version 0.3 keep their way back on the same shelf, without a record.
        if !plan.changes.is_empty() {
            self.shelf.keep_only(&needed.flat_map(|pin| self.manager.file_names(&pin)).collect());
        }
        Ok(())
    }

    /// Records a plan without changes, so that its rollback changes nothing either.
    ///
    /// # Errors
    /// The history can't be written.
    pub fn note_unchanged(&self, plan: &Plan) -> Result<()> {
        let mut history = History::load(&self.folders.records)?;
        self.keep_record(plan, &history, &self.manager.installed()?, |_| {})?;
        history.begin(&plan.occasion, &[]);
        let unchanged = Plan { occasion: plan.occasion.clone(), undone: plan.undone.clone(), ..Plan::default() };
        self.change(history, &unchanged, &GuardedUnits::default())
    }

    /// Takes back all that was installed for `occasion`, without a repository. Call [`Self::start_owed_units`] afterwards.
    ///
    /// # Errors
    /// The cause.
    pub fn go_back(&self, occasion: &Requester, units: &GuardedUnits, _lock: &Lock) -> Result<()> {
        let all = KeptInstallations::load(&self.folders.records)?;
        let Some(kept) = all.all.last().filter(|kept| kept.occasion() == *occasion) else { return Ok(()) };
        // ORDER: the record may exist only in the journal so far.
        all.store()?;
        self.manager.settle_journal()?;
        let prepared = self.folders.prepared_plan()?.unwrap_or_default();
        let on_shelf = |changes: &[Change]| {
            Ok(changes.iter().filter_map(Change::old_pin).filter(|it| self.has_copy(it)).collect())
        };
        let changes = self.with_planner(|planner| {
            Planner { obtainable: &on_shelf, ..*planner }.way_back(kept, &prepared.pins, &[])
        })?;
        let mut history = History::load(&self.folders.records)?;
        // The journal then names the old versions as its targets, so that a second call finishes the first.
        history.begin(occasion, &changes);
        let plan = Plan {
            occasion: occasion.clone(),
            pins: kept.changes.iter().filter_map(Change::old_pin).collect(),
            changes,
            undone: vec![all.name_of(kept)],
            // The way back runs the same scripts.
            unguarded_units: prepared.unguarded_units,
            ..Plan::default()
        };
        self.change(history, &plan, units)?;
        self.tidy_after(&plan)
    }

    /// Runs the installation that `history` has begun.
    fn change(&self, mut history: History, plan: &Plan, units: &GuardedUnits) -> Result<()> {
        let (records, changes) = (&self.folders.records, &plan.changes);
        // An interrupted run may have left only marks or triggers.
        if !changes.is_empty() || History::load(records)?.unfinished().is_some() {
            let running = systemd::running_among(&units.restarted)?;
            history.stopped_units.extend(running.iter().cloned());
            history.stopped_units.stable_sort();
            history.stopped_units.dedup();
            // CRASH: from here on, the next call resumes or takes back, and starts the units.
            history.store(records)?;
            let before = self.manager.installed()?;
            let is_repeated = |pin: &Pin| history.doubtful.contains(pin) && before.has(pin);
            let repeated: Vec<Pin> = changes.iter().filter_map(Change::new_pin).filter(is_repeated).collect();
            let entry = history.entries.last().expect("the caller has begun one");
            let baseline = Baseline::note(&self.folders, entry, &before);
            let outcome = self.hold_down(&running).and_then(|()| self.run_manager(plan, &repeated, units));
            rustix::fs::sync();
            let record = |now: Installed| baseline.record(&self.folders, entry, &now, outcome.is_err());
            or_log(self.manager.installed().and_then(record), &self.folders);
            if outcome.is_err() {
                let unfinished = changes.iter().filter_map(Change::old_pin).filter(|pin| !before.has(pin));
                history.doubtful.extend(changes.iter().filter_map(Change::new_pin).chain(unfinished));
                let now = or_log(self.manager.installed(), &self.folders);
                let is_triggered = |name: &String| {
                    before.0.get(name).is_some_and(|it| it.is_complete) && !changes.iter().any(|it| it.name == *name)
                };
                let incomplete = now.0.into_iter().filter(|(_, package)| !package.is_complete).map(|(name, _)| name);
                history.triggered.extend(incomplete.filter(is_triggered));
                return history.store(records).and(outcome);
            }
        }
        history.complete();
        history.store(records)?;
        self.start_stopped_units(&mut history)
    }

    /// Starts the other services' units that an installation has left stopped.
    ///
    /// # Errors
    /// The history can't be written.
    pub fn start_owed_units(&self) -> Result<()> {
        self.start_stopped_units(&mut History::load(&self.folders.records)?)
    }

    fn start_stopped_units(&self, history: &mut History) -> Result<()> {
        if history.stopped_units.is_empty() {
            return Ok(());
        }
        systemd::release(&std::mem::take(&mut history.stopped_units))?;
        history.store(&self.folders.records)
    }
}
