//! The reasons why a rollout or a step waits.
//!
//! LONG: one stored enum. The manual's reference is made of its comments.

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

/// What a rollout or a step is waiting for. `rollcall explain` prints these names, and JSON has them in `waiting_on.reason`.
///
/// - `not_ready`: The hook `ready-to-update` keeps answering "not yet". Remedy: Wait, skip the node, or retry with
///   `--skip-drain`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum WaitingOn {
    /// The rollout is paused. Remedy: See its pause cause.
    Paused {
        /// The pause causes.
        causes: Vec<PauseCause>,
    },
    /// The rollout has ended. Remedy: A new rollout.
    Ended,
    /// A second person must approve the work. Remedy: They run `rollcall rollout approve ID`, or `deny`.
    Approval,
    /// The canary or a batch is done. Remedy: Run `rollcall rollout promote ID`, or go back.
    Promotion {
        /// The batch.
        batch: u32,
    },
    /// The group is in manual mode, so a person must allow each step. Remedy: `rollcall rollout next ID`, once per step.
    Next,
    /// The policy's `delay` is running. Remedy: Wait.
    Delay,
    /// The current batch is not done. Remedy: Its steps succeed.
    BatchRuns {
        /// The batch.
        batch: u32,
    },
    /// No window is open. Remedy: A window opens.
    OutsideWindow {
        /// When the next one opens.
        opens_at: Option<WallTime>,
    },
    /// A freeze covers the group. Remedy: The freeze ends.
    Frozen {
        /// The freeze.
        freeze: FreezeId,
        /// The end, if it has one.
        until: Option<WallTime>,
        /// The reason.
        reason: Option<String>,
    },
    /// The target is in quarantine. Remedy: `rollcall rollback GROUP`, or `rollcall quarantine remove IDENT`.
    Quarantined {
        /// The target.
        release: ReleaseIdent,
    },
    /// The next node is held. Remedy: `rollcall node release NODE`, or skip it.
    NodeHeld {
        /// The node.
        node: NodeName,
        /// Who holds it.
        by: String,
        /// The reason.
        reason: Option<String>,
    },
    /// Nodes are still downloading the release. As long as bytes arrive, the rollout counts as making progress. Remedy: They
    /// finish.
    Prefetching {
        /// The nodes.
        nodes: NameList,
    },
    /// The release is missing, has another digest, or fails the checks or its `preflight`. Remedy: Fix the cause. Nodes retry
    /// automatically.
    PrefetchFailed {
        /// The nodes.
        nodes: NameList,
        /// What the first of them reports.
        why: String,
    },
    /// The group's budget is used up: `max_unavailable` members are not known to be healthy. Remedy: Repair them.
    BudgetExhausted {
        /// Those that use the budget.
        nodes: NameList,
        /// The budget.
        max_unavailable: u32,
    },
    /// `max_parallel` steps are running. Remedy: One ends.
    StepsInFlight {
        /// The nodes.
        nodes: NameList,
        /// The limit.
        max_parallel: u32,
    },
    /// Another node comes first. Remedy: That node's step; see `rollcall explain NODE`.
    OrderTurn {
        /// The first node in the queue.
        before: NodeName,
    },
    /// The node is a primary, and goes after the replicas. In a group with replica sets, it waits only for the replicas of its
    /// own sets. Remedy: Their steps succeed.
    PrimaryLast {
        /// The queued replicas.
        before: NameList,
    },
    /// A peer runs on this machine, and the other peers would have no majority without it. Remedy: The other peers return; see
    /// `rollcall cluster status`. A peer on a drained machine counts only after `node in`.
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
    /// The leader runs on this machine, and must hand over before the step. Remedy: Leadership moves automatically.
    LeaderMoves {
        /// The node.
        node: NodeName,
        /// The peer.
        leader: PeerId,
    },
    /// The node is not connected. Remedy: It returns, or you remove it.
    NodeAway {
        /// The node.
        node: NodeName,
        /// Whether it has been away for so long that it counts as departed.
        departed: bool,
    },
    /// The node is in a step of another group. Remedy: That step ends.
    TokenElsewhere {
        /// The node.
        node: NodeName,
        /// The group.
        group: GroupName,
        /// The rollout.
        rollout: RolloutId,
    },
    /// The node is working on the named phase. Remedy: The phase ends.
    StepRuns {
        /// The node.
        node: NodeName,
        /// The step's phase.
        phase: Phase,
    },
    /// The step is being cancelled. Remedy: The running hook and `undrain` finish.
    TurningBack {
        /// The node.
        node: NodeName,
    },
    /// The new process is not healthy yet. Remedy: A health check passes, or the step fails at `healthy_deadline`.
    HealthNotGood {
        /// The node.
        node: NodeName,
        /// What the health check says.
        detail: Reason,
    },
    /// The new process is healthy, and must stay so for `min_healthy_time`. Remedy: That time passes without a failed check.
    Soak {
        /// The node.
        node: NodeName,
    },
    /// This node's step failed. Remedy: A retry, a rollback or a good release.
    StepFailed {
        /// The node.
        node: NodeName,
        /// The reason.
        reason: String,
    },
    /// Nothing holds the rollout up, and the leader is about to grant the next step. Remedy: If this lasts, run `rollcall
    /// cluster status`.
    Nothing,
    /// The step would also take down the named group's service on this machine, by a reboot, a package change or a dependent
    /// unit. That group does not allow it now. Remedy: That group's windows, freezes and budget allow it.
    MachineNeeded {
        /// The node.
        node: NodeName,
        /// The group.
        group: GroupName,
        /// Why that group can't allow the reboot.
        on: InnerWait,
    },
    /// A command runs under the node's lock. Remedy: The lock ends, or you revoke it. Since feature level 5.
    NodeLocked {
        /// The node.
        node: NodeName,
    },
    /// The node's agent can't take a restart or reboot step. Remedy: You upgrade the agent or skip the node. Since feature
    /// level 5.
    AgentTooOld {
        /// The node.
        node: NodeName,
    },
    /// Nodes that no group's budget covers go down one at a time, unless a patch has `--ungrouped-parallel`. Another of them
    /// has its turn. Remedy: That node's turn ends.
    UncoveredTurn {
        /// That node.
        nodes: NameList,
    },
    /// The step also affects another service on the machine, and waits for that service's named hook or for its health. After a
    /// change of packages, the machine's other services must pass a health check too. Remedy: That hook or check succeeds, or
    /// the timeout of that service's group passes.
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
    /// Members have different files under the target's ident. Remedy: Roll out one build under a new timestamp, or skip the
    /// named node.
    ContentsDiffer {
        /// Those with the rarer copy, or with another one than the updated members.
        nodes: NameList,
        /// Queued members with the other copy.
        others: NameList,
    },
    /// A member reports that it could not be rolled back after this update. Remedy: The rollout pauses. `resume` accepts the
    /// risk.
    NoWayBack {
        /// The members.
        nodes: NameList,
        /// What the first of them reports.
        why: String,
    },
    /// The service needs a majority of its voters. Remedy: Repair the named members, or add voters.
    MajorityNeeded {
        /// The voters that are not known to be healthy.
        nodes: NameList,
        /// The number of all voters.
        voters: u32,
    },
    /// The step would also take down another group, and whoever started the rollout has no rights for that group. Remedy: Stop
    /// the rollout, and let somebody with the rights for both groups start it.
    RightsMissing {
        /// The node.
        node: NodeName,
        /// That group.
        group: GroupName,
    },
    /// The node's config says that a peer runs on its machine, but their machine ids differ. Remedy: An admin runs `rollcall
    /// node confirm-peer NODE`.
    HostsPeerUnconfirmed {
        /// The node.
        node: NodeName,
    },
    /// In the named replica set, `max_unavailable_per_set` members are not known to be healthy. Remedy: They recover, or you
    /// take them out.
    SetBudgetExhausted {
        /// The set.
        set: String,
        /// Those that use its budget.
        nodes: NameList,
        /// The budget.
        max_unavailable: u32,
    },
    /// Rollcall does not know a member's replica sets, so that member may not be down together with any other. Remedy: The
    /// member reports its sets, or the named members recover.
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
    /// In a group with a limit for each replica set, steps run one at a time until one has succeeded. Remedy: The first step
    /// succeeds.
    FirstAlone {
        /// Its node.
        node: NodeName,
    },
    /// A member of another failure domain is unavailable. Remedy: It recovers, or you take it out.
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
    /// A node is out, and one more member down would leave the group or a set without a majority. Remedy: The node returns, or
    /// you repeat `node out` with `--waive-majority`.
    OutMajority {
        /// The set, or `None` for the group.
        set: Option<String>,
        /// The members that are not known to be healthy. Those that are out come first.
        nodes: NameList,
        /// The number of all members.
        members: u32,
    },
    /// The node is out. An update still takes it if it is available and not drained. Remedy: It returns, or the rollout skips
    /// it.
    NodeOut {
        /// The node.
        node: NodeName,
    },
    /// A step or a lock that is ahead in the queue needs the same budget. Remedy: That step or lock has had its turn. Since
    /// feature level 7.
    EarlierWaiter {
        /// Its node.
        node: NodeName,
        /// The rollout of its step, or `None` for a lock.
        rollout: Option<RolloutId>,
    },
    /// The step would downgrade the member, take a hop that its pack forbids, or undo what a restore has forgotten. Remedy:
    /// Start a rollout to the member's release, or again to the group's target.
    MemberKept {
        /// The node.
        node: NodeName,
    },
    /// A health check says that its service can't be drained, as on a primary without a replica. Remedy: Remove the cause, or
    /// run `rollcall rollout retry ID --skip-drain --node NODE`. Since feature level 7.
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
    /// All steps are done, but other work has one of the updated members down. Remedy: Wait. If it stays down, the rollout
    /// pauses. Since feature level 8.
    MemberNotBack {
        /// Its node.
        node: NodeName,
    },
    /// Before a member goes down, the named members must pass a fresh health check. Remedy: They answer, or count as
    /// unavailable. Since feature level 8.
    Rechecks {
        /// The node whose turn it is.
        node: NodeName,
        /// Those members.
        nodes: NameList,
    },
    /// A unit that was adopted without a release does not have the hooks of its group yet. Remedy: Its agent has fetched them,
    /// or you run `rollout retry --skip-drain --node NODE`. Since feature level 8.
    HooksMissing {
        /// The node.
        node: NodeName,
        /// The service's group.
        group: GroupName,
        /// The release with those hooks.
        release: ReleaseIdent,
    },
    /// A patch asks the named machines whether their units and containers still run. Remedy: They answer, or five minutes pass.
    /// Since feature level 8.
    UnitChecks {
        /// Those that have not answered.
        nodes: NameList,
    },
    /// The member swaps its hooks without a turn, but other work has it now. Remedy: Wait, or end that work. Since feature
    /// level 8.
    HookSwap {
        /// The node.
        node: NodeName,
    },
    /// A finalization needs every member healthy on the target, and neither held nor out. Remedy: Repair or release these
    /// members, or remove their nodes. Since feature level 8.
    MembersBehind {
        /// The members.
        nodes: NameList,
    },
    /// A member was stopped or restarted after its turn, or its machine has booted. Remedy: It has soaked again. After
    /// `healthy_deadline`, it counts as unhealthy. Since feature level 9.
    MemberRestarted {
        /// Its node.
        node: NodeName,
        /// Its group.
        group: GroupName,
    },
    /// A wait of a patch with `--keep-going` or `--until`. Since feature level 9.
    Patch(PatchWait),
    /// No other member can serve, as during a backup. Remedy: One of the named members serves again. Since feature level 9.
    LastServing {
        /// The other members.
        nodes: NameList,
    },
    /// The step would take another group on its machine over a hop that this may not take. Remedy: Stop the rollout, and
    /// upgrade that group first. Since feature level 10.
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
