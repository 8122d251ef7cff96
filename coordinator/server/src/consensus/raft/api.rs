//! The errors and status types of consensus. They contain no openraft types.

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterId, Millis, PeerId, Revision, WallTime};
use rollcall_rollout::{Actor, Command, Proof, Proposal, State};
use tokio::time::Instant;

use crate::consensus::storage::DiskSpace;

/// The leader, as this peer knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leadership {
    /// The peer that leads.
    pub peer: PeerId,
    /// Whether this peer is the leader and has applied everything that earlier leaders committed.
    pub is_me: bool,
    /// The Raft term.
    pub term: u64,
    /// When this peer learned of this leader.
    pub since: Instant,
}

/// Why a write has no outcome. A refusal by the state machine is not one of these: it is an outcome, in
/// [`WriteOutcome`](crate::consensus::storage::types::WriteOutcome).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// The write reached no log and never will. A retry is safe.
    #[error("not proposed: {reason}")]
    NotProposed {
        /// The reason.
        reason: NotProposed,
    },
    /// The write may have been applied, or may be later. Retry with the same request id, or read the state.
    #[error("outcome unknown: {reason}")]
    Unknown {
        /// The reason.
        reason: Unknown,
    },
}

impl From<NotProposed> for ProposeError {
    fn from(reason: NotProposed) -> Self {
        Self::NotProposed { reason }
    }
}

impl From<Unknown> for ProposeError {
    fn from(reason: Unknown) -> Self {
        Self::Unknown { reason }
    }
}

/// Why a write wasn't proposed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum NotProposed {
    /// No leader is known: an election is going on, or no majority of the peers is alive.
    #[error("no leader is known; an election is going on, or too few peers are alive (`rollcall cluster status`)")]
    NoLeader,
    /// The peer that was asked as the leader isn't it any more.
    #[error("leadership moved away from peer {asked} meanwhile")]
    NotLeader {
        /// The former leader.
        asked: PeerId,
    },
    /// A leadership transfer is in progress.
    #[error("leadership is being handed over")]
    HandingOver,
    /// The leader has lost its majority and refuses writes.
    #[error("the leader cannot reach a majority of the peers")]
    QuorumLost,
    /// The leader can't be reached from the peer that was asked.
    #[error("leader {leader} can't be reached: {what}")]
    LeaderUnreachable {
        /// The leader.
        leader: PeerId,
        /// The underlying error.
        what: String,
    },
    /// The write queue is full.
    #[error("{waiting} writes are already queued; try again later")]
    Overloaded {
        /// The queue's length.
        waiting: u64,
    },
    /// The write is too large.
    #[error("the request takes {bytes} bytes, and at most {limit} are allowed")]
    TooLarge {
        /// Its size.
        bytes: u64,
        /// The limit.
        limit: u64,
    },
    /// The peer that was asked is stopping.
    #[error("the peer is stopping")]
    Stopping,
    /// The cluster has not reached the feature level that the write needs.
    #[error(transparent)]
    LevelTooLow(#[from] LevelTooLow),
}

/// The cluster has not reached a feature level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Encode, Decode)]
#[error(
    "the cluster is at feature level {level}, and this needs level {needed}. The level rises once every peer runs this \
     release: `rollcall cluster status` shows their versions. Upgrade and start each one, or remove a dead one with \
     `rollcall cluster remove-peer`"
)]
pub struct LevelTooLow {
    /// The cluster's level.
    pub level: u32,
    /// The level that is needed.
    pub needed: u32,
}

impl LevelTooLow {
    /// Checks that `state` has reached the level `needed`.
    ///
    /// # Errors
    /// It has not.
    pub fn check(state: &State, needed: u32) -> Result<(), Self> {
        let level = state.feature_level();
        if level >= needed { Ok(()) } else { Err(Self { level, needed }) }
    }
}

/// Why it isn't known whether a write took effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum Unknown {
    /// No majority confirmed it in time.
    #[error("it was not confirmed in time")]
    TimedOut,
    /// Leadership changed while it was being replicated.
    #[error("leadership changed while it was being replicated")]
    LeaderChanged,
    /// The connection to the leader broke after the request was sent.
    #[error("the connection to leader {leader} broke: {what}")]
    ConnectionLost {
        /// The leader.
        leader: PeerId,
        /// The underlying error.
        what: String,
    },
    /// The peer stopped meanwhile.
    #[error("the peer stopped meanwhile")]
    Stopped,
}

