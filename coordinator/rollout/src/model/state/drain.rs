//! What the cluster knows of a machine from `node drain` until it is in again.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{Fence, GroupName, NodeName, ReleaseIdent, Revision, RolloutId};

use super::{Instance, Node, RolloutKind};
use crate::model::access::Patterns;
use crate::model::answer::WaitingOn;

/// The record of a drained node. Since feature level 8.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct DrainRecord {
    /// The grant of the drain.
    pub fence: Fence,
    /// An operator has passed `--skip-drain`, so no service is expected to be drained.
    pub has_skipped_hooks: bool,
    /// The cluster has it from the agent, because a restore has lost the drain.
    pub is_unconfirmed: bool,
    /// The services that have become primaries since their `drain`.
    pub promoted: BTreeSet<GroupName>,
    /// The services that the agent does not know as drained, or whose missed work is done.
    pub undrained: BTreeSet<GroupName>,
    /// The last process of each service, and when it was first seen. That is zero for one from before the drain.
    pub processes: BTreeMap<GroupName, (Instance, Revision)>,
    /// When its last boot was first seen, or zero.
    pub booted_at: Revision,
    /// BOUND: one rollback, one reboot and one restart for each group, in that order.
    pub missed: Vec<MissedWork>,
    /// It was brought in, and stays out until `missed` is done.
    pub is_returning: bool,
    /// Its agent has been away for `lost_after` since the drain.
    pub has_departed: bool,
}

/// A rollback, a reboot or a restart that has not reached a member, because its node was drained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissedWork {
    pub group: GroupName,
    pub kind: RolloutKind,
    /// The rollout that has asked for it. Its id is the revision of that request.
    pub rollout: RolloutId,
    /// What the member ran then.
    pub release: Option<ReleaseIdent>,
    /// The limit of whoever asked for it.
    pub limit: Patterns,
    /// The rollout that has a step for it.
    pub done_by: Option<RolloutId>,
}

/// Why a drained machine needs a person.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[allow(missing_docs, reason = "the fields are what their types say")]
pub enum DrainProblem {
    /// A service has become a primary.
    Promoted { group: GroupName },
    /// A service runs, and is not drained.
    NotDrained { group: GroupName },
    /// The machine is drained, and the restored cluster had no record of that.
    Unrecorded,
    /// The node was brought in, and the work that it has missed can't begin.
    MissedWork { group: GroupName, kind: RolloutKind, rollout: RolloutId, obstacle: Obstacle },
    /// It has booted or was away since the drain, and is back.
    RunsAgain,
    /// It was brought in, and its agent can't show that `undrain` has run. Since feature level 9.
    UndrainUnknown { group: GroupName },
}

/// Why missed work can't begin.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Obstacle {
    /// The agent is not connected.
    Away,
    /// The group's active rollout, or the node's step in it, waits.
    Waits(RolloutId, WaitingOn),
    /// No catch-up starts for the member.
    NoCatchUp,
    /// An operator has stopped this rollout, which was to do it.
    Stopped(RolloutId),
    /// The group allows no such rollout any more.
    Forbidden,
}

impl DrainProblem {
    /// The problem in one line.
    pub(crate) fn summary(&self, node: &NodeName) -> String {
        match self {
            Self::Promoted { .. } | Self::NotDrained { .. } => format!("{node} is out, but is not drained any more"),
            Self::Unrecorded => format!("{node} is drained, and the restored cluster did not know that"),
            Self::UndrainUnknown { .. } => format!("{node} is in, but may still be drained"),
            Self::RunsAgain => format!("{node} is running, and is still drained"),
            Self::MissedWork { kind, .. } => {
                format!("{node} stays out, because a {kind} that it has missed can't begin")
            }
        }
    }
}

impl fmt::Display for DrainProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promoted { group } => write!(f, "{group} has become a primary since its drain"),
            Self::NotDrained { group } => write!(f, "{group} runs, and its agent has no record of a drain"),
            Self::Unrecorded => f.write_str("the restore has lost its `node drain`; its services stay drained"),
            Self::UndrainUnknown { group } => write!(
                f,
                "nothing shows that `undrain` of {group} has run, so it uses the budget: its agent is older than 0.5, and \
                 has no record of the drain"
            ),
            Self::RunsAgain => f.write_str("it is back after its `node drain`, and its services take no work"),
            Self::MissedWork { group, kind, rollout, obstacle } => {
                write!(f, "it has missed the {kind} {rollout} of {group}, and {obstacle}")
            }
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Away => f.write_str("its agent is not connected"),
            Self::Waits(rollout, on @ WaitingOn::Paused { .. }) => write!(f, "{rollout} is {on}"),
            Self::Waits(rollout, on) => write!(f, "{rollout} waits on {on}"),
            Self::NoCatchUp => f.write_str("no catch-up starts for it by itself"),
            Self::Stopped(rollout) => write!(f, "{rollout}, which was to repeat it, was stopped"),
            Self::Forbidden => f.write_str("max_reboots or its agent does not allow that now"),
        }
    }
}

impl Node {
    /// Whether it was brought in, and stays out until it has done the work that it has missed.
    #[must_use]
    pub fn is_returning(&self) -> bool {
        self.drain.as_ref().is_some_and(|drain| drain.is_returning)
    }

    /// Whether it returns, and nothing says that this service has served since its drain.
    pub(crate) fn returns_drained(&self, group: &GroupName) -> bool {
        let may_serve = |drain: &DrainRecord| drain.promoted.contains(group) || drain.undrained.contains(group);
        self.drain.as_deref().is_some_and(|drain| drain.is_returning && !may_serve(drain))
    }

    /// Whether it is connected, and its return waits for a step of this group.
    pub(crate) fn returns_for(&self, group: &GroupName) -> bool {
        let is_owed = |drain: &DrainRecord| drain.is_returning && drain.missed.iter().any(|work| work.group == *group);
        self.drain.as_deref().is_some_and(is_owed) && self.session().is_some()
    }
}
