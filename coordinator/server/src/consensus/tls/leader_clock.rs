//! The time by which credentials are issued and expire. It is the leader's, as in the log, so a follower with a wrong
//! clock locks nobody out.

use std::time::Duration;

use rollcall_ident::WallTime;
use tokio::time::Instant;

use super::Security;
use crate::host::environment::{is_possible, wall_clock};
use crate::host::mutex::lock;

/// A larger difference between this machine's two clocks means that its time was set, or that it was suspended.
const JUMP: Duration = Duration::from_mins(1);

/// One reading of the leader's wall clock, with this machine's clocks at that moment.
#[derive(Clone, Copy)]
pub(super) struct LeaderClock {
    leader: WallTime,
    own: WallTime,
    read_at: Instant,
}

impl LeaderClock {
    /// What a clock that showed `then` at the reading shows now.
    fn advance(self, then: WallTime) -> WallTime {
        WallTime(then.0.saturating_add(u64::try_from(self.read_at.elapsed().as_millis()).unwrap_or(u64::MAX)))
    }
}

impl Security {
    /// The leader's wall time. On the leader, and until a follower has read it, this is the machine's own.
    pub fn wall_time(&self) -> WallTime {
        lock(&self.0.leader_clock).map_or_else(wall_clock, |clock| clock.advance(clock.leader))
    }

    /// Records what the leader's clock shows. `None` means that this peer leads.
    pub(crate) fn note_leader_clock(&self, time: Option<WallTime>) {
        let reading = |leader| LeaderClock { leader, own: wall_clock(), read_at: Instant::now() };
        *lock(&self.0.leader_clock) = time.filter(|time| is_possible(*time)).map(reading);
    }

    /// Whether this machine's clock has jumped since the reading. The leader's may have done the same.
    pub(crate) fn has_clock_jumped(&self) -> bool {
        let off_by = |clock: LeaderClock| Duration::from_millis(clock.advance(clock.own).0.abs_diff(wall_clock().0));
        lock(&self.0.leader_clock).is_some_and(|clock| off_by(clock) > JUMP)
    }
}
