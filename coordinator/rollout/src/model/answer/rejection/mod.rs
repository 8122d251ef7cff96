//! The answer to a command that had no effect.

mod about;
mod maintenance;

pub use maintenance::MaintenanceRejection;

use bincode::{Decode, Encode};
use rollcall_ident::{
    ChannelName, ClusterId, ConfigId, Fence, FreezeId, GroupName, Millis, NodeId, NodeName, PackageName, PeerId,
    ReleaseIdent, RequestId, Revision, RolloutId, SessionEpoch, WallTime, WindowId,
};

use super::{NameList, Reason, WaitingOn};
use crate::model::access::AccessRejection;
use crate::model::alerts::AlertRejection;
use crate::model::assignment::AssignmentRejection;
use crate::model::notify::NotifyRejection;
use crate::model::policy::in_words;
use crate::model::state::{PauseCause, Phase, RolloutStatus};
use crate::model::store::StoreRejection;
use crate::model::task::TaskRejection;

/// Why a well-formed command had no effect. Every peer computes the same rejection.
///
/// The message says what to do next. The snake_case name is part of the API: `google.rpc.ErrorInfo` carries it.
///
/// FORMAT: [`crate::Event::RolloutNotStarted`] stores the message of a rejected start. Don't reword `UnknownGroup`,
/// `OtherPackage`, `UnknownConfig`, `Quarantined`, `DigestDiffers`, `InventoryMismatch`, `LabelMissing`,
/// `RevisionMoved`, `AlreadyGoingThere` or `NotSettled`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, thiserror::Error)]
#[strum(serialize_all = "snake_case")]
pub enum Rejection {
    /// The cluster has an id already.
    #[error("this cluster is initialised already; its id is {0}")]
    AlreadyInitialized(ClusterId),
    /// No such peer.
    #[error("there is no peer {0}; `rollcall cluster status` lists them")]
    UnknownPeer(PeerId),
    /// Another peer has this address.
    #[error(
        "{address} is peer {peer} already; if its disk is lost, remove it first: `rollcall cluster remove-peer {peer}`"
    )]
    PeerAddressTaken {
        /// The address.
        address: String,
        /// The peer.
        peer: PeerId,
    },
    /// No such group.
    #[error("there is no group {0}; `rollcall group list` lists them, `rollcall group apply -f FILE` declares one")]
    UnknownGroup(GroupName),
    /// The group file is wrong.
    #[error("group {group}: {field}: {problem}")]
    InvalidGroup {
        /// The group.
        group: GroupName,
        /// The key in the group file.
        field: String,
        /// What is wrong with it and what would be right.
        problem: Reason,
    },
    /// The group has an active rollout.
    #[error("group {group} is in rollout {rollout}; stop it first: `rollcall rollout stop {rollout}`")]
    GroupBusy {
        /// The group.
        group: GroupName,
        /// The rollout.
        rollout: RolloutId,
    },
    /// Nodes still declare the group.
    #[error(
        "group {group} still has {count} members; empty `nodes` and `labels` in its [members], \
         take it out of their agents' configuration, or remove the nodes"
    )]
    GroupHasMembers {
        /// The group.
        group: GroupName,
        /// The number of members.
        count: u64,
    },
    /// No such channel.
    #[error("there is no channel {0}; `rollcall channel create {0}` makes it")]
    UnknownChannel(ChannelName),
    /// A group follows the channel.
    #[error("group {group} follows channel {channel}; change the group's channel first")]
    ChannelInUse {
        /// The channel.
        channel: ChannelName,
        /// The group.
        group: GroupName,
    },
    /// The release isn't in the channel.
    #[error("{release} isn't in channel {channel}; `rollcall channel list` shows what is")]
    NotInChannel {
        /// The release.
        release: ReleaseIdent,
        /// The channel.
        channel: ChannelName,
    },
    /// The release was promoted with another digest.
    #[error("{release} was promoted with digest {known}, not {given}; a changed release needs an ident of its own")]
    DigestDiffers {
        /// The release.
        release: ReleaseIdent,
        /// What is on record.
        known: String,
        /// What was given now.
        given: String,
    },
    /// The target is a release of another package.
    #[error("group {group} runs {package}; {target} is a release of another package")]
    OtherPackage {
        /// The group.
        group: GroupName,
        /// Its package.
        package: PackageName,
        /// What was asked for.
        target: ReleaseIdent,
    },
    /// The release is quarantined.
    #[error("{release} is in quarantine: {}; `rollcall quarantine remove {release}` lets it be started again", .reason.without_secrets())]
    Quarantined {
        /// The release.
        release: ReleaseIdent,
        /// The reason.
        reason: Reason,
    },
    /// The release isn't in quarantine.
    #[error("{0} isn't in quarantine; `rollcall quarantine list` shows what is")]
    NotInQuarantine(ReleaseIdent),
    /// The inventory and the members differ.
    #[error("group {group}: the inventory doesn't fit its members: {problem}; change `inventory` in the group file")]
    InventoryMismatch {
        /// The group.
        group: GroupName,
        /// The unknown or missing names.
        problem: Reason,
    },
    /// Members lack the label that the order goes by.
    #[error(
        "group {group}: order \"label:{key}\", and {nodes} have no such label; add it to their agents' configuration"
    )]
    LabelMissing {
        /// The group.
        group: GroupName,
        /// The label.
        key: String,
        /// The nodes.
        nodes: NameList,
    },
    /// The group has no earlier target.
    #[error(
        "group {group} has no earlier release on record: {problem}; \
         `rollcall rollout history {group}` shows what there is"
    )]
    NothingToUndo {
        /// The group.
        group: GroupName,
        /// What is missing.
        problem: Reason,
    },
    /// The release forbids a rollback.
    #[error(
        "nodes that run {release} can't go back (it is finalized, or has `rollback = false` in its rollcall.toml); \
         `rollcall rollout stop {rollout}`, or go on to a good release"
    )]
    RollbackForbidden {
        /// The release.
        release: ReleaseIdent,
        /// The rollout.
        rollout: RolloutId,
    },
    /// The operator who started a rollout can't approve it.
    #[error(
        "{rollout} was started by {actor}, so somebody else must approve it; \
         `--actor` or your certificate identifies you"
    )]
    ApprovalBySamePerson {
        /// The rollout.
        rollout: RolloutId,
        /// The actor.
        actor: String,
    },
    /// The group is not in manual mode.
    #[error("group {group} has mode = \"auto\": its steps begin automatically")]
    NotManual {
        /// The group.
        group: GroupName,
    },
    /// The group has no such window.
    #[error("group {group} has no window {window}; `rollcall window list {group}` shows them")]
    UnknownWindow {
        /// The group.
        group: GroupName,
        /// The window.
        window: WindowId,
    },
    /// No such freeze.
    #[error("there is no freeze {0}; `rollcall freeze list` shows them")]
    UnknownFreeze(FreezeId),
    /// A time is in the past, or a period ends before it starts.
    #[error("{field}: {problem}")]
    InvalidTime {
        /// The field.
        field: String,
        /// What is wrong with it.
        problem: Reason,
    },
    /// The command would change nothing.
    #[error("already so: {0}")]
    AlreadySo(Reason),
    /// The active rollout already has this target.
    #[error(
        "{group} is already going to {target} in {rollout} ({status}); see `rollcall rollout status {rollout}`, \
         and `resume` or `retry` where it is paused"
    )]
    AlreadyGoingThere {
        /// The group.
        group: GroupName,
        /// The target release.
        target: ReleaseIdent,
        /// The rollout.
        rollout: RolloutId,
        /// The status.
        status: RolloutStatus,
    },
    /// No such rollout.
    #[error("there is no rollout {0}; `rollcall rollout list` lists them")]
    UnknownRollout(RolloutId),
    /// The rollout has ended.
    #[error("rollout {rollout} has ended: {status}; start a new one with `rollcall rollout start`")]
    RolloutEnded {
        /// The rollout.
        rollout: RolloutId,
        /// How it ended.
        status: RolloutStatus,
    },
    /// The rollout's status does not allow the command.
    #[error("rollout {rollout} is {status}: {verb} is not possible in this state; {instead}")]
    NotInThisState {
        /// The rollout.
        rollout: RolloutId,
        /// The status.
        status: RolloutStatus,
        /// The command.
        verb: String,
        /// What to do instead.
        instead: Reason,
    },
    /// A pause cause is unresolved.
    #[error("rollout {rollout} stays paused: {cause} still holds; {instead}")]
    CauseHolds {
        /// The rollout.
        rollout: RolloutId,
        /// The unresolved cause.
        cause: PauseCause,
        /// What would help.
        instead: Reason,
    },
    /// No such node.
    #[error("there is no node {0}; `rollcall node list` lists them")]
    UnknownNode(String),
    /// The node isn't part of the rollout.
    #[error("node {node} has no step in rollout {rollout}")]
    NoSuchStep {
        /// The node.
        node: NodeId,
        /// The rollout.
        rollout: RolloutId,
    },
    /// The node is connected.
    #[error("node {0} is connected; stop its agent first")]
    NodePresent(NodeName),
    /// The node may be down in the middle of its step.
    #[error(
        "node {node} holds the token with fence {fence} past its commit point; it may return and continue its step. \
         Use `--force` if it is permanently lost"
    )]
    TokenPastCommitPoint {
        /// The node.
        node: NodeName,
        /// The fence.
        fence: Fence,
    },
    /// The node holds no token.
    #[error("node {0} holds no token; `rollcall token list` shows who does")]
    NoToken(NodeName),
    /// Revoking a token needs `--force`.
    #[error(
        "node {node} is {phase} under fence {fence}: once its token is revoked, \
         another node may go down while this node's state is unknown. Check it, then use `--force`"
    )]
    RevokeNeedsForce {
        /// The node.
        node: NodeName,
        /// The step's phase.
        phase: Phase,
        /// Its fence.
        fence: Fence,
    },
    /// The step can't be skipped in this phase.
    #[error(
        "the step of node {node} is {phase}: it can be skipped before it begins, once it has failed, \
         or when its node is away"
    )]
    StepNotSkippable {
        /// The node.
        node: NodeName,
        /// The step's phase.
        phase: Phase,
    },
    /// A check forbids the grant.
    #[error("not granted: {0}")]
    NotGrantable(WaitingOn),
    /// The same identity is in use elsewhere.
    #[error(
        "identity {node} is in use: {name} at {address} has it, \
         and {other_name} at {other_address} came with it too. A machine that was renamed or moved is accepted \
         once the node has been silent for stale_after. A known copy stays refused, and `rollcall doctor` says how it joins"
    )]
    IdentityInUse {
        /// The identity.
        node: NodeId,
        /// The name of the registered node.
        name: NodeName,
        /// Where that one connected from.
        address: String,
        /// The name of the copy.
        other_name: NodeName,
        /// Where that one connected from.
        other_address: String,
    },
    /// Another node has the name.
    #[error(
        "the name {name} belongs to node {node}, and this is node {claimant}; choose another name, \
         or `rollcall node replace {name} {claimant}` if this machine replaces a permanently lost one"
    )]
    NameTaken {
        /// The name.
        name: NodeName,
        /// The node.
        node: NodeId,
        /// Who asked for it.
        claimant: NodeId,
    },
    /// The group has no such configuration, or doesn't keep it any more.
    #[error(
        "{group} has no configuration {config}, or doesn't keep it any more; \
         name the release without it for the present one, or declare it again: `rollcall group apply`"
    )]
    UnknownConfig {
        /// The group.
        group: GroupName,
        /// The configuration.
        config: ConfigId,
    },
    /// The last rollout ended early, so a new configuration starts no rollout.
    #[error(
        "the last rollout of {0} did not finish; run `rollcall rollout start {0}` to roll out the new configuration"
    )]
    NotSettled(GroupName),
    /// A node can't take its own place.
    #[error("node {0} can't take its own place; give the new machine's id, which its agent logs when it is refused")]
    ReplacedByItself(NodeId),
    /// The node was removed.
    #[error("node {0} was removed from the registry; empty its data folder to let it join as a new node")]
    NodeRemoved(NodeId),
    /// The report came by a session that has been replaced.
    #[error("session {given} of node {node} is over; the current one is {current}")]
    StaleSession {
        /// The node.
        node: NodeId,
        /// The session it came by.
        given: SessionEpoch,
        /// The current one; 0: none.
        current: SessionEpoch,
    },
    /// The report carries a fence that isn't the step's.
    #[error("fence {given} is stale: the step's fence is {current}")]
    StaleFence {
        /// What was reported.
        given: Fence,
        /// What the log says; 0: no token.
        current: Fence,
    },
    /// The report doesn't fit the phase that the log has.
    #[error("{event} doesn't follow from phase {phase}, the step's current phase")]
    NotInThisPhase {
        /// What was reported.
        event: String,
        /// What the log says.
        phase: Phase,
    },
    /// The new process doesn't run the release that was ordered.
    #[error("the new process runs {given}, not {target}")]
    NotTheTarget {
        /// What it runs.
        given: ReleaseIdent,
        /// What was ordered.
        target: ReleaseIdent,
    },
    /// The node isn't a member of the group.
    #[error("node {node} isn't a member of group {group}")]
    NotAMember {
        /// The node.
        node: NodeId,
        /// The group.
        group: GroupName,
    },
    /// The object has changed since.
    #[error("it was changed at revision {actual}, after {expected}; look at it again")]
    RevisionMoved {
        /// What the caller expected.
        expected: Revision,
        /// When it was changed.
        actual: Revision,
    },
    /// The id was used for a different command.
    #[error("request id {0} was used for another request")]
    RequestIdReused(String),
    /// A feature level can't be raised before all peers know it.
    #[error("peer {peer} knows feature levels up to {known}; upgrade it before the cluster goes to level {level}")]
    PeerLacksLevel {
        /// The peer.
        peer: PeerId,
        /// The highest level that it knows, or 0 if it has not reported one.
        known: u32,
        /// The level that was asked for.
        level: u32,
    },
    /// The table of request outcomes is full. Since feature level 3.
    #[error(
        "the cluster is busy: too many writes with a request id arrived in the last ten minutes. \
         This one was not applied; try again in {retry_after}"
    )]
    Busy {
        /// The time until the next outcome expires.
        retry_after: Millis,
    },
    /// The request's id is so old that its first outcome may have expired. Since feature level 3.
    #[error(
        "request id {id} is too old: it was made more than ten minutes before {now}, the leader's time. \
         Check whether the first attempt took effect, then use a new id. If the id is new, correct the client's clock",
        now = in_words(*.leader_time)
    )]
    RequestTooOld {
        /// The id.
        id: RequestId,
        /// The leader's wall clock.
        leader_time: WallTime,
    },
    /// The caller lacks a right, or a change of access is invalid. Since feature level 4.
    #[error(transparent)]
    Access(#[from] AccessRejection),
    /// A restart, a reboot or a lock is refused. Since feature level 5.
    #[error(transparent)]
    Maintenance(#[from] MaintenanceRejection),
    /// The release store refuses a command. Since feature level 6.
    #[error(transparent)]
    Store(#[from] StoreRejection),
    /// An assignment is refused. Since feature level 6.
    #[error(transparent)]
    Assignment(#[from] AssignmentRejection),
    /// A change of the receivers is refused. Since feature level 6.
    #[error(transparent)]
    Notify(#[from] NotifyRejection),
    /// A release forbids an undo, or a return to a channel's head. Since feature level 7.
    #[error(
        "nodes that run {release} can't go back (it is finalized, or has `rollback = false` in its rollcall.toml); go on to a good release, \
         or restore their data and downgrade them with `rollcall rollout start {group} --to {target}`"
    )]
    #[strum(serialize = "rollback_forbidden")]
    WayBackForbidden {
        /// The release.
        release: ReleaseIdent,
        /// The group.
        group: GroupName,
        /// The release to which the group was to return.
        target: ReleaseIdent,
    },
    /// A patch, a run or a drain is refused. Since feature level 7.
    #[error(transparent)]
    Task(#[from] TaskRejection),
    /// A command that concerns Alertmanager is refused. Since feature level 7.
    #[error(transparent)]
    Alerts(#[from] AlertRejection),
    /// A command for a schedule is refused. Since feature level 9.
    #[error(transparent)]
    Schedule(#[from] crate::model::schedule::ScheduleRejection),
}
