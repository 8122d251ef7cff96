//! A peer's replicated state. It is held in memory and rebuilt from the newest snapshot and the log after it.
//!
//! # Invariants
//! - A new state is published before its commands are answered, so a client that then reads from the same peer sees its
//!   write.
//! - A batch becomes visible atomically, together with its last log id.
//! - All decisions are made by the pure [`State::apply`].

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt as _};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use rollcall_ident::{ClusterTime, Revision};
use rollcall_rollout::{Applied, ChainedRecord, Command, Rejection, State, known_level, next_level};
use tokio::sync::watch;

use super::error::StorageError;
use super::history::{History, HistoryBatch};
use super::history_packs::Sealed;
use super::recover::fill_history;
use super::snapshot_build::SnapshotBuilder;
use super::snapshot_file::SnapshotFile;
use super::snapshot_store::{SnapshotStore, run_blocking};
use super::types::{Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, WriteOutcome};
use super::upgrade_backup::UpgradeBackup;
use crate::host::environment::simulated;
use crate::host::shared::Shared;

/// BOUND: entries that are published and answered together.
const APPLY_BATCH: usize = 256;

/// What an entry costs in a simulation, which must not depend on a real clock.
const SIMULATED_APPLY_TIME: Duration = Duration::from_millis(2);

/// This peer's applied state. It is cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct AppliedState {
    /// The state after `last_applied`.
    pub state: Shared<State>,
    /// The last entry that was applied.
    pub last_applied: Option<LogId>,
    /// The membership at that entry.
    pub membership: StoredMembership,
    /// When the log last refused a cloned node, and the message. A rejection changes no state, so `doctor` reads it here.
    pub refused_clone: Option<(ClusterTime, Arc<str>)>,
    /// The time that this process has spent on entries since it loaded a snapshot. Their replay takes about as long.
    pub apply_time: Duration,
}

impl AppliedState {
    /// The index of the last entry: the revision of this state.
    pub fn revision(&self) -> Revision {
        revision_of(self.last_applied.as_ref())
    }

    pub(super) fn from_snapshot(meta: &SnapshotMeta, state: State) -> Self {
        Self {
            state: Shared::new(state),
            last_applied: meta.last_log_id,
            membership: meta.last_membership.clone(),
            refused_clone: None,
            apply_time: Duration::ZERO,
        }
    }

    pub(super) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }
}

fn revision_of(last: Option<&LogId>) -> Revision {
    Revision(last.map_or(0, |last| last.index))
}

/// Receives the time taken to apply each entry.
pub type ApplyObserver = Arc<dyn Fn(Duration) + Send + Sync>;

/// Implements openraft's state machine trait for [`State`].
pub struct StateMachine {
    state: State,
    publish: watch::Sender<AppliedState>,
    history: History,
    snapshots: SnapshotStore,
    backup: UpgradeBackup,
    /// The last raise has left a further one due. The backup stays that from before the first.
    is_between_raises: bool,
    observer: Option<ApplyObserver>,
}

impl StateMachine {
    pub(super) fn new(start: AppliedState, history: History, snapshots: SnapshotStore, backup: UpgradeBackup) -> Self {
        let state = State::clone(&start.state);
        Self {
            state,
            publish: watch::Sender::new(start),
            history,
            snapshots,
            backup,
            is_between_raises: false,
            observer: None,
        }
    }

    /// Sets the observer of apply times.
    pub fn observed_by(self, observer: Option<ApplyObserver>) -> Self {
        Self { observer, ..self }
    }

    /// Subscribes to the applied state.
    pub fn subscribe(&self) -> watch::Receiver<AppliedState> {
        self.publish.subscribe()
    }

    /// Applies a batch, publishes the resulting state, and answers the proposers.
    async fn apply_batch(&mut self, batch: Vec<EntryResponder<TypeConfig>>) {
        let Some((last, _)) = batch.last() else { return };
        let last_applied = last.log_id;
        let (mut membership, mut records, mut answers) = (None, Vec::new(), Vec::new());
        let mut refused_clone = None;
        let began_at = Instant::now();
        let simulated_time = simulated().map(|_| batch.iter().map(|_| SIMULATED_APPLY_TIME).sum());
        for (entry, responder) in batch {
            let previous = self.state.audit_head();
            let applied = self.apply_entry(entry, &mut membership);
            let answer = applied.map(|Applied { revision, outcome, record }| {
                let head = self.state.audit_head();
                if head != previous {
                    records.push(Sealed::from(&ChainedRecord { previous, record, hash: head.hash }));
                }
                if let Err(rejection @ Rejection::IdentityInUse { name, other_name, .. }) = &outcome
                    // The state follows a copy with another name itself.
                    && name == other_name
                {
                    refused_clone = Some((self.state.clock(), rejection.to_string().into()));
                }
                WriteOutcome { revision, outcome: outcome.map_err(Box::new) }
            });
            if let Some(responder) = responder {
                answers.push((responder, answer));
            }
        }
        let state = Shared::new(self.state.clone());
        self.publish.send_modify(|published| {
            published.state = state;
            published.apply_time += simulated_time.unwrap_or_else(|| began_at.elapsed());
            published.refused_clone = refused_clone.or(published.refused_clone.take());
            published.last_applied = Some(last_applied);
            if let Some(membership) = membership {
                published.membership = membership;
            }
        });
        let (applied, head) = (Revision(last_applied.index), self.state.audit_head());
        self.history.append(HistoryBatch { records, applied, head }).await;
        // ORDER: answer last, so that every answered write is already readable on this peer.
        for (responder, answer) in answers {
            responder.send(answer);
        }
    }

