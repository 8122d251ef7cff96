//! Disaster recovery: creates a new cluster from one surviving peer or a saved snapshot, after the old cluster has
//! permanently lost its majority.
//!
//! The new cluster starts from a snapshot. It holds the peer's snapshot, all of its log (committed or not), and an
//! event that records the recovery ([`State::recover`](rollcall_rollout::State::recover)). Its revision is far above
//! the old log, so new revisions exceed any that the lost majority may have issued.
//!
//! # Invariants
//! - The data directory is replaced atomically: see [`replace`].
//! - The new cluster has a new id, so old and new peers refuse each other's messages.
//!
//! # Deliberately absent
//! A check that the majority is really lost. Only the operator can know that.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use openraft::EntryPayload;
use openraft::storage::{RaftLogReader as _, RaftLogStorage as _};
use rollcall_ident::{ClusterId, FreezeId, PeerId, Revision, ScheduleName, UserName, WallTime};
use rollcall_rollout::{
    Actor, ChainedRecord, NewCa, Recovered, RecoveredAccess, Recovery, Schedule, State, Store, Subscription,
};

use super::disk::VoteV1;
use super::error::{IoContext as _, StorageError};
use super::files::create_dir_durable;
use super::identity::{DataDir, Identity};
use super::log_store::LogStore;
use super::recover::{LOG_DIR, SNAPSHOT_DIR, Sizes, Storage};
use super::refound_keys::{self, ExportedKey};
use super::replace::{self, Replacement};
use super::snapshot_build::SnapshotBuilder;
use super::snapshot_file::SnapshotFile;
use super::snapshot_store::SnapshotStore;
use super::state_machine::AppliedState;
use super::types::{Entry, LogId, Membership, PeerNode, StoredMembership, Vote, log_id};
use crate::consensus::storage::KeyError;

/// A temporary data directory into which a saved snapshot is installed for reading.
const SOURCE_DIR: &str = "source";

/// The parameters of a recovery.
#[derive(Debug, Clone)]
pub struct Refounding {
    /// The new cluster's id.
    pub cluster: ClusterId,
    /// The address of its only peer. `None` keeps the previous address.
    pub address: Option<String>,
    /// The operator who runs the recovery.
    pub actor: Actor,
    /// The operator's reason.
    pub reason: Option<String>,
    /// The time of the recovery on this machine's clock.
    pub wall_time: WallTime,
    /// The file from `cluster export-ca-key`.
    pub ca_key: Option<ExportedKey>,
}

/// A summary of the surviving data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remains {
    /// The old cluster's id.
    pub cluster: Option<ClusterId>,
    /// The index of the last surviving entry.
    pub revision: Revision,
    /// The term of that entry.
    pub term: u64,
    /// The old cluster's voters.
    pub voters: Vec<PeerId>,
}

/// The result of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refounded {
    /// The ids of the new cluster and its only peer.
    pub identity: Identity,
    /// That peer's address. Empty if it is not known yet.
    pub address: String,
    /// The new cluster's first revision.
    pub revision: Revision,
    /// The data that it was created from.
    pub remains: Remains,
    /// The old cluster's peers that were dropped.
    pub given_up: Vec<PeerId>,
    /// The freeze that holds all groups until an operator lifts it.
    pub freeze: FreezeId,
    /// The folder that keeps the old files.
    pub former_files: Option<PathBuf>,
    /// What happened to credentials. `None` for an open cluster.
    pub access: Option<RecoveredAccess>,
    /// Whether the CA key was lost, so that nodes and people must join again.
    pub has_new_ca: bool,
    /// The records of the stored releases. A snapshot does not hold their files.
    pub store: Store,
    /// The receivers of notifications that must be added again.
    pub receivers: Vec<(UserName, Subscription)>,
    /// The schedules as they were. They lose their pings, and do nothing until somebody sets them again.
    pub schedules: Vec<(ScheduleName, Schedule)>,
}

