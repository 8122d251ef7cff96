//! Takes the snapshots that keep a peer's start short.
//!
//! openraft takes a snapshot after a number of entries, and purges the log. But one entry may cost a thousand times as much
//! as another. So a peer also takes one when its replay would take about a second, and after a raise of the feature level,
//! so that no later start applies the rules of the earlier level.
//!
//! # Invariants
//! - openraft does not learn of these snapshots before the next start, so they purge nothing.
//! - They are optional. None replaces a snapshot from which a start could restore more of the history, and a failure does not
//!   stop the peer.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_rollout::next_level;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};

use super::tuning::Tuning;
use crate::consensus::storage::types::Raft;
use crate::consensus::storage::{AppliedState, History, SnapshotBuilder, SnapshotStore};
use crate::host::environment::run_blocking;

/// BOUND: the pause after a snapshot is this many times its duration, which limits their share of the disk and the processor.
const PAUSE_FACTOR: u32 = 4;

/// The pause after an attempt that has made no snapshot.
const RETRY_PAUSE: Duration = Duration::from_mins(1);

/// Runs on every peer.
pub(super) struct ShortReplay {
    pub raft: Raft,
    pub applied: watch::Receiver<AppliedState>,
    pub history: History,
    pub snapshots: SnapshotStore,
    pub tuning: Tuning,
    /// Held while a snapshot is written, which goes on when this task is aborted.
    pub writing: Arc<Mutex<()>>,
}

impl ShortReplay {
    /// Runs until the peer stops.
    pub async fn run(self) {
        tokio::join!(self.take_snapshots(), self.catch_up_on_purge());
    }

    async fn take_snapshots(&self) {
        let mut applied = self.applied.clone();
        loop {
            let due = applied.wait_for(|applied| self.is_due(applied)).await;
            let Ok(view) = due.map(|view| view.clone()) else { return };
            let began_at = Instant::now();
            let is_made = self.take_snapshot(view).await;
            sleep(if is_made { began_at.elapsed() * PAUSE_FACTOR } else { RETRY_PAUSE }).await;
        }
    }

    fn is_due(&self, applied: &AppliedState) -> bool {
        let state = &applied.state;
        let newest = self.snapshots.coverage();
        let has_risen = state.feature_level() > newest.feature_level && next_level(state).is_none();
        let replay_time = applied.apply_time.saturating_sub(newest.apply_time);
        let is_slow = replay_time >= Duration::from_millis(self.tuning.longest_replay_ms);
        state.is_at_serving_level() && applied.revision() > newest.revision && (has_risen || is_slow)
    }

    async fn take_snapshot(&self, view: AppliedState) -> bool {
        let revision = view.revision();
        // A state is published before its events are recorded.
        if self.history.subscribe().wait_for(|bounds| bounds.applied >= revision).await.is_err() {
            return false;
        }
        let builder = SnapshotBuilder::new(view, self.history.clone(), self.snapshots.clone());
        let retained = self.tuning.history_revisions;
        let writing = self.writing.clone().lock_owned().await;
        let build = move || {
            let built = builder.build_if_history_is_whole(retained);
            // ORDER: the history's files are closed before a shutdown returns.
            drop(builder);
            drop(writing);
            built
        };
        let built = run_blocking(build).await;
        if let Ok(Err(error)) = &built {
            tracing::warn!(%error, "could not take a snapshot, so the next start replays more of the log");
        }
        matches!(built, Ok(Ok(true)))
    }

    /// After a start, openraft counts the entries from the newest snapshot, although that may have purged nothing. A peer that
    /// restarts often would thus never purge its log. So the first purge of a process goes by the log's length.
    async fn catch_up_on_purge(&self) {
        let log_start = || self.raft.metrics().borrow_watched().purged.map_or(0, |purged| purged.index);
        let mut applied = self.applied.clone();
        // ORDER: openraft publishes the log's start before it applies a further entry.
        applied.mark_unchanged();
        if applied.changed().await.is_err() {
            return;
        }
        let first_start = log_start();
        let Tuning { snapshot_every, keep_entries, purge_batch, .. } = self.tuning;
        let due_at = first_start.saturating_add(snapshot_every).saturating_add(keep_entries + purge_batch);
        let is_due = applied.wait_for(|applied| applied.revision().0 >= due_at).await.is_ok();
        if is_due && log_start() == first_start {
            // This fails only if the peer stops.
            let _ = self.raft.trigger().snapshot().await;
        }
    }
}
