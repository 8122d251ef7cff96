//! Concerns: the things that need a person. `rules/concerns/mod.rs` decides which are open.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, GroupName, Millis, NodeId, RolloutId, ScheduleName, UserName};

use crate::model::log::Stamp;
use crate::model::map::boxed_keys;
use crate::model::problem::ProblemKey;

/// What a concern or an explanation is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Subject {
    /// A group.
    Group(GroupName),
    /// A rollout.
    Rollout(RolloutId),
    /// A node.
    Node(NodeId),
    /// A check of `doctor`, with what it has found. Since feature level 8.
    Problem(Box<ProblemKey>),
}

boxed_keys!(Subject);

impl Subject {
    /// The schedule that it is about.
    #[must_use]
    pub fn schedule(&self) -> Option<&ScheduleName> {
        if let Self::Problem(key) = self { key.schedule() } else { None }
    }
}

impl From<ProblemKey> for Subject {
    fn from(key: ProblemKey) -> Self {
        Self::Problem(Box::new(key))
    }
}

/// Why a person is needed. `rollcall status` lists the concerns of one severity in this order. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ConcernKind {
    /// More members are down than `max_unavailable`. Or the whole group, a whole replica set or the majority of its voters does
    /// not serve. Severity: error.
    GroupDown,
    /// A rollout is paused. Severity: error, or decision if only a person has paused it.
    Paused,
    /// A rollout is not paused, but waiting will not help. Severity: error.
    Blocked,
    /// A lock has passed a timeout, or has been held for an hour. Severity: error after a timeout or with a dead agent, and
    /// otherwise decision.
    StuckLock,
    /// A node's agent has been away for `lost_after`. Severity: error.
    AgentDead,
    /// A rollout waits for `rollout approve`. Severity: decision.
    Approval,
    /// An adoption waits for `adopt --approve`. Severity: decision.
    Adoption,
    /// A batch waits for `rollout promote`. Severity: decision.
    Promotion,
    /// A rollout in manual mode waits for `rollout next`. Severity: decision.
    Next,
    /// A drained machine serves again, differs from a restored snapshot, or can't show that it was undrained. Severity: error.
    DrainMismatch,
    /// A node stays out after `node in`, because a rollback or a restart that it has missed can't begin. Severity: decision.
    MissedWork,
    /// Only `node drain` keeps a group, a whole set or a majority from serving. Severity: decision.
    GroupDrained,
    /// A rollout, a patch or a run has not moved for `progress_deadline`. Downloads, windows and queues don't count. Severity:
    /// error.
    Stalled,
    /// A schedule is in trouble, or a machine has lost a service. Or another error of `rollcall doctor` has lasted for 20
    /// seconds, and no other concern covers it. A few warnings, such as `degraded`, count too. Severity: error, or decision for
    /// a warning.
    Problem,
    /// A drained machine is running again, and nobody has run `node in`. Severity: decision.
    StillDrained,
    /// Some packages are not updated, because a machine has broken with their versions. Severity: decision.
    SuspectVersions,
}

/// How severe a concern is. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum ConcernSeverity {
    /// Something is broken, or a rollout can't go on.
    Error,
    /// Nothing is urgent, and a person must decide what comes next.
    Decision,
}

/// One thing that needs a person, without words.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Concern {
    /// How severe it is.
    pub severity: ConcernSeverity,
    /// Why a person is needed.
    pub kind: ConcernKind,
    /// What it is about.
    pub subject: Subject,
}

/// Names a concern from its start to its end. Its severity may change meanwhile.
pub(crate) type ConcernKey = (Subject, ConcernKind);

/// What the state remembers of an open concern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConcernRecord {
    pub opened_at: Stamp,
    /// False while its message is delayed, or another concern has stood for it from its start.
    pub is_announced: bool,
    /// The receivers that were told of it. They are told of its end too.
    pub hearers: BTreeSet<UserName>,
}

/// The delay of the message about a concern's start. It outlasts the concern, which may come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum MessageDelay {
    /// The concern is open, and its message is due at this time.
    Until(ClusterTime),
    /// The concern has ended before that.
    Interrupted { at: ClusterTime, remaining: Millis },
}

/// A rollout or a task that stands still. Its deadline says whether that is a concern yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Standstill {
    pub since: Stamp,
    /// Its progress at that time.
    pub progress_mark: u64,
}

impl ConcernKind {
    /// Whether it is about a drained node.
    pub(crate) fn is_of_drain(self) -> bool {
        matches!(self, Self::DrainMismatch | Self::MissedWork | Self::StillDrained)
    }

    /// Whether its message waits, because it may end in a moment. A problem has waited already. The other kinds tell of
    /// an event, or only a person ends them.
    pub(crate) fn may_be_brief(self) -> bool {
        self.is_of_drain()
            || matches!(self, Self::GroupDown | Self::GroupDrained | Self::AgentDead | Self::Blocked | Self::Stalled)
    }

    /// The lowest kind, for ranges of keys.
    pub(crate) const FIRST: Self = Self::GroupDown;
}

impl Concern {
    pub(crate) fn key(&self) -> ConcernKey {
        (self.subject.clone(), self.kind)
    }
}