/// Why a recovery failed. The data directory is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum RefoundError {
    /// The folder can't be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A key file can't be read or written.
    #[error(transparent)]
    Keys(#[from] KeyError),
    /// The exported CA key is the wrong one.
    #[error(
        "{} isn't the CA key for this data: {what}; name the matching file from `rollcall cluster export-ca-key`, or leave \
         out `--ca-key`",
        path.display()
    )]
    CaKey {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// The nodes' invitation needs the peer's address.
    #[error("without `--ca-key FILE`, all nodes must join again; give `--advertise HOST:PORT` for their invitation")]
    NoAddress,
    /// A new CA would already have expired.
    #[error("this machine's clock isn't set; correct it, for example with `timedatectl set-ntp true`")]
    ClockNotSet,
    /// The folder holds no peer.
    #[error(
        "{} holds no peer: name the data directory of a stopped peer of the cluster, or make one of a saved snapshot with \
         `rollcall snapshot restore FILE --data-dir`",
        path.display()
    )]
    NoPeer {
        /// The folder.
        path: PathBuf,
    },
    /// The folder is not empty.
    #[error(
        "{} isn't empty (it holds {found:?}): a snapshot is restored into an empty data directory; name another one, or \
         move away what is there",
        path.display()
    )]
    NotEmpty {
        /// The folder.
        path: PathBuf,
        /// The name of one entry in the folder.
        found: String,
    },
    /// The file is not an intact snapshot.
    #[error("{}: not a whole snapshot: {what}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the damage.
        what: String,
    },
    /// The data does not include the cluster's initialisation.
    #[error(
        "nothing was ever written in {}: there is nothing to recover; start it empty, and make a cluster with `rollcall \
         cluster init`",
        path.display()
    )]
    Nothing {
        /// The folder, or the file.
        path: PathBuf,
    },
}

/// Summarises a stopped peer's data without recovering it.
///
/// # Errors
/// [`RefoundError`] if the folder holds no usable peer.
pub fn look_at_peer(path: &Path) -> Result<(Identity, Remains), RefoundError> {
    let (dir, identity) = peer_in(path)?;
    let source = Source::open(&dir, path)?;
    Ok((identity, source.remains))
}

/// Creates a new cluster from a stopped peer's data directory. The peer keeps its id. Blocks.
///
/// # Errors
/// [`RefoundError`] names the cause.
pub fn refound_peer(path: &Path, refounding: &Refounding) -> Result<Refounded, RefoundError> {
    let (dir, identity) = peer_in(path)?;
    let replacement = Replacement::begin(&dir)?;
    let source = Source::open(&dir, path)?;
    let address = refounding.address.clone().unwrap_or_else(|| source.address_of(identity.peer));
    let refounded = source.refound(path, replacement.path(), Some(identity.peer), address, refounding)?;
    let former_files = replacement.commit()?;
    Ok(Refounded { former_files, ..refounded })
}

/// Creates a new cluster from a saved snapshot, in an empty data directory. The peer gets a new id. Blocks.
///
/// # Errors
/// [`RefoundError`] names the cause.
pub fn refound_snapshot(
    snapshot: &SnapshotFile,
    path: &Path,
    refounding: &Refounding,
) -> Result<Refounded, RefoundError> {
    let file = snapshot.path();
    let damaged = |error| match error {
        // `StorageError::Damaged` advises rebuilding the peer, which does not apply to a saved file.
        StorageError::Damaged { path, what } => RefoundError::Damaged { path, what },
        error => RefoundError::Storage(error),
    };
    let meta = snapshot.load(|_| Ok(())).and_then(|loaded| loaded.meta(file)).map_err(damaged)?;
    let dir = DataDir::lock(path)?;
    if let Some(found) = replace::first_in(&dir)? {
        return Err(RefoundError::NotEmpty { path: path.to_owned(), found });
    }
    let replacement = Replacement::begin(&dir)?;
    let source_path = replacement.path().join(SOURCE_DIR);
    let source_dir = DataDir::lock(&source_path)?;
    SnapshotStore::open(&source_path.join(SNAPSHOT_DIR))?.0.install(&meta, snapshot)?;
    let source = Source::open(&source_dir, file)?;
    let address = refounding.address.clone().unwrap_or_default();
    let refounded = source.refound(path, replacement.path(), None, address, refounding)?;
    drop(source_dir);
    fs::remove_dir_all(&source_path).at("remove", &source_path)?;
    replacement.commit()?;
    Ok(refounded)
}

