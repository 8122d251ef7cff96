//! The journal of the services that ran before a patch or an upgrade, and the check that they still do.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use super::owed::Owed;
use super::soak::{Duty, Moment, UnitVerdict, crash_count, is_crashing, judge_in_turn, judge_later, worst_of};
use crate::error::Result;
use crate::processes::own_unit;
use crate::store::{load_json, store_json, text_of};
use crate::systemd;
use crate::transaction::Folders;
use crate::units::Units;

const FILE: &str = "running.json";

/// When a patch checks the units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckTime {
    /// At the end of the machine's turn. No unit may have failed, and each that runs must do so steadily.
    InTurn,
    /// Afterwards. No unit may have failed, or keep crashing.
    Later,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Journal {
    rollout: String,
    /// Each unit, with its count of crashes before the patch, and then when the turn's check passed.
    units: BTreeMap<String, u32>,
    /// Those of them that had done their work, or that start on demand. They count only if they fail.
    #[serde(default)]
    need_not_run: BTreeSet<String>,
    /// The boot in which the first of them were noted.
    boot: String,
    /// The boot in which the soak has begun, and when by its monotonic clock.
    soak: Option<(String, Duration)>,
}

fn monotonic_now() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

pub(crate) fn boot_id() -> Result<String> {
    Ok(text_of("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

/// The services that run steadily now, without jobs, sessions and those that start on demand.
pub(crate) struct RunningServices {
    /// Each with its count of crashes.
    pub units: BTreeMap<String, u32>,
    /// Those of them that a boot does not start.
    pub not_enabled: Vec<String>,
    /// The other services that run without crashes. They start on demand.
    pub on_demand: Vec<String>,
    pub details: Units,
}

impl RunningServices {
    pub fn find() -> Result<Self> {
        let mut names = systemd::serving_services()?;
        let units = Units::load_alone(&names)?;
        let now = monotonic_now();
        let booted = units.started_by_boot(&names)?;
        names.retain(|unit| {
            !(is_crashing(&units, unit, now, systemd::expiries_of) || units.is_job(unit) || units.is_session(unit))
        });
        let (on_demand, names): (Vec<String>, Vec<String>) =
            names.into_iter().partition(|unit| !booted.contains(unit) && units.has_trigger(unit));
        let is_missed_after_boot = |unit: &&String| !booted.contains(*unit) && !rollcall_ident::is_dispensable(unit);
        let not_enabled = names.iter().filter(is_missed_after_boot).cloned().collect();
        let counted = names.into_iter().map(|unit| (crash_count(&units, &unit), unit));
        Ok(Self { units: counted.map(|(count, unit)| (unit, count)).collect(), not_enabled, on_demand, details: units })
    }
}

/// The services that have done their work and stay active, as a firewall does, each with its count of crashes.
fn finished_services() -> Result<Vec<(String, u32)>> {
    let names = systemd::finished_services()?;
    let units = Units::load_alone(&names)?;
    let lasting = names.into_iter().filter(|unit| !units.is_job(unit) && !units.is_session(unit));
    Ok(lasting.map(|unit| (unit.clone(), crash_count(&units, &unit))).collect())
}

/// Those of the units that have ended, although no person has stopped or removed them.
///
/// # Errors
/// systemd can't be asked.
pub fn dead_among(names: &[String]) -> Result<Vec<String>> {
    let units = Units::load_alone(names)?;
    Ok(names.iter().filter(|unit| is_dead(&units, unit)).cloned().collect())
}

/// Starts those of the units that are dead. Their states tell the result.
///
/// # Errors
/// systemd can't be asked.
pub fn revive_units(names: &[String]) -> Result<()> {
    dead_among(names).map(|dead| systemd::start_and_wait(&dead))
}

/// A unit that a boot has not started has no run that could have ended.
fn is_dead(units: &Units, unit: &str) -> bool {
    units.get(unit, "LoadState") == "loaded"
        && match units.get(unit, "SubState") {
            "auto-restart" => true,
            "failed" => !systemd::was_stopped(unit),
            "dead" => !units.has_trigger(unit) && systemd::has_quit_by_itself(unit, None),
            _ => false,
        }
}

impl Folders {
    fn running_journal(&self) -> Result<Option<Journal>> {
        load_json(&self.records.join(FILE), "the list of the services that ran before the installation")
    }

    /// Journals the running services before a turn of `rollout` changes anything. Those of its earlier turns stay.
    ///
    /// # Errors
    /// systemd can't be asked, or the journal is damaged or can't be written.
    pub fn note_running_units(&self, rollout: &str) -> Result<()> {
        let mut journal = self.journal_of(rollout)?;
        let RunningServices { units: steady, on_demand, details, .. } = RunningServices::find()?;
        let on_demand = on_demand.into_iter().map(|unit| (unit.clone(), crash_count(&details, &unit)));
        for (unit, count) in on_demand.chain(finished_services()?) {
            // An init script whose server an earlier turn has lost looks finished.
            if journal.units.insert(unit.clone(), count).is_none() {
                journal.need_not_run.insert(unit);
            }
        }
        journal.need_not_run.retain(|unit| !steady.contains_key(unit));
        journal.units.extend(steady);
        store_json(&self.records.join(FILE), &Journal { soak: None, ..journal })
    }

    /// Adds units that are down to the journal of `rollout`, so that its check requires them.
    ///
    /// # Errors
    /// The journal is damaged, or can't be written.
    pub fn require_units(&self, rollout: &str, units: &[String]) -> Result<()> {
        if units.is_empty() {
            return Ok(());
        }
        let mut journal = self.journal_of(rollout)?;
        journal.units.extend(units.iter().map(|unit| (unit.clone(), 0)));
        store_json(&self.records.join(FILE), &journal)
    }

    /// Whether `rollout` has journalled them. A damaged journal counts, so that the check names the damage.
    #[must_use]
    pub fn has_running_units_of(&self, rollout: &str) -> bool {
        self.running_journal().map_or(true, |journal| journal.is_some_and(|journal| journal.rollout == rollout))
    }

    /// The boot in which the last patch has begun, if the machine has rebooted since.
    pub(super) fn boot_ended_by_patch(&self) -> Result<Option<String>> {
        let present = boot_id()?;
        Ok(self.running_journal()?.map(|journal| journal.boot).filter(|boot| *boot != present))
    }

    /// The units that ran before `rollout`, and that have crashed since or have not come back from their restart.
    pub(super) fn units_broken_by(&self, rollout: &str) -> Result<Vec<String>> {
        let mut names: Vec<String> = self.journal_of(rollout)?.units.into_keys().collect();
        let units = Units::load_alone(&names)?;
        let owed = Owed::load(&self.records)?;
        names.retain(|unit| match units.get(unit, "SubState") {
            "failed" | "auto-restart" => true,
            "dead" => owed.units.get(unit).is_some_and(|debt| debt.tried_by.is_some() && !debt.has_come_back),
            _ => false,
        });
        Ok(names)
    }

    fn journal_of(&self, rollout: &str) -> Result<Journal> {
        match self.running_journal()?.filter(|journal| journal.rollout == rollout) {
            Some(journal) => Ok(journal),
            None => Ok(Journal { rollout: rollout.to_owned(), boot: boot_id()?, ..Journal::default() }),
        }
    }

    /// Call it once the restarts or the reboot of `rollout` are over. From then on, a crash counts.
    ///
    /// # Errors
    /// The journal is damaged, or can't be written.
    pub fn begin_unit_soak(&self, rollout: &str) -> Result<()> {
        if self.running_journal()?.is_none_or(|journal| journal.rollout != rollout) {
            // An agent of version 0.4 has begun this patch.
            self.note_running_units(rollout)?;
        }
        let soak = Some((boot_id()?, monotonic_now()));
        store_json(&self.records.join(FILE), &Journal { soak, ..self.journal_of(rollout)? })
    }

    /// Checks the journalled units, except `of_groups`, which have health checks. The boot must be over. While it
    /// `may_wait`, a unit that has crashed or is still starting gets more time.
    ///
    /// # Errors
    /// The journal is damaged or gone, or systemd can't be asked.
    pub fn check_running_units(&self, time: CheckTime, of_groups: &[String], may_wait: bool) -> Result<UnitVerdict> {
        let lost =
            || crate::Error::Failed("the list of the services that ran before the installation is gone".to_owned());
        let mut journal = self.running_journal()?.ok_or_else(lost)?;
        let (boot, now) = (boot_id()?, monotonic_now());
        let soak_began = journal.soak.clone().filter(|(of, _)| *of == boot).map(|(_, began)| began);
        if soak_began.is_none() {
            journal.soak = Some((boot.clone(), now));
            journal.units.values_mut().for_each(|count| *count = 0);
            store_json(&self.records.join(FILE), &journal)?;
        }
        let moment = Moment {
            now,
            soak_began: soak_began.unwrap_or(now),
            may_wait,
            has_ended_cleanly: systemd::has_ended_cleanly,
            expiries_of: systemd::expiries_of,
        };
        // A unit that has done its work has not failed. Most units are such, and systemd needs milliseconds to describe each.
        let finished = systemd::finished_services()?;
        let is_finished = |unit: &&String| journal.need_not_run.contains(*unit) && finished.contains(unit);
        let mut names: Vec<String> = journal.units.keys().filter(|unit| !is_finished(unit)).cloned().collect();
        let units = Units::load_alone(&names)?;
        let unchecked: Vec<String> = of_groups.iter().cloned().chain(own_unit()).collect();
        // A unit that the update has removed or renamed has other properties, or none.
        names.retain(|unit| units.get(unit, "LoadState") != "not-found" && !units.is_among(unit, &unchecked));
        names.retain(|unit| !matches!(units.get(unit, "LoadState"), "masked" | ""));
        let is_after_reboot = time == CheckTime::InTurn && journal.boot != boot;
        let steady = Vec::from_iter(names.iter().filter(|unit| !journal.need_not_run.contains(*unit)).cloned());
        let booted = if is_after_reboot { units.started_by_boot(&steady)? } else { BTreeSet::new() };
        let duty_of = |unit: &String| match (journal.need_not_run.contains(unit), booted.contains(unit)) {
            (true, _) => Duty::NotFail,
            (false, false) => Duty::Last,
            (false, true) => Duty::StartAndLast,
        };
        if time == CheckTime::Later {
            return Ok(worst_of(&names, |unit| judge_later(&units, unit, journal.units[unit], duty_of(unit), &moment)));
        }
        let verdict = worst_of(&names, |unit| judge_in_turn(&units, unit, journal.units[unit], duty_of(unit), &moment));
        if verdict == UnitVerdict::Well && names.iter().any(|unit| crash_count(&units, unit) != journal.units[unit]) {
            journal.units.extend(names.iter().map(|unit| (unit.clone(), crash_count(&units, unit))));
            store_json(&self.records.join(FILE), &journal)?;
        }
        Ok(verdict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<Journal>(FILE);
    }
}
