//! Tells a stop that systemd was asked for, or that `RuntimeMaxSec=` has caused, from a crash. In doubt it is a crash.

use super::UnitState;

/// The planned end of a unit's last run. The unit has not crashed since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStop {
    /// The main process of that run.
    pub pid: u32,
    invocation: String,
    /// After `RuntimeMaxSec=`: the count of restarts with which the next run begins. A requested start resets that count.
    restart_count_after_expiry: Option<u32>,
}

impl PlannedStop {
    /// Follows the unit from one reading to the next. `known` is the result of the previous call. `is_harmed` says that its
    /// stop may have lost data.
    #[must_use]
    pub fn follow(known: Option<Self>, before: &UnitState, now: &UnitState, is_harmed: bool) -> Option<Self> {
        let has_run_ended = before.is_active() && (!now.is_active() || now.invocation != before.invocation);
        let stop = if has_run_ended { Self::of_ended_run(before, now) } else { known };
        stop.filter(|stop| !stop.is_followed_by_crash(now, is_harmed))
    }

    fn of_ended_run(before: &UnitState, now: &UnitState) -> Option<Self> {
        let runtime_us = now.active_until_us.saturating_sub(before.active_since_us);
        let has_expired = now.runtime_limit_us.or(before.runtime_limit_us).is_some_and(|limit| runtime_us >= limit);
        (has_expired || now.job.is_some() || now.has_job_ended).then(|| Self {
            pid: before.main_pid,
            invocation: before.invocation.clone(),
            restart_count_after_expiry: has_expired.then_some(before.restart_count + 1),
        })
    }

    fn is_followed_by_crash(&self, now: &UnitState, is_harmed: bool) -> bool {
        if now.invocation != self.invocation {
            return now.has_failed()
                || now.awaits_restart()
                || now.restart_count > self.restart_count_after_expiry.unwrap_or(0);
        }
        // systemd records an expiry as a failure, and restarts the unit as it does after a crash.
        self.restart_count_after_expiry.is_none() && (now.awaits_restart() || is_harmed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `INVOCATION ACTIVE_STATE DETAIL…`. Each invocation has its number as its pid.
    fn reading(text: &str) -> UnitState {
        let words: Vec<&str> = text.split(' ').collect();
        let mut state = UnitState::default();
        state.main_pid = words[0].parse().unwrap();
        state.invocation = words[0].to_owned();
        state.active = words[1].to_owned();
        state.runtime_limit_us = Some(10);
        for detail in &words[2..] {
            match *detail {
                "job" => state.job = Some(7),
                "job-ended" => state.has_job_ended = true,
                "restarted" => state.restart_count += 1,
                "expired" => state.active_until_us = 10,
                "timeout" => state.result = "timeout".to_owned(),
                other => state.sub = other.to_owned(),
            }
        }
        state
    }

    #[test]
    fn stop_is_planned_after_a_job_or_an_expiry_until_a_crash() {
        for (readings, expected) in [
            ("1 deactivating job, 2 activating job, 2 active job-ended", Some(1)),
            ("2 active job-ended", Some(1)),
            ("1 inactive job-ended", Some(1)),
            ("2 active job-ended, 2 deactivating job", Some(2)),
            ("1 deactivating expired timeout, 1 activating auto-restart timeout, 2 active restarted", Some(1)),
            ("1 reloading job, 1 active job-ended", None),
            ("1 inactive", None),
            ("1 failed, 2 activating job, 2 active job-ended", None),
            ("1 activating auto-restart job", None),
            ("2 active job-ended restarted", None),
            ("1 deactivating job, 1 deactivating job timeout", None),
            ("1 deactivating job, 2 failed job-ended", None),
            ("2 active job-ended, 2 deactivating", None),
            ("1 deactivating expired, 3 active restarted restarted", None),
        ] {
            let states: Vec<UnitState> = std::iter::once("1 active").chain(readings.split(", ")).map(reading).collect();
            let stop = states.windows(2).fold(None, |known, pair| {
                PlannedStop::follow(known, &pair[0], &pair[1], pair[1].has_stopped_uncleanly())
            });
            assert_eq!(stop.map(|stop| stop.pid), expected, "{readings}");
        }
    }
}
