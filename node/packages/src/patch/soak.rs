//! Judges a unit by its properties, in its machine's turn and afterwards.
//!
//! systemd resets `NRestarts` when somebody orders a start, so a count above zero means that the last start followed a crash.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::units::Units;

/// How long a unit or a container must have run before it passes.
pub(crate) const SOAK: Duration = Duration::from_secs(5);

/// How long a unit must have run that has crashed in the soak. It may have needed another unit that was restarting.
const SOAK_AFTER_CRASH: Duration = Duration::from_secs(15);

/// BOUND: how long after the soak's begin a unit may still be starting or stopping, however short the deadline is.
/// systemd's own default is 90 s.
const SETTLE_LIMIT: Duration = Duration::from_secs(120);

/// When to look again at such a unit.
const SETTLE_DELAY: Duration = Duration::from_secs(1);

/// BOUND: how long a unit may wait for its restart after a crash on a finished machine.
const RESTART_PATIENCE: Duration = Duration::from_secs(10);

/// A unit or a container that has run for this long has got over its crashes.
pub const STABLE_AFTER: Duration = Duration::from_secs(300);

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

/// What a judgement of one unit depends on, beside its properties.
pub(super) struct Moment {
    pub now: Duration,
    pub soak_began: Duration,
    /// The deadline has not passed.
    pub may_wait: bool,
    /// Asks the journal about a unit's last run.
    pub has_ended_cleanly: fn(&str) -> bool,
    pub expiries_of: AskExpiries,
}

/// What a unit must do after the restarts or the reboot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duty {
    /// It has done its work, or starts on demand, so it only must not fail.
    NotFail,
    /// It may also end cleanly, but while it runs, it must last through the soak.
    Last,
    /// The boot must have started it too.
    StartAndLast,
}

/// As [`crate::systemd::expiries_of`].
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

/// How long a unit needs yet, or what is wrong with it.
type Judgement = Result<Duration, String>;

