//! The rejections that concern disruptions and their budgets.

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeName, RolloutId};

use crate::model::answer::NameList;
use crate::model::state::LockPhase;

/// Why a command about a restart, a reboot or a lock has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum MaintenanceRejection {
    /// Not every peer knows level 5.
    #[error("restarts, reboots and locks need feature level 5; upgrade the peers, and see `rollcall cluster status`")]
    LevelTooLow,
    /// A restart never supersedes another rollout.
    #[error("{group} is in rollout {rollout}; wait for its end, or run `rollcall rollout stop {rollout}`")]
    RolloutActive {
        /// The group.
        group: GroupName,
        /// Its rollout.
        rollout: RolloutId,
    },
    /// No member has a release.
    #[error("no member of {0} runs a release; use `rollcall rollout start {0} --to IDENT`")]
    NothingToRestart(GroupName),
    /// The policy allows no reboot.
    #[error("{0} has max_reboots = 0; raise it with `rollcall group apply`")]
    RebootsForbidden(GroupName),
    /// These nodes would not understand their steps.
    #[error("the agent is too old for restarts and reboots on {0}; upgrade rollcall-node there")]
    AgentTooOld(NameList),
    /// There is nothing to grant.
    #[error("{0} does not wait for a lock")]
    NoWaitingLock(NodeName),
    /// The revocation of a held lock was not confirmed.
    #[error(
        "the lock of {node} is {phase}. Revoking it does not stop the command, and another node may go down at once. Check \
         the node, then use `--force`"
    )]
    RevokeNeedsForce {
        /// The node.
        node: NodeName,
        /// The lock's phase.
        phase: LockPhase,
    },
    /// The revocation of a disruption whose work has ended was not confirmed.
    #[error("{0} is not verified and undrained yet. Check the node, then use `--force` to free its budgets")]
    #[strum(serialize = "revoke_needs_force")]
    NotRecovered(NodeName),
    /// Members lack a label that the policy names.
    #[error("group {group}: {key} is {label:?}, and {nodes} have no such label; add it to their agents' configuration")]
    #[strum(serialize = "label_missing")]
    PolicyLabelMissing {
        /// The group.
        group: GroupName,
        /// The policy's key.
        key: String,
        /// The label.
        label: String,
        /// The nodes.
        nodes: NameList,
    },
    /// The group's release has no hook `finalize`.
    #[error("{0} has nothing to finalize: no member reports a hook `finalize`")]
    NothingToFinalize(GroupName),
    /// A finalization would leave these members behind.
    #[error("{group} can't be finalized until {nodes} are healthy on its target, and neither held nor out")]
    MembersBehind {
        /// The group.
        group: GroupName,
        /// The members.
        nodes: NameList,
    },
}
