//! The journal of the services that ran before a patch or an upgrade, and the check that they still do.
//!
//! systemd resets `NRestarts` when somebody orders a start, so a count above zero means that the last start followed a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use super::owed::Owed;
use crate::error::Result;
use crate::processes::own_unit;
use crate::store::{load_json, store_json, text_of};
use crate::systemd;
use crate::transaction::Folders;
use crate::units::Units;

const FILE: &str = "running.json";

/// How long a unit or a container must have run before it passes.
pub(crate) const SOAK: Duration = Duration::from_secs(5);

/// BOUND: how long after the soak's begin a unit may still be starting or stopping. systemd's own default is 90 s.
const SETTLE_LIMIT: Duration = Duration::from_secs(120);

/// When to look again at such a unit.
const SETTLE_DELAY: Duration = Duration::from_secs(1);

/// BOUND: how long a unit may wait for its restart after a crash on a finished machine.
const RESTART_PATIENCE: Duration = Duration::from_secs(10);

/// A unit or a container that has run for this long has got over its crashes.
pub(crate) const STABLE_AFTER: Duration = Duration::from_secs(300);

/// When a patch checks the units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckTime {
    /// At the end of the machine's turn. Each unit must run, and must not have crashed since the soak began.
    InTurn,
    /// Afterwards. No unit may have failed, or keep crashing.
    Later,
}

/// The result of one look at the units.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnitVerdict {
    /// All of them pass.
    Well,
    /// Look again after this time.
    NotYet(Duration),
    /// These do not, each with the words that follow its name.
    Broken(BTreeMap<String, String>),
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Journal {
    rollout: String,
    /// Each unit, with its count of crashes before the patch, and then when the turn's check passed.
    units: BTreeMap<String, u32>,
    /// The boot in which the first of them were noted.
    boot: String,
    /// The boot in which the soak has begun, and when by its monotonic clock.
    soak: Option<(String, Duration)>,
}

/// What a judgement of one unit depends on, beside its properties.
struct Moment {
    now: Duration,
    soak_began: Duration,
    has_rebooted: bool,
    /// Asks the journal about a unit's last run.
    has_ended_cleanly: fn(&str) -> bool,
    expiries_of: AskExpiries,
}

/// As [`systemd::expiries_of`].
type AskExpiries = fn(&str) -> Vec<bool>;

/// Which of a unit's recent runs have reached its `RuntimeMaxSec=`, the latest first. systemd counts those as failures.
struct Expiries(Vec<bool>);

impl Expiries {
    fn of(units: &Units, unit: &str, ask: AskExpiries) -> Self {
        Self(if matches!(units.get(unit, "RuntimeMaxUSec"), "" | "infinity") { Vec::new() } else { ask(unit) })
    }

    /// How many of the last runs have ended in another way.
    fn others_among(&self, run_count: u32) -> usize {
        run_count as usize - self.0.iter().take(run_count as usize).filter(|has_expired| **has_expired).count()
    }

    fn include_last_run(&self) -> bool {
        self.0.first() == Some(&true)
    }
}

fn monotonic_now() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

