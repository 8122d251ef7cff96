//! Picks the revisions that views show.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::WallTime;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout};

use super::census::Census;
use super::concerns::SampledConcerns;
use super::pending::SampledTotals;
use crate::consensus::raft::{Consensus, MemberStatus, View};
use crate::host::environment::wall_clock;

/// The shortest time between two samples of a watch. With the time to build and draw a view, it is under a second.
const INTERVAL: Duration = Duration::from_millis(600);

/// The longest, so that a client can tell an idle cluster from a lost peer.
const HEARTBEAT: Duration = Duration::from_millis(1_500);

/// BOUND: the wait for the leader. Together with `HEARTBEAT` it is two seconds.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);

/// One read that got no answer in time is no reason to call a view old.
const CONFIRMED_FOR: Duration = Duration::from_millis(1_500);

/// The cluster at one moment.
pub struct Sample {
    pub view: View,
    pub census: Arc<Census>,
    pub concerns: SampledConcerns,
    pub pending: SampledTotals,
    pub peers: Vec<MemberStatus>,
    pub is_current: bool,
    /// The last read that a leader has confirmed, or the last entry if that is later.
    pub current_at: WallTime,
    taken_at: Instant,
    confirmed_at: Option<Instant>,
}

/// Keeps the newest sample.
#[derive(Default)]
pub struct Sampler(Mutex<Option<Arc<Sample>>>);

impl Sampler {
    /// A sample that includes every write that was acknowledged before the call, if there is a leader.
    pub async fn now(&self, consensus: &Consensus) -> Arc<Sample> {
        let asked_at = Instant::now();
        self.unless(consensus, |newest| newest.taken_at >= asked_at).await
    }

    /// The sample that follows `last`. The first watcher takes it, and the others get the same.
    pub async fn after(&self, consensus: &Consensus, last: &Sample) -> Arc<Sample> {
        let next = rollcall_ident::Revision(last.view.revision.0 + 1);
        consensus.applied().wait_for(next, last.taken_at + HEARTBEAT).await;
        sleep_until(last.taken_at + INTERVAL).await;
        let applied = consensus.applied().revision();
        let will_do = |newest: &Sample| newest.taken_at.elapsed() < INTERVAL / 4 || newest.view.revision >= applied;
        self.unless(consensus, |newest| newest.taken_at > last.taken_at && will_do(newest)).await
    }

    async fn unless(&self, consensus: &Consensus, is_enough: impl Fn(&Sample) -> bool) -> Arc<Sample> {
        let mut newest = self.0.lock().await;
        if let Some(sample) = newest.as_ref().filter(|sample| is_enough(sample)) {
            return sample.clone();
        }
        let taken_at = Instant::now();
        let (read, peers) = tokio::join!(
            Box::pin(consensus.read(taken_at + LEADER_TIMEOUT)),
            timeout(LEADER_TIMEOUT, consensus.members())
        );
        let confirmed_at = read.is_ok().then_some(taken_at).or_else(|| newest.as_ref()?.confirmed_at);
        let read_at = read.is_ok().then(wall_clock).or_else(|| Some(newest.as_ref()?.current_at));
        let view = read.unwrap_or_else(|_| consensus.state());
        let entry_at = view.state.now().wall_time;
        let census = match newest.as_deref() {
            Some(earlier) if earlier.view.revision == view.revision => earlier.census.clone(),
            Some(earlier) => Arc::new(earlier.census.successor(&earlier.view.state)),
            None => Arc::default(),
        };
        let sample = Sample {
            census,
            concerns: SampledConcerns::default(),
            pending: SampledTotals::default(),
            view,
            peers: peers.unwrap_or_else(|_| consensus.members_here()),
            is_current: confirmed_at.is_some_and(|at| taken_at - at < CONFIRMED_FOR),
            current_at: read_at.map_or(entry_at, |read_at| read_at.max(entry_at)),
            taken_at,
            confirmed_at,
        };
        newest.insert(Arc::new(sample)).clone()
    }
}
