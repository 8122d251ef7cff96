//! One run of the package manager, with its scripts behind the stand-in for `systemctl`.

use std::path::Path;
use std::process::Command;

use crate::error::{Error, Result};
use crate::manager::Scripts;
use crate::package_log::run_logged;
use crate::patch::Owed;
use crate::plan::{Change, Pin, Plan, listed};
use crate::systemd;
use crate::transaction::Transactions;
use crate::unit_guard::{GuardedUnits, IgnoredCalls, Notes, Offline};
use crate::units::Units;

impl Transactions {
    /// Stops these units until the installation is complete.
    pub(crate) fn hold_down(&self, running: &[String]) -> Result<()> {
        systemd::hold_down(running)?;
        Notes::in_records(&self.folders.records).add_kills(running)
    }

    /// Installs the plan's changes, and the `repeated` packages again.
    pub(crate) fn run_manager(&self, plan: &Plan, repeated: &[Pin], units: &GuardedUnits) -> Result<()> {
        let Plan { changes, pins, unguarded_units, .. } = plan;
        let notes = Notes::in_records(&self.folders.records);
        notes.take_forbidden()?;
        let unguarded = systemd::running_among(unguarded_units.as_deref().unwrap_or_default())?;
        notes.add_stops(unguarded.iter().map(String::as_str), &Units::load_alone(&unguarded)?)?;
        let stand_in = units.install(&self.folders.records)?;
        let offline = units.ignore_direct_calls(plan).then(Offline::begin);
        let scripts = Scripts {
            first_in_path: stand_in.path(),
            offline: offline.as_ref(),
            suspends_needrestart: units.defers_restarts,
            log: &self.folders.log(),
        };
        let install = || {
            self.manager.install(changes, pins, &self.shelf, &scripts)?;
            if repeated.is_empty() { Ok(()) } else { self.manager.reinstall(repeated, &self.shelf, &scripts) }
        };
        let mut outcome = if plan.undone.is_empty() { install() } else { self.run_way_back(plan, &scripts, install) };
        if let Some(offline) = &offline {
            outcome = outcome.and(self.follow_ignored_calls(offline, plan, stand_in.path()));
        }
        // A script may have started a drained service, before its other packages were complete.
        let held_again = systemd::running_among(&units.restarted).and_then(|running| self.hold_down(&running));
        let forbidden = listed(notes.take_forbidden()?);
        if !forbidden.is_empty() {
            outcome = Err(Error::Failed(format!(
                "a package's script must stop {forbidden}, which this turn has not drained, so the installation ended \
                 there. A retry drains it too, and finishes the installation"
            )));
        }
        let kept_down = [&units.held_down[..], &units.restarted].concat();
        // After a failure, a stopped server's data may be half moved. It stays down until an installation succeeds.
        if let Err(failure) = outcome.and(held_again) {
            let down = listed(notes.left_down(&kept_down).unwrap_or_else(|error| vec![format!("unknown ({error})")]));
            return Err(if down.is_empty() {
                failure
            } else {
                Error::Failed(format!("{down} stays stopped until a retry: {failure}"))
            });
        }
        let started = notes.start_what_is_left_down(&kept_down)?;
        if let Some(records) = &units.owed_in {
            Owed::note_started(records, &started)?;
            Owed::close_notes(records)?;
        }
        let installed = self.manager.installed()?;
        let undone: Vec<&Change> = changes.iter().filter(|change| !installed.is_done(change)).collect();
        if undone.is_empty() {
            return Ok(());
        }
        Err(Error::Failed(format!("{} succeeded, but did not install {}", self.manager.name(), listed(undone))))
    }

    /// Repeats the ignored restarts and reloads through the stand-in, and notes what an ignored stop may have meant.
    fn follow_ignored_calls(&self, offline: &Offline, plan: &Plan, stand_in: &Path) -> Result<()> {
        let log = self.folders.log();
        offline.end(&log)?;
        let ignored = IgnoredCalls::in_log(&log)?;
        if ignored.has("stop") {
            Notes::in_records(&self.folders.records).add_unstopped(systemd::running_among(&plan.shipped_units)?)?;
        }
        for call in plan.repeatable_calls.iter().filter(|call| ignored.has(&call.verb)) {
            let mut command = Command::new(stand_in.join("systemctl"));
            command.args(call.arguments());
            // The script has not seen the result either. The check of the units follows.
            run_logged(command, &log)?;
        }
        Ok(())
    }
}
