//! Drains the other services before a step reboots the machine.
//!
//! The cluster orders those drains before it allows the reboot. But a step that passed commit point B below feature level 6
//! has no such orders, and today's agent may have to finish it.

use super::{Member, Sequence, ServiceOrder, Stage};

impl Sequence {
    /// The order for a service while the step of another one needs the machine.
    pub(super) fn order_for_reboot(&self, member: &Member) -> Option<ServiceOrder> {
        let rebooting = self.members.iter().find(|other| other.needs_machine && other.group != member.group)?;
        let skips_hook = self.cluster_order_of(member).is_some_and(|order| order.skips_hook);
        Some(ServiceOrder { skips_hook, ..ServiceOrder::new(rebooting.state.fence, Stage::Drain) })
    }

    /// Whether the other services have drained for a step that needs the machine, or `None` while they drain.
    #[must_use]
    pub fn drained_for_reboot(&self) -> Option<Result<(), String>> {
        let Some((member, order)) = self.ordered(&self.members).find(|(member, order)| !member.is_done(*order)) else {
            return Some(Ok(()));
        };
        Some(Err(format!("{} can't be drained for the reboot: {}", member.group, member.failure(order.fence)?.text)))
    }
}