/// Why a linearizable read failed. A retry is always safe.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum ReadError {
    /// No leader is known.
    #[error("no leader is known; a stale read (`--stale`) is answered from this peer's own state")]
    NoLeader,
    /// The leader didn't confirm that it still leads, or can't be reached.
    #[error("leader {leader} didn't confirm its leadership: {what}")]
    NotConfirmed {
        /// The leader.
        leader: PeerId,
        /// The underlying error.
        what: String,
    },
    /// This peer didn't apply the read index in time.
    #[error("this peer has applied up to revision {applied}, and revision {needed} was needed in time")]
    Behind {
        /// The applied revision.
        applied: Revision,
        /// The read index.
        needed: Revision,
    },
    /// The read's deadline has passed.
    #[error("not confirmed in time; a stale read (`--stale`) is answered from this peer's own state")]
    TimedOut,
    /// This peer is stopping.
    #[error("the peer is stopping")]
    Stopping,
}

/// Who asked for a change of the peers or the CA, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// The actor.
    pub actor: Actor,
    /// The reason.
    pub reason: Option<String>,
    /// How the caller authenticated.
    pub proof: Proof,
}

impl Origin {
    /// The coordinator itself.
    pub fn coordinator(reason: impl Into<String>) -> Self {
        Self { actor: Actor::coordinator(), reason: Some(reason.into()), proof: Proof::Claimed }
    }

    /// A proposal of `command` from this origin.
    pub fn proposal(&self, command: Command) -> Proposal {
        let Self { actor, reason, proof } = self.clone();
        Proposal { actor, reason, request_id: None, expected_revision: None, command: command.proved(proof) }
    }
}

/// Why a membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum MembershipError {
    /// This peer has a cluster already.
    #[error("this peer is peer {peer} of cluster {cluster} already; `rollcall cluster add-peer` adds more peers")]
    AlreadyInitialised {
        /// The cluster.
        cluster: ClusterId,
        /// The id of the peer in it.
        peer: PeerId,
    },
    /// The peer that was asked belongs to no cluster yet.
    #[error("this peer belongs to no cluster yet; ask a peer of the cluster, or see `rollcall cluster status`")]
    Blank,
    /// The peer at the address belongs to another cluster.
    #[error(
        "the peer at {address} belongs to cluster {theirs} (as peer {peer}), not to {ours}; it keeps its data. To take \
         it in here, stop it, move its data directory away, start it empty, and add it again"
    )]
    OtherCluster {
        /// The address.
        address: String,
        /// Its cluster.
        theirs: ClusterId,
        /// Its id there.
        peer: PeerId,
        /// This cluster.
        ours: ClusterId,
    },
    /// The peer at the address was removed from this cluster.
    #[error(
        "the peer at {address} was peer {peer} of this cluster and has been removed; an id is never used again. Stop \
         it, move its data directory away, start it empty, and add it again"
    )]
    WasRemoved {
        /// The address.
        address: String,
        /// Its former id.
        peer: PeerId,
    },
    /// A member has this address, but the process there has no data.
    #[error(
        "peer {peer} at {address} is a member, but the process there has no data: its disk was lost or replaced. Run \
         `rollcall cluster remove-peer {peer}` first, then `rollcall cluster add-peer {address}` again"
    )]
    LostDisk {
        /// The address.
        address: String,
        /// The id under which it is known.
        peer: PeerId,
    },
    /// No peer answers at the address.
    #[error("no peer answers at {address}: {what}")]
    Unreachable {
        /// The address.
        address: String,
        /// The underlying error.
        what: String,
    },
    /// The peer doesn't support the cluster's feature level.
    #[error(
        "the peer at {address} knows feature levels up to {known}, and this cluster is at {level}: start the release \
         there that the other peers run, and add it again"
    )]
    TooOld {
        /// The address.
        address: String,
        /// The highest level that it knows.
        known: u32,
        /// The level of the cluster.
        level: u32,
    },
    /// The address is invalid.
    #[error("{address:?} is not an address: {expected}")]
    BadAddress {
        /// The given text.
        address: String,
        /// The expected form.
        expected: String,
    },
    /// There is no such peer.
    #[error("the cluster has no peer {peer}; `rollcall cluster status` lists them")]
    NoSuchPeer {
        /// The requested id.
        peer: PeerId,
    },
    /// The last voter can't be removed.
    #[error("peer {peer} is the only voter: without it the cluster would be gone")]
    LastVoter {
        /// The peer.
        peer: PeerId,
    },
    /// The remaining live voters would be no majority.
    #[error(
        "without peer {peer} only {live} of {voters} voters would be alive, which is no majority; bring the others \
         back first"
    )]
    WouldLoseQuorum {
        /// The peer to remove.
        peer: PeerId,
        /// Voters that are left and alive.
        live: u64,
        /// Voters that are left.
        voters: u64,
    },
    /// The peer can't lead.
    #[error("peer {peer} can't lead now: {what}")]
    CantLead {
        /// The peer.
        peer: PeerId,
        /// The reason.
        what: String,
    },
    /// Another process answers as the peer at the address that is on record.
    #[error(
        "peer {peer} says that it is at {announced}, and another process answers as peer {peer} at {known}: its data \
         directory was copied. Stop the one that shouldn't be, and move its data directory away"
    )]
    TwoProcesses {
        /// The id that both processes use.
        peer: PeerId,
        /// The address on record.
        known: String,
        /// The new one.
        announced: String,
    },
    /// The peer that was asked doesn't lead, not yet or not any more.
    #[error("peer {peer} doesn't lead now; the same request can be repeated")]
    NotLeading {
        /// The peer.
        peer: PeerId,
    },
    /// Another change is going on.
    #[error("another membership change is in progress; try again when it has finished")]
    InProgress,
    /// The state machine refused the registration.
    #[error("{what}")]
    Refused {
        /// The reason.
        what: String,
    },
    /// The change may have begun; the same request can be repeated.
    #[error("not finished: {what}; the same request can be repeated")]
    Unfinished {
        /// The underlying error.
        what: String,
    },
}

