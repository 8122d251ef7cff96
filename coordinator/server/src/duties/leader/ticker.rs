//! Proposes `AdvanceClock` when the next deadline (cluster time) or alarm (wall clock) is due.

use std::time::Duration;

use rollcall_ident::{ClusterTime, WallTime};
use rollcall_rollout::{Command, State};
use tokio::time::sleep;

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;
use crate::host::environment::wall_clock;

/// BOUND: the longest sleep while an alarm is set, and so the most that an alarm can be late.
///
/// Sleeps use the monotonic clock, but alarms use the wall clock. The two diverge when the wall clock is set or the
/// machine is suspended. The ticker therefore rereads the wall clock after this time and after each state change. That
/// writes nothing to the log. Without an alarm there is no periodic wake-up.
const LONGEST_SLEEP: Duration = Duration::from_secs(60);

/// Fires deadlines and alarms while this peer is the leader.
pub(super) async fn run(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        // On the leader, cluster time also advances between entries.
        let changed = match time_left(&view.state, consensus.cluster_time(), wall_clock()) {
            None => applied.changed().await,
            Some(Duration::ZERO) => match propose(&consensus, Command::AdvanceClock).await {
                Some((_, after)) => Some(after),
                None => Some(applied.current()),
            },
            Some(left) => tokio::select! {
                changed = applied.changed() => changed,
                () = sleep(left) => Some(applied.current()),
            },
        };
        match changed {
            Some(next) => view = next,
            None => return,
        }
    }
}

/// Returns the time until the next check: zero if something is due, `None` if nothing is scheduled.
fn time_left(state: &State, now: ClusterTime, wall: WallTime) -> Option<Duration> {
    if state.schedules().values().any(|schedule| schedule.is_ahead_of(wall)) {
        return Some(Duration::ZERO);
    }
    sooner(state.next_deadline().map(|at| at.since(now).0), state.next_alarm().map(|at| at.0.saturating_sub(wall.0)))
}

/// Returns the shorter of the two remaining times, which are given in milliseconds. Caps the time until the alarm.
fn sooner(deadline: Option<u64>, alarm: Option<u64>) -> Option<Duration> {
    let alarm = alarm.map(|left| Duration::from_millis(left).min(LONGEST_SLEEP));
    deadline.map(Duration::from_millis).into_iter().chain(alarm).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleeps_until_the_earliest_due_time_and_caps_the_sleep_for_alarms() {
        let seconds = Duration::from_secs;
        assert_eq!(sooner(None, None), None, "nothing is scheduled");
        assert_eq!(sooner(Some(3_000), None), Some(seconds(3)));
        assert_eq!(sooner(Some(300_000), None), Some(seconds(300)), "deadlines are not capped");
        assert_eq!(sooner(Some(3_000), Some(1_000)), Some(seconds(1)));
        assert_eq!(sooner(Some(3_000), Some(5_000)), Some(seconds(3)));
        assert_eq!(sooner(Some(3_000), Some(0)), Some(Duration::ZERO));
        assert_eq!(sooner(None, Some(86_400_000)), Some(LONGEST_SLEEP));
        assert_eq!(sooner(Some(300_000), Some(86_400_000)), Some(LONGEST_SLEEP));
    }
}
