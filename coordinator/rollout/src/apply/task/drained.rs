//! A node that `node drain` has taken out. Its services stay drained, and count as unavailable, until it is brought in.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Rejection;
use crate::model::disruption::{Affected, Scope, Soak, Stage, Work};
use crate::model::state::{Out, Phase};
use crate::model::task::DrainJob;

impl Transition<'_> {
    /// Ends a drain at commit point B.
    ///
    /// INVARIANT I-58: a drained node is out and gets no turn. It counts again only after a soak and an `undrain`.
    pub(super) fn leave_drained(&mut self, id: RolloutId, node: NodeId, job: &DrainJob) {
        if let Err(Rejection::InvalidTime { problem, .. }) = self.expect_future("until", job.until) {
            return self.fail_task_step(id, node, "until_passed", problem, String::new());
        }
        let task = &self.state.tasks[&id];
        let (by, reason, fence) = (task.started_by.clone(), task.reason.clone(), self.state.disruptions[&node].fence);
        self.close_disruption(node);
        self.node_mut(node).into_iter().for_each(|it| it.drained_under = Some(fence));
        let DrainJob { until, waives_majority } = *job;
        self.declare_out(node, Out { by, at: self.now, reason, until, waives_majority });
        self.enter_task_phase(id, node, Phase::Succeeded);
        self.touch_node(node);
    }

    /// Opens a disruption whose work has ended, so that each service soaks and undrains on its own.
    pub(in crate::apply) fn end_drained(&mut self, id: NodeId) {
        let Some(node) = self.node_mut(id).ok().filter(|node| node.is_drained()) else { return };
        node.drained_under = None;
        let drained = Affected { soak: Soak::NotBegun, is_drained: true, ..Affected::default() };
        let provisioned = node.services.iter().filter(|(_, service)| service.release.is_some());
        let services = provisioned.map(|(group, _)| (group.clone(), drained.clone())).collect();
        self.open_disruption(id, Work::Command, Scope::Machine);
        let open = self.disruption_mut(id);
        (open.stage, open.services) = (Stage::Ended, services);
        self.verify(id);
        self.touch_node(id);
    }
}