fn peer_in(path: &Path) -> Result<(DataDir, Identity), RefoundError> {
    let no_peer = || RefoundError::NoPeer { path: path.to_owned() };
    if !path.is_dir() {
        return Err(no_peer());
    }
    let dir = DataDir::lock(path)?;
    let identity = dir.load_identity()?.ok_or_else(no_peer)?;
    Ok((dir, identity))
}

/// The surviving data, including the log entries after the snapshot.
///
/// Those entries are applied in memory only. They may be uncommitted, so they must not reach the history of a peer that
/// could still rejoin its old cluster.
struct Source {
    storage: Storage,
    /// The state in the newest snapshot.
    start: AppliedState,
    /// The result of applying the rest of the log.
    tail: Tail,
    last: LogId,
    vote: Option<Vote>,
    remains: Remains,
}

impl Source {
    fn open(dir: &DataDir, named: &Path) -> Result<Self, RefoundError> {
        let mut storage = Storage::open(dir, Sizes { history_revisions: u64::MAX, ..Sizes::default() })?;
        let failed = |error: io::Error| StorageError::io("read the Raft log in", dir.path(), error);
        let start = storage.applied.borrow().clone();
        let mut tail = Tail::behind(&start);
        let vote = block_on(async {
            let (_, last) = storage.log.bounds()?;
            let to = last.map_or(0, |last| last.index + 1);
            let mut next = start.last_applied.map_or(0, |applied| applied.index + 1);
            while next < to {
                let entries = storage.log.limited_get_log_entries(next, to).await?;
                let Some(last) = entries.last() else { break };
                next = last.log_id.index + 1;
                entries.into_iter().for_each(|entry| tail.take(entry));
            }
            storage.log.read_vote().await
        });
        let vote = vote.map_err(failed)?;
        let cluster = tail.state.cluster_id();
        let nothing = RefoundError::Nothing { path: named.to_owned() };
        let Some(last) = tail.last.filter(|_| cluster.is_some()) else { return Err(nothing) };
        let remains = Remains {
            cluster,
            revision: Revision(last.index),
            term: last.leader_id.term,
            voters: tail.membership.voter_ids().map(PeerId).collect(),
        };
        Ok(Self { storage, start, tail, last, vote, remains })
    }

    fn address_of(&self, peer: PeerId) -> String {
        let member = self.tail.membership.membership().get_node(&peer.0).map(|node| node.grpc_addr.clone());
        let registered = || self.tail.state.peers().get(&peer).map(|peer| peer.address.clone());
        member.or_else(registered).unwrap_or_default()
    }

