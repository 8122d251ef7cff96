//! Notices a unit that systemd restarts again and again. With a long `RestartSec=`, such a unit never has the state `failed`.

use std::collections::BTreeMap;
use std::time::Duration;

use rollcall_packages::STABLE_AFTER;

/// That many restarts, without a stable run between them, are a loop.
const RESTARTS_OF_A_LOOP: u32 = 5;

/// The units that the agent has seen since its start.
#[derive(Debug, Default)]
pub(super) struct CrashLoops(BTreeMap<String, Restarts>);

#[derive(Debug)]
struct Restarts {
    /// systemd's count at the unit's last stable run.
    count_when_stable: u32,
    loops_since: Option<Duration>,
}

impl CrashLoops {
    /// Returns the monotonic time since which the unit is in a loop.
    pub fn observe(&mut self, unit: &str, restart_count: u32, uptime: Duration, now: Duration) -> Option<Duration> {
        let stable = || Restarts { count_when_stable: restart_count, loops_since: None };
        let known = self.0.entry(unit.to_owned()).or_insert_with(stable);
        match restart_count.checked_sub(known.count_when_stable) {
            Some(further) if uptime < STABLE_AFTER => {
                known.loops_since = known.loops_since.or((further >= RESTARTS_OF_A_LOOP).then_some(now));
            }
            // An ordered start resets the count.
            _ => *known = stable(),
        }
        known.loops_since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each observation has the count of restarts and the seconds of uptime. They are a minute apart.
    fn minute_of_loop(observations: &[(u32, u64)]) -> Option<u64> {
        let mut loops = CrashLoops::default();
        let results = observations.iter().zip(0..).map(|((count, seconds), minute)| {
            loops.observe("worker.service", *count, Duration::from_secs(*seconds), Duration::from_mins(minute))
        });
        Vec::from_iter(results).pop().flatten().map(|since| since.as_secs() / 60)
    }

    #[test]
    fn five_restarts_without_a_stable_run_are_a_loop() {
        assert_eq!(minute_of_loop(&[(7, 900), (11, 2)]), None);
        assert_eq!(minute_of_loop(&[(7, 900), (11, 2), (12, 1), (20, 1)]), Some(2));
        assert_eq!(minute_of_loop(&[(0, 900), (4, 300), (8, 2)]), None);
    }

    #[test]
    fn loop_ends_with_a_stable_run_or_an_ordered_start() {
        assert_eq!(minute_of_loop(&[(1, 900), (9, 2), (9, 299)]), Some(1));
        assert_eq!(minute_of_loop(&[(1, 900), (9, 2), (9, 300)]), None);
        assert_eq!(minute_of_loop(&[(1, 900), (9, 2), (0, 2)]), None);
    }
}
