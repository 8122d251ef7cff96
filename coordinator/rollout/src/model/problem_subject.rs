//! What a finding of `doctor` or a problem is about.

use std::cmp::Ordering;
use std::fmt;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeName, PeerId, RolloutId, ScheduleName, UserName};

/// FORMAT: it is stored and ordered as the text that the API shows, such as `peer 5`. So a problem has the same key at
/// every feature level.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variants are what their names say")]
pub enum ProblemSubject {
    Cluster,
    Peer(PeerId),
    Group(GroupName),
    Rollout(RolloutId),
    Node(NodeName),
    Schedule(ScheduleName),
    Receiver(UserName),
    /// Something that no rule asks about, such as `store`.
    Other(String),
}

impl fmt::Display for ProblemSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("cluster"),
            Self::Peer(id) => write!(f, "peer {id}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Rollout(id) => write!(f, "rollout {id}"),
            Self::Node(name) => write!(f, "node {name}"),
            Self::Schedule(name) => write!(f, "schedule {name}"),
            Self::Receiver(name) => write!(f, "receiver {name}"),
            Self::Other(text) => f.write_str(text),
        }
    }
}

/// The inverse of `Display`.
impl From<String> for ProblemSubject {
    fn from(text: String) -> Self {
        let typed = match text.split_once(' ') {
            None if text == "cluster" => Some(Self::Cluster),
            Some(("peer", id)) => id.parse().ok().map(|id| Self::Peer(PeerId(id))),
            Some(("group", name)) => name.parse().ok().map(Self::Group),
            Some(("rollout", id)) => id.parse().ok().map(Self::Rollout),
            Some(("node", name)) => name.parse().ok().map(Self::Node),
            Some(("schedule", name)) => name.parse().ok().map(Self::Schedule),
            Some(("receiver", name)) => name.parse().ok().map(Self::Receiver),
            _ => None,
        };
        typed.filter(|typed| typed.to_string() == text).unwrap_or(Self::Other(text))
    }
}

impl Ord for ProblemSubject {
    fn cmp(&self, other: &Self) -> Ordering {
        if self == other { Ordering::Equal } else { self.to_string().cmp(&other.to_string()) }
    }
}

impl PartialOrd for ProblemSubject {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Encode for ProblemSubject {
    fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
        self.to_string().encode(to)
    }
}

impl<C> Decode<C> for ProblemSubject {
    fn decode<D: Decoder<Context = C>>(from: &mut D) -> Result<Self, DecodeError> {
        String::decode(from).map(Self::from)
    }
}

bincode::impl_borrow_decode!(ProblemSubject);
