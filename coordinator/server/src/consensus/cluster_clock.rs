//! Estimates cluster time on any peer, for display only.
//!
//! The leader keeps cluster time. A follower knows only the time of its last applied entry, and an idle cluster writes
//! none. The follower therefore adds the time elapsed on its own monotonic clock.

use std::sync::{Arc, Mutex, PoisonError};

use rollcall_ident::{ClusterTime, Millis, Revision, WallTime};
use rollcall_rollout::Stamp;
use tokio::time::Instant;

use crate::consensus::raft::{Consensus, View};

/// Remembers when this peer applied its last entry.
#[derive(Debug, Clone, Default)]
pub struct ClusterClock {
    last: Arc<Mutex<Option<(Revision, Instant)>>>,
}

impl ClusterClock {
    /// Tracks applied entries until the peer stops.
    pub async fn follow(self, consensus: Consensus) {
        let mut watch = consensus.applied();
        self.note(watch.revision());
        while let Some(view) = watch.changed().await {
            self.note(view.revision);
        }
    }

    fn note(&self, revision: Revision) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some((revision, Instant::now()));
    }

    /// Returns the current time. It does not advance while no leader is known, or below the serving level.
    pub fn now(&self, consensus: &Consensus, view: &View) -> Stamp {
        let at = view.state.now();
        let leadership = consensus.leadership().borrow().filter(|_| view.state.is_at_serving_level());
        let passed = match leadership {
            None => Millis(0),
            Some(leadership) if leadership.is_me => consensus.cluster_time().since(at.cluster_time),
            Some(_) => match *self.last.lock().unwrap_or_else(PoisonError::into_inner) {
                // An earlier revision was noted before the idle time that ended with this view's entry.
                Some((revision, since)) if revision == view.revision => {
                    Millis(u64::try_from(since.elapsed().as_millis()).unwrap_or_default())
                }
                _ => Millis(0),
            },
        };
        let ClusterTime(clock) = at.cluster_time + passed;
        Stamp { cluster_time: ClusterTime(clock), wall_time: WallTime(at.wall_time.0.saturating_add(passed.0)) }
    }
}
