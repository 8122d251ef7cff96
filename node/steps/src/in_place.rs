//! When a service keeps its process: in a swap of hooks, a switch-over, a reload and a finalization.

use rollcall_ident::ReleaseIdent;

use crate::{GroupOrders, Hook, Reason, ServiceState, StepState};

/// Two releases that differ only in their hooks. The new ones have passed their check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedSwap {
    /// The release that ran during the check.
    pub from: ReleaseIdent,
    /// The release with the new hooks.
    pub to: ReleaseIdent,
}

impl CheckedSwap {
    /// Whether the agent swaps now. A service that was drained with one release's hooks is undrained with the same.
    #[must_use]
    pub fn is_due(&self, state: &ServiceState, orders: &GroupOrders, is_in_turn: bool) -> bool {
        let is_ordered = orders.may_swap && orders.prefetch.as_ref().is_some_and(|target| target.release == self.to);
        let is_free = orders.step.is_none() && state.drained.is_none() && !is_in_turn;
        is_ordered && is_free && state.current.as_ref() == Some(&self.from)
    }

    /// Whether a step of an earlier rollout has installed another release since the check, so that it must be repeated.
    #[must_use]
    pub fn is_outdated(&self, current: Option<&ReleaseIdent>) -> bool {
        current.is_some_and(|current| *current != self.from && *current != self.to)
    }
}

impl StepState {
    /// Whether the stopping phase leaves the service running. `can_switch_over` is about the step's target.
    #[must_use]
    pub fn keeps_process(&self, is_running: bool, can_switch_over: impl FnOnce() -> bool) -> bool {
        let runs = is_running && self.old_gone.is_none() && !self.hooks_started.contains(&Hook::PreStop);
        match self.opened.reason {
            _ if self.is_in_place => true,
            Reason::Finalize => true,
            Reason::Reload => runs,
            Reason::Restart | Reason::Reboot => false,
            _ => runs && can_switch_over(),
        }
    }
}
