//! The rejections that concern tasks.

use bincode::{Decode, Encode};
use rollcall_ident::{NodeName, RolloutId};

use super::JobKind;

/// Why a command about a patch, a run or a drain has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum TaskRejection {
    /// The list of machines is empty.
    #[error("no machine is selected; `rollcall node list` shows them")]
    NoMachine,
    /// The cluster or the caller has too many active tasks.
    #[error("{max} patches, runs and drains are active already; end one, and see `rollcall rollout list`")]
    TooManyTasks { max: u32 },
    /// A drain names more than one node.
    #[error("a drain takes one node at a time")]
    DrainOfSeveral,
    /// The node's agent can't drain it.
    #[error(
        "{0} needs a connected agent of version 0.4 or later that accepts tasks; `rollcall node out {0}` needs none"
    )]
    DrainNeedsAgent(NodeName),
    /// The caller has the rights for the machine's groups, and those are not enough.
    #[error(
        "{node} hosts a peer or has no group, so only an admin may {kind} there{}",
        if *.kind == JobKind::Patch { ", or a key with the role patcher" } else { "" }
    )]
    MachineNeedsAdmin { node: NodeName, kind: JobKind },
    /// The verb is for the rollouts of groups.
    #[error("{rollout} is a {kind}, which has no `{verb}`; see `rollcall explain {rollout}`")]
    NotForTasks { rollout: RolloutId, kind: JobKind, verb: String },
    /// Another active patch has not finished with one of the machines.
    #[error(
        "the patch {rollout} has not finished with {node}; let it end or abort it, and see `rollcall explain {rollout}`; \
         --keep-going patches the other machines"
    )]
    PatchUnderWay { rollout: RolloutId, node: NodeName },
    /// There is nothing to free. Since feature level 9.
    #[error(
        "{rollout} has no suspect version{}; see `rollcall quarantine list`",
        .package.as_ref().map(|name| format!(" of {name}")).unwrap_or_default()
    )]
    NotSuspect { rollout: RolloutId, package: Option<String> },
    /// Only a patch can be taken back by its id. Since feature level 10, as are the rejections below.
    #[error("{rollout} is {what}; `rollcall rollback` takes a group, or the id of a patch")]
    NotAPatch { rollout: RolloutId, what: String },
    /// The patch may still change further machines.
    #[error("the patch {0} still runs; run `rollcall rollout pause {0}` first")]
    PatchStillRuns(RolloutId),
    /// There is nothing to take back.
    #[error("the patch {rollout} has not changed {}", .node.as_ref().map_or("any selected machine", NodeName::as_str))]
    NotChangedByPatch { rollout: RolloutId, node: Option<NodeName> },
    /// The patch must not go on beside its rollback.
    #[error("{rollback} is taking {rollout} back; let it end, or run `rollcall rollout stop {rollback}`")]
    RollbackUnderWay { rollout: RolloutId, rollback: RolloutId },
    /// A patch's rights take back only its broken machines.
    #[error("{node} hosts a peer or has no group, and the patch has not broken it, so only an admin may take it back")]
    RollbackNeedsAdmin { node: NodeName },
}