    /// Applies a raise of the feature level, after a backup of the state that it finds.
    async fn apply_raise(&mut self, raise: EntryResponder<TypeConfig>) {
        if !self.is_between_raises && next_level(&self.state).is_some() {
            self.keep_backup().await;
        }
        let before = self.state.feature_level();
        self.apply_batch(vec![raise]).await;
        if self.state.feature_level() > before {
            self.is_between_raises = next_level(&self.state).is_some();
        }
    }

    async fn keep_backup(&mut self) {
        let builder = self.get_snapshot_builder().await;
        self.backup.keep(&self.state, builder).await;
    }

    fn apply_entry(&mut self, entry: Entry, membership: &mut Option<StoredMembership>) -> Option<Applied> {
        match entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Normal(proposal) => {
                let begun = Instant::now();
                let applied = self.state.apply(Revision(entry.log_id.index), &proposal.0);
                if let Some(observer) = &self.observer {
                    observer(begun.elapsed());
                }
                Some(applied)
            }
            EntryPayload::Membership(new) => {
                *membership = Some(StoredMembership::new(Some(entry.log_id), new));
                None
            }
        }
    }
}

/// INVARIANT: an entry of an unsupported feature level stops the peer. It is never skipped.
fn check_level(item: EntryResponder<TypeConfig>) -> io::Result<EntryResponder<TypeConfig>> {
    if let EntryPayload::Normal(proposal) = &item.0.payload {
        proposal.0.check_level().map_err(StorageError::from)?;
    }
    Ok(item)
}

fn is_raise(entry: &Entry) -> bool {
    matches!(&entry.payload, EntryPayload::Normal(logged) if matches!(logged.0.proposal.command, Command::RaiseFeatureLevel { .. }))
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let applied = self.publish.borrow();
        Ok((applied.last_applied, applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut batches = entries.ready_chunks(APPLY_BATCH);
        while let Some(items) = batches.next().await {
            let (mut batch, mut failure) = (Vec::with_capacity(items.len()), None);
            for item in items {
                match item.and_then(check_level) {
                    Ok(entry) if failure.is_none() && is_raise(&entry.0) => {
                        self.apply_batch(std::mem::take(&mut batch)).await;
                        self.apply_raise(entry).await;
                    }
                    Ok(entry) if failure.is_none() => batch.push(entry),
                    Ok(_) => {}
                    Err(error) => failure = failure.or(Some(error)),
                }
            }
            self.apply_batch(batch).await;
            if let Some(error) = failure {
                return Err(error);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(self.publish.borrow().clone(), self.history.clone(), self.snapshots.clone())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> Result<(), io::Error> {
        // A peer that was away during the raise may never apply its entry.
        if !self.is_between_raises && self.state.cluster_id().is_some() && self.state.feature_level() < known_level() {
            let received = snapshot.clone();
            let level = run_blocking(move || Ok(received.load(|_| Ok(()))?.state.feature_level())).await?;
            if level > self.state.feature_level() {
                self.keep_backup().await;
            }
        }
        self.is_between_raises = false;
        let (store, history, announced) = (self.snapshots.clone(), self.history.clone(), meta.clone());
        let state = run_blocking(move || {
            let (contents, file) = store.install(&announced, &snapshot)?;
            // CRASH: the snapshot is installed but the history is incomplete. The next start detects that and rebuilds
            // it.
            fill_history(&history, &file, &contents)?;
            Ok(contents.state)
        })
        .await?;
        self.state = state.clone();
        self.publish.send_replace(AppliedState::from_snapshot(meta, state));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        Ok(self.snapshots.current())
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let builder = self.clone();
        run_blocking(move || builder.build()).await
    }
}
