//! Compares the drain in a service's journal with the cluster's record, and keeps it while a job runs.
//!
//! # Invariants
//! - A drain that the cluster has recorded ends with an `undrain`, also if the journal has lost it.
//! - A `node drain` that a restore has lost lasts until the cluster has recorded it again, and has ended it.
//! - Between steps, nothing is undrained while the process of a job runs.

use rollcall_ident::Fence;

use super::{Member, Sequence, ServiceOrder, Stage};
use crate::{Hook, Milestone, Reason, ServiceProgress, StepState, TaskLane, UnfinishedHook};

/// A drain that the cluster has recorded, and of which the journal knows nothing.
///
/// The caller journals it as begun, stores `fence` in [`Member::recovered_drain`], and undrains as usual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostDrain {
    /// Its grant.
    pub fence: Fence,
    /// What the service was drained for.
    pub reason: Reason,
}

impl Member {
    /// A journal that was compacted since the `undrain` looks the same. The hook then runs once more.
    pub(super) fn has_lost_drain(&self, order: ServiceOrder) -> bool {
        let knows_it = |step: &StepState| {
            step.opened.fence >= order.drained_under && step.milestones.contains(&Milestone::Drained)
        };
        order.stage >= Stage::Verify
            && order.drained_under > self.recovered_drain
            && self.state.current.is_some()
            && !self.state.step.as_ref().is_some_and(knows_it)
    }
}

impl Sequence {
    pub(super) fn lost_drain(&self, member: &Member) -> Option<LostDrain> {
        let order = self.cluster_order_of(member).filter(|order| member.has_lost_drain(*order))?;
        // `node in` opens a disruption with a grant of its own.
        let reason = if order.drained_under == order.fence { self.passive_reason(order.fence) } else { Reason::Drain };
        Some(LostDrain { fence: order.drained_under, reason })
    }

    /// A drain has a token once its `undrain` has begun.
    pub(super) fn has_unrecorded_drain(&self, member: &Member) -> bool {
        let recorded = self.cluster_order_of(member).map_or(Fence(0), |order| order.drained_under);
        let restored_at = self.machine.as_ref().map_or(Fence(0), |machine| machine.restored_at);
        member.state.drained.is_some_and(|drain| drain.reason == Reason::Drain && drain.token.is_none())
            && recorded < member.state.fence
            && member.state.fence < restored_at
    }

    /// The grant of a `node drain` that a restore has lost, or zero.
    pub(super) fn unrecorded_drain(&self) -> Fence {
        let unrecorded = self.members.iter().filter(|member| self.has_unrecorded_drain(member));
        unrecorded.map(|member| member.state.fence).max().unwrap_or_default()
    }

    /// What the `undrain` of a drained service waits for on the node, if anything.
    pub(super) fn obstacle_to_undrain(&self, member: &Member) -> Option<&'static str> {
        member.state.drained.map(drop).or_else(|| self.lost_drain(member).map(drop))?;
        // A job can outlast its turn.
        if self.tasks.has_process(TaskLane::InTurn, self.boot_id) || self.is_under_repair(member) {
            Some("a command still runs on the machine")
        } else {
            member.orders.as_ref()?.hooks_from.as_ref().map(|_| "the agent has not fetched the hooks of the group yet")
        }
    }

    /// Whether a command without a turn runs while `node drain` has the service drained.
    pub(super) fn is_under_repair(&self, member: &Member) -> bool {
        let reason = member.state.drained.map(|drain| drain.reason).or_else(|| Some(self.lost_drain(member)?.reason));
        let is_out = member.orders.as_ref().is_some_and(|orders| orders.stays_drained);
        (is_out || reason == Some(Reason::Drain)) && self.tasks.has_process(TaskLane::Now, self.boot_id)
    }

    pub(super) fn progress_of(&self, member: &Member, order: ServiceOrder) -> ServiceProgress {
        let mut progress = member.progress(order);
        if let Some(obstacle) = self.obstacle_to_undrain(member).filter(|_| order.stage == Stage::Undrain) {
            progress.setback = Some(UnfinishedHook { hook: Hook::Undrain, text: obstacle.to_owned(), failure: None });
        }
        progress
    }
}
