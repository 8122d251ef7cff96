//! openraft's type configuration, and aliases for its generic types.
//!
//! Leader ids are the standard ones (`leader_id_std`): at most one leader per term, log ids are `(term, index)`, as in
//! the Raft paper. Everything else in the coordinator names openraft's types through this module.

use std::fmt;

use bincode::{Decode, Encode};
use openraft::type_config::alias;
use rollcall_ident::Revision;
use rollcall_rollout::{LogEntry, Rejection, Reply};

openraft::declare_raft_types!(
    /// openraft's type configuration.
    pub TypeConfig:
        D = Logged,
        R = Option<WriteOutcome>,
        NodeId = u64,
        Node = PeerNode,
        Term = u64,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = super::runtime::Runtime,
);

/// A log entry's payload: one command of the state machine.
///
/// The wrapper provides the `Display` that openraft requires.
#[derive(Debug, Clone, PartialEq)]
pub struct Logged(pub LogEntry);

impl fmt::Display for Logged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl From<LogEntry> for Logged {
    fn from(entry: LogEntry) -> Self {
        Self(entry)
    }
}

/// The result of a committed write.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WriteOutcome {
    /// The entry's index. For a repeated request id, the index of the first entry.
    pub revision: Revision,
    /// The state machine's reply or rejection. Rejections are boxed because they are rare and ten times as large.
    pub outcome: Result<Reply, Box<Rejection>>,
}

/// What the membership records about a peer: where the others reach it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct PeerNode {
    /// `host:port` of its gRPC listener, as the other peers resolve it.
    pub grpc_addr: String,
}

impl fmt::Display for PeerNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.grpc_addr)
    }
}

/// A running openraft instance.
pub type Raft = openraft::Raft<TypeConfig, super::StateMachine>;
/// Term and index of an entry.
pub type LogId = alias::LogIdOf<TypeConfig>;
/// The term in a [`LogId`].
pub type CommittedLeaderId = alias::CommittedLeaderIdOf<TypeConfig>;
/// Term and node that is, or wants to be, leader.
pub type LeaderId = alias::LeaderIdOf<TypeConfig>;
/// A vote, granted by a quorum or not.
pub type Vote = alias::VoteOf<TypeConfig>;
/// An entry of the log.
pub type Entry = alias::EntryOf<TypeConfig>;
/// What an entry carries: nothing, a command, or a membership.
pub type Payload = alias::PayloadOf<TypeConfig>;
/// Voters (two sets of them while it changes) and learners.
pub type Membership = openraft::Membership<u64, PeerNode>;
/// A membership and the entry that set it.
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
/// What a snapshot covers.
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
/// A snapshot: what it covers and the file that holds it.
pub type Snapshot = alias::SnapshotOf<TypeConfig, super::snapshot_file::SnapshotFile>;
/// First and last of the log, as openraft asks for it.
pub type LogState = openraft::storage::LogState<TypeConfig>;

/// A log id from its parts.
pub fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}
