//! Cluster time on the leader: the applied time at its election, plus the monotonic time since.
//!
//! # Invariants
//! - Cluster time never runs faster than real time, because a new leader continues from the log. Deadlines may fire
//!   late, but never early.
//! - It never goes back within a term. Across terms, `apply` clamps it.
//! - It stands still below the serving level, where no agent can meet a deadline.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rollcall_ident::{ClusterTime, Millis};
use rollcall_rollout::{Stamp, State};
use tokio::time::Instant;

use crate::host::environment::{monotonic, wall_clock};

/// The clock of one peer. It runs only while the peer leads.
#[derive(Debug, Default)]
pub struct ClusterClock {
    running: Mutex<Option<Running>>,
}

#[derive(Debug, Clone, Copy)]
struct Running {
    base: ClusterTime,
    since: Instant,
}

impl ClusterClock {
    /// Starts the clock. This peer must have applied everything that earlier leaders committed.
    pub fn start(&self, applied: ClusterTime, now: Instant) {
        *self.lock() = Some(Running { base: applied, since: now });
    }

    /// Stops the clock when this peer loses leadership.
    pub fn stop(&self) {
        *self.lock() = None;
    }

    /// The current cluster time, or `applied` while the clock is stopped.
    pub fn now(&self, applied: ClusterTime, now: Instant) -> ClusterTime {
        match *self.lock() {
            None => applied,
            Some(Running { base, since }) => {
                let elapsed = now.saturating_duration_since(since);
                applied.max(base + Millis(whole_ms(elapsed)))
            }
        }
    }

    /// The stamp of an entry that is proposed now.
    pub fn stamp(&self, applied: &State) -> Stamp {
        let now = monotonic();
        // The raise to the serving level is the last entry that does this, so time runs from there.
        if !applied.is_at_serving_level()
            && let Some(running) = self.lock().as_mut()
        {
            *running = Running { base: applied.clock(), since: now };
        }
        Stamp { cluster_time: self.now(applied.clock(), now), wall_time: wall_clock() }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<Running>> {
        // The value is replaced as a whole, so a poisoned lock is harmless.
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_runs_only_on_the_leader() {
        let clock = ClusterClock::default();
        let begin = Instant::now();
        let later = |ms| begin + Duration::from_millis(ms);
        assert_eq!(clock.now(ClusterTime(500), later(9_000)), ClusterTime(500));

        clock.start(ClusterTime(500), begin);
        assert_eq!(clock.now(ClusterTime(500), later(250)), ClusterTime(750));
        // An entry of this leader that was applied since doesn't count twice.
        assert_eq!(clock.now(ClusterTime(700), later(250)), ClusterTime(750));
        assert_eq!(clock.now(ClusterTime(900), later(250)), ClusterTime(900));

        clock.stop();
        assert_eq!(clock.now(ClusterTime(750), later(60_000)), ClusterTime(750));
    }

    #[test]
    fn new_leader_continues_from_the_applied_time() {
        let clock = ClusterClock::default();
        let begin = Instant::now();
        clock.start(ClusterTime(1_000), begin + Duration::from_secs(3600));
        assert_eq!(clock.now(ClusterTime(1_000), begin + Duration::from_secs(3600)), ClusterTime(1_000));
    }
}
