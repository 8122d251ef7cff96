//! The messages between peers.
//!
//! openraft's encoding isn't stable, so each of its messages has a versioned counterpart here. A released struct never
//! changes, and new variants go at the end. Every message is sealed as [`Kind::PEER_MESSAGE`].

#![allow(missing_docs, reason = "only tests use these types outside the crate")]

use std::sync::Arc;

use bincode::{CodecError, Decode, Encode, Kind};
use bytes::Bytes;
use rollcall_ident::{ClusterId, PeerId, Revision};
use rollcall_rollout::{Actor, Proof, Proposal, SealingKeyId, StoredFile};

use crate::consensus::raft::api::{
    Capacity, Checkup, KeyReport, MemberStatus, MembershipError, NotProposed, Origin, ReadError, Unknown,
};
use crate::consensus::storage::types::WriteOutcome;
use crate::consensus::storage::{CopyError, EntryV1, LogIdV1, StoredMembershipV1, VoteV1};

/// The gRPC service.
pub const SERVICE: &str = "rollcall.peer.v1.Peer";
/// One request, one reply.
pub const CALL: &str = "/rollcall.peer.v1.Peer/Call";
/// A stream of appends, each with its reply, in order.
pub const APPEND: &str = "/rollcall.peer.v1.Peer/Append";
/// A snapshot: its head, then its chunks; one reply at the end.
pub const SNAPSHOT: &str = "/rollcall.peer.v1.Peer/Snapshot";
/// The file of a stored release: a head and its reply, then raw bytes. `PutFile` gets a second reply at the end.
pub const FILE: &str = "/rollcall.peer.v1.Peer/File";

/// BOUND: snapshot bytes per message. The receiver holds one chunk at a time.
pub const CHUNK_BYTES: usize = 1 << 20;

/// The receiver of `Identify`, whose id isn't known yet.
pub const ANYBODY: PeerId = PeerId(0);

/// A request with its sender and receiver.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct RequestV1 {
    /// The sender's cluster.
    pub cluster: ClusterId,
    /// The sender.
    pub from: PeerId,
    /// The receiver.
    pub to: PeerId,
    /// The payload.
    pub body: BodyV1,
}

/// The header of every [`RequestV1`].
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct RequestHeadV1 {
    pub cluster: ClusterId,
    pub from: PeerId,
    pub to: PeerId,
}

/// The payload of a request.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum BodyV1 {
    Vote(VoteRequestV1),
    PreVote(VoteRequestV1),
    Append(AppendV1),
    SnapshotHead(SnapshotHeadV1),
    SnapshotChunk(Vec<u8>),
    TransferLeader(TransferLeaderV1),
    Identify,
    Join,
    Propose {
        writes: Vec<ForwardedV1>,
        timeout_ms: u64,
    },
    ReadIndex {
        timeout_ms: u64,
    },
    Change(ChangeV1),
    Members,
    Checkup,
    WhichProcess,
    Capacity,
    KeyReport,
    /// Asks for a CA key.
    CaKey {
        pin: [u8; 32],
    },
    /// Tells the receiver to fetch a CA key from the sender, once it has applied `revision`.
    TakeCaKey {
        pin: [u8; 32],
        revision: Revision,
    },
    /// The sender has enrolled and asks to become a voter.
    Promote {
        address: String,
    },
    FileQuery(FileQueryV1),
    PutFile(StoredFile),
    GetFile(StoredFile),
    /// Like `CaKey`, for the key of a receiver.
    SealingKey {
        id: [u8; 32],
    },
    /// Like `TakeCaKey`, for the key of a receiver.
    TakeSealingKey {
        id: [u8; 32],
        revision: Revision,
    },
    /// Which of these keys does the receiver lack?
    MissingSealingKeys(Vec<SealingKeyId>),
}

/// A request about the files of stored releases.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum FileQueryV1 {
    /// Which of these recorded files does the receiver hold?
    Holds(Vec<StoredFile>),
    /// Does it have room for a file?
    Room { size_bytes: u64 },
    /// Tells it to verify its copy, or else to fetch one.
    Complete { file: StoredFile, holders: Vec<PeerId> },
}

