//! Locks. A lock is a node's turn to run a command of its own, and counts in the budget of each of its groups.
//!
//! ```text
//! waiting ─grant→ preparing ─A→ draining ─B→ running → verifying ⇄ finishing → released
//!                     └────────────┴→ turning_back → released            any phase → revoked
//! ```
//!
//! The agent reports a [`LockClaim`] for as long as it wants or uses the lock. `apply/nodes/lock.rs` has the transitions. From
//! the grant on, a [`crate::Disruption`] holds the budgets and verifies the services.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, Fence, GroupName, Millis};

use super::QueuePlace;
use crate::legacy;
use crate::model::answer::Reason;
use crate::model::disruption::Stage;
use crate::model::log::Stamp;

/// How long a node may hold a lock before `doctor` and the receivers hear of it.
pub(crate) const LONG_LOCK: Millis = Millis(3_600_000);

/// A node's lock, from the request to the release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    /// The agent's latest report.
    pub claim: LockClaim,
    /// False once the agent has dropped that claim.
    pub is_claimed: bool,
    /// The phase.
    pub phase: LockPhase,
    /// When the phase began.
    pub phase_since: Stamp,
    /// When the lock was requested.
    pub requested_at: Stamp,
    /// The fence and the time of the grant.
    pub grant: Option<(Fence, Stamp)>,
    /// `ready_timeout`, `drain_timeout` or `healthy_deadline` has passed.
    pub is_overdue: bool,
    /// When the `ready-to-update` of each service first said "not yet".
    pub(crate) not_ready_since: BTreeMap<GroupName, ClusterTime>,
    /// The hook for which the lock last gave its turn away.
    pub(crate) yielded_for: Option<Reason>,
    /// Its caller has passed `--skip-drain`. Since feature level 7.
    pub(crate) skips_drain: bool,
    pub(crate) legacy_soak: legacy::LockSoak,
    pub(crate) place: Option<QueuePlace>,
}

/// The phase of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum LockPhase {
    /// It is not the node's turn yet.
    Waiting,
    /// The services are asked whether they are ready.
    Preparing,
    /// The services drain.
    Draining,
    /// The command may run.
    Running,
    /// The services must become and stay healthy.
    Verifying,
    /// The services are verified, and the agent undrains them.
    Finishing,
    /// The command must not start, and the agent undrains the services.
    TurningBack,
    /// The lock no longer counts. It stays until the agent drops its claim, so that a repeated report can't renew it.
    Revoked,
}

impl LockPhase {
    /// Whether the lock uses the budgets.
    #[must_use]
    pub fn is_held(self) -> bool {
        !matches!(self, Self::Waiting | Self::Revoked)
    }

    /// The stage of the lock's disruption.
    pub(crate) fn stage(self) -> Stage {
        match self {
            Self::Preparing => Stage::Ready,
            Self::Draining => Stage::Drain,
            Self::Running => Stage::Act,
            Self::Verifying => Stage::Verify,
            Self::Finishing | Self::TurningBack => Stage::Undrain,
            Self::Waiting | Self::Revoked => Stage::Ended,
        }
    }
}

/// One request of `rollcall-node lock`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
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

/// How far an agent is with its lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum LockProgress {
    /// A caller wants the lock.
    Requested,
    /// Asks for commit point A.
    Prepared,
    /// Asks for commit point B.
    Drained,
    /// The command has ended.
    Ended,
}

/// What happened to a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum LockChange {
    /// The node asked for it.
    Requested,
    /// It entered a phase.
    Entered(LockPhase),
    /// A timeout passed.
    Overdue,
    /// It ended.
    Released,
    /// The caller skips `ready-to-update` and `drain`.
    DrainSkipped,
    /// A hook has timed out, and its group's action is `force`.
    Forced,
    /// A step or another command continues its disruption.
    TakenOver,
}

impl LockChange {
    /// The event's name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Requested => "lock_requested",
            Self::Entered(LockPhase::Preparing) => "lock_granted",
            Self::Entered(LockPhase::Revoked) => "lock_revoked",
            Self::Entered(LockPhase::Waiting) => "lock_yielded",
            Self::DrainSkipped => "lock_drain_skipped",
            Self::Forced => "lock_forced",
            Self::TakenOver => "lock_taken_over",
            Self::Entered(_) => "lock_entered",
            Self::Overdue => "lock_overdue",
            Self::Released => "lock_released",
        }
    }
}
