//! Streams the changes of one rollout until it ends.
//!
//! # Invariants
//! - All watchers of a rollout share its [frames](super::rollout_frames), so a further one costs little more than its messages.
//! - Changes in quick succession are merged. The last state is always sent.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures::Stream;
use rollcall_ident::{Revision, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{Job, State};
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::Status;

use super::rollout_frames::Frame;
use crate::api::calls::Api;
use crate::consensus::raft::{Consensus, View};
use crate::host::mutex::lock;
use crate::messages::convert::{self, AnswerLimit};

/// BOUND: the least time between two whole messages, and the longest pause between two frames.
const WHOLE_INTERVAL: Duration = Duration::from_secs(1);

/// BOUND: a frame visits each node of its rollout, and is followed by this pause for each. A rollout's frames thus take
/// about the same small share of a core at any size.
const PAUSE_PER_NODE: Duration = Duration::from_micros(250);

/// The rollouts that somebody watches on this peer.
#[derive(Default)]
pub struct Feeds(Mutex<BTreeMap<RolloutId, Weak<Feed>>>);

/// The newest sample of one rollout, and its state. A watcher keeps no state, which would grow old with it.
type Feed = tokio::sync::Mutex<Option<(Arc<Sample>, View)>>;

struct Sample {
    frame: Frame,
    revision: Revision,
    now: v1::Moment,
    has_ended: bool,
    /// When the next one may be taken.
    fresh_until: Instant,
}

/// One caller's watch.
pub struct Watch {
    pub api: Api,
    pub consensus: Consensus,
    pub id: RolloutId,
    pub limit: AnswerLimit,
    pub wants_changes: bool,
    /// Frames are masked. This is the job of a run whose secrets the caller may read.
    pub whole_job: Option<Arc<Job>>,
}

impl Feeds {
    fn of(&self, id: RolloutId) -> Arc<Feed> {
        let mut feeds = lock(&self.0);
        feeds.retain(|_, feed| feed.strong_count() > 0);
        let feed = feeds.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        feeds.insert(id, Arc::downgrade(&feed));
        feed
    }
}

impl Watch {
    /// Sends the rollout at revision `first` or later, and then its changes.
    pub fn stream(
        self,
        feeds: &Feeds,
        first: Revision,
    ) -> impl Stream<Item = Result<v1::GetRolloutResponse, Status>> + Send + use<> {
        let feed = feeds.of(self.id);
        async_stream::try_stream! {
            let mut wanted = first;
            let mut sent: Option<Arc<Sample>> = None;
            // Set while the next message must be whole.
            let mut whole_due_at = None;
            while let Some(sample) = self.sample(&feed, wanted).await {
                if sent.as_ref().is_none_or(|sent| sample.frame.differs_from(&sent.frame)) {
                    let message = self.message(&sample, sent.as_deref().filter(|_| whole_due_at.is_none()));
                    // Changes refer to positions, so they need a client that has all steps.
                    let has_all_steps = message.rollout.as_ref().is_some_and(|rollout| rollout.omitted_steps == 0);
                    yield message;
                    whole_due_at = (!self.wants_changes || !has_all_steps).then(|| Instant::now() + WHOLE_INTERVAL);
                    sent = Some(sample.clone());
                }
                if sample.has_ended {
                    break;
                }
                let next = self.api.stopping().run_until_cancelled(self.await_next(&sample, whole_due_at)).await;
                let stopping = || convert::retry_later("stopping", "the peer is stopping; watch at another");
                wanted = next.flatten().ok_or_else(stopping)?;
            }
        }
    }

    /// A fresh sample at revision `wanted` or later. The first watcher takes it, and the others get the same.
    async fn sample(&self, feed: &Feed, wanted: Revision) -> Option<Arc<Sample>> {
        let mut newest = feed.lock().await;
        if let Some((sample, _)) = &*newest
            && sample.revision >= wanted
            && Instant::now() < sample.fresh_until
        {
            return Some(sample.clone());
        }
        let view = self.consensus.state();
        let now = self.api.now(&self.consensus, &view);
        let earlier = newest.as_ref().map(|(sample, view)| (&sample.frame, &*view.state));
        let frame = Frame::new(&view.state, self.id, now.cluster_time, earlier)?;
        let pause = PAUSE_PER_NODE.saturating_mul(u32::try_from(frame.node_count()).unwrap_or(u32::MAX));
        let sample = Arc::new(Sample {
            frame,
            revision: view.revision,
            now: convert::moment(now),
            has_ended: self.has_ended(&view.state),
            fresh_until: Instant::now() + pause.min(WHOLE_INTERVAL),
        });
        *newest = Some((sample.clone(), view));
        Some(sample)
    }

    /// Only the changes since `known`, if they fit the caller's limit.
    fn message(&self, sample: &Sample, known: Option<&Sample>) -> v1::GetRolloutResponse {
        let frame = &sample.frame;
        let reveal = |mut rollout| {
            if let Some(job) = &self.whole_job {
                convert::reveal_job(&mut rollout, job);
            }
            rollout
        };
        let changes = known.and_then(|known| frame.changes_since(&known.frame));
        let changes = changes.map(|(head, changes)| (reveal(head), changes));
        let (rollout, changes) = match changes.filter(|(head, changes)| self.limit.beside(head).allows(changes)) {
            Some((head, changes)) => (head, Some(changes)),
            None => (self.limit.fit_rollout(reveal(frame.whole())), None),
        };
        v1::GetRolloutResponse { revision: sample.revision.0, now: Some(sample.now), rollout: Some(rollout), changes }
    }

    /// Waits until a sample after `last` is due, and returns the lowest revision that it may have. Returns `None` if the
    /// peer has stopped.
    async fn await_next(&self, last: &Sample, whole_due_at: Option<Instant>) -> Option<Revision> {
        let mut applied = self.consensus.applied();
        sleep_until(last.fresh_until).await;
        if let Some(due_at) = whole_due_at
            && let Ok(is_running) = timeout_at(due_at, applied.wait_until(|state| self.has_ended(state))).await
        {
            return is_running.then(|| applied.revision());
        }
        while applied.revision() <= last.revision {
            applied.changed().await?;
        }
        Some(Revision(last.revision.0 + 1))
    }

    fn has_ended(&self, state: &State) -> bool {
        !state.status_of(self.id).is_some_and(|status| status.is_active())
    }
}
