//! The hooks of a disruption's passive services. Each service has its own veto, timeouts and timeout actions.

use rollcall_ident::{Feature, GroupName, Millis, NodeId, SessionEpoch};

use super::Transition;
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::disruption::{ServiceProgress, Stage};
use crate::model::log::SequenceReport;
use crate::model::policy::TimeoutAction;
use crate::model::state::{DeadlineKey, LockChange, LockPhase, LockProgress, Phase, Turn};
use crate::model::task::StepChange;
use crate::model::testing::planted::{Planted, is_planted};

/// BOUND: a lock that yields asks again after a quarter of its wait so far, within these limits.
const SHORTEST_YIELD: Millis = Millis::from_secs(1);
const LONGEST_YIELD: Millis = Millis::from_secs(30);

/// BOUND: the least time that an agent gets to end a hook and to check its services, however short the timeout is.
const SHORTEST_WAIT_AFTER_SKIP: Millis = Millis::from_secs(60);

impl Transition<'_> {
    pub(super) fn apply_sequence_report(
        &mut self,
        id: NodeId,
        epoch: SessionEpoch,
        report: &SequenceReport,
    ) -> Result<(), Rejection> {
        self.expect_feature(Feature::Disruptions)?;
        let node = self.node_mut(id)?;
        if report.number <= node.last_sequence_report {
            return Ok(());
        }
        (node.runs_sequences, node.last_sequence_report) = (true, report.number);
        let mut claim = report.claim.clone();
        let lock = self.state.locks.get(&id).filter(|lock| claim.as_ref().is_some_and(|it| it.id == lock.claim.id));
        let is_new_claim = lock.is_none();
        // The services were ready for a turn that the lock has yielded since.
        if lock.is_some_and(|it| it.yielded_for.is_some() && it.grant.is_none_or(|(fence, _)| fence != report.fence))
            && let Some(claim) = claim.as_mut().filter(|claim| claim.progress == LockProgress::Prepared)
        {
            claim.progress = LockProgress::Requested;
        }
        if let Some(open) = self.state.disruptions.get_mut(&id) {
            open.awaits_reboot =
                report.pending_reboot >= open.first_fence && !is_planted(Planted::PendingRebootIgnored);
            if open.fence == report.fence {
                self.note_undrained(id, &report.services);
                self.note_hooks(id, &report.services);
            }
            self.touch_node(id);
        }
        self.apply_claim(id, epoch, claim.as_ref())?;
        if is_new_claim && claim.is_some() && report.skips_drain {
            self.emit_lock(id, LockChange::DrainSkipped);
            let is_stored = self.state.has(Feature::UndrainableMembers);
            self.state.locks.get_mut(&id).into_iter().for_each(|lock| lock.skips_drain = is_stored);
        }
        self.yield_if_undrainable(id);
        self.pass_task_commit_points(id);
        Ok(())
    }

    fn note_undrained(&mut self, id: NodeId, services: &[ServiceProgress]) {
        for progress in services.iter().filter(|progress| progress.stage >= Stage::Verify) {
            let stage = self.state.disruptions[&id].stage_of(&self.state.nodes[&id], &progress.group);
            if stage >= Some(Stage::Verify)
                && let Some(service) = self.disruption_mut(id).services.get_mut(&progress.group)
            {
                (service.is_drained, service.undrain_fails) = (!progress.is_done, progress.failure.is_some());
                service.undrain_says.clone_from(&progress.says);
            }
        }
    }

    /// Follows the agent from one service's `ready-to-update` or `drain` to the next.
    fn note_hooks(&mut self, id: NodeId, services: &[ServiceProgress]) {
        let open = self.disruption_mut(id);
        let stage = open.stage;
        if stage > Stage::Drain || services.iter().all(|progress| progress.stage != stage) {
            return;
        }
        let awaited = services.iter().find(|progress| progress.stage == stage && !progress.is_done);
        let is_skipped = awaited.is_some_and(|progress| open.timed_out.contains(&progress.group));
        let before = std::mem::replace(&mut open.awaited, awaited.cloned());
        open.is_stage_done = awaited.is_none();
        if before.as_ref().map(|it| &it.group) != awaited.map(|it| &it.group) {
            self.set_hook_deadline(id);
        }
        match awaited {
            None if self.is_widening(id) => self.pass_widening(id),
            Some(ServiceProgress { failure: Some(failure), .. }) => self.give_up(id, failure),
            Some(hook) if stage == Stage::Ready && !hook.says.is_empty() && !is_skipped => {
                self.note_not_ready(id, &hook.group)
            }
            _ => {}
        }
    }

    /// The timeout and its action for the hook that runs now.
    fn hook_limit(&self, id: NodeId) -> (Millis, TimeoutAction) {
        let open = &self.state.disruptions[&id];
        let group = open.awaited.as_ref().map(|hook| &hook.group).or(open.step().map(|(own, _)| own));
        let policy = group.and_then(|name| Some(self.state.groups.get(name)?.policy.clone())).unwrap_or_default();
        match open.stage {
            Stage::Ready => (policy.ready_timeout, policy.ready_timeout_action),
            _ => (policy.drain_timeout, policy.drain_timeout_action),
        }
    }

    pub(super) fn set_hook_deadline(&mut self, id: NodeId) {
        self.set_hook_deadline_in(id, self.hook_limit(id).0);
    }

    /// Limits the wait for an agent that was ordered to skip a hook.
    pub(super) fn set_deadline_after_skip(&mut self, id: NodeId) {
        let shortest = if self.state.has(Feature::FreshCheck) { SHORTEST_WAIT_AFTER_SKIP } else { Millis(0) };
        self.set_hook_deadline_in(id, self.hook_limit(id).0.max(shortest));
    }

    fn set_hook_deadline_in(&mut self, id: NodeId, timeout: Millis) {
        let key = match (self.state.step_of(id), self.state.disruptions[&id].stage) {
            (Some((_, rollout)), Stage::Ready) => DeadlineKey::ReadyTimeout(rollout, id),
            (Some((_, rollout)), _) => DeadlineKey::DrainTimeout(rollout, id),
            (None, _) if self.state.task_of(id).is_some() => DeadlineKey::TaskTimeout(id),
            (None, _) => DeadlineKey::LockTimeout(id),
        };
        self.state.deadlines.set(key, self.clock() + timeout);
    }

    /// Whether a timeout now concerns a passive service. No other group's `force` may then pass the commit point.
    pub(super) fn awaits_passive_hook(&self, id: NodeId) -> bool {
        let (node, Some(open)) = (&self.state.nodes[&id], self.state.disruptions.get(&id)) else { return false };
        let has_passive = || node.services.keys().any(|group| open.stage_of(node, group) == Some(open.stage));
        self.is_widening(id)
            || (open.stage <= Stage::Drain && node.runs_sequences && !open.is_stage_done && has_passive())
    }

    pub(super) fn time_out_passive_hook(&mut self, node: NodeId) {
        let (action, hook) = (self.hook_limit(node).1, self.awaited_hook(node));
        let open = self.disruption_mut(node);
        let key = if open.stage == Stage::Ready { "ready_timeout" } else { "drain_timeout" };
        // An agent that ignores the order to skip the hook for a second timeout is not waited for again.
        let is_forced = open.awaited.as_ref().is_some_and(|it| open.timed_out.insert(it.group.clone()))
            && action == TimeoutAction::Force;
        let why = Cause::TimedOut { key: key.into() }.because(hook.causes());
        match (self.state.work_of(node), is_forced) {
            (Some(id), true) if self.state.tasks.contains_key(&id) => {
                self.emit_task_step(id, node, StepChange::Forced(why))
            }
            (Some(id), true) => self.emit_forced(id, node, why),
            (None, true) => self.emit_lock(node, LockChange::Forced),
            (None, false) => self.note_overdue(node),
            (Some(_), false) => {}
        }
        if is_forced { self.set_deadline_after_skip(node) } else { self.give_up(node, key) }
    }

    fn awaited_hook(&self, id: NodeId) -> Reason {
        self.state.disruptions[&id].waits_for(&self.state.nodes[&id]).unwrap_or_default()
    }

    /// Ends the work before it stops the passive services.
    fn give_up(&mut self, node: NodeId, reason: &str) {
        if let Some(id) = self.state.task_of(node) {
            return self.fail_task_step(id, node, reason, self.awaited_hook(node), String::new());
        }
        let Some((_, id)) = self.state.step_of(node) else {
            return self.enter_lock_phase(node, LockPhase::TurningBack);
        };
        let detail = Cause::StoppedWaiting.because(self.awaited_hook(node).causes());
        match self.step(id, node).phase {
            Phase::Granted | Phase::Preparing => self.fail_step_for(id, node, reason, detail),
            Phase::Draining => self.turn(id, node, Turn::Fail { reason: reason.to_owned(), detail }),
            _ => self.refuse_reboot(id, node),
        }
    }

    /// Handles a "not yet". A lock yields its turn, and a step whose own service is down starts that again. Any other
    /// step waits, because a rollout has an order.
    fn note_not_ready(&mut self, id: NodeId, group: &GroupName) {
        match self.state.step_of(id) {
            Some((_, rollout)) if self.is_widening(id) => return self.refuse_reboot(rollout, id),
            None if self.state.task_of(id).is_none() && !is_planted(Planted::TurnNotYielded) => {}
            _ => return,
        }
        let (now, hook, (timeout, _)) = (self.clock(), self.awaited_hook(id), self.hook_limit(id));
        let lock = self.lock_mut(id);
        let since = *lock.not_ready_since.entry(group.clone()).or_insert(now);
        if now >= since + timeout {
            return self.time_out_passive_hook(id);
        }
        (lock.yielded_for, lock.grant) = (Some(hook), None);
        self.enter_lock_phase(id, LockPhase::Waiting);
        let pause = Millis(now.since(since).0 / 4).clamp(SHORTEST_YIELD, LONGEST_YIELD);
        self.state.deadlines.set(DeadlineKey::LockTimeout(id), (now + pause).min(since + timeout));
    }
}
