//! Events, which form the history and the audit trail.

mod about;
mod causes;
mod words;

pub use causes::EventCause;

use bincode::{Decode, Encode};
use rollcall_ident::{
    ChannelName, ClusterId, Digest, Fence, FreezeId, GroupName, NodeId, NodeName, PeerId, ReleaseIdent, Revision,
    RolloutId, SessionEpoch, WindowId,
};

use crate::model::access::AccessEvent;
use crate::model::alerts::AlertEvent;
use crate::model::answer::{Reason, Rejection};
use crate::model::log::{Actor, Stamp};
use crate::model::notify::NotifyEvent;
use crate::model::state::{
    AfterTurnBack, Health, LockChange, PauseCause, PeerStanding, Phase, RolloutKind, RolloutStatus, SkipCause,
};
use crate::model::store::StoreEvent;
use crate::model::task::TaskEvent;

/// The events of one entry, with its time, actor and reason.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct HistoryRecord {
    /// The index of the entry.
    pub revision: Revision,
    /// When: the entry's stamp, clamped so that cluster time never goes back.
    pub stamp: Stamp,
    /// The actor.
    pub actor: Actor,
    /// The reason.
    pub reason: Option<String>,
    /// The events, in order.
    pub events: Vec<Event>,
}

/// One thing that has happened.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "the fields are what their types say; the variants read as sentences")]
pub enum Event {
    ClusterInitialized {
        cluster_id: ClusterId,
    },
    PeerAdded {
        peer: PeerId,
        address: String,
    },
    PeerRemoved {
        peer: PeerId,
    },
    GroupApplied {
        group: GroupName,
    },
    GroupDeleted {
        group: GroupName,
    },
    ChannelCreated {
        channel: ChannelName,
    },
    ChannelDeleted {
        channel: ChannelName,
    },
    ReleasePromoted {
        release: ReleaseIdent,
        channel: ChannelName,
        digest: Option<Digest>,
    },
    ReleaseDemoted {
        release: ReleaseIdent,
        channel: ChannelName,
    },
    RolloutStarted {
        rollout: RolloutId,
        group: GroupName,
        target: ReleaseIdent,
        kind: RolloutKind,
    },
    RolloutPaused {
        rollout: RolloutId,
        group: GroupName,
        cause: PauseCause,
    },
    RolloutResumed {
        rollout: RolloutId,
        group: GroupName,
    },
    RolloutEnded {
        rollout: RolloutId,
        group: GroupName,
        status: RolloutStatus,
    },
    /// [`Event::StartRefused`] as levels 1 to 5 store it.
    RolloutNotStarted {
        group: GroupName,
        target: ReleaseIdent,
        reason: String,
        detail: String,
    },
    RolloutApproved {
        rollout: RolloutId,
        group: GroupName,
    },
    RollbackBegun {
        rollout: RolloutId,
        group: GroupName,
        why: Reason,
    },
    BatchDone {
        rollout: RolloutId,
        group: GroupName,
        batch: u32,
        awaits_promotion: bool,
    },
    BatchPromoted {
        rollout: RolloutId,
        group: GroupName,
        batch: u32,
    },
    NextAllowed {
        rollout: RolloutId,
        group: GroupName,
    },
    MemberWentBad {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        detail: Reason,
    },
    GroupOpened {
        group: GroupName,
    },
    GroupClosed {
        group: GroupName,
        why: Reason,
    },
    WindowAdded {
        group: GroupName,
        window: WindowId,
    },
    WindowRemoved {
        group: GroupName,
        window: WindowId,
    },
    FreezeCreated {
        freeze: FreezeId,
    },
    FreezeLifted {
        freeze: FreezeId,
    },
    ReleaseQuarantined {
        release: ReleaseIdent,
        why: Reason,
    },
    QuarantineLifted {
        release: ReleaseIdent,
    },
    StepQueued {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
    },
    StepEntered {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        phase: Phase,
    },
    StepTurned {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        turn: AfterTurnBack,
    },
    StepSoaked {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
    },
    StepSkipped {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        cause: SkipCause,
    },
    StepForced {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        timeout: Reason,
    },
    StepFailed {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        phase: Phase,
        reason: String,
        detail: Reason,
        output: String,
    },
    StepRebooted {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        reboots: u32,
    },
    TokenGranted {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        fence: Fence,
    },
    TokenEnded {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        fence: Fence,
    },
    TokenRevoked {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        fence: Fence,
    },
    NodeHeld {
        node: NodeId,
        name: NodeName,
    },
    NodeReleased {
        node: NodeId,
        name: NodeName,
    },
    HealthOverridden {
        node: NodeId,
        name: NodeName,
        is_healthy: Option<bool>,
    },
    NodeJoined {
        node: NodeId,
        name: NodeName,
    },
    NodeRemoved {
        node: NodeId,
        name: NodeName,
    },
    SessionOpened {
        node: NodeId,
        name: NodeName,
        epoch: SessionEpoch,
        host: PeerId,
    },
    SessionClosed {
        node: NodeId,
        name: NodeName,
        epoch: SessionEpoch,
    },
    NodeDeparted {
        node: NodeId,
        name: NodeName,
    },
    NodeRebooted {
        node: NodeId,
        name: NodeName,
    },
    MemberJoined {
        node: NodeId,
        name: NodeName,
        group: GroupName,
    },
    MemberLeft {
        node: NodeId,
        name: NodeName,
        group: GroupName,
    },
    HealthChanged {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        from: Health,
        to: Health,
        detail: Reason,
    },
    RoleChanged {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        primary: bool,
    },
    ReleaseChanged {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        from: Option<ReleaseIdent>,
        to: Option<ReleaseIdent>,
    },
    ReleasePrefetched {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        release: ReleaseIdent,
    },
    PrefetchFailed {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        release: ReleaseIdent,
        reason: String,
        detail: String,
    },
    PeerDescribed {
        peer: PeerId,
        machine_id: String,
        version: String,
    },
    PeerStandingChanged {
        peer: PeerId,
        standing: PeerStanding,
    },
    LeaderChanged {
        peer: PeerId,
    },
    NodeReplaced {
        node: NodeId,
        name: NodeName,
        new: NodeId,
        /// None: it hasn't joined yet.
        new_name: Option<NodeName>,
    },
    ClusterRecovered {
        cluster_id: ClusterId,
        former_cluster_id: Option<ClusterId>,
        /// The last entry of the former cluster that is in this one.
        former_revision: Revision,
        peer: PeerId,
    },
    PeerMoved {
        peer: PeerId,
        address: String,
    },
    StepSoakLost {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
        detail: Reason,
    },
    FeatureLevelRaised {
        level: u32,
    },
    /// Since feature level 2.
    ServiceKilled {
        rollout: RolloutId,
        group: GroupName,
        node: NodeId,
        name: NodeName,
    },
    /// Since feature level 4.
    Access(AccessEvent),
    /// Since feature level 5.
    Lock {
        node: NodeId,
        name: NodeName,
        purpose: String,
        change: LockChange,
    },
    /// An automatic start was refused.
    #[strum(serialize = "rollout_not_started")]
    StartRefused {
        group: GroupName,
        target: ReleaseIdent,
        refusal: Box<Rejection>,
    },
    /// An operator has freed the budgets from a node whose work had ended, but whose services were not back.
    RecoveryWaived {
        node: NodeId,
        name: NodeName,
    },
    /// An admin has confirmed that `peer`, as the node's config names it, runs on its machine.
    PeerHostConfirmed {
        node: NodeId,
        name: NodeName,
        peer: String,
    },
    /// Since feature level 6.
    Store(StoreEvent),
    /// An admin has changed which nodes the group assigns.
    AssignmentChanged {
        group: GroupName,
    },
    /// Such a change adopts releases, and waits for an approval.
    AssignmentProposed {
        group: GroupName,
    },
    AssignmentApproved {
        group: GroupName,
    },
    /// The node does not use the budgets while it is unavailable.
    NodeTakenOut {
        node: NodeId,
        name: NodeName,
        until: Option<rollcall_ident::WallTime>,
        waives_majority: bool,
    },
    /// An operator or the deadline has ended that.
    NodeBroughtIn {
        node: NodeId,
        name: NodeName,
    },
    /// Since feature level 6.
    Notify(NotifyEvent),
    /// Its unhealthy services may take their next turn although other members are worse off. Since feature level 7.
    NodeLetGo {
        node: NodeId,
        name: NodeName,
    },
    /// A queued step would change the packages of the group `moved`, which must approve that.
    MoveAwaitsApproval {
        rollout: RolloutId,
        group: GroupName,
        moved: GroupName,
    },
    MoveApproved {
        rollout: RolloutId,
        group: GroupName,
        moved: GroupName,
    },
    /// The cluster's name and the URL of its page from now on. Since feature level 7.
    ProfileSet {
        name: String,
        page_url: String,
    },
    /// Since feature level 7.
    Task(Box<TaskEvent>),
    /// Since feature level 7.
    Alerts(Box<AlertEvent>),
    /// A member has failed the check for another node's turn, or has not answered. Since feature level 8.
    RecheckMissed {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        has_failed: bool,
    },
    /// A drained node was brought in, and first does work that it has missed. Since feature level 8.
    NodeReturning {
        node: NodeId,
        name: NodeName,
        group: GroupName,
        kind: RolloutKind,
    },
    /// Since feature level 8.
    Problem(Box<crate::model::problem::ProblemEvent>),
    /// Since feature level 8.
    PackagesInstalled {
        node: NodeId,
        name: NodeName,
        installation: Box<crate::model::task::Installation>,
    },
    /// Since feature level 9.
    Schedule(Box<crate::model::schedule::ScheduleEvent>),
    /// Replaces `PackagesInstalled` if the machine knew the offers. Since feature level 11.
    #[strum(serialize = "packages_installed")]
    OffersInstalled {
        node: NodeId,
        name: NodeName,
        installation: Box<crate::model::task::Installation>,
        offers: Vec<crate::model::task::InstalledOffer>,
    },
    /// INVARIANT: this variant stays last, because release builds omit it.
    #[cfg(debug_assertions)]
    LevelTried {
        level: crate::model::testing::next_release::NewLevel,
    },
}
