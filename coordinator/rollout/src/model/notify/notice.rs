//! What a receiver is told: the facts of the moment at which something needed a person.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{Feature, GroupName, Millis, NodeName, ReleaseIdent, RolloutId, ScheduleName};
use strum::IntoEnumIterator as _;

use crate::model::answer::{NameList, Reason, WaitingOn};
use crate::model::concern::ConcernKind;
use crate::model::log::Actor;
use crate::model::problem::{Problem, ProblemKey};
use crate::model::schedule::OccurrenceResult;
use crate::model::state::{DrainProblem, PauseCause, RolloutKind, RolloutStatus};
use crate::model::task::JobKind;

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

/// The types of messages.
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
    /// A group has more members down than its budget, or all of them. Since feature level 7.
    GroupDown,
    /// A node has been away for `lost_after`. Since feature level 7.
    AgentDead,
    /// The cluster had lost its quorum, and has it again. Since feature level 7.
    QuorumLost,
    /// A concern has ended. It goes to the receivers that were told of its start. Since feature level 7.
    Resolved,
    /// A drained machine serves again, or differs from a restored state. Since feature level 8.
    DrainMismatch,
    /// A drained node stays out, because the work that it has missed can't begin. Since feature level 8.
    MissedWork,
    /// Only drains keep a group, a whole set or a majority from serving. Since feature level 8.
    GroupDrained,
    /// A rollout or a task has not moved for `progress_deadline`. Since feature level 8.
    Stalled,
    /// An error of `doctor` lasts, or versions stay suspect. Since feature level 8.
    Problem,
    /// A drained machine is running again. Since feature level 8.
    StillDrained,
}

impl NoticeKind {
    /// The kinds that a receiver can choose at this feature level.
    pub fn choices(level: u32) -> impl Iterator<Item = Self> {
        Self::iter().filter(move |kind| match kind {
            Self::NeedsApproval | Self::Paused | Self::Blocked | Self::Failed | Self::StuckLock | Self::Finished => {
                true
            }
            Self::GroupDown | Self::AgentDead | Self::QuorumLost => Feature::Concerns.is_in(level),
            Self::DrainMismatch | Self::MissedWork => Feature::DrainFacts.is_in(level),
            Self::GroupDrained | Self::Stalled | Self::Problem | Self::StillDrained => Feature::Vigilance.is_in(level),
            Self::Resolved => false,
        })
    }
}

/// The subject of a notice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[allow(missing_docs, reason = "the fields are what their types say")]
pub enum Topic {
    Rollout(Box<RolloutFacts>),
    Adoption { by: Actor },
    Lock { node: NodeName, purpose: String, is_overdue: bool },
    Group(Box<GroupFacts>),
    Agent { node: NodeName },
    Quorum { lasted: Option<Millis> },
    Ended(Box<EndedConcern>),
    Task(Box<TaskFacts>),
    Drain { node: NodeName, problem: Box<DrainProblem> },
    Outage(Box<OutageFacts>),
    Problem(Box<Problem>),
    ProblemEnded { problem: Box<ProblemKey>, lasted: Millis },
    Suspects { rollout: RolloutId, versions: String, node: NodeName, why: Reason },
    Occurrence { schedule: ScheduleName, result: Arc<OccurrenceResult> },
    ProblemOfState(Box<ProblemKey>),
}

/// The part of a group that has stopped serving.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum LostPart {
    /// All its members.
    Group,
    /// The majority of its voters.
    Majority {
        /// The voters that are left.
        serving: u32,
        /// All voters.
        votes: u32,
    },
    /// This replica set.
    Set(String),
}

/// A group that has lost a part, whatever its policy allows.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OutageFacts {
    /// The part.
    pub part: LostPart,
    /// Its members that an operator has drained.
    pub drained: NameList,
    /// Its other members that don't serve.
    pub failed: NameList,
    /// Why the first of those doesn't.
    pub failure: Reason,
}

/// A group with members that are down.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GroupFacts {
    /// The members that are down.
    pub down: NameList,
    /// The number of all members.
    pub member_count: u32,
    /// Its `max_unavailable`.
    pub budget: u32,
    /// One of the members that are down.
    pub node: NodeName,
    /// That member's health and the message of its check. `None` if its agent is dead.
    pub health: Option<Reason>,
}

/// A concern at its end.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EndedConcern {
    /// Its kind.
    pub kind: ConcernKind,
    /// The rollout that it was about, as that is now.
    pub rollout: Option<RolloutFacts>,
    /// The task that it was about, as that is now.
    pub task: Option<TaskFacts>,
    /// The node that it was about.
    pub node: Option<NodeName>,
    /// How long it was open.
    pub lasted: Millis,
    /// Why it has ended.
    pub why: Ending,
}