/// A private key as PEM.
#[derive(Clone, PartialEq, Encode, Decode)]
pub struct KeyPemV1(pub String);

impl std::fmt::Debug for KeyPemV1 {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KeyPemV1(…)")
    }
}

/// A write that a follower forwards to the leader.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct ForwardedV1 {
    pub proposal: Arc<Proposal>,
    /// Always `false`, and ignored by the receiver. Peers of version 0.1.0 send and expect it.
    pub reserved: bool,
}

/// A random id per process start. It tells two processes with the same peer id apart.
pub type ProcessId = u128;

/// A vote or pre-vote request.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct VoteRequestV1 {
    pub vote: VoteV1,
    pub last_log_id: Option<LogIdV1>,
    pub leadership_transfer: bool,
}

/// Entries to append; none in a heartbeat.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct AppendV1 {
    pub vote: VoteV1,
    pub prev_log_id: Option<LogIdV1>,
    pub entries: Vec<EntryV1>,
    pub leader_commit: Option<LogIdV1>,
}

/// A snapshot's metadata, sent before its chunks.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct SnapshotHeadV1 {
    pub vote: VoteV1,
    pub last_log_id: Option<LogIdV1>,
    pub membership: StoredMembershipV1,
    pub bytes: u64,
}

/// The leader asks a follower to take over.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct TransferLeaderV1 {
    pub from_leader: VoteV1,
    pub to: u64,
    pub last_log_id: Option<LogIdV1>,
}

/// A membership change, forwarded to the leader.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum ChangeV1 {
    AddPeer { address: String, origin: OriginV1 },
    RemovePeer { peer: PeerId, origin: OriginV1 },
    MoveLeader { to: PeerId },
    PeerMoved { peer: PeerId, address: String },
    RemovePeerWithProof { peer: PeerId, origin: OriginV1, proof: Proof },
}

/// An [`Origin`] without its proof.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct OriginV1 {
    pub actor: Actor,
    pub reason: Option<String>,
}

impl OriginV1 {
    pub fn with(self, proof: Proof) -> Origin {
        Origin { actor: self.actor, reason: self.reason, proof }
    }
}

impl From<Origin> for OriginV1 {
    fn from(Origin { actor, reason, .. }: Origin) -> Self {
        Self { actor, reason }
    }
}

/// The answer to a message.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum ReplyV1 {
    Refused(RefusalV1),
    Vote(VoteReplyV1),
    Appended(AppendedV1),
    SnapshotInstalled {
        vote: VoteV1,
    },
    TransferLeader(TransferLeaderReplyV1),
    Identity(IdentityV1),
    Joined,
    /// One for each proposal, in their order.
    Proposed(Vec<ProposedV1>),
    ReadIndex(Result<Revision, ReadError>),
    /// With the id of the peer that was added.
    Changed(Result<Option<PeerId>, MembershipError>),
    Members(Result<Vec<MemberStatus>, MembershipError>),
    /// The request was decoded, but handling it failed.
    Failed(String),
    Checkup(Box<Checkup>),
    Process(ProcessId),
    Capacity(Capacity),
    KeyReport(KeyReport),
    CaKey(Option<KeyPemV1>),
    CaKeyTaken(bool),
    /// The list answers `Holds`, and is otherwise empty.
    Files(Result<Vec<bool>, CopyError>),
    MissingSealingKeys(Vec<SealingKeyId>),
}

/// The reply to `Identify`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IdentityV1 {
    /// `None` on a blank peer.
    pub known_as: Option<(ClusterId, PeerId)>,
    /// The highest feature level that it knows.
    pub feature_level: u32,
}