pub(super) fn boot_id() -> Result<String> {
    Ok(text_of("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

/// The services that run steadily now, without jobs, sessions and those that start on demand.
pub(crate) struct RunningServices {
    /// Each with its count of crashes.
    pub units: BTreeMap<String, u32>,
    /// Those of them that a boot does not start.
    pub not_enabled: Vec<String>,
    pub details: Units,
}

impl RunningServices {
    pub fn find() -> Result<Self> {
        let mut names = systemd::serving_services()?;
        let units = Units::load_alone(&names)?;
        let now = monotonic_now();
        let booted = units.started_by_boot(&names)?;
        names.retain(|unit| {
            let is_crashing = crash_count(&units, unit) > 0
                && uptime(&units, unit, now) < STABLE_AFTER
                && !Expiries::of(&units, unit, systemd::expiries_of).include_last_run();
            let is_on_demand = !booted.contains(unit) && units.has_trigger(unit);
            !(is_crashing || is_on_demand || units.is_job(unit) || units.is_session(unit))
        });
        let not_enabled = names.iter().filter(|unit| !booted.contains(*unit)).cloned().collect();
        let counted = names.into_iter().map(|unit| (crash_count(&units, &unit), unit));
        Ok(Self { units: counted.map(|(count, unit)| (unit, count)).collect(), not_enabled, details: units })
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
        journal.units.extend(RunningServices::find()?.units);
        store_json(&self.records.join(FILE), &Journal { soak: None, ..journal })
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

    /// Checks the journalled units, except `of_groups`, which have health checks. The boot must be over.
    ///
    /// # Errors
    /// The journal is damaged or gone, or systemd can't be asked.
    pub fn check_running_units(&self, time: CheckTime, of_groups: &[String]) -> Result<UnitVerdict> {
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
            has_rebooted: journal.boot != boot,
            has_ended_cleanly: systemd::has_ended_cleanly,
            expiries_of: systemd::expiries_of,
        };
        let mut names: Vec<String> = journal.units.keys().cloned().collect();
        let units = Units::load_alone(&names)?;
        let unchecked: Vec<String> = of_groups.iter().cloned().chain(own_unit()).collect();
        // A unit that the update has removed or renamed has other properties, or none.
        names.retain(|unit| units.get(unit, "LoadState") != "not-found" && !units.is_among(unit, &unchecked));
        names.retain(|unit| !matches!(units.get(unit, "LoadState"), "masked" | ""));
        if time == CheckTime::Later {
            return Ok(worst_of(&names, |unit| judge_later(&units, unit, journal.units[unit], &moment)));
        }
        let booted = if moment.has_rebooted { units.started_by_boot(&names)? } else { BTreeSet::new() };
        let verdict =
            worst_of(&names, |unit| judge_in_turn(&units, unit, journal.units[unit], booted.contains(unit), &moment));
        if verdict == UnitVerdict::Well && names.iter().any(|unit| crash_count(&units, unit) != journal.units[unit]) {
            journal.units.iter_mut().for_each(|(unit, count)| *count = crash_count(&units, unit));
            store_json(&self.records.join(FILE), &journal)?;
        }
        Ok(verdict)
    }
}

/// How long a unit needs yet, or what is wrong with it.
type Judgement = std::result::Result<Duration, String>;

fn worst_of(names: &[String], judge: impl Fn(&String) -> Judgement) -> UnitVerdict {
    let (mut broken, mut longest_wait) = (BTreeMap::new(), Duration::ZERO);
    for unit in names {
        match judge(unit) {
            Ok(wait) => longest_wait = longest_wait.max(wait),
            Err(problem) => drop(broken.insert(unit.clone(), problem)),
        }
    }
    match longest_wait {
        _ if !broken.is_empty() => UnitVerdict::Broken(broken),
        Duration::ZERO => UnitVerdict::Well,
        wait => UnitVerdict::NotYet(wait),
    }
}

fn judge_in_turn(
    units: &Units,
    unit: &str,
    earlier_crashes: u32,
    is_started_by_boot: bool,
    moment: &Moment,
) -> Judgement {
    let ended_at = end_of_last_run(units, unit);
    let expiries = Expiries::of(units, unit, moment.expiries_of);
    if has_only_expired(units, unit, &expiries) {
        // Its runs may be shorter than the soak.
        return Ok((moment.soak_began + SOAK).saturating_sub(moment.now));
    }
    expect_not_dead(units, unit)?;
    // A worker may exit now and then to be started afresh.
    let is_renewal = || crashes_since(units, unit, earlier_crashes) <= 1 && (moment.has_ended_cleanly)(unit);
    match units.get(unit, "ActiveState") {
        _ if crash_count(units, unit) > 0
            && ended_at > moment.soak_began
            && !expiries.include_last_run()
            && !is_renewal() =>
        {
            Err("has crashed during the soak".to_owned())
        }
        "active" | "reloading" => Ok(SOAK.saturating_sub(uptime(units, unit, moment.now))),
        "inactive" if is_started_by_boot && units.time_of(unit, "InactiveExit").is_zero() => {
            Err("has not started after the reboot".to_owned())
        }
        // It has exited cleanly, or somebody has stopped it.
        "inactive" => Ok(Duration::ZERO),
        _ if moment.now < moment.soak_began + SETTLE_LIMIT => Ok(SETTLE_DELAY),
        state => Err(format!("is still {state}")),
    }
}

fn judge_later(units: &Units, unit: &str, earlier_crashes: u32, moment: &Moment) -> Judgement {
    let expiries = Expiries::of(units, unit, moment.expiries_of);
    if has_only_expired(units, unit, &expiries) {
        return Ok(Duration::ZERO);
    }
    expect_not_dead(units, unit)?;
    match units.get(unit, "ActiveState") {
        "inactive" => Ok(Duration::ZERO),
        "active" if uptime(units, unit, moment.now) >= STABLE_AFTER => Ok(Duration::ZERO),
        _ if expiries.others_among(crashes_since(units, unit, earlier_crashes)) >= 2
            && !(moment.has_ended_cleanly)(unit) =>
        {
            Err("keeps crashing".to_owned())
        }
        _ if units.get(unit, "SubState") == "auto-restart" && !(moment.has_ended_cleanly)(unit) => {
            let is_overdue = moment.now >= end_of_last_run(units, unit) + RESTART_PATIENCE;
            if is_overdue { Err("has crashed, and has not started again".to_owned()) } else { Ok(SETTLE_DELAY) }
        }
        _ => Ok(Duration::ZERO),
    }
}

/// Whether the unit's last run has expired, and no start of the next one is still under way.
fn has_only_expired(units: &Units, unit: &str, expiries: &Expiries) -> bool {
    expiries.include_last_run() && !units.get(unit, "SubState").starts_with("start")
}

fn expect_not_dead(units: &Units, unit: &str) -> std::result::Result<(), String> {
    match units.get(unit, "SubState") {
        "failed" => Err(format!("has failed ({})", units.get(unit, "Result"))),
        "exited" if units.is_init_script(unit) => Err("has lost its server".to_owned()),
        _ => Ok(()),
    }
}

/// A count below the earlier one has begun anew.
fn crashes_since(units: &Units, unit: &str, earlier: u32) -> u32 {
    let count = crash_count(units, unit);
    count.checked_sub(earlier).unwrap_or(count)
}

/// It includes the crash whose restart is still to come.
fn crash_count(units: &Units, unit: &str) -> u32 {
    units.get(unit, "NRestarts").parse().unwrap_or(0) + u32::from(units.get(unit, "SubState") == "auto-restart")
}

fn end_of_last_run(units: &Units, unit: &str) -> Duration {
    units.time_of(unit, "ActiveExit").max(units.time_of(unit, "InactiveEnter"))
}

fn uptime(units: &Units, unit: &str, now: Duration) -> Duration {
    now.saturating_sub(units.time_of(unit, "ActiveEnter"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::tests::units;

    /// Times are in seconds, and it is second 1,010.
    fn unit_with(properties: &str) -> Units {
        let in_microseconds = |property: &str| match property.split_once('@') {
            Some((event, seconds)) => format!("{event}TimestampMonotonic={seconds}000000"),
            None => property.to_owned(),
        };
        units(&[&format!("app {}", properties.split(' ').map(in_microseconds).collect::<Vec<_>>().join(" "))], &[])
    }

    const MOMENT: Moment = Moment {
        now: Duration::from_secs(1_010),
        soak_began: Duration::from_secs(1_000),
        has_rebooted: true,
        has_ended_cleanly: |_| false,
        expiries_of: |_| Vec::new(),
    };

    fn words(judgement: Judgement) -> String {
        judgement.map_or_else(|problem| problem, |wait| format!("{} s", wait.as_secs()))
    }

    #[test]
    fn unit_passes_its_turn_once_it_has_run_without_a_crash() {
        for (properties, is_started_by_boot, expected) in [
            ("ActiveEnter@7", true, "0 s"),
            ("ActiveExit@1007 ActiveEnter@1008", true, "3 s"),
            ("NRestarts=1 ActiveExit@999 ActiveEnter@1001", true, "0 s"),
            ("NRestarts=1 ActiveExit@1003 ActiveEnter@1004", true, "has crashed during the soak"),
            ("ActiveState=activating SubState=auto-restart ActiveExit@999", true, "1 s"),
            ("ActiveState=activating SubState=auto-restart InactiveEnter@1001", true, "has crashed during the soak"),
            ("ActiveState=failed SubState=failed Result=exit-code", false, "has failed (exit-code)"),
            ("ActiveState=inactive", true, "has not started after the reboot"),
            ("ActiveState=inactive", false, "0 s"),
            ("SubState=exited SourcePath=/etc/init.d/app", true, "has lost its server"),
            ("ActiveState=inactive InactiveExit@990", true, "0 s"),
        ] {
            let judgement = judge_in_turn(&unit_with(properties), "app", 0, is_started_by_boot, &MOMENT);
            assert_eq!(words(judgement), expected, "{properties}");
        }
    }

    #[test]
    fn one_clean_exit_in_the_soak_is_no_crash() {
        let moment = Moment { has_ended_cleanly: |_| true, ..MOMENT };
        let judge = |count: u32| {
            let unit = unit_with(&format!("NRestarts={count} ActiveExit@1006 ActiveEnter@1007"));
            words(judge_in_turn(&unit, "app", 7, true, &moment))
        };
        assert_eq!([8, 9].map(judge), ["2 s", "has crashed during the soak"]);
    }

    #[test]
    fn run_that_reaches_its_time_limit_is_no_crash() {
        let running = "NRestarts=3 ActiveExit@1008 ActiveEnter@1009";
        let cases: [(&str, AskExpiries, [&str; 2]); 5] = [
            (running, |_| vec![true; 3], ["0 s", "0 s"]),
            ("ActiveState=failed SubState=failed Result=timeout", |_| vec![true], ["0 s", "0 s"]),
            ("NRestarts=3 ActiveExit@1008 ActiveState=activating SubState=start", |_| vec![true; 3], ["1 s", "0 s"]),
            (running, |_| vec![false, true, true], ["has crashed during the soak", "0 s"]),
            (running, |_| Vec::new(), ["has crashed during the soak", "keeps crashing"]),
        ];
        for (properties, expiries_of, expected) in cases {
            let unit = unit_with(&format!("RuntimeMaxUSec=3s {properties}"));
            let moment = Moment { expiries_of, ..MOMENT };
            let judgements = [judge_in_turn(&unit, "app", 0, true, &moment), judge_later(&unit, "app", 0, &moment)];
            assert_eq!(judgements.map(words), expected, "{properties}");
        }
    }

    #[test]
    fn one_later_crash_is_tolerated() {
        for (properties, expected) in [
            ("NRestarts=4 ActiveEnter@1009", "0 s"),
            ("NRestarts=5 ActiveEnter@1009", "keeps crashing"),
            ("NRestarts=4 ActiveState=activating SubState=auto-restart", "keeps crashing"),
            ("NRestarts=3 ActiveState=activating SubState=auto-restart ActiveExit@1001", "1 s"),
            (
                "NRestarts=3 ActiveState=activating SubState=auto-restart ActiveExit@1000",
                "has crashed, and has not started again",
            ),
            ("NRestarts=2 ActiveEnter@1009", "keeps crashing"),
            ("NRestarts=9 ActiveEnter@500", "0 s"),
            ("ActiveState=failed SubState=failed Result=signal", "has failed (signal)"),
            ("ActiveState=inactive", "0 s"),
        ] {
            assert_eq!(words(judge_later(&unit_with(properties), "app", 3, &MOMENT)), expected, "{properties}");
        }
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<Journal>(FILE);
    }
}
