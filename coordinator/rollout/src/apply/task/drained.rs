//! A node that `node drain` has taken out. Its services stay drained, and count as unavailable, until it is brought in.
//!
//! From feature level 8 on, its record follows what the agent says about the machine. `missed_work.rs` has its return.

use std::sync::Arc;

use rollcall_ident::{Feature, Fence, GroupName, NodeId, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Rejection;
use crate::model::disruption::{Affected, Scope, Soak, Stage, UndrainProof, Work};
use crate::model::log::{Actor, SequenceReport};
use crate::model::state::{DrainRecord, Out, Phase, RolloutStatus, Step};
use crate::model::task::{DrainJob, Job, JobKind, Task, TaskChange};

impl Transition<'_> {
    /// Ends a drain at commit point B.
    ///
    /// INVARIANT I-58: a drained node is out, and counts again only after a soak and an `undrain`. Its only turns are
    /// another drain and the work that it has missed.
    pub(super) fn leave_drained(&mut self, id: RolloutId, node: NodeId, job: &DrainJob) {
        if let Err(Rejection::InvalidTime { problem, .. }) = self.expect_future("until", job.until) {
            return self.fail_task_step(id, node, "until_passed", problem, String::new());
        }
        let task = &self.state.tasks[&id];
        let (by, reason, fence) = (task.started_by.clone(), task.reason.clone(), self.state.disruptions[&node].fence);
        let record = DrainRecord { has_skipped_hooks: self.step(id, node).skips_hooks, ..DrainRecord::default() };
        if self.state.has(Feature::DrainFacts) && !self.state.disruptions[&node].timed_out.is_empty() {
            self.step_mut(id, node).skips_hooks = true;
        }
        let DrainJob { until, waives_majority } = *job;
        self.record_drain(node, fence, record, Out { by, at: self.now, reason, until, waives_majority });
        self.enter_task_phase(id, node, Phase::Succeeded);
        self.touch_node(node);
    }

    fn record_drain(&mut self, id: NodeId, fence: Fence, record: DrainRecord, out: Out) {
        self.close_disruption(id);
        self.node_mut(id).into_iter().for_each(|it| it.drained_under = Some(fence));
        if self.state.has(Feature::DrainFacts) {
            self.begin_drain_record(id, record);
        }
        self.declare_out(id, out);
    }

    /// Replaces the node's record. What it has missed since an earlier drain stays.
    fn begin_drain_record(&mut self, id: NodeId, record: DrainRecord) {
        let Ok(node) = self.node_mut(id) else { return };
        let DrainRecord { mut processes, booted_at, missed, .. } = *node.drain.take().unwrap_or_default();
        for (group, instance) in node.services.iter().filter_map(|(group, it)| Some((group, it.instance.clone()?))) {
            processes.entry(group.clone()).or_insert((instance, Revision(0)));
        }
        let fence = node.drained_under.unwrap_or_default();
        node.drain = Some(Box::new(DrainRecord { fence, processes, booted_at, missed, ..record }));
        node.has_unrecorded_drain = false;
    }

    /// Gives the drained nodes their records, when the feature level rises.
    pub(in crate::apply) fn begin_drain_records(&mut self) {
        let drained = self.state.nodes.values().filter(|node| node.is_drained()).map(|node| node.id);
        for id in drained.collect::<Vec<NodeId>>() {
            let is_its_drain = |step: &&Step| step.fence == self.state.nodes[&id].drained_under;
            let step = self.state.tasks.values().filter_map(|task| task.steps.get(&id)).find(is_its_drain);
            let has_skipped_hooks = step.is_some_and(|step| step.skips_hooks);
            self.begin_drain_record(id, DrainRecord { has_skipped_hooks, ..DrainRecord::default() });
        }
    }

    /// Opens a disruption whose work has ended, so that each service soaks and undrains on its own.
    pub(in crate::apply) fn end_drained(&mut self, id: NodeId) {
        let Some(fence) = self.state.nodes.get(&id).and_then(|node| node.drained_under) else { return };
        if let Some(task) = self.state.task_of(id) {
            self.end_task_turn(task, id, Phase::Queued);
        }
        let asks_for_proof = self.state.has(Feature::ProvenUndrains);
        let Ok(node) = self.node_mut(id) else { return };
        node.drained_under = None;
        let has_run_hooks = node.drain.as_ref().is_some_and(|drain| !drain.has_skipped_hooks);
        let undrain_proof =
            if asks_for_proof && has_run_hooks { UndrainProof::Awaited } else { UndrainProof::NotNeeded };
        let drained_under = if node.drain.is_some() { fence } else { Fence(0) };
        let drained =
            Affected { soak: Soak::NotBegun, is_drained: true, drained_under, undrain_proof, ..Affected::default() };
        let provisioned = node.services.iter().filter(|(_, service)| service.release.is_some());
        let services = provisioned.map(|(group, _)| (group.clone(), drained.clone())).collect();
        self.open_disruption(id, Work::Command, Scope::Machine);
        let open = self.disruption_mut(id);
        (open.stage, open.services) = (Stage::Ended, services);
        self.verify(id);
        self.touch_node(id);
    }

    /// The active drains of the node, oldest first.
    pub(in crate::apply) fn drains_of(&self, node: NodeId) -> impl Iterator<Item = &Task> {
        let drains = self.state.open_tasks().filter(|task| task.kind == JobKind::Drain && task.is_active());
        drains.filter(move |task| task.steps.contains_key(&node))
    }

    /// Lets a request join the node's drain that has not ended or paused. The terms that it does not name stay.
    pub(super) fn join_drain(&mut self, node: NodeId, job: &Job) -> Option<RolloutId> {
        let id = self.drains_of(node).find(|task| task.status != RolloutStatus::Paused)?.id;
        let (Job::Drain(earlier), Job::Drain(asked)) = (&*self.state.tasks[&id].target, job) else { return None };
        let (until, waives_majority) =
            (asked.until.or(earlier.until), asked.waives_majority || earlier.waives_majority);
        self.task_mut(id).target = Arc::new(Job::Drain(DrainJob { until, waives_majority }));
        self.emit_task(id, TaskChange::Joined);
        Some(id)
    }

    /// Notes a drained service's new process and role.
    pub(in crate::apply) fn follow_drained_service(&mut self, id: NodeId, group: &GroupName, is_promoted: bool) {
        let revision = self.revision;
        if self.state.nodes.get(&id).is_none_or(|node| node.drain.is_none()) {
            return;
        }
        let Some(node) = self.state.nodes.get_mut(&id) else { return };
        let Some((drain, service)) = node.drain.as_mut().zip(node.services.get(group)) else { return };
        if is_promoted {
            drain.promoted.insert(group.clone());
        }
        let known = drain.processes.get(group).map(|(instance, _)| instance);
        if let Some(instance) = service.instance.as_ref().filter(|instance| known != Some(instance)) {
            drain.processes.insert(group.clone(), (instance.clone(), revision));
        }
    }

    /// Notes where the agent's journal differs from the record.
    pub(in crate::apply) fn compare_drain(&mut self, id: NodeId, report: &SequenceReport) {
        let awaiting_undrain = self.state.disruptions.get(&id).into_iter().flat_map(|open| open.services.values());
        let recorded = awaiting_undrain.map(|it| it.drained_under).chain(self.state.nodes[&id].drained_under).max();
        let Ok(node) = self.node_mut(id) else { return };
        node.has_unrecorded_drain = report.unrecorded_drain > recorded.unwrap_or_default();
        let is_answer = node.drained_under == Some(report.fence);
        if let Some(drain) = node.drain.as_mut().filter(|drain| is_answer && !drain.has_skipped_hooks) {
            // A `drain` that has failed since counts as begun, so only another drain of the node takes one out of this.
            let undrained = report.services.iter().filter(|it| it.stage == Stage::Act && it.is_done);
            drain.undrained.extend(undrained.map(|it| it.group.clone()));
        }
        if node.has_unrecorded_drain {
            self.state.followed_drains.insert(id, ());
        }
    }

    /// Records a drain that a restore has lost, so that the machine stays as it is until a person acts.
    pub(in crate::apply) fn record_unrecorded_drain(&mut self, id: NodeId) {
        let node = &self.state.nodes[&id];
        if !node.has_unrecorded_drain || self.state.disruptions.get(&id).is_some_and(|it| it.may_stop_services()) {
            return;
        }
        let reason = Some("its agent says that it was drained before the cluster was restored".to_owned());
        let out = Out { by: Actor::coordinator(), at: self.now, reason, until: None, waives_majority: false };
        let record = DrainRecord { is_unconfirmed: true, ..DrainRecord::default() };
        self.record_drain(id, Fence(self.revision.0), record, out);
        self.touch_node(id);
    }
}
