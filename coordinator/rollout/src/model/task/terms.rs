//! `--keep-going` and `--until`, and the records of the machines that such a patch leaves for later. Since feature level 9.

use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, NodeName, Revision, RolloutId, ScheduleName, WallTime};

use crate::model::answer::{Reason, WaitingOn};
use crate::model::schedule::StagingTrouble;

/// How a patch ends without a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PatchTerms {
    /// A machine that can't take its turn holds up no other.
    pub keeps_going: bool,
    /// No turn passes commit point B from this time on.
    pub until: Option<WallTime>,
    /// Each agent puts off what would not come back. Only a schedule asks for that. Since feature level 10.
    pub puts_off_risks: bool,
}

/// Whether a patch with terms may still begin turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) enum PatchTime {
    #[default]
    Open,
    /// It has left the machines that were still waiting.
    Over,
    /// An operator has retried a failed step since. Only `progress_deadline` limits that.
    Extended,
}

/// The last try of a step that has ended without harm. The step is queued last.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Setback {
    pub why: Reason,
    pub at: Revision,
    /// The step's setbacks, including this one.
    pub count: u32,
    /// Those for a turn without progress.
    pub slow_count: u32,
    /// The step may not try again yet.
    pub is_delayed: bool,
}

/// What a node's record keeps of the patches that have left it, until one succeeds there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LeftByPatch {
    /// The latest.
    pub rollout: RolloutId,
    /// The first that has run out of time before the node's turn.
    pub(crate) out_of_time_in: Option<RolloutId>,
}

/// A step that was left for later. It prints as a sentence about its machine.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeftStep {
    pub(crate) waited_on: WaitingOn,
    pub(crate) is_changed: bool,
    pub(crate) needs_reboot: bool,
}

/// The waits that only a patch with terms and the upgrade of a schedule have.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each wait says what it is")]
pub enum PatchWait {
    /// The patch's time is over. Remedy: The next patch takes the machine first.
    OutOfTime,
    /// The machine could not begin, or was slow. Remedy: It tries again by itself, until the patch's time is over.
    Setback { node: NodeName, why: Reason },
    /// An earlier patch has not finished with the machine. Remedy: That patch ends or releases it.
    InOtherPatch { node: NodeName, rollout: RolloutId },
    /// A service that the turn would verify is unhealthy already. Remedy: It is healthy. A plain patch does not wait for that.
    UnhealthyBefore { node: NodeName, group: GroupName },
    /// The turn would install or start a suspect version. Remedy: The version is freed.
    SuspectVersions { rollout: RolloutId },
    /// A schedule may not upgrade the member, for example because of a held package. Remedy: The cause is gone, or you run
    /// `rollcall upgrade` after the window.
    BeyondSchedule { node: NodeName, why: Reason },
    /// A member of another generic group with the same package is down. Remedy: That member is healthy again.
    SamePackageDown { node: NodeName, group: GroupName },
    /// The schedule follows a staging that is not well. Remedy: Repair staging. After an outage, a later night goes on.
    StagingUnwell { staging: ScheduleName, trouble: StagingTrouble },
}

record! { PatchTerms {
    required: [],
    optional: [1 keeps_going, 2 until, 3 puts_off_risks],
}}

record! { LeftByPatch {
    required: [rollout],
    optional: [1 out_of_time_in],
}}

impl PatchTerms {
    /// Whether the patch has either option.
    #[must_use]
    pub fn are_set(self) -> bool {
        self != Self::default()
    }
}

impl LeftStep {
    /// Whether a service has said that it can't be drained. No hook says so of an obstacle that passes by itself.
    pub(crate) fn is_refused(&self) -> bool {
        let wait = if let WaitingOn::MachineNeeded { on, .. } = &self.waited_on { &*on.0 } else { &self.waited_on };
        matches!(wait, WaitingOn::CannotDrain { .. })
    }

    /// Whether both have the same sentence. A wait may name its own node, and the sentence does not.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        let has_same_wait = match (&self.waited_on, &other.waited_on) {
            (WaitingOn::NodeAway { .. }, WaitingOn::NodeAway { .. }) => true,
            (
                WaitingOn::Patch(PatchWait::Setback { why, .. }),
                WaitingOn::Patch(PatchWait::Setback { why: other, .. }),
            ) => why == other,
            (own, other) => own == other,
        };
        has_same_wait && (self.is_changed, self.needs_reboot) == (other.is_changed, other.needs_reboot)
    }
}

impl PatchWait {
    pub(crate) fn node(&self) -> Option<&NodeName> {
        match self {
            Self::Setback { node, .. }
            | Self::InOtherPatch { node, .. }
            | Self::UnhealthyBefore { node, .. }
            | Self::BeyondSchedule { node, .. }
            | Self::SamePackageDown { node, .. } => Some(node),
            Self::OutOfTime | Self::SuspectVersions { .. } | Self::StagingUnwell { .. } => None,
        }
    }
}

impl fmt::Display for PatchWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfTime => f.write_str("the next patch, because the time of this one is over"),
            Self::Setback { node, why } => write!(f, "another try on {node}: {why}"),
            Self::InOtherPatch { node, rollout } => {
                write!(f, "the patch {rollout}, which has not finished with {node}")
            }
            Self::UnhealthyBefore { node, group } => {
                write!(f, "{group} on {node}, which is not healthy before its turn")
            }
            Self::BeyondSchedule { node, why } => write!(f, "{node}, which the schedule may not upgrade: {why}"),
            Self::SamePackageDown { node, group } => {
                write!(f, "{group} on {node}, which is down and may be part of the same cluster")
            }
            Self::StagingUnwell { staging, trouble } => {
                write!(f, "the schedule {staging}, which is not well: {trouble}")
            }
            Self::SuspectVersions { rollout } => write!(f, "a decision about the suspect versions of {rollout}"),
        }
    }
}

impl fmt::Display for LeftStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_changed {
            write!(f, "it is partly patched{}: ", if self.needs_reboot { ", and its reboot stays due" } else { "" })?;
        }
        match &self.waited_on {
            WaitingOn::Patch(PatchWait::OutOfTime) => f.write_str("the time was over before its turn"),
            WaitingOn::Patch(PatchWait::Setback { why, .. } | PatchWait::BeyondSchedule { why, .. }) => why.fmt(f),
            WaitingOn::NodeAway { .. } => f.write_str("it was not connected"),
            WaitingOn::NodeHeld { by, .. } => write!(f, "{by} held it"),
            WaitingOn::MachineNeeded { group, on, .. } if matches!(*on.0, WaitingOn::OutsideWindow { .. }) => {
                write!(f, "{group} waited on {}", *on.0)
            }
            WaitingOn::PrefetchFailed { why, .. } => write!(f, "it could not prepare the release ({why})"),
            paused @ WaitingOn::Paused { .. } => write!(f, "the patch was {paused}"),
            other => write!(f, "it waited on {other}"),
        }
    }
}
