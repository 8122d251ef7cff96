//! What an event is about.

use rollcall_ident::{GroupName, NodeId, NodeName, RolloutId};

use super::Event;
use crate::model::notify::{Notice, NotifyEvent};

impl Event {
    /// The event's name, in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Access(event) => event.into(),
            Self::Store(event) => event.into(),
            Self::Notify(event) => event.into(),
            Self::Lock { change, .. } => change.name(),
            Self::Task(event) => event.name(),
            Self::Alerts(event) => (&**event).into(),
            Self::Schedule(event) => (&event.change).into(),
            Self::Problem(event) => (&**event).into(),
            other => other.into(),
        }
    }

    /// The group it is about.
    #[must_use]
    pub fn group(&self) -> Option<&GroupName> {
        match self {
            Self::GroupApplied { group }
            | Self::GroupDeleted { group }
            | Self::AssignmentChanged { group }
            | Self::AssignmentProposed { group }
            | Self::AssignmentApproved { group }
            | Self::RolloutStarted { group, .. }
            | Self::RolloutPaused { group, .. }
            | Self::RolloutResumed { group, .. }
            | Self::RolloutEnded { group, .. }
            | Self::RolloutNotStarted { group, .. }
            | Self::StartRefused { group, .. }
            | Self::RolloutApproved { group, .. }
            | Self::MoveAwaitsApproval { group, .. }
            | Self::MoveApproved { group, .. }
            | Self::RollbackBegun { group, .. }
            | Self::BatchDone { group, .. }
            | Self::BatchPromoted { group, .. }
            | Self::NextAllowed { group, .. }
            | Self::MemberWentBad { group, .. }
            | Self::GroupOpened { group }
            | Self::GroupClosed { group, .. }
            | Self::WindowAdded { group, .. }
            | Self::WindowRemoved { group, .. }
            | Self::StepSkipped { group, .. }
            | Self::StepForced { group, .. }
            | Self::TokenRevoked { group, .. }
            | Self::StepQueued { group, .. }
            | Self::StepEntered { group, .. }
            | Self::StepTurned { group, .. }
            | Self::StepSoaked { group, .. }
            | Self::StepSoakLost { group, .. }
            | Self::ServiceKilled { group, .. }
            | Self::StepFailed { group, .. }
            | Self::StepRebooted { group, .. }
            | Self::TokenGranted { group, .. }
            | Self::TokenEnded { group, .. }
            | Self::MemberJoined { group, .. }
            | Self::MemberLeft { group, .. }
            | Self::HealthChanged { group, .. }
            | Self::RecheckMissed { group, .. }
            | Self::NodeReturning { group, .. }
            | Self::RoleChanged { group, .. }
            | Self::ReleaseChanged { group, .. }
            | Self::ReleasePrefetched { group, .. }
            | Self::PrefetchFailed { group, .. } => Some(group),
            Self::Access(event) => event.group(),
            Self::Alerts(event) => event.group(),
            Self::Notify(_) => self.notice()?.groups.first(),
            Self::PackagesInstalled { installation, .. } | Self::OffersInstalled { installation, .. } => {
                installation.group.as_ref()
            }
            Self::ClusterInitialized { .. }
            | Self::ClusterRecovered { .. }
            | Self::ProfileSet { .. }
            | Self::PeerAdded { .. }
            | Self::PeerRemoved { .. }
            | Self::PeerDescribed { .. }
            | Self::PeerStandingChanged { .. }
            | Self::Problem(_)
            | Self::Schedule(_)
            | Self::LeaderChanged { .. }
            | Self::PeerMoved { .. }
            | Self::FeatureLevelRaised { .. }
            | Self::ChannelCreated { .. }
            | Self::ChannelDeleted { .. }
            | Self::ReleasePromoted { .. }
            | Self::ReleaseDemoted { .. }
            | Self::FreezeCreated { .. }
            | Self::FreezeLifted { .. }
            | Self::ReleaseQuarantined { .. }
            | Self::QuarantineLifted { .. }
            | Self::Store(_)
            | Self::Task(_)
            | Self::Lock { .. }
            | Self::RecoveryWaived { .. }
            | Self::PeerHostConfirmed { .. }
            | Self::NodeHeld { .. }
            | Self::NodeReleased { .. }
            | Self::NodeTakenOut { .. }
            | Self::NodeBroughtIn { .. }
            | Self::NodeLetGo { .. }
            | Self::HealthOverridden { .. }
            | Self::NodeJoined { .. }
            | Self::NodeReplaced { .. }
            | Self::NodeRemoved { .. }
            | Self::SessionOpened { .. }
            | Self::SessionClosed { .. }
            | Self::NodeDeparted { .. }
            | Self::NodeRebooted { .. } => None,
            #[cfg(debug_assertions)]
            Self::LevelTried { .. } => None,
        }
    }

    /// The rollout it is about.
    #[must_use]
    pub fn rollout(&self) -> Option<RolloutId> {
        match self {
            Self::RolloutStarted { rollout, .. }
            | Self::RolloutPaused { rollout, .. }
            | Self::RolloutResumed { rollout, .. }
            | Self::RolloutEnded { rollout, .. }
            | Self::RolloutApproved { rollout, .. }
            | Self::MoveAwaitsApproval { rollout, .. }
            | Self::MoveApproved { rollout, .. }
            | Self::RollbackBegun { rollout, .. }
            | Self::BatchDone { rollout, .. }
            | Self::BatchPromoted { rollout, .. }
            | Self::NextAllowed { rollout, .. }
            | Self::MemberWentBad { rollout, .. }
            | Self::StepSkipped { rollout, .. }
            | Self::StepForced { rollout, .. }
            | Self::TokenRevoked { rollout, .. }
            | Self::StepQueued { rollout, .. }
            | Self::StepEntered { rollout, .. }
            | Self::StepTurned { rollout, .. }
            | Self::StepSoaked { rollout, .. }
            | Self::StepSoakLost { rollout, .. }
            | Self::ServiceKilled { rollout, .. }
            | Self::StepFailed { rollout, .. }
            | Self::StepRebooted { rollout, .. }
            | Self::TokenGranted { rollout, .. }
            | Self::TokenEnded { rollout, .. } => Some(*rollout),
            Self::Task(event) => Some(event.rollout),
            Self::Alerts(event) => event.rollout(),
            Self::PackagesInstalled { installation, .. } | Self::OffersInstalled { installation, .. } => {
                installation.rollout
            }
            _ => self.notice()?.rollout_id(),
        }
    }

    /// The node it is about.
    #[must_use]
    pub fn node(&self) -> Option<(NodeId, &NodeName)> {
        match self {
            Self::MemberWentBad { node, name, .. }
            | Self::StepSkipped { node, name, .. }
            | Self::StepForced { node, name, .. }
            | Self::TokenRevoked { node, name, .. }
            | Self::Lock { node, name, .. }
            | Self::RecoveryWaived { node, name }
            | Self::PeerHostConfirmed { node, name, .. }
            | Self::NodeHeld { node, name }
            | Self::NodeReleased { node, name }
            | Self::NodeTakenOut { node, name, .. }
            | Self::NodeBroughtIn { node, name }
            | Self::NodeReturning { node, name, .. }
            | Self::RecheckMissed { node, name, .. }
            | Self::NodeLetGo { node, name }
            | Self::PackagesInstalled { node, name, .. }
            | Self::OffersInstalled { node, name, .. }
            | Self::HealthOverridden { node, name, .. }
            | Self::StepQueued { node, name, .. }
            | Self::StepEntered { node, name, .. }
            | Self::StepTurned { node, name, .. }
            | Self::StepSoaked { node, name, .. }
            | Self::StepSoakLost { node, name, .. }
            | Self::ServiceKilled { node, name, .. }
            | Self::StepFailed { node, name, .. }
            | Self::StepRebooted { node, name, .. }
            | Self::TokenGranted { node, name, .. }
            | Self::TokenEnded { node, name, .. }
            | Self::NodeJoined { node, name }
            | Self::NodeRemoved { node, name }
            | Self::NodeReplaced { node, name, .. }
            | Self::SessionOpened { node, name, .. }
            | Self::SessionClosed { node, name, .. }
            | Self::NodeDeparted { node, name }
            | Self::NodeRebooted { node, name }
            | Self::MemberJoined { node, name, .. }
            | Self::MemberLeft { node, name, .. }
            | Self::HealthChanged { node, name, .. }
            | Self::RoleChanged { node, name, .. }
            | Self::ReleaseChanged { node, name, .. }
            | Self::ReleasePrefetched { node, name, .. }
            | Self::PrefetchFailed { node, name, .. } => Some((*node, name)),
            Self::Access(event) => event.node(),
            Self::Task(event) => event.step().map(|(node, name, _)| (node, name)),
            _ => None,
        }
    }

    /// What it tells receivers.
    #[must_use]
    pub fn notice(&self) -> Option<&Notice> {
        match self {
            Self::Notify(NotifyEvent::MessageQueued(notice)) => Some(notice),
            _ => None,
        }
    }

    /// The last of what a hook printed, where a step has failed by it.
    #[must_use]
    pub fn output(&self) -> &str {
        match self {
            Self::StepFailed { output, .. } => output,
            Self::Task(event) => event.failure().map_or("", |failure| &failure.output),
            _ => "",
        }
    }
}

impl super::HistoryRecord {
    /// For the record of a recovery: the last revision before the gap that it created.
    #[must_use]
    pub fn recovered_from(&self) -> Option<rollcall_ident::Revision> {
        self.events.iter().find_map(|event| match event {
            Event::ClusterRecovered { former_revision, .. } => Some(*former_revision),
            _ => None,
        })
    }
}
