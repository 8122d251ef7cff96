//! The reasons why a rollout or a step waits.

mod inner;
mod nodes;
mod words;

pub use inner::InnerWait;

use bincode::{Decode, Encode};
use rollcall_ident::{FreezeId, GroupName, NodeName, PeerId, ReleaseIdent, RolloutId, WallTime};

use super::{NameList, Reason};
use crate::model::alerts::AlertWait;
use crate::model::log::Stamp;
use crate::model::state::{PauseCause, Phase};
use crate::model::task::PatchWait;

/// What a rollout or a step is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum WaitingOn {
    /// The rollout is paused.
    Paused {
        /// The pause causes.
        causes: Vec<PauseCause>,
    },
    /// The rollout has ended.
    Ended,
    /// A second person must approve the rollout.
    Approval,
    /// An operator must promote the next batch.
    Promotion {
        /// The batch.
        batch: u32,
    },
    /// The group is in manual mode and needs `rollout next`.
    Next,
    /// The delay between batches.
    Delay,
    /// The current batch must finish.
    BatchRuns {
        /// The batch.
        batch: u32,
    },
    /// None of the group's windows is open.
    OutsideWindow {
        /// When the next one opens.
        opens_at: Option<WallTime>,
    },
    /// A change freeze holds.
    Frozen {
        /// The freeze.
        freeze: FreezeId,
        /// The end, if it has one.
        until: Option<WallTime>,
        /// The reason.
        reason: Option<String>,
    },
    /// The target was put into quarantine.
    Quarantined {
        /// The target.
        release: ReleaseIdent,
    },
    /// An operator holds the node.
    NodeHeld {
        /// The node.
        node: NodeName,
        /// Who holds it.
        by: String,
        /// The reason.
        reason: Option<String>,
    },
    /// Nodes are fetching the target.
    Prefetching {
        /// The nodes.
        nodes: NameList,
    },
    /// Nodes can't get the target.
    PrefetchFailed {
        /// The nodes.
        nodes: NameList,
        /// What the first of them reports.
        why: String,
    },
    /// The group has reached `max_unavailable`.
    BudgetExhausted {
        /// Those that use the budget.
        nodes: NameList,
        /// The budget.
        max_unavailable: u32,
    },
    /// The group has reached `max_parallel`.
    StepsInFlight {
        /// The nodes.
        nodes: NameList,
        /// The limit.
        max_parallel: u32,
    },
    /// Another node is before it in the order.
    OrderTurn {
        /// The first node in the queue.
        before: NodeName,
    },
    /// It is the primary, and replicas are still to come.
    PrimaryLast {
        /// The queued replicas.
        before: NameList,
    },
    /// The node hosts a peer that the quorum needs.
    QuorumGuard {
        /// The node.
        node: NodeName,
        /// The peers on its machine.
        hosted: Vec<PeerId>,
        /// Other voters that are silent, lagging or on a machine that is being updated.
        missing: Vec<PeerId>,
        /// The number of other voters that are available.
        remaining: u32,
        /// All voters.
        voters: u32,
        /// A majority of them.
        needed: u32,
    },
    /// The node hosts the leader, which must transfer leadership first.
    LeaderMoves {
        /// The node.
        node: NodeName,
        /// The peer.
        leader: PeerId,
    },
    /// The node isn't connected.
    NodeAway {
        /// The node.
        node: NodeName,
        /// Whether it has been away for so long that it counts as departed.
        departed: bool,
    },
    /// The node holds the token of another group or rollout.
    TokenElsewhere {
        /// The node.
        node: NodeName,
        /// The group.
        group: GroupName,
        /// The rollout.
        rollout: RolloutId,
    },
    /// The step runs.
    StepRuns {
        /// The node.
        node: NodeName,
        /// The step's phase.
        phase: Phase,
    },
    /// The step is being turned back.
    TurningBack {
        /// The node.
        node: NodeName,
    },
    /// The new process isn't healthy yet.
    HealthNotGood {
        /// The node.
        node: NodeName,
        /// What the health check says.
        detail: Reason,
    },
    /// Healthy, but not for long enough.
    Soak {
        /// The node.
        node: NodeName,
    },
    /// The step has failed.
    StepFailed {
        /// The node.
        node: NodeName,
        /// The reason.
        reason: String,
    },
    /// Nothing blocks the step. The planner grants it next.
    Nothing,
    /// The step takes down another group's service on its machine, and that group needs it.
    MachineNeeded {
        /// The node.
        node: NodeName,
        /// The group.
        group: GroupName,
        /// Why that group can't allow the reboot.
        on: InnerWait,
    },
    /// A command runs under the node's lock. Since feature level 5.
    NodeLocked {
        /// The node.
        node: NodeName,
    },
    /// The node's agent does not know restarts and reboots. Since feature level 5.
    AgentTooOld {
        /// The node.
        node: NodeName,
    },
    /// Another node that no budget covers has its turn.
    UncoveredTurn {
        /// That node.
        nodes: NameList,
    },
    /// The step waits for another service on its machine.
    OtherService {
        /// The node.
        node: NodeName,
        /// The service's hook or health.
        on: Reason,
    },
    /// Like `Prefetching`, with the progress of one node.
    #[strum(serialize = "prefetching")]
    Downloading {
        /// The nodes that are fetching the target.
        nodes: NameList,
        /// One of them.
        node: NodeName,
        /// How far it is.
        progress: Reason,
    },
    /// Members have fetched different files under the target's ident.
    ContentsDiffer {
        /// Those with the rarer copy, or with another one than the updated members.
        nodes: NameList,
        /// Queued members with the other copy.
        others: NameList,
    },
    /// Members could not be rolled back after their update.
    NoWayBack {
        /// The members.
        nodes: NameList,
        /// What the first of them reports.
        why: String,
    },
    /// The service needs a majority of its voters.
    MajorityNeeded {
        /// The voters that are not known to be healthy.
        nodes: NameList,
        /// The number of all voters.
        voters: u32,
    },
    /// The step would take down a group outside the limit of whoever started the rollout.
    RightsMissing {
        /// The node.
        node: NodeName,
        /// That group.
        group: GroupName,
    },
    /// An admin must confirm the node's `hosts_peer`.
    HostsPeerUnconfirmed {
        /// The node.
        node: NodeName,
    },
    /// A replica set has reached `max_unavailable_per_set`.
    SetBudgetExhausted {
        /// The set.
        set: String,
        /// Those that use its budget.
        nodes: NameList,
        /// The budget.
        max_unavailable: u32,
    },
    /// A member whose sets are unknown may share one with every other member.
    SetsUnknown {
        /// That member: the one that waits, or one of `nodes`.
        node: NodeName,
        /// The members that are not known to be healthy.
        nodes: NameList,
    },
    /// It is a primary, and a replica of its set is still to come.
    #[strum(serialize = "primary_last")]
    PrimaryLastInSet {
        /// The set.
        set: String,
    },
    /// The rollout's first step must succeed before others begin.
    FirstAlone {
        /// Its node.
        node: NodeName,
    },
    /// Members of another failure domain are not known to be healthy.
    OtherDomain {
        /// The policy's `failure_domain`.
        label: String,
        /// The domain of the node that waits, if it has the label.
        own: Option<String>,
        /// That of the first of `nodes`.
        other: Option<String>,
        /// The members.
        nodes: NameList,
    },
    /// A member is out, and the group or one of its sets would lose its majority.
    OutMajority {
        /// The set, or `None` for the group.
        set: Option<String>,
        /// The members that are not known to be healthy. Those that are out come first.
        nodes: NameList,
        /// The number of all members.
        members: u32,
    },
    /// The node is out, and unavailable.
    NodeOut {
        /// The node.
        node: NodeName,
    },
    /// A step or a lock that is ahead in the queue needs the same budget. Since feature level 7.
    EarlierWaiter {
        /// Its node.
        node: NodeName,
        /// The rollout of its step, or `None` for a lock.
        rollout: Option<RolloutId>,
    },
    /// The member must keep the release that it runs.
    MemberKept {
        /// The node.
        node: NodeName,
    },
    /// A service that would go down reports that it can't be drained. Since feature level 7.
    CannotDrain {
        /// The node.
        node: NodeName,
        /// The service's group.
        group: GroupName,
        /// What its health check says.
        why: String,
    },
    /// A second person must approve the rollout for other groups whose packages it changes. Since feature level 7.
    #[strum(serialize = "approval")]
    ApprovalFor {
        /// Those groups.
        groups: Vec<GroupName>,
    },
    /// A second person must approve a task for the groups on its machines. Since feature level 7, as are those below.
    #[strum(serialize = "approval")]
    ApprovalOfMachines {
        /// Those groups.
        groups: Vec<GroupName>,
    },
    /// Machines plan a patch and download its packages.
    #[strum(serialize = "prefetching")]
    Planning {
        /// The first few.
        nodes: NameList,
    },
    /// The node has its turn in a task.
    #[strum(serialize = "token_elsewhere")]
    InTask {
        /// The node.
        node: NodeName,
        /// The task.
        rollout: RolloutId,
    },
    /// Since the task's start, the machine has come to host a peer or has lost its groups.
    #[strum(serialize = "rights_missing")]
    AdminMissing {
        /// The node.
        node: NodeName,
    },
    /// The command of a run has not ended.
    #[strum(serialize = "step_runs")]
    CommandRuns {
        /// The node.
        node: NodeName,
    },
    /// An alert fires, or the alerts are not known or still watched.
    Alerts(AlertWait),
    /// A member that has had its turn is down in the turn of other work. Since feature level 8.
    MemberNotBack {
        /// Its node.
        node: NodeName,
    },
    /// A turn is at a commit point, and other members have not passed their fresh check yet. Since feature level 8.
    Rechecks {
        /// The node whose turn it is.
        node: NodeName,
        /// Those members.
        nodes: NameList,
    },
    /// A service that would go down has no release of its own, and lacks the hooks of its group. Since feature level 8.
    HooksMissing {
        /// The node.
        node: NodeName,
        /// The service's group.
        group: GroupName,
        /// The release with those hooks.
        release: ReleaseIdent,
    },
    /// A patch has asked these machines whether their units still run. Since feature level 8.
    UnitChecks {
        /// Those that have not answered.
        nodes: NameList,
    },
    /// The member needs no turn, because its agent swaps its hooks. Since feature level 8.
    HookSwap {
        /// The node.
        node: NodeName,
    },
    /// A finalization needs these members healthy on the target. Since feature level 8.
    MembersBehind {
        /// The members.
        nodes: NameList,
    },
    /// A member was stopped on purpose after its turn, and has not soaked since. Since feature level 9.
    MemberRestarted {
        /// Its node.
        node: NodeName,
        /// Its group.
        group: GroupName,
    },
    /// A wait of a patch with `--keep-going` or `--until`. Since feature level 9.
    Patch(PatchWait),
    /// No other member serves, and some of them report `cannot_serve`. Since feature level 9.
    LastServing {
        /// The other members.
        nodes: NameList,
    },
    /// The step's packages would take another group over a hop that it may not take. Since feature level 10.
    MovedHop {
        /// The node.
        node: NodeName,
        /// That group.
        group: GroupName,
        /// The hop.
        why: Reason,
    },
}

