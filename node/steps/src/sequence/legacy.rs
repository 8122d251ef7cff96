//! Below feature level 6, the cluster gives passive services no orders. The agent derives them from its lock or its step.

use super::{LockPhase, Member, Sequence, ServiceOrder, Stage};
use crate::Reason;

impl Sequence {
    pub(super) fn is_legacy(&self) -> bool {
        self.machine.as_ref().is_some_and(|machine| machine.services.is_none())
    }

    pub(super) fn legacy_order_of(&self, member: &Member) -> Option<ServiceOrder> {
        let order = ServiceOrder::new;
        // The step may have passed commit point B before the level rose, so this applies at any level.
        let rebooting = self.members.iter().find(|other| other.needs_machine && other.group != member.group);
        if let Some(fence) = rebooting.map(|other| other.state.fence) {
            let skips_hook = self.cluster_order_of(member).is_some_and(|order| order.skips_hook);
            return Some(ServiceOrder { skips_hook, ..order(fence, Stage::Drain) });
        }
        if !self.is_legacy() || member.orders.as_ref()?.step.is_some() {
            return None;
        }
        let Some(lock) = self.held_lock() else {
            let has_rebooted = member.state.drained.is_some_and(|drain| drain.reason == Reason::OtherReboot);
            return (has_rebooted && !member.is_healthy()).then(|| order(member.state.fence, Stage::Verify));
        };
        let stage = match lock.phase {
            LockPhase::Held(stage) if stage == Stage::Verify || self.live_call().is_some() => stage,
            _ => Stage::Undrain,
        };
        let skips_hook = lock.is_overdue || stage == Stage::Act;
        Some(ServiceOrder { skips_hook, soak_request: lock.soak_request, ..order(lock.fence, stage) })
    }

    /// Whether the other services have drained for a step that needs the machine, or `None` while they drain. From level
    /// 6 on, they have before the cluster allows the reboot.
    #[must_use]
    pub fn drained_for_reboot(&self) -> Option<Result<(), String>> {
        let Some((member, order)) = self.ordered(&self.members).find(|(it, order)| !it.is_done(*order)) else {
            return Some(Ok(()));
        };
        Some(Err(format!("{} can't be drained for the reboot: {}", member.group, member.failure(order.fence)?.text)))
    }

    /// Level 5 releases a lock with its claim, so the claim must last until the services are undrained.
    pub(super) fn legacy_keeps_claim(&self, has_run: bool) -> bool {
        let is_drained = self.members.iter().any(|member| member.is_up && member.state.drained.is_some());
        let is_verified = |phase| !has_run || matches!(phase, LockPhase::Held(Stage::Undrain) | LockPhase::TurningBack);
        self.is_legacy()
            && self.own_lock().is_some_and(|lock| lock.is_held() && (is_drained || !is_verified(lock.phase)))
    }
}
