//! The fresh health check before commit point B.
//!
//! The cluster decides B by the health, the role and the sets in its log, which can be a whole check interval old. Once
//! the last service in the scope has drained, the agent therefore checks each of them again, and only then asks for B.
//! The result does not matter here: a check may fail just because its service is drained.
//!
//! A service that waits for the others is also checked when its own drain ends. The cluster then knows that it has handed
//! its role over, and notices if it gets the role back before B.
//!
//! # Invariants
//! - No request for B enters the outbox before the statuses of those checks. [`crate::ReportQueue`] keeps that order.
//! - The checks are not journalled, so a restarted agent repeats them.

use rollcall_ident::{Fence, GroupName};

use super::{Member, Sequence, ServiceOrder, Stage};
use crate::{Direction, Go, OrderedStep};

/// Identifies the drains that a check must follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Drains {
    fence: Fence,
    /// The milestones of all steps under that fence. A later drain, such as for an unannounced reboot, raises it.
    /// `None` while other services still drain.
    milestone_count: Option<usize>,
}

impl Drains {
    /// The turn's grant, once all of its services have drained.
    #[must_use]
    pub fn fence_if_complete(self) -> Option<Fence> {
        self.milestone_count.map(|_| self.fence)
    }
}

impl Member {
    fn step_before_b(&self) -> Option<&OrderedStep> {
        let step = self.orders.as_ref()?.step.as_ref()?;
        matches!(step.direction, Direction::Proceed(Go::Prepare | Go::Drain)).then_some(step)
    }

    fn has_drained_for(&self, ordered: &OrderedStep) -> bool {
        self.state.open_step().is_some_and(|step| step.opened.key() == ordered.key() && step.stands_at_b())
    }
}

impl Sequence {
    /// `Some` if the service of `group` must be checked now. The caller begins a check, puts its status into the outbox,
    /// and then stores the value in [`Member::checked_after`].
    #[must_use]
    pub fn check_due(&self, group: &GroupName) -> Option<Drains> {
        let member = self.members_before_b().find(|member| member.group == *group)?;
        let drains = self.finished_drains().or_else(|| self.own_drain(member));
        drains.filter(|drains| member.checked_after != Some(*drains))
    }

    /// Stands for the member's own drain, once that has ended.
    fn own_drain(&self, member: &Member) -> Option<Drains> {
        let order =
            self.order_before_b(member).filter(|order| order.stage == Stage::Drain && member.is_done(*order))?;
        Some(Drains { fence: order.fence, milestone_count: None })
    }

    /// Whether every service in the scope has drained, and has been checked since.
    pub(super) fn is_checked(&self) -> bool {
        let follows = |drains| self.members_before_b().all(|member| member.checked_after == Some(drains));
        self.finished_drains().is_some_and(follows)
    }

    /// Whether only the checks keep a lock or an unannounced reboot from asking for B.
    pub(super) fn passive_services_await_check(&self) -> bool {
        let has_own_request = self.members.iter().any(|member| member.step_before_b().is_some());
        !has_own_request && self.finished_drains().is_some() && !self.is_checked()
    }

    /// `None` unless the next request is that for B.
    fn finished_drains(&self) -> Option<Drains> {
        let mut fence = None;
        for member in &self.members {
            if let Some(order) = self.order_before_b(member) {
                fence = Some((order.stage == Stage::Drain && member.is_done(order)).then_some(order.fence)?);
            } else if let Some(ordered) = member.step_before_b() {
                fence = Some(member.has_drained_for(ordered).then_some(ordered.opened.fence)?);
            }
        }
        let fence = fence?;
        let steps = self.members.iter().filter_map(|member| member.state.step.as_ref());
        let milestone_count = steps.filter(|step| step.opened.fence == fence).map(|step| step.milestones.len()).sum();
        Some(Drains { fence, milestone_count: Some(milestone_count) })
    }

    fn members_before_b(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| self.order_before_b(member).is_some() || member.step_before_b().is_some())
    }

    fn order_before_b(&self, member: &Member) -> Option<ServiceOrder> {
        self.cluster_order_of(member).filter(|order| order.stage <= Stage::Drain)
    }
}
