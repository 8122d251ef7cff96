//! Invitations, which admit new keys.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{Millis, NodeId, UserName, WallTime};

use super::{Grant, LOCAL_PREFIX, Patterns};
use crate::model::log::{Actor, Stamp};

/// The right to register keys. A used or expired one stays until its place is needed, so that a refusal can name the cause.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Invitation {
    /// Who may use it.
    pub invitee: Invitee,
    /// How many more keys it admits.
    pub uses_left: u32,
    /// When it ends.
    pub expiry: Expiry,
    /// How long it was valid when it was made.
    pub ttl: Millis,
    /// Who made it.
    pub invited_by: Actor,
}

impl Invitation {
    /// Whether it was made at a peer's local socket.
    pub(crate) fn is_local(&self) -> bool {
        self.invited_by.0.starts_with(LOCAL_PREFIX)
    }

    /// Whether it admits another key at `now`.
    #[must_use]
    pub fn is_usable(&self, now: Stamp) -> bool {
        self.uses_left > 0 && !self.expiry.has_passed(now)
    }
}

/// An end by both clocks. Cluster time stops while the cluster is off, and a wall clock can be set back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Expiry(pub Stamp);

impl Expiry {
    pub(crate) fn after(now: Stamp, ttl: Millis) -> Self {
        Self(Stamp { cluster_time: now.cluster_time + ttl, wall_time: WallTime(now.wall_time.0.saturating_add(ttl.0)) })
    }

    /// The time until the first clock reaches it.
    #[must_use]
    pub fn left(self, now: Stamp) -> Millis {
        self.0.cluster_time.since(now.cluster_time).min(Millis(self.0.wall_time.0.saturating_sub(now.wall_time.0)))
    }

    /// Whether either clock has reached it.
    #[must_use]
    pub fn has_passed(self, now: Stamp) -> bool {
        self.left(now) == Millis(0)
    }
}

/// Who may use an invitation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Invitee {
    /// New nodes.
    Node {
        /// The names that they may have.
        names: Patterns,
        /// The groups that they may join.
        groups: Patterns,
    },
    /// The machine that takes over an existing node, with that node's id or a new one.
    Replacement {
        /// The existing node.
        node: NodeId,
        /// The groups that it may join. An empty list keeps the limit of the existing node.
        groups: Patterns,
    },
    /// The nodes whose keys a restore without the CA key has dropped.
    RestoredNodes,
    /// Peers.
    Peer,
    /// A person.
    User {
        /// The person's name.
        name: UserName,
        /// The roles. `None` for a person who exists.
        grant: Option<Grant>,
    },
    /// The peer on the machine that takes over this node. Since feature level 10.
    PeerOfReplacement(NodeId),
}

impl Invitee {
    /// `node`, `peer` or `user`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Node { .. } | Self::Replacement { .. } | Self::RestoredNodes => "node",
            Self::Peer | Self::PeerOfReplacement(_) => "peer",
            Self::User { .. } => "user",
        }
    }

    /// The node whose machine it replaces.
    pub(crate) fn replaced_node(&self) -> Option<NodeId> {
        match self {
            Self::Replacement { node, .. } | Self::PeerOfReplacement(node) => Some(*node),
            Self::Node { .. } | Self::RestoredNodes | Self::Peer | Self::User { .. } => None,
        }
    }

    /// The command that makes another such invitation.
    pub(crate) fn command(&self) -> String {
        match self {
            Self::Node { .. } | Self::Peer => format!("rollcall invite {}", self.kind()),
            Self::Replacement { node, .. } => format!("rollcall node replace {node}"),
            Self::PeerOfReplacement(node) => format!("rollcall node replace {node} --with-peer"),
            Self::RestoredNodes => "rollcall node replace NODE".to_owned(),
            Self::User { name, .. } => format!("rollcall invite user {name}"),
        }
    }
}

impl fmt::Display for Invitee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node { names, groups } => write!(f, "nodes named {names} in groups {groups}"),
            Self::Replacement { node, .. } => write!(f, "the replacement of node {node}"),
            Self::PeerOfReplacement(node) => write!(f, "the peer beside the replacement of node {node}"),
            Self::RestoredNodes => f.write_str("the nodes of the restored cluster"),
            Self::Peer => f.write_str("peers"),
            Self::User { name, .. } => write!(f, "user {name}"),
        }
    }
}