/// Why this peer can't replicate with another one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum PeerProblem {
    /// It answers, but without data.
    #[error(
        "it has lost its data: the process there is blank. Run `rollcall cluster remove-peer {peer}`, then `rollcall \
         cluster add-peer` with its address, or in a secure cluster `rollcall-coordinator join` on its machine"
    )]
    Blank {
        /// The id under which it is known.
        peer: PeerId,
    },
    /// Another peer answers at its address.
    #[error("peer {found} of cluster {cluster} answers at its address: check its address and its data directory")]
    SomebodyElse {
        /// The id of the peer that answers.
        found: PeerId,
        /// That peer's cluster.
        cluster: ClusterId,
    },
    /// It says that this peer was removed.
    #[error("it says that this peer was removed from the cluster; stop this peer and move its data directory away")]
    WeAreRemoved,
    /// It doesn't answer.
    #[error("it doesn't answer: {what}")]
    Unreachable {
        /// The underlying error.
        what: String,
    },
}

/// One peer of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MemberStatus {
    /// Its id.
    pub peer: PeerId,
    /// Where the others reach it.
    pub address: String,
    /// Whether it votes; a learner doesn't.
    pub voter: bool,
    /// Whether it leads.
    pub leader: bool,
    /// Milliseconds since the leader last heard of it; zero for the leader itself. Only the leader knows.
    pub last_heard_ms: Option<u64>,
    /// The last entry that it is known to hold. Only the leader knows.
    pub matched: Option<Revision>,
    /// The problem that the last call to it showed.
    pub problem: Option<PeerProblem>,
}

/// This peer's Raft status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftStatus {
    /// The Raft term.
    pub term: u64,
    /// The last entry in this peer's log.
    pub last_log: Revision,
    /// The last entry that is known to be committed.
    pub committed: Revision,
    /// The last entry that this peer has applied.
    pub applied: Revision,
    /// The last entry in this peer's newest snapshot.
    pub snapshot: Revision,
    /// How many entries this peer's log holds.
    pub log_entries: u64,
    /// Writes that wait on this peer to be proposed.
    pub queued_proposals: u64,
}

/// A peer's report on its own process and machine.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Checkup {
    /// The version it runs.
    pub version: String,
    /// Its machine's wall clock.
    pub wall_clock: WallTime,
    /// The last entry that it has applied.
    pub applied: Revision,
    /// Free space on the data directory's file system, or the system's error.
    pub disk: Result<DiskSpace, String>,
    /// How long the slowest sync of its log took since it started, in microseconds.
    pub slowest_sync_us: u64,
}

/// The limits of a peer's machine and configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Capacity {
    /// The process's limit on open files.
    pub open_files: u64,
    /// The median duration of recent log syncs.
    pub median_sync: Millis,
    /// The configured `election_timeout`.
    pub election_timeout: Millis,
}

/// A peer's report on its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct KeyReport {
    /// Whether it has the key of the CA that it knows as current.
    pub has_ca_key: bool,
    /// When the operator's certificate for its HTTP port expires.
    pub http_certificate_expires_at: Option<WallTime>,
}
