//! What feature level 2 adds to the state.
//!
//! Format 1 has no room for it, so a snapshot stores it in a section of its own behind the state. A build that knows level 1
//! alone can still read the state, and tells the operator that it is too old.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{BootId, GroupName, NodeId, ReleaseIdent, Revision, RolloutId};

use crate::{KillAction, Map};

/// What level 2 adds. Empty below that level.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Added {
    /// Of each group that was declared at this level, or has set it since.
    pub kill_actions: Map<GroupName, KillAction>,
    /// By rollout and node: what is known of a step beyond [`crate::Step`].
    pub steps: Map<(RolloutId, NodeId), StepNotes>,
    /// The members that an operator had left out before a rollout began, for when it goes back.
    pub left_out: Map<RolloutId, Vec<NodeId>>,
    /// Nodes whose agent doesn't confirm health at the end of a soak: it is older than this level.
    pub unconfirmed: Map<NodeId, ()>,
    /// Services that were taken out of an agent's config, but not retired.
    pub left_behind: Map<NodeId, Vec<GroupName>>,
    /// The earlier boot ids of each node, newest first. Only a cloned machine can connect with one of them.
    pub former_boots: Map<NodeId, Vec<BootId>>,
    /// Releases, without configurations, whose installation reboots the machine: they announce it, or one has done it.
    pub reboots: Map<ReleaseIdent, ()>,
    /// Rollouts whose next step reboots a machine that this group needs.
    pub needs_machine: Map<RolloutId, GroupName>,
}

/// What is known of one attempt of a step beyond [`crate::Step`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct StepNotes {
    /// The service didn't end within its `stop_timeout` and was killed.
    pub was_killed: bool,
    /// The agent answers when it is asked for another health check.
    pub confirms_health: bool,
    /// The soak was over at this revision; a good health check that ends later completes it.
    pub confirmation_asked: Option<Revision>,
    /// That check has come.
    pub is_confirmed: bool,
    /// An operator said to go on without `ready-to-update` and `drain`.
    pub skips_hooks: bool,
    /// An operator said to kill the process that the agent waits for.
    pub kill_asked: bool,
    /// The last line of a hook that asked to be called again.
    pub hook_says: String,
    /// Whether it may reboot its machine, once that was asked.
    pub reboot: Option<RebootAnswer>,
}

/// The answer to a step that has to reboot its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum RebootAnswer {
    /// Every group on the machine can do without it.
    Granted,
    /// One can't: the release that ran before is started again, and the step waits in the queue.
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
