//! Commands: the decisions that enter the log.

use bincode::{Decode, Encode};
use rollcall_ident::{
    ChannelName, ClusterId, Digest, Feature, FreezeId, GroupName, Millis, NodeId, NodeName, PeerId, ReleaseIdent,
    Revision, RolloutId, SessionEpoch, WallTime, WindowId,
};

use super::{Hello, NodeReport};
use crate::model::access::{AccessCommand, Proved};
use crate::model::assignment::AssignmentPatch;
use crate::model::notify::NotifyCommand;
use crate::model::policy::{KeyTooNew, KillAction, Window};
use crate::model::state::{GroupPatch, PeerFacts, PeerStanding, RolloutKind};
use crate::model::store::StoreCommand;
use crate::released;

/// One decision. `apply` checks all of it, whoever proposed it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Command {
    /// The first entry of a cluster.
    InitCluster {
        /// The new cluster's id.
        cluster_id: ClusterId,
    },
    /// Gives a new peer its id: the revision of this entry (peer 1 is the one that initialised the cluster).
    AddPeer {
        /// `host:port` of its gRPC.
        address: String,
    },
    /// Takes a peer out of the registry; its id is never used again.
    RemovePeer {
        /// The peer.
        peer: PeerId,
    },
    /// Advances cluster time, so that due deadlines fire.
    AdvanceClock,

    /// [`Command::DeclareGroup`] as levels 1 to 5 store it.
    ApplyGroup {
        /// The keys of level 1.
        patch: Box<released::GroupPatch>,
    },
    /// Takes a group out of the registry.
    DeleteGroup {
        /// The group.
        group: GroupName,
    },

    /// Makes an empty channel.
    CreateChannel {
        /// Its name.
        channel: ChannelName,
    },
    /// Deletes a channel that no group follows.
    DeleteChannel {
        /// Its name.
        channel: ChannelName,
    },
    /// Puts releases into a channel, all or none.
    Promote {
        /// The releases, each with its expected digest.
        releases: Vec<(ReleaseIdent, Option<Digest>)>,
        /// The channel.
        channel: ChannelName,
    },
    /// Takes releases out of a channel, all or none.
    Demote {
        /// The releases.
        releases: Vec<ReleaseIdent>,
        /// The channel.
        channel: ChannelName,
    },
    /// Quarantines a release.
    AddQuarantine {
        /// The release.
        release: ReleaseIdent,
    },
    /// Ends a release's quarantine.
    RemoveQuarantine {
        /// The release.
        release: ReleaseIdent,
    },
    /// Adds a maintenance window to a group.
    AddWindow {
        /// The group.
        group: GroupName,
        /// The window.
        window: Window,
    },
    /// Removes a maintenance window from a group.
    RemoveWindow {
        /// The group.
        group: GroupName,
        /// The window.
        window: WindowId,
    },
    /// Forbids changes for a while; its id is the revision of this entry.
    CreateFreeze {
        /// The frozen groups. Empty means all.
        groups: Vec<GroupName>,
        /// The start. `None` means now.
        from: Option<WallTime>,
        /// The end. `None` means until it is lifted.
        until: Option<WallTime>,
    },
    /// Ends a freeze, begun or not.
    LiftFreeze {
        /// The freeze.
        freeze: FreezeId,
    },

    /// Starts a rollout; its id is the revision of this entry.
    StartRollout {
        /// The group.
        group: GroupName,
        /// The target release.
        target: ReleaseIdent,
        /// The expected digest.
        digest: Option<Digest>,
        /// Update, rollback or catch-up.
        kind: RolloutKind,
    },
    /// Starts a rollout to an earlier release of the group.
    UndoRollout {
        /// The group.
        group: GroupName,
        /// The rollout whose target to return to. `None` means the last other target that was reached.
        to: Option<RolloutId>,
    },
    /// An operator's command for a rollout.
    Steer {
        /// The rollout.
        rollout: RolloutId,
        /// The command.
        verb: RolloutVerb,
    },
    /// Grants the token to the node that the planner chose. The fence is the revision of this entry.
    GrantToken {
        /// The rollout.
        rollout: RolloutId,
        /// The node.
        node: NodeId,
        /// The revision that the choice was made at.
        based_on: Revision,
    },

    /// A node has connected to a peer.
    OpenSession {
        /// The peer that hosts the session.
        host: PeerId,
        /// The node's description of itself.
        hello: Hello,
    },
    /// A session has ended, or fell silent.
    CloseSession {
        /// The node.
        node: NodeId,
        /// The session. A later session is not affected.
        epoch: SessionEpoch,
        /// How long the host had not heard from it.
        silent_for: Millis,
    },
    /// Closes the sessions of a peer that died or restarted.
    OrphanSessions {
        /// The peer.
        host: PeerId,
        /// How long the leader had not heard from it.
        silent_for: Millis,
        /// The last epoch to close. Later sessions are alive.
        up_to: SessionEpoch,
    },
    /// Reports from the nodes of one peer, in order of arrival.
    Reports {
        /// BOUND: the server limits the size of a batch.
        reports: Vec<NodeReport>,
    },
    /// Removes a node permanently.
    RemoveNode {
        /// The node.
        node: NodeId,
        /// Even while it holds a token past its commit point.
        force: bool,
    },
    /// Keeps a node from being updated, from its next step on.
    HoldNode {
        /// The node.
        node: NodeId,
        /// When the hold expires. `None` holds the node until it is released.
        until: Option<WallTime>,
    },
    /// Ends a node's hold.
    ReleaseNode {
        /// The node.
        node: NodeId,
    },
    /// Overrides the health of a node's services.
    SetHealth {
        /// The node.
        node: NodeId,
        /// The override. `None` removes it.
        is_healthy: Option<bool>,
    },
    /// Takes the token from a node, whatever it is doing.
    RevokeToken {
        /// The node.
        node: NodeId,
        /// Confirms that the operator accepts the risk: the node's state may be unknown.
        force: bool,
    },
    /// Replaces a permanently lost node with a new one.
    ReplaceNode {
        /// The lost node.
        old: NodeId,
        /// The identity of the new one, registered already or not.
        new: NodeId,
        /// Even while the old one holds a token past its commit point.
        force: bool,
    },
    /// Updates a peer's description of itself.
    DescribePeer {
        /// The peer.
        peer: PeerId,
        /// The facts.
        facts: PeerFacts,
    },
    /// Records the leader and the condition of each voter. The leader proposes it when either changes.
    NotePeers {
        /// The leader.
        leader: PeerId,
        /// The condition of each voter.
        standings: Vec<(PeerId, PeerStanding)>,
    },
    /// Changes a peer's address.
    MovePeer {
        /// The peer.
        peer: PeerId,
        /// `host:port` of its gRPC.
        address: String,
    },
    /// Raises the feature level for all peers, from this entry on.
    RaiseFeatureLevel {
        /// The current level plus one.
        level: u32,
    },
    /// [`Command::DeclareGroup`] with `kill_action`, as levels 2 to 5 store it.
    ApplyGroupWith {
        /// The keys of level 1.
        patch: Box<released::GroupPatch>,
        /// What a killed service does to a rollout.
        kill_action: KillAction,
    },
    /// A command with the proof of its caller, made by [`Command::proved`]. Since feature level 4.
    Proved(Box<Proved>),
    /// Changes keys, people, invitations or the CA. Since feature level 4.
    Access(Box<AccessCommand>),
    /// Starts a rollout in which each member keeps its release. Since feature level 5.
    StartRestart {
        /// The group.
        group: GroupName,
        /// Whether each step reboots its machine.
        reboots: bool,
    },
    /// Grants the lock that a node waits for. Since feature level 5.
    GrantLock {
        /// The node.
        node: NodeId,
    },
    /// Declares a group or changes what the patch names. Made by [`Command::declare_group`].
    DeclareGroup {
        /// The keys to set. Boxed, because it would make every command, and every future that holds one, much larger.
        patch: Box<GroupPatch>,
    },
    /// Confirms a node's `hosts_peer`. Since feature level 6.
    ConfirmPeerHost {
        /// The node.
        node: NodeId,
    },
    /// Changes the release store. Since feature level 6.
    Store(Box<StoreCommand>),
    /// Changes which nodes a group assigns. Since feature level 6.
    Assign {
        /// The group.
        group: GroupName,
        /// The keys to set.
        patch: Box<AssignmentPatch>,
    },
    /// Approves the assignment that a group has proposed. Since feature level 6.
    ApproveAssignment {
        /// The group.
        group: GroupName,
    },
    /// Keeps a node under repair from using the budgets while it is unavailable. Since feature level 6.
    TakeNodeOut {
        /// The node.
        node: NodeId,
        /// When it counts again. `None` means until it is brought in.
        until: Option<WallTime>,
        /// Members may go down although no majority of their group or set stays up.
        waives_majority: bool,
    },
    /// Lets a node that is out count again. Since feature level 6.
    BringNodeIn {
        /// The node.
        node: NodeId,
    },
    /// Changes the receivers of notifications or their queues. Since feature level 6.
    Notify(Box<NotifyCommand>),
    /// Lets the node's unhealthy services take their next turn although other members are worse off. Since feature level 7.
    LetNodeGo {
        /// The node.
        node: NodeId,
    },
    /// Starts a rollout to a version of a system package. Since feature level 7.
    StartUpgrade(Box<crate::model::state::Upgrade>),
    /// Sets the cluster's name or the URL of its page. Since feature level 7.
    SetProfile(Box<crate::model::state::ProfilePatch>),
    /// Starts a patch, a run or a drain. Since feature level 7.
    StartTask(Box<crate::model::task::StartTask>),
    /// Changes the connection to Alertmanager, or records its answers. Since feature level 7.
    Alerts(Box<crate::model::alerts::AlertCommand>),
    /// Like `BringNodeIn`, without the work that a drained node has missed. Since feature level 8.
    ForceNodeIn {
        /// The node.
        node: NodeId,
    },
    /// Takes back the group's latest update. Since feature level 8.
    TakeBack {
        /// The group.
        group: GroupName,
        /// The update that the caller expects to be the latest.
        update: Option<RolloutId>,
    },
    /// Records the start and the end of lasting errors of `doctor`. Since feature level 8.
    NoteProblems(Box<crate::model::problem::ProblemChanges>),
    /// Starts a rollout in which each member reloads its unit. Since feature level 8.
    StartReload {
        /// The group.
        group: GroupName,
    },
    /// Starts a rollout in which one member runs the hook `finalize`. Since feature level 8.
    StartFinalize {
        /// The group.
        group: GroupName,
        /// The planner proposes it, because `finalize_after` has passed.
        is_due: bool,
    },
    /// Records the host name of a peer's machine. Since feature level 8.
    NamePeer {
        /// The peer.
        peer: PeerId,
        /// Its host name.
        host: NodeName,
    },
    /// Lets patches install the suspect versions of a patch again. Since feature level 9.
    FreeSuspects {
        /// That patch.
        rollout: RolloutId,
        /// Only these packages, unless it is empty.
        packages: Vec<String>,
    },
    /// [`Command::OpenSession`] of a node whose services were stopped on request. Since feature level 9.
    OpenSessionAfterStops {
        /// The peer that hosts the session.
        host: PeerId,
        /// The node's description of itself.
        hello: Box<Hello>,
        /// The `planned_stop_pid` of each such service.
        stops: Vec<(GroupName, u32)>,
    },
    /// Changes a schedule, or its running occurrence. Since feature level 9.
    Schedule(Box<crate::model::schedule::ScheduleCommand>),
    /// Deletes a group with the members that it has adopted. Since feature level 9.
    DeleteAdoptedGroup {
        /// The group.
        group: GroupName,
    },
    /// A command with what its caller accepts, made by [`Command::accepting`]. Since feature level 11.
    Accepting(Box<super::accepting::Accepting>),
    /// Emits an event, to test a future level. INVARIANT: this variant stays last, because release builds omit it.
    #[cfg(debug_assertions)]
    TryLevel(crate::model::testing::next_release::NewLevel),
}