    /// Writes the new cluster's files into `target`.
    fn refound(
        self,
        data_dir: &Path,
        target: &Path,
        peer: Option<PeerId>,
        address: String,
        refounding: &Refounding,
    ) -> Result<Refounded, RefoundError> {
        let Refounding { cluster, actor, reason, wall_time, .. } = refounding;
        let Tail { mut state, mut records, .. } = self.tail;
        let before = state.audit_head();
        let schedules = state.schedules().iter().map(|(name, it)| (name.clone(), Schedule::clone(it))).collect();
        let recovery = Recovery { cluster_id: *cluster, peer, address: address.clone() };
        let new_ca = refound_keys::store_ca(&state, data_dir, target, &address, refounding)?;
        let Recovered { revision, peer, given_up, freeze, record, access, receivers } = state.recover_with(
            Revision(self.last.index),
            *wall_time,
            actor,
            reason.as_deref(),
            &recovery,
            new_ca.as_ref(),
        );
        let access = state.access().ca.is_some().then_some(access);
        if access.is_some() {
            refound_keys::store_peer(&state, peer, target)?;
        }
        records.push(ChainedRecord::new(before, record));
        // Start above every term that this peer saw in the old cluster.
        let term = self.vote.map_or(0, |vote| vote.leader_id.term).max(self.last.leader_id.term) + 1;
        let begins = log_id(term, revision.0);
        let store = state.store().clone();
        let begun = AppliedState {
            state: crate::host::shared::Shared::new(state),
            last_applied: Some(begins),
            membership: only_voter(peer, &address, begins),
            ..AppliedState::default()
        };
        let identity = Identity { cluster: *cluster, peer };
        let dir = DataDir::lock(target)?;
        let (snapshots, _) = SnapshotStore::open(&target.join(SNAPSHOT_DIR))?;
        let Self { storage: Storage { history, snapshots: old_snapshots, .. }, start, remains, .. } = self;
        SnapshotBuilder::new(start, history, old_snapshots).build_successor(&snapshots, &begun, &records)?;
        begin_log(&target.join(LOG_DIR), begins, peer)?;
        dir.store_identity(identity)?;
        Ok(Refounded {
            identity,
            address,
            revision,
            remains,
            given_up,
            freeze,
            former_files: None,
            store,
            receivers,
            schedules,
            access,
            has_new_ca: matches!(new_ca, Some(NewCa::Unrelated { .. })),
        })
    }
}

/// The result of applying the log entries after a snapshot.
struct Tail {
    state: State,
    last: Option<LogId>,
    membership: StoredMembership,
    /// The events of those entries. BOUND: the log is purged after each snapshot.
    records: Vec<ChainedRecord>,
}

impl Tail {
    fn behind(start: &AppliedState) -> Self {
        let AppliedState { state, last_applied, membership, .. } = start.clone();
        Self { state: State::clone(&state), last: last_applied, membership, records: Vec::new() }
    }

    fn take(&mut self, entry: Entry) {
        self.last = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(new) => self.membership = StoredMembership::new(Some(entry.log_id), new),
            EntryPayload::Normal(proposal) => {
                let previous = self.state.audit_head();
                let applied = self.state.apply(Revision(entry.log_id.index), &proposal.0);
                if self.state.audit_head() != previous {
                    let hash = self.state.audit_head().hash;
                    self.records.push(ChainedRecord { previous, record: applied.record, hash });
                }
            }
        }
    }
}

fn only_voter(peer: PeerId, address: &str, since: LogId) -> StoredMembership {
    let nodes = BTreeMap::from([(peer.0, PeerNode { grpc_addr: address.to_owned() })]);
    let membership = Membership::new(vec![BTreeSet::from([peer.0])], nodes);
    StoredMembership::new(Some(since), membership.expect("one voter, which is among the nodes"))
}

/// Creates an empty log whose next entry follows `begins`.
fn begin_log(dir: &Path, begins: LogId, peer: PeerId) -> Result<(), StorageError> {
    create_dir_durable(dir)?;
    let mut log = LogStore::open(dir)?;
    let vote = Vote::from(VoteV1 { term: begins.leader_id.term, node: peer.0, committed: true });
    let begun = block_on(async {
        log.save_vote(&vote).await?;
        log.purge(begins).await?;
        // ORDER: saving the vote again syncs the log, which makes the purge durable.
        log.save_vote(&vote).await
    });
    begun.at("create the Raft log in", dir)
}

/// Runs `work` on a temporary runtime. Recovery is offline, and these futures wait only for the disk.
fn block_on<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}
