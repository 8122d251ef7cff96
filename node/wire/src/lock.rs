//! Converts the messages about locks.

use rollcall_ident::Fence;
use rollcall_proto::v1;
use rollcall_steps::{LockClaim, LockOrder, LockPhase, LockProgress};

/// Converts the order for a lock. An unknown phase permits nothing.
#[must_use]
pub fn lock_order(wire: &v1::LockOrder) -> LockOrder {
    LockOrder {
        id: wire.id,
        phase: match wire.phase() {
            v1::LockPhase::Unspecified | v1::LockPhase::Waiting => LockPhase::Waiting,
            v1::LockPhase::Preparing => LockPhase::Preparing,
            v1::LockPhase::Draining => LockPhase::Draining,
            v1::LockPhase::Running => LockPhase::Running,
            v1::LockPhase::Verifying => LockPhase::Verifying,
            v1::LockPhase::Finishing => LockPhase::Finishing,
            v1::LockPhase::TurningBack => LockPhase::TurningBack,
            v1::LockPhase::Revoked => LockPhase::Revoked,
        },
        fence: Fence(wire.fence),
        waiting_on: wire.waiting_on.clone(),
        soak_request: wire.confirm,
        is_overdue: wire.overdue,
    }
}

pub(crate) fn claim(claim: LockClaim) -> v1::LockClaim {
    let progress = match claim.progress {
        LockProgress::Requested => v1::LockProgress::Requested,
        LockProgress::Prepared => v1::LockProgress::Prepared,
        LockProgress::Drained => v1::LockProgress::Drained,
        LockProgress::Ended => v1::LockProgress::Ended,
    };
    v1::LockClaim { id: claim.id, purpose: claim.purpose, progress: progress.into(), detail: claim.detail }
}
