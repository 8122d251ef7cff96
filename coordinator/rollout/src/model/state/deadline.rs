//! The keys of deadlines, which use cluster time, and of alarms, which use wall time.

use bincode::{Decode, Encode};
use rollcall_ident::{Fence, GroupName, NodeId, RolloutId, ScheduleName};

use crate::model::map::{boxed_keys, inline_keys};

/// A deadline in cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum DeadlineKey {
    /// The node's health becomes unknown.
    StaleAfter(NodeId),
    /// The node counts as departed.
    LostAfter(NodeId),
    /// The service wasn't ready for too long.
    ReadyTimeout(RolloutId, NodeId),
    /// The drain took too long.
    DrainTimeout(RolloutId, NodeId),
    /// The new process wasn't healthy by then.
    HealthyDeadline(RolloutId, NodeId),
    /// The process has been healthy for `min_healthy_time`.
    MinHealthyTime(RolloutId, NodeId),
    /// The node was away in its step for too long.
    RebootTimeout(RolloutId, NodeId),
    /// The rollout has made no progress.
    ProgressDeadline(RolloutId),
    /// The delay between two batches ends.
    Delay(RolloutId),
    /// The node's lock has been in its phase for too long. Since feature level 5.
    LockTimeout(NodeId),
    /// Like `MinHealthyTime`, on a node without a step in flight.
    Soak(NodeId),
    /// The node has held its lock for so long that receivers hear of it. Since feature level 6.
    LongLock(NodeId),
    /// The node's turn in a task has been in its stage for too long. Since feature level 7.
    TaskTimeout(NodeId),
    /// The silence of the node's turn has been awaited for too long, or ends. Since feature level 7.
    Silence(NodeId, Fence),
    /// The rollout has watched the alerts for long enough. Since feature level 7.
    AlertWatch(RolloutId),
    /// The members that the node's turn checks before a commit point have not answered. Since feature level 8.
    #[strum(serialize = "healthy_deadline")]
    Rechecks(NodeId),
    /// The finished machines of the patch have not answered about their units. Since feature level 8.
    UnitChecks(RolloutId),
    /// The rollout or the task has stood still for `progress_deadline`. Since feature level 8.
    Standstill(RolloutId),
    /// The group's last rollout has ended `finalize_after` ago. Since feature level 8.
    FinalizeAfter(RolloutId),
    /// A service of the node that soaks again reaches `min_healthy_time` or `healthy_deadline`. Since feature level 9.
    #[strum(serialize = "healthy_deadline")]
    Resoak(RolloutId, NodeId),
    /// The patch has had no turn past commit point B for too long. Since feature level 9, as are the keys below.
    #[strum(serialize = "progress_deadline")]
    IdlePatch(RolloutId),
    /// The first turn of a patch that keeps going no longer waits for the other machines' downloads.
    Downloads(RolloutId),
    /// The step's turn has made no progress, or the delay after its setback ends.
    Patience(RolloutId, NodeId),
    /// A schedule's upgrade asks the gates again for the members that it has passed over.
    PassedOver(RolloutId),
    /// The next delay of a concern's message ends.
    MessageDelay,
    /// The next condition has lasted long enough to be a concern. Since feature level 11.
    Conditions,
}

inline_keys!(DeadlineKey);

impl DeadlineKey {
    /// The policy's field that sets it.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }
}

/// An alarm at a date and time that an operator chose.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum AlarmKey {
    /// A window or a freeze of the group begins or ends.
    Openness(GroupName),
    /// An operator's pause ends.
    ResumeRollout(RolloutId),
    /// The time given by `resume --until` has come.
    PauseRollout(RolloutId),
    /// A hold ends.
    ReleaseNode(NodeId),
    /// A window or a freeze that concerns a waiting lock begins or ends. Since feature level 5.
    WaitingLocks,
    /// A node that is out counts again. Since feature level 6.
    BringNodeIn(NodeId),
    /// A window or a freeze of a group on a task's machines begins or ends, or the task's time does. Since feature level 7.
    TaskOpenness(RolloutId),
    /// The schedule's window opens or closes, or a freeze does. Since feature level 9.
    Schedule(ScheduleName),
    /// The time of a schedule's upgrade ends. Since feature level 9.
    UpgradeTime(RolloutId),
}

boxed_keys!(AlarmKey);
