//! The handle of a running peer: writes, reads, watches, membership and status.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::{ClusterId, ClusterTime, PeerId, Revision};
use rollcall_rollout::Proposal;
use tokio::sync::{Mutex, Semaphore, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::api::{Leadership, MemberStatus, MembershipError, Origin, ProposeError, RaftStatus, ReadError};
use super::leadership::{ClusterClock, FailureDetector, watch_leadership};
use super::membership::Membership;
use super::reading::Reader;
use super::short_replay::ShortReplay;
use super::start_error::StartError;
use super::tuning::Tuning;
use super::wire::{Clients, Directory, Network};
use super::writing::{CommitObserver, Proposer, Writer};
use crate::consensus::raft::{StateWatch, View};
use crate::consensus::storage::types::{Raft, WriteOutcome};
use crate::consensus::storage::{
    AppliedState, ApplyObserver, DataDir, History, Identity, LocalCopies, LogMetrics, LogStore, ReleaseFolder, Sizes,
    SnapshotStore, Storage, SyncTimes,
};
use crate::consensus::tls::Security;
use crate::host::environment;
use crate::host::shared::Shared;
use crate::host::task::spawn;

/// Callbacks that receive durations for the metrics.
#[derive(Clone, Default)]
pub struct Observers {
    /// Receives each write's commit latency.
    pub commit: Option<CommitObserver>,
    /// Receives the time to apply each entry.
    pub apply: Option<ApplyObserver>,
}

/// BOUND: how long [`Consensus::shutdown`] waits for openraft, which may be blocked by a stalled disk.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// A running peer. Clones share their state.
#[derive(Clone)]
pub struct Consensus {
    pub(super) inner: Shared<Inner>,
}

pub(super) struct Inner {
    pub identity: Identity,
    pub raft: Raft,
    pub applied: watch::Receiver<AppliedState>,
    pub directory: Directory,
    pub leadership: watch::Receiver<Option<Leadership>>,
    pub snapshots: SnapshotStore,
    pub copies: LocalCopies,
    pub log: LogStore,
    pub tuning: Tuning,
    /// Held while this peer receives a snapshot.
    pub receiving: Arc<Mutex<()>>,
    /// Held while this peer exports a snapshot.
    pub exporting: Arc<Semaphore>,
    /// See [`ShortReplay::writing`].
    writing_snapshot: Arc<Mutex<()>>,
    clock: Arc<ClusterClock>,
    pub writer: Writer,
    pub reader: Reader,
    pub membership: Membership,
    pub detector: FailureDetector,
    pub history: History,
    /// Stops this peer for a reason that openraft doesn't know of.
    pub fatal: watch::Sender<Option<String>>,
    /// Once set, requests of other peers are refused with `Stopping`.
    pub stopping: AtomicBool,
    tasks: std::sync::Mutex<Vec<JoinHandle<()>>>,
    /// Keeps the directory locked until the last handle is dropped.
    pub dir: Arc<DataDir>,
}

impl Inner {
    fn lock_tasks(&self) -> std::sync::MutexGuard<'_, Vec<JoinHandle<()>>> {
        self.tasks.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

impl Consensus {
    /// Opens storage and starts openraft and the background tasks.
    pub(super) async fn start(
        dir: Arc<DataDir>,
        identity: Identity,
        address: String,
        tuning: Tuning,
        observers: Observers,
        security: Security,
    ) -> Result<Self, StartError> {
        let opened = dir.clone();
        // Reads the whole log.
        let sizes = Sizes { history_revisions: tuning.history_revisions, ..Sizes::default() };
        let storage = environment::run_blocking(move || Storage::open(&opened, sizes)).await??;
        let Storage { log, state_machine, applied, history, snapshots } = storage;
        let path = dir.path().to_owned();
        let releases = environment::run_blocking(move || ReleaseFolder::open(&path)).await??;
        let state_machine = state_machine.observed_by(observers.apply);
        let config = tuning.to_config(&identity.cluster.to_string());
        let config = Arc::new(config.map_err(|error| StartError::Tuning { what: error.to_string() })?);
        let clients = Clients::new(identity, security);
        let network = Network::new(clients.clone(), Duration::from_millis(tuning.election_max_ms));
        let raft = Raft::new(identity.peer.0, config, network, log.clone(), state_machine)
            .await
            .map_err(|error| StartError::Raft { what: error.to_string() })?;
        let directory = Directory::new(raft.clone(), clients);
        let clock = Arc::new(ClusterClock::default());
        let (publish, leadership) = watch::channel(None);
        let proposer = Proposer {
            raft: raft.clone(),
            me: identity.peer,
            leadership: leadership.clone(),
            applied: applied.clone(),
            clock: clock.clone(),
            observer: observers.commit,
        };
        let detector = FailureDetector::new(raft.clone(), tuning, log.sync_times());
        let mut tasks = vec![
            spawn(watch_leadership(raft.clone(), applied.clone(), clock.clone(), publish)),
            spawn(detector.clone().run()),
            spawn(directory.clone().follow_members()),
        ];
        let writer = Writer::start(proposer, directory.clone(), &mut tasks);
        let states = StateWatch::new(applied.clone());
        let reader = Reader::start(raft.clone(), directory.clone(), leadership.clone(), states, &mut tasks);
        let fatal = watch::Sender::new(None);
        let membership = Membership {
            identity,
            address,
            process: environment::random_id().as_u128(),
            tuning,
            raft: raft.clone(),
            directory: directory.clone(),
            writer: writer.clone(),
            reader: reader.clone(),
            detector: detector.clone(),
            leadership: leadership.clone(),
            applied: applied.clone(),
            changing: Arc::default(),
            fatal: fatal.clone(),
        };
        tasks.push(spawn(membership.clone().resume_changes()));
        let writing_snapshot = Arc::<Mutex<()>>::default();
        let short_replay = ShortReplay {
            raft: raft.clone(),
            applied: applied.clone(),
            history: history.clone(),
            snapshots: snapshots.clone(),
            tuning,
            writing: writing_snapshot.clone(),
        };
        tasks.push(spawn(short_replay.run()));
        let inner = Inner {
            identity,
            raft,
            applied,
            directory,
            leadership,
            snapshots,
            copies: LocalCopies::new(releases),
            log,
            tuning,
            receiving: Arc::default(),
            exporting: Arc::new(Semaphore::new(1)),
            writing_snapshot,
            clock,
            writer,
            reader,
            membership,
            detector,
            history,
            fatal,
            stopping: AtomicBool::new(false),
            tasks: std::sync::Mutex::new(tasks),
            dir,
        };
        Ok(Self { inner: Shared::new(inner) })
    }

    /// Announces this peer's address in the background until the cluster has recorded it.
    pub(super) fn announce_address(&self) {
        let announce = self.inner.membership.clone().announce();
        self.inner.lock_tasks().push(spawn(announce));
    }

    /// Looks for peers that have moved to these addresses, in the background.
    pub fn find_moved_peers(&self, addresses: Vec<String>) {
        self.inner.lock_tasks().push(spawn(self.inner.membership.clone().find_moved_peers(addresses)));
    }

    /// The address that this process advertises. The cluster may still have another.
    pub fn advertised_address(&self) -> &str {
        &self.inner.membership.address
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> ClusterId {
        self.inner.identity.cluster
    }

    /// This peer's keys.
    pub fn security(&self) -> &Security {
        self.inner.directory.clients().security()
    }

    /// This peer's id.
    pub fn peer_id(&self) -> PeerId {
        self.inner.identity.peer
    }

    /// Proposes a write through the leader. A rejection by the state machine is returned in [`WriteOutcome`], not as an
    /// error.
    ///
    /// # Errors
    /// [`ProposeError::NotProposed`] if the write certainly has no effect, otherwise [`ProposeError::Unknown`].
    /// Dropping the future leaves the outcome unknown.
    pub async fn propose(&self, proposal: impl Into<Arc<Proposal>>) -> Result<WriteOutcome, ProposeError> {
        self.inner.writer.propose(proposal.into()).await
    }

    /// Proposes a write and retries until `deadline`. After an unknown outcome it retries only writes with a request
    /// id, which can't be applied twice.
    ///
    /// # Errors
    /// See [`propose`](Self::propose). If one attempt's outcome is unknown, the error is `Unknown` whatever later
    /// attempts return.
    pub async fn propose_until(
        &self,
        proposal: impl Into<Arc<Proposal>>,
        deadline: Instant,
    ) -> Result<WriteOutcome, ProposeError> {
        self.inner.writer.propose_until(proposal, deadline).await
    }

    /// Returns a state that includes every write acknowledged before this call.
    ///
    /// # Errors
    /// [`ReadError`] if that isn't possible by `deadline`.
    pub async fn read(&self, deadline: Instant) -> Result<View, ReadError> {
        self.inner.reader.read(deadline).await
    }

    /// This peer's applied state. It may be stale.
    pub fn state(&self) -> View {
        View::of(&self.inner.applied.borrow())
    }

    /// Watches this peer's applied state.
    pub fn applied(&self) -> StateWatch {
        StateWatch::new(self.inner.applied.clone())
    }

    /// Watches the leader. `None` while it is unknown, or this peer is elected but hasn't applied its first entry.
    pub fn leadership(&self) -> watch::Receiver<Option<Leadership>> {
        self.inner.leadership.clone()
    }

    /// The leader, unless it is silent or has lost its majority. [`leadership`](Self::leadership) names such a leader until
    /// another one is elected, so anything shown to operators uses this method.
    pub fn active_leader(&self) -> Option<Leadership> {
        let leadership = *self.inner.leadership.borrow();
        leadership.filter(|leadership| !self.inner.detector.has_lost(leadership.term))
    }

    /// Watches the term whose leader is silent or has lost its majority, if there is one.
    pub fn lost_term(&self) -> watch::Receiver<Option<u64>> {
        self.inner.detector.subscribe()
    }

    /// Adds the blank peer at `address`. Returns its id once it is a voter.
    ///
    /// # Errors
    /// [`MembershipError`]. After [`Unfinished`](MembershipError::Unfinished), repeating the request resumes it.
    pub async fn add_peer(&self, address: &str, origin: Origin) -> Result<PeerId, MembershipError> {
        self.inner.membership.add_peer(address, origin).await
    }

    /// Removes a peer. If it is the leader, leadership is transferred first.
    ///
    /// # Errors
    /// See [`add_peer`](Self::add_peer).
    pub async fn remove_peer(&self, peer: PeerId, origin: Origin) -> Result<(), MembershipError> {
        self.inner.membership.remove_peer(peer, origin).await
    }

    /// Transfers leadership to `to`.
    ///
    /// # Errors
    /// [`MembershipError::CantLead`] gives the reason.
    pub async fn transfer_leader(&self, to: PeerId) -> Result<(), MembershipError> {
        self.inner.membership.transfer_leader(to).await
    }

    /// The leader's view of the peers, or this peer's view if the leader is unreachable.
    pub async fn members(&self) -> Vec<MemberStatus> {
        self.inner.membership.members().await
    }

    /// This peer's view of the peers. Only the leader knows their replication progress.
    pub fn members_here(&self) -> Vec<MemberStatus> {
        self.inner.membership.members_here()
    }

    /// This peer's Raft status.
    pub fn status(&self) -> RaftStatus {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let index = |id: Option<crate::consensus::storage::types::LogId>| Revision(id.map_or(0, |id| id.index));
        let last = metrics.last_log_index;
        // The log starts after the last purged entry, or at 0.
        let first = metrics.purged.map_or(0, |purged| purged.index + 1);
        RaftStatus {
            term: metrics.current_term,
            last_log: Revision(last.unwrap_or_default()),
            committed: index(metrics.local_committed),
            applied: self.state().revision,
            snapshot: self.inner.snapshots.coverage().revision,
            log_entries: last.map_or(0, |last| (last + 1).saturating_sub(first)),
            queued_proposals: self.inner.writer.backlog(),
        }
    }

    /// The durations of this peer's log syncs.
    pub fn sync_times(&self) -> SyncTimes {
        self.inner.log.sync_times()
    }

    /// The current cluster time on the leader; on a follower, the time of the last applied entry.
    pub fn cluster_time(&self) -> ClusterTime {
        let state = &self.inner.applied.borrow().state;
        if state.is_at_serving_level() {
            self.inner.clock.now(state.clock(), environment::monotonic())
        } else {
            state.clock()
        }
    }

    /// When the log last refused a cloned node, and the message.
    pub fn refused_clone(&self) -> Option<(ClusterTime, Arc<str>)> {
        self.inner.applied.borrow().refused_clone.clone()
    }

    /// The events that this peer retains.
    pub fn history(&self) -> &History {
        &self.inner.history
    }

    /// The log's size and sync statistics.
    pub fn log_metrics(&self) -> LogMetrics {
        self.inner.log.metrics()
    }

    /// The size of this peer's newest snapshot, if it has one.
    pub fn snapshot_bytes(&self) -> Option<u64> {
        self.inner.snapshots.current().map(|current| current.snapshot.bytes())
    }

    /// Resolves when this peer has stopped: with the reason after a failure, with `None` after a shutdown. The process
    /// must then exit.
    pub async fn stopped(&self) -> Option<String> {
        let mut fatal = self.inner.fatal.subscribe();
        tokio::select! {
            reason = self.raft_stopped() => reason,
            reason = fatal.wait_for(Option::is_some) => reason.ok().and_then(|reason| reason.clone()),
        }
    }

    /// Stops this peer with a reason.
    pub fn fail(&self, reason: String) {
        self.inner.fatal.send_replace(Some(reason));
    }

    async fn raft_stopped(&self) -> Option<String> {
        // All of openraft's watches close when its core ends. This one changes least often.
        let mut ended = self.inner.raft.watch_vote_progress();
        while ended.changed().await.is_ok() {}
        match &self.inner.raft.metrics().borrow_watched().running_state {
            Err(openraft::errors::Fatal::Stopped) => None,
            Err(fatal) => Some(fatal.to_string()),
            Ok(()) => Some(String::from("consensus panicked (see the message above)")),
        }
    }

    /// Transfers leadership if a successor is ready, then stops. Dropping the last handle does not stop consensus.
    pub async fn shutdown(&self) {
        if self.is_elected()
            && let Some(successor) = self.inner.membership.best_successor()
            && let Err(error) = self.inner.membership.move_leader_here(successor).await
        {
            tracing::warn!(%error, successor = successor.0, "stopping without handing leadership over");
        }
        self.inner.stopping.store(true, Ordering::Relaxed);
        match timeout(SHUTDOWN_TIMEOUT, self.inner.raft.shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::error!(%error, "consensus didn't stop cleanly"),
            Err(_) => tracing::error!("consensus didn't stop within {SHUTDOWN_TIMEOUT:?}; check the disk"),
        }
        let tasks = std::mem::take(&mut *self.inner.lock_tasks());
        for task in tasks {
            task.abort();
            let _ = task.await;
        }
        let _ = timeout(SHUTDOWN_TIMEOUT, self.inner.writing_snapshot.lock()).await;
    }

    fn is_elected(&self) -> bool {
        self.inner.raft.server_metrics().borrow_watched().state == ServerState::Leader
    }

    pub(super) fn leads(&self) -> bool {
        self.inner.leadership.borrow().is_some_and(|leadership| leadership.is_me)
    }
}
