//! Reconciliation, the last stage of every entry. For each touched group it matches steps to members, advances batches,
//! ends a complete rollout, and updates the waiting reason and the progress deadline.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::legacy;
use crate::model::answer::{Cause, Waiting, WaitingOn};
use crate::model::history::Event;
use crate::model::policy::OfflinePolicy;
use crate::model::state::{
    DeadlineKey, OfGroup, PauseCause, Phase, Rollout, RolloutKind, RolloutStatus, SkipCause, Step, Way,
};
use crate::rules::gates::alerts;
use crate::rules::gates::waiting::waiting_on;
use crate::rules::releases::downgrade;
use crate::rules::work::aftermath::{member_not_back, no_member_soaks_again};

impl Transition<'_> {
    pub(in crate::apply) fn reconcile(&mut self) {
        let mut reconciled = Vec::new();
        while let Some(group) = self.touched.pop_first() {
            reconciled.push(group.clone());
            let members = self.take_touched_members(&group);
            for node in &members {
                self.verify(*node);
                self.follow_resoaks(*node, &group, None);
                self.follow_rechecks(*node, &group);
                self.end_grace_if_broken(*node, &group);
                self.note_culprit(*node, &group);
            }
            let Some(id) = self.state.groups.get(&group).and_then(|group| group.active_rollout) else {
                self.time_finalization(&group);
                continue;
            };
            for node in members {
                self.reconcile_step(id, &group, node);
                self.skip_if_kept(id, node);
                self.follow_terms_of_member(id, node);
            }
            self.await_approvals(id);
            self.apply_offline_policy(id, &group);
            self.skip_members_that_are_out(id);
            self.sort_lanes(&group);
            self.begin_next_batch(id);
            self.free_upgraded_versions_after_repair(id);
            self.follow_upgrade_terms(id);
            self.follow_alert_watches::<OfGroup>(id);
            self.end_if_complete(id);
            self.note_waiting(id);
            self.pause_without_way_back(id);
            self.rearm_progress_deadline(id);
        }
        self.note_needed_machines(&reconciled);
        self.set_lock_alarm();
    }

    fn take_touched_members(&mut self, group: &GroupName) -> Vec<NodeId> {
        let from = (group.clone(), NodeId([0; 16]));
        let to = (group.clone(), NodeId([u8::MAX; 16]));
        let members: Vec<_> = self.touched_members.range(from..=to).cloned().collect();
        members.iter().for_each(|member| {
            self.touched_members.remove(member);
        });
        members.into_iter().map(|(_, node)| node).collect()
    }

    /// Matches a member's step to its state. A member that joined or drifted gets a step, one that left is skipped, and
    /// an updated one is checked for health.
    fn reconcile_step(&mut self, id: RolloutId, name: &GroupName, node: NodeId) {
        let is_active = self.state.rollouts.get(&id).is_some_and(Rollout::is_active);
        // A step in flight is reconciled when it ends.
        if !is_active || self.is_in_flight(id, node) || self.succeed_if_swapped(id, node) {
            return;
        }
        let is_updated = self.state.rollouts[&id].steps.get(&node).is_some_and(Step::is_verified);
        if is_updated && self.state.groups[name].members.contains_key(&node) {
            self.note_other_work(id, name, node);
        }
        let rollout = &self.state.rollouts[&id];
        let step = rollout.steps.get(&node);
        let member = self.state.nodes.get(&node).and_then(|node| Some((node, node.services.get(name)?)));
        let Some((member, service)) = member else {
            if step.is_some_and(|step| !step.phase.is_settled()) {
                self.skip_step(id, node, SkipCause::Left);
            }
            return;
        };
        if rollout.going_back.is_some() {
            return self.reconcile_rollback_step(id, name, node);
        }
        if rollout.kind.is_restart() {
            return self.reconcile_restart_step(id, name, node);
        }
        let is_there = service.release.as_ref() == Some(&rollout.target);
        let on_warning = self.policy_of(id).on_warning;
        match step {
            None if !is_there => self.queue_step(id, node, name),
            Some(step) if step.phase == Phase::Succeeded && !is_there => self.queue_step(id, node, name),
            Some(step)
                if step.skipped == Some(SkipCause::Kept)
                    && !is_there
                    && !downgrade::is_kept(self.state, &self.state.groups[name], node, service) =>
            {
                self.queue_step(id, node, name);
            }
            Some(step) if step.is_verified() && member.is_broken(name, on_warning) => {
                self.handle_unhealthy_member(id, node);
            }
            // A member that already runs the target needs no step, unless an attempt has failed, or it is down or has drifted.
            Some(step)
                if step.phase == Phase::Queued
                    && is_there
                    && step.failures == 0
                    && !member.is_down(name)
                    && !rollout.kind.repairs_drift_of(service)
                    && self.state.step_of(node).is_none() =>
            {
                let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
                rollout.unfetched.remove(&node);
                rollout.unchanged.insert(node, ());
                if let Some(step) = rollout.take_step(node) {
                    legacy::keep_removed_step(self.state, id, &step);
                }
                self.index_step(id, node);
            }
            _ => {}
        }
    }

    fn queue_step(&mut self, id: RolloutId, node: NodeId, group: &GroupName) {
        let service = self.state.nodes.get(&node).and_then(|node| node.services.get(group));
        let from = service.and_then(|service| service.release.clone());
        let earlier = self.state.rollouts.get(&id).and_then(|rollout| rollout.steps.get(&node));
        let fresh = Step::queued(node, from, self.now);
        // Keep the attempt count, so that a node never sees the same attempt twice, and keep the rollback target.
        let step = match earlier {
            Some(earlier) => Step {
                attempt: earlier.attempt,
                origin: earlier.origin.clone(),
                is_disturbed: earlier.is_disturbed,
                ..fresh
            },
            None => fresh,
        };
        self.put_queued(id, step);
    }

    /// Adds a queued step to the rollout. It inherits `--skip-drain` and the record of a kill from the one that it replaces.
    pub(in crate::apply) fn put_queued(&mut self, id: RolloutId, mut step: Step) {
        let (now, node) = (self.now, step.node);
        legacy::restore_step(self.state, id, &mut step);
        self.drop_resoaks_of_step(id, node);
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        if let Some(earlier) = rollout.steps.get(&node) {
            (step.skips_hooks, step.was_killed) = (earlier.skips_hooks, earlier.was_killed);
        }
        rollout.put_step(step);
        rollout.unchanged.remove(&node);
        rollout.progress_at = now;
        let group = rollout.group.clone();
        self.rank_step(id, node);
        self.index_step(id, node);
        let name = self.state.name_of(node);
        self.emit(Event::StepQueued { rollout: id, group, node, name });
    }

    /// Applies `offline_policy` while the first node in the queue has departed.
    fn apply_offline_policy(&mut self, id: RolloutId, group: &GroupName) {
        loop {
            self.sort_lanes(group);
            let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.status.is_moving()) else {
                return;
            };
            let Some((_, &node)) = rollout.next_in_turn().filter(|(rank, _)| rank.is_departed) else { return };
            if self.state.is_set_aside(&self.state.groups[group], &self.state.nodes[&node]) {
                return;
            }
            match self.policy_of(id).offline_policy {
                // A schedule's upgrade passes it over.
                OfflinePolicy::Pause if rollout.ends_by_itself() => return,
                // No member has gone down for this rollout, and the catch-up swaps this one's hooks when it returns.
                _ if rollout.has_only_swaps => self.skip_step(id, node, SkipCause::Offline),
                // Let the steps in flight finish first. A pause would turn them back.
                OfflinePolicy::Pause
                    if self.state.has(Feature::StepsBeforeDeparted) && !rollout.in_flight.is_empty() =>
                {
                    return;
                }
                OfflinePolicy::Pause => return self.add_pause_cause(id, PauseCause::NodeAway),
                OfflinePolicy::Wait => return,
                OfflinePolicy::Skip => self.skip_step(id, node, SkipCause::Offline),
            }
        }
    }

    fn end_if_complete(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.status.is_moving()) else { return };
        let failed = rollout.tally.of(Phase::Failed);
        if rollout.is_complete() {
            if alerts::last_watch(self.state, rollout).is_some()
                || member_not_back(self.state, rollout).is_some()
                || no_member_soaks_again(self.state, id).is_err()
            {
                return;
            }
            let kept = self.kept_members(rollout);
            let (status, why) = match &rollout.going_back {
                Some(back) => {
                    let causes = [back.why.causes(), kept.as_slice()].concat();
                    (RolloutStatus::RolledBack, Cause::AllRolledBack.because(&causes))
                }
                None if rollout.kind == RolloutKind::Finalize && rollout.tally.of(Phase::Succeeded) == 0 => {
                    (RolloutStatus::Stopped, Cause::NotFinalized.into())
                }
                None => {
                    let all_done = succeeded(rollout);
                    (RolloutStatus::Succeeded, self.conclude_upgrade(id).unwrap_or(all_done).because(kept.as_slice()))
                }
            };
            self.end_rollout(id, status, why);
        } else if failed > 0 && rollout.queue.is_empty() && rollout.in_flight.is_empty() {
            // Only failed steps remain.
            let is_back = rollout.going_back.is_some();
            self.add_pause_cause(id, if is_back { PauseCause::RollbackFailed } else { PauseCause::StepFailed });
        }
    }

    /// Sets or clears the progress deadline. It does not run while the rollout is paused, waits for an operator or a
    /// window, or has a step with its own deadline. After such a wait it starts from zero.
    fn rearm_progress_deadline(&mut self, id: RolloutId) {
        let key = DeadlineKey::ProgressDeadline(id);
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        type Key = fn(RolloutId, NodeId) -> DeadlineKey;
        let tally = &rollout.tally;
        let own: [(bool, Key); 4] = [
            (tally.of_any(&[Phase::Granted, Phase::Preparing]) > 0, DeadlineKey::ReadyTimeout),
            (tally.of(Phase::Draining) > 0, DeadlineKey::DrainTimeout),
            (tally.of(Phase::Verifying) > 0, DeadlineKey::HealthyDeadline),
            (!rollout.in_flight.is_empty(), DeadlineKey::RebootTimeout),
        ];
        let is_set = |(may_be, key): &(bool, Key)| {
            let range = || key(id, NodeId([0; 16]))..=key(id, NodeId([u8::MAX; 16]));
            *may_be && self.state.deadlines.first_in(range()).is_some()
        };
        let is_armed = rollout.status.is_moving() && !own.iter().any(is_set) && !self.waits_without_deadline(rollout);
        if !is_armed {
            return self.state.deadlines.clear(&key);
        }
        let now = self.now;
        if self.state.deadlines.get(&key).is_none()
            && let Some(rollout) = self.state.rollouts.get_mut(&id)
        {
            rollout.progress_at = now;
        }
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let at = rollout.progress_at.cluster_time + self.policy_of(id).progress_deadline;
        self.state.deadlines.put(key, Some(at));
    }

    /// Whether the rollout waits for an operator, a point in time or another group.
    fn waits_without_deadline(&self, rollout: &Rollout) -> bool {
        if rollout.ends_by_itself() && rollout.in_flight.is_empty() && !rollout.is_complete() {
            return true;
        }
        let Some(on) = rollout.waiting.as_ref().map(|waiting| &waiting.on) else { return false };
        let is_held = |name| {
            self.state.node_named(name).is_some_and(|node| {
                node.hold.is_some()
                    || node.out.is_some()
                    || self.state.held_lock(node.id).is_some()
                    || self.state.task_of(node.id).is_some()
            })
        };
        match on {
            WaitingOn::MachineNeeded { on, .. } if matches!(&**on, WaitingOn::Alerts(wait) if !wait.is_expected()) => {
                false
            }
            WaitingOn::Next
            | WaitingOn::Delay
            | WaitingOn::OutsideWindow { .. }
            | WaitingOn::Frozen { .. }
            | WaitingOn::Quarantined { .. }
            | WaitingOn::MachineNeeded { .. }
            | WaitingOn::NodeLocked { .. }
            | WaitingOn::InTask { .. }
            | WaitingOn::MemberRestarted { .. }
            | WaitingOn::EarlierWaiter { .. }
            | WaitingOn::RightsMissing { .. }
            | WaitingOn::HostsPeerUnconfirmed { .. }
            | WaitingOn::NodeHeld { .. } => true,
            WaitingOn::Alerts(wait) => wait.is_expected(),
            // A node that is held, out or locked uses the budget.
            on => on.is_about_budget() && on.nodes().iter().any(is_held),
        }
    }

    pub(in crate::apply) fn note_waiting(&mut self, id: RolloutId) {
        let now = self.now;
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active()) else { return };
        let on = waiting_on(self.state, rollout);
        self.note_needed_machine(id, Some(&on));
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        if rollout.waiting.as_ref().map(|waiting| &waiting.on) != Some(&on) {
            let since = match &rollout.waiting {
                Some(waiting) if waiting.on.name() == on.name() => waiting.since,
                _ => now,
            };
            if let Some(rollout) = self.state.rollouts.get_mut(&id) {
                rollout.waiting = Some(Waiting { on, since });
            }
        }
    }

    /// Skips a step and records why.
    pub(in crate::apply) fn skip_step(&mut self, id: RolloutId, node: NodeId, cause: SkipCause) {
        self.enter(id, node, Phase::Skipped);
        let step = self.step_mut(id, node);
        step.skipped = Some(cause);
        let way = step.way;
        let (group, name) = self.names_of(id, node);
        self.emit(Event::StepSkipped { rollout: id, group: group.clone(), node, name, cause });
        if !matches!(cause, SkipCause::NotBegun | SkipCause::Kept | SkipCause::LeftForLater) {
            self.waive_soak(node, &group);
        }
        if cause == SkipCause::Operator && way == Way::Forward && !self.is_restart(id) {
            if let Some(group) = self.state.groups.get_mut(&group) {
                group.left_out.insert(node, ());
            }
            self.touch_member(&group, node);
        }
    }
}

fn succeeded(rollout: &Rollout) -> Cause {
    let skipped = rollout.tally.of(Phase::Skipped) as u64;
    match rollout.kind {
        _ if rollout.has_only_swaps => Cause::AllSwapped { skipped },
        RolloutKind::Reload => Cause::AllReloaded { skipped },
        RolloutKind::Finalize => Cause::Finalized,
        RolloutKind::Update | RolloutKind::Rollback | RolloutKind::CatchUp => Cause::AllUpdated { skipped },
        RolloutKind::Restart => Cause::AllRestarted { skipped },
        RolloutKind::Reboot => Cause::AllRebooted { skipped },
    }
}
