//! What feature level 2 adds to the state.
//!
//! Format 1 can't be extended, so a snapshot stores this in its own section after the state. A level 1 build can still
//! read the state and report that it is too old.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{BootId, GroupName, NodeId, ReleaseIdent, Revision, RolloutId};

use crate::{KillAction, Map};

/// What level 2 adds. Empty below that level.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Added {
    /// The `kill_action` of each group that was created at this level or has set it.
    pub kill_actions: Map<GroupName, KillAction>,
    /// Additional fields of each [`crate::Step`].
    pub steps: Map<(RolloutId, NodeId), StepNotes>,
    /// The members that were skipped before a rollout began. A rollback restores them.
    pub left_out: Map<RolloutId, Vec<NodeId>>,
    /// Nodes whose agent is too old to confirm health at the end of a soak.
    pub unconfirmed: Map<NodeId, ()>,
    /// Services that were taken out of an agent's config, but not retired.
    pub left_behind: Map<NodeId, Vec<GroupName>>,
    /// The earlier boot ids of each node, newest first. Only a cloned machine can connect with one of them.
    pub former_boots: Map<NodeId, Vec<BootId>>,
    /// Releases, without configuration, that announce a reboot or have asked for one.
    pub reboots: Map<ReleaseIdent, ()>,
    /// Rollouts whose next reboot is blocked, and the group that blocks it.
    pub needs_machine: Map<RolloutId, GroupName>,
}

/// Additional fields of a [`crate::Step`], for its current attempt.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct StepNotes {
    /// The service didn't end within its `stop_timeout` and was killed.
    pub was_killed: bool,
    /// The agent supports a health check on request.
    pub confirms_health: bool,
    /// The revision at which `min_healthy_time` ended. A good health check that ends later completes the soak.
    pub confirmation_asked: Option<Revision>,
    /// That health check has arrived.
    pub is_confirmed: bool,
    /// An operator ordered the step to skip `ready-to-update` and `drain`.
    pub skips_hooks: bool,
    /// An operator ordered the agent to kill the stopping process.
    pub kill_asked: bool,
    /// The last line of a hook that asked to be called again.
    pub hook_says: String,
    /// The decision on the step's request to reboot.
    pub reboot: Option<RebootAnswer>,
}

/// The decision on a request to reboot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum RebootAnswer {
    /// Every group on the machine allows the reboot.
    Granted,
    /// A group forbids it. The agent restarts the earlier release, and the step is queued again.
    Refused,
}

/// A part of the state that is stored apart from it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoredApart<T>(pub T);

impl<T> Encode for StoredApart<T> {
    fn encode<E: Encoder>(&self, _: &mut E) -> Result<(), EncodeError> {
        Ok(())
    }
}

impl<C, T: Default> Decode<C> for StoredApart<T> {
    fn decode<D: Decoder<Context = C>>(_: &mut D) -> Result<Self, DecodeError> {
        Ok(Self::default())
    }
}

impl<'de, C, T: Default> bincode::BorrowDecode<'de, C> for StoredApart<T> {
    fn borrow_decode<D: bincode::de::BorrowDecoder<'de, Context = C>>(_: &mut D) -> Result<Self, DecodeError> {
        Ok(Self::default())
    }
}