/// Why a request was refused without being processed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum RefusalV1 {
    /// The receiver has no identity.
    #[error(
        "peer {addressed} was addressed and this peer is blank: it has no data. If it was peer {addressed}, its disk was \
         lost or replaced: run `rollcall cluster remove-peer {addressed}`, then `rollcall cluster add-peer`, or in a \
         secure cluster `rollcall-coordinator join`"
    )]
    Blank { addressed: PeerId },
    /// The receiver belongs to another cluster.
    #[error(
        "this is peer {peer} of cluster {ours}, and the message comes from cluster {theirs}: one of the two was started \
         with the other cluster's data directory or address"
    )]
    WrongCluster { ours: ClusterId, peer: PeerId, theirs: ClusterId },
    /// The receiver is another peer of the same cluster.
    #[error(
        "this is peer {ours} of cluster {cluster}, and peer {addressed} was addressed: the address of peer {addressed} \
         leads here, or this peer was started with another one's data directory"
    )]
    WrongPeer { cluster: ClusterId, ours: PeerId, addressed: PeerId },
    /// The sender isn't a peer of the cluster any more.
    #[error(
        "peer {peer} was removed from cluster {cluster}, and an id is never used again: stop that peer and move its data \
         directory away; started empty it can be added again"
    )]
    Removed { cluster: ClusterId, peer: PeerId },
    /// The receiver has data already.
    #[error("this is peer {peer} of cluster {cluster} already and keeps its data")]
    AlreadyJoined { cluster: ClusterId, peer: PeerId },
    /// The receiver is stopping.
    #[error("the peer is stopping")]
    Stopping,
    /// The receiver is at its concurrency limit.
    #[error("busy: {what}")]
    Busy { what: String },
    /// The connection does not prove that the sender is this peer.
    #[error("{what}")]
    NotAdmitted { what: String },
}

/// The reply to a vote or pre-vote request.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct VoteReplyV1 {
    pub vote: VoteV1,
    pub granted: bool,
    pub last_log_id: Option<LogIdV1>,
}

/// The reply to an append.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum AppendedV1 {
    /// The log is synced up to this entry.
    Upto(Option<LogIdV1>),
    /// The log doesn't contain `prev_log_id`.
    Conflict(LogIdV1),
    /// The sender doesn't lead any more.
    HigherVote(VoteV1),
}

/// Whether the follower takes over.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum TransferLeaderReplyV1 {
    Accepted,
    VoteChanged { expected: VoteV1, actual: VoteV1 },
    LogNotFlushed { expected: Option<LogIdV1>, actual: Option<LogIdV1> },
}

/// The outcome of a forwarded write.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum ProposedV1 {
    Answered(WriteOutcome),
    NotProposed(NotProposed),
    Unknown(Unknown),
}

pub fn seal<T: Encode>(message: &T) -> Bytes {
    bincode::seal(Kind::PEER_MESSAGE, message).into()
}

pub fn open<T: Decode<()>>(frame: &[u8]) -> Result<T, CodecError> {
    bincode::open(Kind::PEER_MESSAGE, frame)
}

/// Returns the header of a message whose checksum is valid but whose body this version can't decode.
pub fn header_if_unknown(frame: &[u8]) -> Option<RequestHeadV1> {
    let is_whole = matches!(open::<RequestV1>(frame), Err(CodecError::Malformed(_)));
    is_whole.then(|| bincode::open_beginning(Kind::PEER_MESSAGE, frame).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_of_a_newer_message_is_readable() {
        let head = RequestHeadV1 { cluster: ClusterId([0xAB; 16]), from: PeerId(1), to: PeerId(3) };
        let from_a_newer_version: Bytes = bincode::seal(Kind::PEER_MESSAGE, &(head.clone(), 99_u8)).into();
        assert_eq!(header_if_unknown(&from_a_newer_version), Some(head.clone()));
        let mut damaged = from_a_newer_version.to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        assert_eq!(header_if_unknown(&damaged), None);
        let RequestHeadV1 { cluster, from, to } = head;
        assert_eq!(header_if_unknown(&seal(&RequestV1 { cluster, from, to, body: BodyV1::Join })), None);
    }

    #[test]
    fn truncated_frames_and_wrong_kinds_are_refused() {
        let frame = seal(&ReplyV1::Joined);
        assert_eq!(open::<ReplyV1>(&frame), Ok(ReplyV1::Joined));
        for cut in 0..frame.len() {
            assert!(open::<ReplyV1>(&frame[..cut]).is_err());
        }
        assert!(open::<ReplyV1>(&bincode::seal(Kind::VOTE, &ReplyV1::Joined)).is_err());
    }
}
