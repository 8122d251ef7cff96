//! The answer to an accepted command.

use bincode::{Decode, Encode};
use rollcall_ident::{Fence, FreezeId, PeerId, RolloutId, SessionEpoch, WindowId};

use super::Rejection;
use crate::model::access::KeyHolder;

/// The result of an accepted command.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Reply {
    /// The command has no result value.
    Done,
    /// The id of the new peer.
    PeerAdded(PeerId),
    /// A rollout has begun.
    RolloutStarted(RolloutId),
    /// The rollouts that a promotion started.
    Promoted(Vec<RolloutId>),
    /// The rollouts that a demotion stopped or rolled back.
    Demoted(Vec<RolloutId>),
    /// The id of the new window.
    WindowAdded(WindowId),
    /// A freeze was made.
    FreezeCreated(FreezeId),
    /// A token was granted.
    Granted(Fence),
    /// A session is open.
    SessionOpened(SessionEpoch),
    /// The answer to each report of a batch.
    Reported(Vec<Result<(), Rejection>>),
    /// The holder of an enrolled key. Since feature level 4.
    Enrolled(KeyHolder),
}
