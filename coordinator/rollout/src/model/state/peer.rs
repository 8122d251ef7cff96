//! The registry entries of peers.

use bincode::{Decode, Encode};
use rollcall_ident::PeerId;

/// A permanent peer.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Peer {
    /// Its id.
    pub id: PeerId,
    /// `host:port` of its gRPC.
    pub address: String,
    /// What it has reported about itself, if anything.
    pub facts: Option<PeerFacts>,
    /// Its condition, as the leader last reported it.
    pub standing: PeerStanding,
}

impl Peer {
    /// A newly registered peer.
    pub(crate) fn new(id: PeerId, address: String) -> Self {
        Self { id, address, facts: None, standing: PeerStanding::Learner }
    }
}

/// What a peer reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PeerFacts {
    /// Its machine id; empty if the machine has none.
    pub machine_id: String,
    /// Version of its binary.
    pub version: String,
    /// The highest feature level that it knows.
    pub feature_level: u32,
}

/// The condition of a peer. It is replicated because the quorum guard needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum PeerStanding {
    /// It doesn't vote.
    Learner,
    /// It votes, is alive, and has the log.
    CaughtUp,
    /// It votes and is alive, and far behind in the log.
    Lagging,
    /// It votes, and the leader hasn't heard of it for too long.
    Silent,
}