/// The failures of a prefetch that last until an operator changes the release or the machine.
const LASTING_FAILURES: [&str; 7] =
    ["preflight", "unit", "unfit", "hook_not_executable", "wrong_ident", "config", "no_digest"];

impl WaitingOn {
    /// The name of the reason, in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            // The step waits for `ready-to-update`.
            Self::StepRuns { phase: Phase::Preparing, .. } => "not_ready",
            Self::Alerts(wait) => wait.into(),
            Self::Patch(wait) => wait.into(),
            _ => self.into(),
        }
    }

    /// Whether the reason lasts until a person acts, in every state. [`State::is_blocked_by`](crate::State::is_blocked_by)
    /// adds the others.
    pub(crate) fn is_lasting(&self) -> bool {
        match self {
            Self::PrefetchFailed { why, .. } => LASTING_FAILURES.contains(&failure_of(why).0),
            Self::MajorityNeeded { nodes, .. } => nodes.named().is_empty(),
            Self::MachineNeeded { on, .. } => on.is_lasting(),
            _ => matches!(
                self,
                Self::ContentsDiffer { .. }
                    | Self::RightsMissing { .. }
                    | Self::AdminMissing { .. }
                    | Self::MovedHop { .. }
                    | Self::Alerts(AlertWait::AlertmanagerMissing)
                    | Self::HostsPeerUnconfirmed { .. }
            ),
        }
    }

    /// Whether [`Self::nodes`] are members that use a budget of their group.
    pub(crate) fn is_about_budget(&self) -> bool {
        matches!(
            self,
            Self::BudgetExhausted { .. }
                | Self::MajorityNeeded { .. }
                | Self::SetBudgetExhausted { .. }
                | Self::SetsUnknown { .. }
                | Self::OtherDomain { .. }
                | Self::LastServing { .. }
                | Self::OutMajority { .. }
        )
    }
}

/// The name and the detail of a failed prefetch. Agents use one name for a `preflight` that fails and one that waits.
pub(crate) fn failure_of(why: &str) -> (&str, &str) {
    match why.split_once(": ").unwrap_or((why, "")) {
        ("preflight", detail) if detail.split(':').next() == Some("hook preflight exited with 75") => {
            ("preflight_waits", detail)
        }
        failure => failure,
    }
}

/// A reason for waiting, and when the wait began.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Waiting {
    /// The reason.
    pub on: WaitingOn,
    /// When this state began.
    pub since: Stamp,
}