impl Command {
    /// The command that applies `patch`, in the form that all peers of a cluster at this feature level can read.
    ///
    /// # Errors
    /// The patch sets a key that the level lacks.
    pub fn declare_group(mut patch: GroupPatch, level: u32) -> Result<Self, KeyTooNew> {
        patch.policy.limit_to(level)?;
        if !Feature::TaggedRecords.is_in(level) {
            return Ok(released::group_command(&patch));
        }
        Ok(Self::DeclareGroup { patch: Box::new(patch) })
    }

    /// The command that opens a session, in the form that all peers of a cluster at this feature level can read.
    #[must_use]
    pub fn open_session(host: PeerId, hello: Hello, stops: Vec<(GroupName, u32)>, level: u32) -> Self {
        if stops.is_empty() || !Feature::PlannedStops.is_in(level) {
            return Self::OpenSession { host, hello };
        }
        Self::OpenSessionAfterStops { host, hello: Box::new(hello), stops }
    }

    /// The hello of a command that opens a session.
    pub(crate) fn hello(&self) -> Option<&Hello> {
        match self {
            Self::OpenSession { hello, .. } => Some(hello),
            Self::OpenSessionAfterStops { hello, .. } => Some(hello),
            _ => None,
        }
    }

    /// The node that this command removes from the registry.
    pub(crate) fn removed_node(&self) -> Option<NodeId> {
        match self {
            Self::RemoveNode { node, .. } | Self::ReplaceNode { old: node, .. } => Some(*node),
            _ => None,
        }
    }
}