/// Why a concern has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Ending {
    /// Its cause is gone.
    Recovered,
    /// Its subject was removed.
    Removed,
    /// Its node was taken out.
    TakenOut,
}

/// A task at the time of a notice. Its target is the summary of its job.
pub type TaskFacts = RolloutFacts<JobKind, String>;

/// A rollout at the time of a notice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RolloutFacts<Kind = RolloutKind, Target = ReleaseIdent> {
    /// Its id.
    pub id: RolloutId,
    /// What it is for.
    pub kind: Kind,
    /// Its target.
    pub target: Target,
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
            Topic::Ended(ended) => ended.rollout.as_ref(),
            Topic::Adoption { .. }
            | Topic::Lock { .. }
            | Topic::Group(_)
            | Topic::Agent { .. }
            | Topic::Task(_)
            | Topic::Drain { .. }
            | Topic::Outage(_)
            | Topic::Occurrence { .. }
            | Topic::Problem(_)
            | Topic::ProblemOfState(_)
            | Topic::ProblemEnded { .. }
            | Topic::Suspects { .. }
            | Topic::Quorum { .. } => None,
        }
    }

    /// The task that it is about.
    #[must_use]
    pub fn task(&self) -> Option<&TaskFacts> {
        match &self.topic {
            Topic::Task(facts) => Some(facts),
            Topic::Ended(ended) => ended.task.as_ref(),
            _ => None,
        }
    }

    /// The id of the rollout or the task that it is about.
    #[must_use]
    pub fn rollout_id(&self) -> Option<RolloutId> {
        match &self.topic {
            Topic::Suspects { rollout, .. } => Some(*rollout),
            Topic::Occurrence { result, .. } => result.occurrence.patch,
            _ => self.rollout().map(|facts| facts.id).or(self.task().map(|facts| facts.id)),
        }
    }

    /// The node that it is about.
    #[must_use]
    pub fn node(&self) -> Option<&NodeName> {
        match &self.topic {
            Topic::Rollout(facts) => facts.node.as_ref(),
            Topic::Task(facts) => facts.node.as_ref(),
            Topic::Lock { node, .. }
            | Topic::Agent { node }
            | Topic::Drain { node, .. }
            | Topic::Suspects { node, .. } => Some(node),
            Topic::Ended(ended) => ended.node.as_ref(),
            Topic::Adoption { .. }
            | Topic::Group(_)
            | Topic::Quorum { .. }
            | Topic::Outage(_)
            | Topic::Occurrence { .. }
            | Topic::Problem(_)
            | Topic::ProblemOfState(_)
            | Topic::ProblemEnded { .. } => None,
        }
    }

    /// The kind of the concern whose start or end it tells.
    #[must_use]
    pub fn concern(&self) -> Option<ConcernKind> {
        let of_rollout = |status| match (self.kind, status) {
            (NoticeKind::NeedsApproval, RolloutStatus::AwaitingApproval) => Some(ConcernKind::Approval),
            (NoticeKind::NeedsApproval, RolloutStatus::AwaitingPromotion) => Some(ConcernKind::Promotion),
            (NoticeKind::NeedsApproval, _) => Some(ConcernKind::Next),
            (NoticeKind::Paused, _) => Some(ConcernKind::Paused),
            (NoticeKind::Stalled, _) => Some(ConcernKind::Stalled),
            (kind, _) => (kind == NoticeKind::Blocked).then_some(ConcernKind::Blocked),
        };
        match &self.topic {
            Topic::Rollout(facts) => of_rollout(facts.status),
            Topic::Task(facts) => of_rollout(facts.status),
            Topic::Adoption { .. } => Some(ConcernKind::Adoption),
            Topic::Lock { .. } => Some(ConcernKind::StuckLock),
            Topic::Outage(_) if self.kind == NoticeKind::GroupDrained => Some(ConcernKind::GroupDrained),
            Topic::Group(_) | Topic::Outage(_) => Some(ConcernKind::GroupDown),
            Topic::Problem(_) | Topic::ProblemOfState(_) | Topic::ProblemEnded { .. } => Some(ConcernKind::Problem),
            Topic::Drain { .. } if self.kind == NoticeKind::StillDrained => Some(ConcernKind::StillDrained),
            Topic::Suspects { .. } => Some(ConcernKind::SuspectVersions),
            Topic::Agent { .. } => Some(ConcernKind::AgentDead),
            Topic::Drain { .. } if self.kind == NoticeKind::MissedWork => Some(ConcernKind::MissedWork),
            Topic::Drain { .. } => Some(ConcernKind::DrainMismatch),
            Topic::Ended(ended) => Some(ended.kind),
            Topic::Quorum { .. } | Topic::Occurrence { .. } => None,
        }
    }
}
