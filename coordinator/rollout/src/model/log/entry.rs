//! Log entries: a command, its author and its time.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, RequestId, Revision, WallTime};

use super::Command;

/// The two times of an entry, given by the leader that proposed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub struct Stamp {
    /// The clock for deadlines. It stops while there is no leader.
    pub cluster_time: ClusterTime,
    /// The leader's wall clock, for display, alarms and the age of request ids.
    pub wall_time: WallTime,
}

/// Who asked for something: a person's or program's name, or `rollcall` for the coordinator itself.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Actor(pub String);

const COORDINATOR: &str = "rollcall";

impl Actor {
    /// The coordinator itself: planner, clock, sessions.
    #[must_use]
    pub fn coordinator() -> Self {
        Self(COORDINATOR.to_owned())
    }

    pub(crate) fn is_coordinator(&self) -> bool {
        self.0 == COORDINATOR
    }
}

/// A command that a client, a session or the planner submits to the log.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Proposal {
    /// Who asks.
    pub actor: Actor,
    /// Why, for the audit trail.
    pub reason: Option<String>,
    /// A retry with the same id is answered with the first outcome.
    pub request_id: Option<RequestId>,
    /// Rejects the command if its object changed after this revision.
    pub expected_revision: Option<Revision>,
    /// The decision.
    pub command: Command,
}

impl Proposal {
    /// A proposal of the coordinator itself.
    #[must_use]
    pub fn internal(command: Command) -> Self {
        Self { actor: Actor::coordinator(), reason: None, request_id: None, expected_revision: None, command }
    }

    /// Whether the coordinator itself asks.
    #[must_use]
    pub fn is_internal(&self) -> bool {
        self.actor.is_coordinator()
    }
}

/// One entry of the log, as it is persisted and replicated.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LogEntry {
    /// When it was proposed.
    pub stamp: Stamp,
    /// The proposal. It is shared because many stages read it and none changes it.
    pub proposal: Arc<Proposal>,
}

impl LogEntry {
    /// An entry as the leader makes it.
    #[must_use]
    pub fn new(stamp: Stamp, proposal: impl Into<Arc<Proposal>>) -> Self {
        Self { stamp, proposal: proposal.into() }
    }
}
