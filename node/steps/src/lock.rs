//! The messages about a lock, which is a node's turn to run a command of its own.

use rollcall_ident::Fence;

/// One request of `rollcall-node lock`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockClaim {
    /// A random number that identifies the request.
    pub id: u64,
    /// The caller's reason, or the name of the program.
    pub purpose: String,
    /// How far the agent is.
    pub progress: LockProgress,
    /// What the agent waits for.
    pub detail: String,
}

/// How far the agent is with a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockProgress {
    /// A caller wants the lock.
    Requested,
    /// Every service is ready. Asks for commit point A.
    Prepared,
    /// Every service is drained. Asks for commit point B.
    Drained,
    /// The command has ended.
    Ended,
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
    /// The request for a good sample of each service, or 0.
    pub soak_request: u64,
    /// A timeout of the policy has passed.
    pub is_overdue: bool,
}

/// The phases of a lock, in order. The last two end it early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockPhase {
    /// It is not the node's turn yet.
    Waiting,
    /// `ready-to-update` runs.
    Preparing,
    /// `drain` runs.
    Draining,
    /// The command may run.
    Running,
    /// The services must stay healthy.
    Verifying,
    /// `undrain` runs.
    Finishing,
    /// The command must not start.
    TurningBack,
    /// The lock no longer counts.
    Revoked,
}
