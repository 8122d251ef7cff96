//! The events of feature level 4.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, KeyId, Millis, NodeId, NodeName, UserName};

use super::{Grant, Invitee, Proof};
use crate::model::history::{Event, HistoryRecord};
use crate::model::log::Actor;

/// A change of keys, people, invitations or the CA. An `id` is the printed prefix of a hash.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "the `Display` text documents each variant")]
pub enum AccessEvent {
    /// How the record's actor was proved. It is an event because [`HistoryRecord`] can't gain a field.
    ActorProved(Proof),
    CaCreated {
        pin: KeyId,
    },
    CaRotated {
        pin: KeyId,
    },
    CaKeyExported {
        pin: KeyId,
    },
    ClusterSecured {
        locked_out: u64,
    },
    InvitationCreated {
        id: String,
        invitee: Invitee,
        uses: u32,
        ttl: Millis,
    },
    InvitationRevoked {
        id: String,
    },
    KeyRegistered {
        id: String,
        holder: String,
        invited_by: Actor,
    },
    KeyRevoked {
        id: String,
        holder: String,
    },
    RolesSet {
        user: UserName,
        grant: Grant,
    },
    UserRemoved {
        user: UserName,
    },
    UserSuspended {
        user: UserName,
    },
    UserConfirmed {
        user: UserName,
    },
    ClearAllowed {
        node: NodeId,
        name: NodeName,
    },
    SecondKeyClaimed {
        node: NodeId,
        name: NodeName,
        key: KeyId,
    },
    OperatorsAllowed {
        group: GroupName,
        allow: bool,
    },
    ApprovalSwitchedOff {
        group: GroupName,
    },
}

impl AccessEvent {
    pub(crate) fn group(&self) -> Option<&GroupName> {
        match self {
            Self::OperatorsAllowed { group, .. } | Self::ApprovalSwitchedOff { group } => Some(group),
            _ => None,
        }
    }

    pub(crate) fn node(&self) -> Option<(NodeId, &NodeName)> {
        match self {
            Self::ClearAllowed { node, name } | Self::SecondKeyClaimed { node, name, .. } => Some((*node, name)),
            _ => None,
        }
    }
}

impl fmt::Display for AccessEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ActorProved(proof) => write!(f, "proof of the actor: {proof}"),
            Self::CaCreated { pin } => write!(f, "CA {pin} created"),
            Self::CaRotated { pin } => write!(f, "CA rotated to {pin}"),
            Self::CaKeyExported { pin } => write!(f, "the key of CA {pin} was exported"),
            Self::ClusterSecured { locked_out: 0 } => f.write_str("the cluster is secure"),
            Self::ClusterSecured { locked_out } => write!(f, "the cluster is secure; callers locked out: {locked_out}"),
            Self::InvitationCreated { id, invitee, uses, ttl } => {
                write!(f, "invitation {id} created for {invitee} (uses: {uses}, valid for {ttl})")
            }
            Self::InvitationRevoked { id } => write!(f, "invitation {id} revoked"),
            Self::KeyRegistered { id, holder, invited_by } => {
                write!(f, "key {id} registered for {holder}, invited by {}", invited_by.0)
            }
            Self::KeyRevoked { id, holder } => write!(f, "key {id} of {holder} revoked"),
            Self::RolesSet { user, grant } => write!(f, "user {user} is {grant}"),
            Self::UserRemoved { user } => write!(f, "user {user} removed"),
            Self::UserSuspended { user } => write!(f, "user {user} suspended"),
            Self::UserConfirmed { user } => write!(f, "user {user} confirmed"),
            Self::ClearAllowed { name, .. } => write!(f, "{name} may connect without TLS until the cluster is secure"),
            Self::SecondKeyClaimed { name, key, .. } => {
                write!(f, "a second key, {key}, claimed to be {name} and was refused")
            }
            Self::OperatorsAllowed { group, allow: true } => {
                write!(f, "operators may roll out {group} on peers' machines")
            }
            Self::OperatorsAllowed { group, .. } => write!(f, "only admins may roll out {group} on peers' machines"),
            Self::ApprovalSwitchedOff { group } => write!(f, "{group} no longer requires approval"),
        }
    }
}

impl Event {
    /// Whether this only carries [`HistoryRecord::proof`]. Lists of events leave it out.
    #[must_use]
    pub fn is_proof(&self) -> bool {
        matches!(self, Self::Access(AccessEvent::ActorProved(_)))
    }
}

impl HistoryRecord {
    /// How the actor was proved. `None` for the coordinator, and for claims in an open cluster.
    #[must_use]
    pub fn proof(&self) -> Option<Proof> {
        match self.events.last()? {
            Event::Access(AccessEvent::ActorProved(proof)) => Some(*proof),
            _ => None,
        }
    }
}
