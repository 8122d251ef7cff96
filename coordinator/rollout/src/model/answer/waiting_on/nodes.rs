//! The nodes that each reason for a wait names.

use rollcall_ident::NodeName;

use super::WaitingOn;

impl WaitingOn {
    /// The nodes that the reason names.
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeName> {
        match self {
            Self::Prefetching { nodes }
            | Self::Planning { nodes }
            | Self::UnitChecks { nodes }
            | Self::MembersBehind { nodes }
            | Self::PrefetchFailed { nodes, .. }
            | Self::Downloading { nodes, .. }
            | Self::ContentsDiffer { nodes, .. }
            | Self::NoWayBack { nodes, .. }
            | Self::MajorityNeeded { nodes, .. }
            | Self::UncoveredTurn { nodes }
            | Self::BudgetExhausted { nodes, .. }
            | Self::SetBudgetExhausted { nodes, .. }
            | Self::SetsUnknown { nodes, .. }
            | Self::OtherDomain { nodes, .. }
            | Self::LastServing { nodes }
            | Self::OutMajority { nodes, .. }
            | Self::StepsInFlight { nodes, .. }
            | Self::PrimaryLast { before: nodes } => nodes.named().to_vec(),
            Self::OrderTurn { before: node }
            | Self::NodeAway { node, .. }
            | Self::NodeHeld { node, .. }
            | Self::QuorumGuard { node, .. }
            | Self::LeaderMoves { node, .. }
            | Self::TokenElsewhere { node, .. }
            | Self::StepRuns { node, .. }
            | Self::TurningBack { node }
            | Self::HealthNotGood { node, .. }
            | Self::Soak { node }
            | Self::InTask { node, .. }
            | Self::AdminMissing { node }
            | Self::CommandRuns { node }
            | Self::NodeLocked { node }
            | Self::FirstAlone { node }
            | Self::NodeOut { node }
            | Self::EarlierWaiter { node, .. }
            | Self::MemberKept { node }
            | Self::MovedHop { node, .. }
            | Self::MemberNotBack { node }
            | Self::MemberRestarted { node, .. }
            | Self::HookSwap { node }
            | Self::Rechecks { node, .. }
            | Self::HooksMissing { node, .. }
            | Self::CannotDrain { node, .. }
            | Self::AgentTooOld { node }
            | Self::RightsMissing { node, .. }
            | Self::HostsPeerUnconfirmed { node }
            | Self::OtherService { node, .. }
            | Self::MachineNeeded { node, .. }
            | Self::StepFailed { node, .. } => vec![node.clone()],
            Self::Patch(wait) => wait.node().into_iter().cloned().collect(),
            Self::Paused { .. }
            | Self::Ended
            | Self::Approval
            | Self::ApprovalFor { .. }
            | Self::ApprovalOfMachines { .. }
            | Self::Promotion { .. }
            | Self::Next
            | Self::Delay
            | Self::BatchRuns { .. }
            | Self::OutsideWindow { .. }
            | Self::Frozen { .. }
            | Self::Quarantined { .. }
            | Self::PrimaryLastInSet { .. }
            | Self::Alerts(_)
            | Self::Nothing => Vec::new(),
        }
    }
}