/// An operator's command for a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RolloutVerb {
    /// Approves the rollout as the second person.
    Approve,
    /// Denies the approval, which ends the rollout.
    Deny,
    /// Adds [`crate::PauseCause::Operator`]. No step begins, and steps past commit point B run to their end.
    Pause {
        /// When to resume automatically.
        until: Option<WallTime>,
    },
    /// Removes all pause causes, if they are resolved.
    Resume {
        /// When to pause again automatically.
        until: Option<WallTime>,
    },
    /// Lets the next batch begin.
    Promote {
        /// Also promotes all later batches.
        full: bool,
    },
    /// With `mode = "manual"`: lets one step begin.
    Next,
    /// Ends here; nodes stay as they are.
    Stop,
    /// Rolls the updated nodes back, then ends.
    Abort,
    /// Retries failed steps.
    Retry {
        /// The node. `None` means all that failed.
        node: Option<NodeId>,
    },
    /// Skips a node's step.
    Skip {
        /// The node.
        node: NodeId,
    },
    /// [`RolloutVerb::Retry`] that also bypasses what blocks the step. Since feature level 2.
    #[strum(serialize = "retry")]
    RetryPast {
        /// The node. `None` means all.
        node: Option<NodeId>,
        /// Skips `ready-to-update` and `drain`.
        skips_hooks: bool,
        /// Kills the stopping process.
        kills: bool,
    },
    /// Lets the rollout go on although the alerts of this name fire. Since feature level 7.
    PassAlert {
        /// The label `alertname`.
        name: String,
    },
}

impl RolloutVerb {
    /// The verb as people type it.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }
}
