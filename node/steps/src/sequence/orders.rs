//! The cluster's orders for the whole machine.

use std::collections::BTreeMap;

use rollcall_ident::{Fence, GroupName};

/// The orders for the whole machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineOrders {
    /// The lock that the node holds or waits for.
    pub lock: Option<LockOrder>,
    /// The orders for the passive services.
    pub services: BTreeMap<GroupName, ServiceOrder>,
    /// The cluster was restored, and may not know the grants below this one. Otherwise zero.
    pub restored_at: Fence,
}

/// The order for a passive service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServiceOrder {
    /// The grant of the disruption.
    pub fence: Fence,
    /// How far the service may go.
    pub stage: Stage,
    /// End a running `ready-to-update` or `drain`, and start none.
    pub skips_hook: bool,
    /// The request for a good sample, or 0.
    pub soak_request: u64,
    /// The grant under which the cluster has recorded its drain, or zero.
    pub drained_under: Fence,
    /// It has become a primary since its drain, so its hooks run whatever its health is.
    pub serves_again: bool,
}

impl ServiceOrder {
    /// An order with nothing but a stage.
    #[must_use]
    pub fn new(fence: Fence, stage: Stage) -> Self {
        Self { fence, stage, skips_hook: false, soak_request: 0, drained_under: Fence(0), serves_again: false }
    }
}

/// The stages of a disruption, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// `ready-to-update` runs.
    Ready,
    /// `drain` runs.
    Drain,
    /// The step or the command runs.
    Act,
    /// The service soaks.
    Verify,
    /// `undrain` runs.
    Undrain,
}

/// The cluster's view of the node's lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockOrder {
    /// The claim that it belongs to.
    pub id: u64,
    /// What the agent may do.
    pub phase: LockPhase,
    /// The grant, or zero.
    pub fence: Fence,
    /// What the lock waits for.
    pub waiting_on: String,
    /// A timeout of the policy has passed.
    pub is_overdue: bool,
    /// It waits for something other than the grant itself.
    pub is_blocked: bool,
    /// No group's budget covers the node.
    pub is_uncovered: bool,
}

/// The phases of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockPhase {
    /// It is not the node's turn yet.
    Waiting,
    /// The lock uses the budgets.
    Held(Stage),
    /// The lock still uses the budgets, but the command must not start.
    TurningBack,
    /// The lock no longer counts.
    Revoked,
}

impl LockOrder {
    /// Whether the lock uses the budgets.
    #[must_use]
    pub fn is_held(&self) -> bool {
        matches!(self.phase, LockPhase::Held(_) | LockPhase::TurningBack)
    }
}