pub(super) fn worst_of(names: &[String], judge: impl Fn(&String) -> Judgement) -> UnitVerdict {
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

pub(super) fn judge_in_turn(units: &Units, unit: &str, earlier_crashes: u32, duty: Duty, moment: &Moment) -> Judgement {
    let ended_at = end_of_last_run(units, unit);
    let expiries = Expiries::of(units, unit, moment.expiries_of);
    if has_only_expired(units, unit, &expiries) {
        // Its runs may be shorter than the soak.
        return Ok((moment.soak_began + SOAK).saturating_sub(moment.now));
    }
    expect_not_dead(units, unit, duty)?;
    // A worker may exit now and then to be started afresh.
    let is_renewal = || crashes_since(units, unit, earlier_crashes) <= 1 && (moment.has_ended_cleanly)(unit);
    let has_crashed =
        crash_count(units, unit) > 0 && ended_at > moment.soak_began && !expiries.include_last_run() && !is_renewal();
    match units.get(unit, "ActiveState") {
        "active" | "reloading" if has_crashed && uptime(units, unit, moment.now) >= SOAK_AFTER_CRASH => {
            Ok(Duration::ZERO)
        }
        state if has_crashed && moment.may_wait && state != "inactive" => Ok(SETTLE_DELAY),
        _ if has_crashed => Err("has crashed during the soak, and has not run steadily since".to_owned()),
        "active" | "reloading" if duty == Duty::NotFail => Ok(Duration::ZERO),
        "active" | "reloading" => Ok(SOAK.saturating_sub(uptime(units, unit, moment.now))),
        "inactive" if duty == Duty::StartAndLast && units.time_of(unit, "InactiveExit").is_zero() => {
            Err("has not started after the reboot".to_owned())
        }
        // It has exited cleanly, or somebody has stopped it. The comparison of the listeners decides if that may be.
        "inactive" => Ok(Duration::ZERO),
        _ if moment.may_wait || moment.now < moment.soak_began + SETTLE_LIMIT => Ok(SETTLE_DELAY),
        state => Err(format!("is still {state}")),
    }
}

pub(super) fn judge_later(units: &Units, unit: &str, earlier_crashes: u32, duty: Duty, moment: &Moment) -> Judgement {
    let expiries = Expiries::of(units, unit, moment.expiries_of);
    if has_only_expired(units, unit, &expiries) {
        return Ok(Duration::ZERO);
    }
    expect_not_dead(units, unit, duty)?;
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

/// Whether the unit has crashed lately, whatever a turn does.
pub(super) fn is_crashing(units: &Units, unit: &str, now: Duration, expiries_of: AskExpiries) -> bool {
    crash_count(units, unit) > 0
        && uptime(units, unit, now) < STABLE_AFTER
        && !Expiries::of(units, unit, expiries_of).include_last_run()
}

/// Whether the unit's last run has expired, and no start of the next one is still under way.
fn has_only_expired(units: &Units, unit: &str, expiries: &Expiries) -> bool {
    expiries.include_last_run() && !units.get(unit, "SubState").starts_with("start")
}

fn expect_not_dead(units: &Units, unit: &str, duty: Duty) -> Result<(), String> {
    match units.get(unit, "SubState") {
        "failed" => Err(format!("has failed ({})", units.get(unit, "Result"))),
        "exited" if duty != Duty::NotFail && units.is_init_script(unit) => Err("has lost its server".to_owned()),
        _ => Ok(()),
    }
}

/// A count below the earlier one has begun anew.
fn crashes_since(units: &Units, unit: &str, earlier: u32) -> u32 {
    let count = crash_count(units, unit);
    count.checked_sub(earlier).unwrap_or(count)
}

/// It includes the crash whose restart is still to come.
pub(super) fn crash_count(units: &Units, unit: &str) -> u32 {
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
        may_wait: false,
        has_ended_cleanly: |_| false,
        expiries_of: |_| Vec::new(),
    };

    const CRASHED: &str = "has crashed during the soak, and has not run steadily since";

    fn words(judgement: Judgement) -> String {
        judgement.map_or_else(|problem| problem, |wait| format!("{} s", wait.as_secs()))
    }

    #[test]
    fn unit_passes_its_turn_once_it_has_run_without_a_crash() {
        for (properties, is_started_by_boot, expected) in [
            ("ActiveEnter@7", true, "0 s"),
            ("ActiveExit@1007 ActiveEnter@1008", true, "3 s"),
            ("NRestarts=1 ActiveExit@999 ActiveEnter@1001", true, "0 s"),
            ("NRestarts=1 ActiveExit@1003 ActiveEnter@1004", true, CRASHED),
            ("ActiveState=activating SubState=auto-restart ActiveExit@999", true, "1 s"),
            ("ActiveState=activating SubState=auto-restart InactiveEnter@1001", true, CRASHED),
            ("ActiveState=failed SubState=failed Result=exit-code", false, "has failed (exit-code)"),
            ("ActiveState=inactive", true, "has not started after the reboot"),
            ("ActiveState=inactive", false, "0 s"),
            ("SubState=exited SourcePath=/etc/init.d/app", true, "has lost its server"),
            ("ActiveState=inactive InactiveExit@990", true, "0 s"),
        ] {
            let duty = if is_started_by_boot { Duty::StartAndLast } else { Duty::Last };
            let judgement = judge_in_turn(&unit_with(properties), "app", 0, duty, &MOMENT);
            assert_eq!(words(judgement), expected, "{properties}");
        }
    }

    #[test]
    fn unit_that_has_crashed_gets_until_the_deadline_to_run_steadily() {
        for (properties, expected) in [
            ("NRestarts=1 ActiveExit@991 ActiveEnter@992", ["0 s", "0 s"]),
            ("NRestarts=1 ActiveExit@1001 ActiveEnter@1002", ["1 s", CRASHED]),
            ("NRestarts=9 ActiveState=activating SubState=auto-restart ActiveExit@1009", ["1 s", CRASHED]),
            ("NRestarts=1 ActiveState=inactive InactiveEnter@1001", [CRASHED; 2]),
            ("NRestarts=5 ActiveState=failed SubState=failed Result=signal", ["has failed (signal)"; 2]),
        ] {
            let judge = |may_wait: bool| {
                let moment = Moment { soak_began: Duration::from_secs(990), may_wait, ..MOMENT };
                words(judge_in_turn(&unit_with(properties), "app", 0, Duty::Last, &moment))
            };
            assert_eq!([true, false].map(judge), expected, "{properties}");
        }
    }

    #[test]
    fn finished_or_on_demand_unit_counts_only_if_it_fails() {
        for (properties, expected) in [
            ("ActiveEnter@1009", "0 s"),
            ("ActiveState=inactive", "0 s"),
            ("SubState=exited SourcePath=/etc/init.d/app", "0 s"),
            ("ActiveState=failed SubState=failed Result=exit-code", "has failed (exit-code)"),
            ("NRestarts=2 ActiveExit@1007 ActiveEnter@1008", CRASHED),
        ] {
            let judgement = judge_in_turn(&unit_with(properties), "app", 0, Duty::NotFail, &MOMENT);
            assert_eq!(words(judgement), expected, "{properties}");
        }
    }

    #[test]
    fn one_clean_exit_in_the_soak_is_no_crash() {
        let moment = Moment { has_ended_cleanly: |_| true, ..MOMENT };
        let judge = |count: u32| {
            let unit = unit_with(&format!("NRestarts={count} ActiveExit@1006 ActiveEnter@1007"));
            words(judge_in_turn(&unit, "app", 7, Duty::StartAndLast, &moment))
        };
        assert_eq!([8, 9].map(judge), ["2 s", CRASHED]);
    }

    #[test]
    fn run_that_reaches_its_time_limit_is_no_crash() {
        let running = "NRestarts=3 ActiveExit@1008 ActiveEnter@1009";
        let cases: [(&str, AskExpiries, [&str; 2]); 5] = [
            (running, |_| vec![true; 3], ["0 s", "0 s"]),
            ("ActiveState=failed SubState=failed Result=timeout", |_| vec![true], ["0 s", "0 s"]),
            ("NRestarts=3 ActiveExit@1008 ActiveState=activating SubState=start", |_| vec![true; 3], ["1 s", "0 s"]),
            (running, |_| vec![false, true, true], [CRASHED, "0 s"]),
            (running, |_| Vec::new(), [CRASHED, "keeps crashing"]),
        ];
        for (properties, expiries_of, expected) in cases {
            let unit = unit_with(&format!("RuntimeMaxUSec=3s {properties}"));
            let moment = Moment { expiries_of, ..MOMENT };
            let judgements = [
                judge_in_turn(&unit, "app", 0, Duty::StartAndLast, &moment),
                judge_later(&unit, "app", 0, Duty::Last, &moment),
            ];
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
            assert_eq!(
                words(judge_later(&unit_with(properties), "app", 3, Duty::Last, &MOMENT)),
                expected,
                "{properties}"
            );
        }
    }
}
