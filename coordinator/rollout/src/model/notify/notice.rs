//! What a receiver is told: the facts of the moment at which something needed a person.

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeName, ReleaseIdent, RolloutId};

use crate::model::answer::{Reason, WaitingOn};
use crate::model::log::Actor;
use crate::model::state::{PauseCause, RolloutKind, RolloutStatus};

/// One thing to tell.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Notice {
    /// What happened.
    pub kind: NoticeKind,
    /// The groups that it concerns.
    pub groups: Vec<GroupName>,
    /// What it happened to.
    pub topic: Topic,
}

/// The kinds that a receiver chooses from.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Encode,
    Decode,
    strum::Display,
    strum::EnumIter,
    strum::EnumString,
)]
#[strum(serialize_all = "snake_case")]
pub enum NoticeKind {
    /// A rollout, a batch or an adoption waits for a person's consent.
    NeedsApproval,
    /// A rollout has paused.
    Paused,
    /// A rollout is not paused, but waiting will not help.
    Blocked,
    /// A step has failed for good, or an updated member has become unhealthy.
    Failed,
    /// A lock is overdue, or has been held for an hour.
    StuckLock,
    /// A rollout has ended, in any way.
    Finished,
}

/// The subject of a notice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[allow(missing_docs, reason = "the fields are what their types say")]
pub enum Topic {
    Rollout(Box<RolloutFacts>),
    Adoption { by: Actor },
    Lock { node: NodeName, purpose: String, is_overdue: bool },
}

/// A rollout at the time of a notice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RolloutFacts {
    /// Its id.
    pub id: RolloutId,
    /// What it is for.
    pub kind: RolloutKind,
    /// Its target.
    pub target: ReleaseIdent,
    /// Its status.
    pub status: RolloutStatus,
    /// The steps that have succeeded.
    pub done_count: u64,
    /// All steps.
    pub step_count: u64,
    /// The cause that has paused it.
    pub pause: Option<PauseCause>,
    /// What it waits for, or waited for until it paused.
    pub waiting: Option<WaitingOn>,
    /// The member that is the cause.
    pub node: Option<NodeName>,
    /// Why that member has failed, or why the rollout has ended.
    pub detail: Reason,
    /// The person who has started, paused or ended it.
    pub by: Option<Actor>,
    /// That person's reason.
    pub reason: Option<String>,
}

impl Notice {
    /// The rollout that it is about.
    #[must_use]
    pub fn rollout(&self) -> Option<&RolloutFacts> {
        match &self.topic {
            Topic::Rollout(facts) => Some(facts),
            Topic::Adoption { .. } | Topic::Lock { .. } => None,
        }
    }

    /// The node that it is about.
    #[must_use]
    pub fn node(&self) -> Option<&NodeName> {
        match &self.topic {
            Topic::Rollout(facts) => facts.node.as_ref(),
            Topic::Lock { node, .. } => Some(node),
            Topic::Adoption { .. } => None,
        }
    }
}
