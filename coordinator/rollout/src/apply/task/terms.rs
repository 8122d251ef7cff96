//! What only a patch with `--keep-going` or `--until` decides. `apply/turn` sets its steps back, and leaves them for later.

use rollcall_ident::{LeftOutReason, NodeId, RolloutId};

use crate::apply::Transition;
use crate::apply::rollouts::step::REVOKED;
use crate::model::answer::{Cause, NameList, Reason, WaitingOn};
use crate::model::state::{DeadlineKey, PauseCause, Phase, RolloutStatus};
use crate::model::task::{PatchTime, PatchWait};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::suspects::suspected_plan;

/// The failure reason of a job that has changed nothing.
pub(super) const NOT_PREPARED: &str = "not_prepared";
/// The failures before commit point B that only end a wait. There, only an inhibitor lock fails a reboot.
const ENDS_OF_WAITS: [&str; 3] = ["ready_timeout", "drain_timeout", "reboot_failed"];

impl Transition<'_> {
    /// Whether a failure only sets the step back.
    pub(super) fn is_setback(&self, id: RolloutId, node: NodeId, reason: &str) -> bool {
        let task = &self.state.tasks[&id];
        let step = &task.steps[&node];
        if !task.is_active() || !task.ends_by_itself() || reason == REVOKED || is_planted(Planted::UnpreparedPauses) {
            return false;
        }
        let is_before_b = !step.phase.is_past_b();
        let is_unchanged = !step.is_changed_by_patch() && (is_before_b || reason == NOT_PREPARED);
        let leaves_machine = task.machines.terms.keeps_going || task.is_out_of_time(self.state);
        (is_before_b && ENDS_OF_WAITS.contains(&reason)) || (is_unchanged && leaves_machine)
    }

    /// Sets a step back after a failure. An agent repeats a failure until the try changes.
    pub(super) fn set_back_for_failure(&mut self, id: RolloutId, node: NodeId, detail: &Reason) {
        let step = self.step_mut(id, node);
        step.is_disturbed = step.is_changed_by_patch() || step.machine().repair.is_some();
        if !step.is_disturbed {
            step.neighbours.clear();
        }
        let machine = step.machine_mut();
        machine.retries += 1;
        machine.is_planned = false;
        self.set_back(id, node, Cause::TryFailed.because(detail.causes()));
    }

    /// Sets the turn back if its agent has planned a suspect version, as one must to finish an earlier installation.
    pub(super) fn set_back_if_suspected(&mut self, id: RolloutId, node: NodeId) -> bool {
        let suspected = suspected_plan(self.state, &self.state.tasks[&id], &self.state.nodes[&node]);
        if let Some(rollout) = suspected {
            self.set_back(id, node, Cause::PlanHasSuspects { rollout }.into());
        }
        suspected.is_some()
    }

    /// Handles `progress_deadline`. For a patch with terms, it limits only the last checks.
    pub(in crate::apply) fn time_out_progress(&mut self, id: RolloutId) {
        if self.state.tasks.get(&id).is_some_and(|task| task.ends_by_itself()) {
            self.end_task(id, RolloutStatus::Stopped, Cause::LastChecksUnfinished.into());
        } else {
            self.add_pause_cause(id, PauseCause::ProgressDeadline);
        }
    }

    /// Runs after each entry.
    pub(super) fn follow_terms(&mut self, id: RolloutId) {
        let task = &self.state.tasks[&id];
        if !task.is_active() || !task.ends_by_itself() {
            return;
        }
        if task.is_out_of_time(self.state) {
            // A turn that ends with more to do returns to the queue.
            if task.machines.time != PatchTime::Over || task.tally.of(Phase::Queued) > 0 {
                self.leave_waiting_machines(id);
            }
            return;
        }
        let is_working = task.is_moving() && task.steps_in_flight().any(|step| step.phase.is_past_b());
        let key = DeadlineKey::IdlePatch(id);
        let due = (task.open_until().is_none() && !is_working)
            .then(|| self.state.deadline(&key).unwrap_or(self.clock() + task.progress_deadline(self.state)));
        let uncommitted =
            task.steps_in_flight().filter(|step| task.machines.terms.keeps_going && !step.phase.is_past_b());
        let uncommitted: Vec<NodeId> = uncommitted.map(|step| step.node).collect();
        self.state.deadlines.put(key, due);
        for node in uncommitted {
            if !(self.step(id, node).machine().is_accepted && self.set_back_if_suspected(id, node)) {
                self.follow_slow_turn(id, node);
            }
        }
    }

    /// Ends a pause for failures that the end of the time has turned into machines that are left for later.
    pub(in crate::apply) fn unpause_for_left_machines(&mut self, id: RolloutId) {
        if self.state.tasks[&id].failed.is_empty() {
            self.unpause_task(id, |cause| cause == PauseCause::StepFailed);
        }
    }

    /// Leaves a machine with an empty plan whose own updates the patch's versions lack, because it had no plan at the start.
    pub(super) fn leave_if_not_covered(&mut self, id: RolloutId, node: NodeId) -> bool {
        let machine = self.step(id, node).machine();
        let mut left_out = machine.plan.iter().flat_map(|plan| &plan.left_out);
        // A follower's result tells of the updates that wait for staging.
        let follower =
            self.state.tasks[&id].target.staged().and_then(|staged| self.state.schedules.get(&staged.follower));
        let is_decided =
            |name: &str| follower.is_some_and(|own| own.offer_on(&self.state.nodes[&node], name, None).is_some());
        let is_left = machine.was_unplanned
            && left_out.any(|update| update.reason == LeftOutReason::NotInSet && !is_decided(&update.name));
        if is_left {
            let wait = PatchWait::Setback { node: self.state.name_of(node), why: Cause::UpdatesNotListed.into() };
            self.leave_for_later(id, node, WaitingOn::Patch(wait));
        }
        is_left
    }

    /// Gives an operator's `retry` or `resume` a new `progress_deadline`. A retried step may then pass after `--until`.
    pub(super) fn renew_time(&mut self, id: RolloutId) {
        let task = &self.state.tasks[&id];
        if task.ends_by_itself() {
            if task.machines.time == PatchTime::Over && task.tally.of(Phase::Queued) > 0 {
                self.task_mut(id).machines.time = PatchTime::Extended;
            }
            self.state.deadlines.clear(&DeadlineKey::IdlePatch(id));
        }
    }

    /// Updates the node's place in the later patches that may have waited for this one.
    pub(super) fn release_to_later_patches(&mut self, id: RolloutId, node: NodeId) {
        if self.state.open_tasks.len() < 2 {
            return;
        }
        // A rollback goes before earlier patches too.
        let is_rollback = self.state.tasks[&id].target.rollback().is_some();
        let later = self.state.open_tasks().filter(|task| (task.id > id || is_rollback) && task.ends_by_itself());
        let waiting: Vec<RolloutId> = later.filter(|task| task.steps.contains_key(&node)).map(|task| task.id).collect();
        waiting.into_iter().for_each(|other| self.place_task_step(other, node));
    }

    /// Clears the deadlines of a task that has ended, and lets other patches have its machines.
    pub(super) fn end_terms(&mut self, id: RolloutId) {
        let task = self.state.tasks[&id].clone();
        if task.ends_by_itself() {
            self.clear_deadlines_of_terms(id, task.steps.keys().copied().collect());
        }
        if !task.is_complete() {
            task.steps.keys().for_each(|node| self.release_to_later_patches(id, *node));
        }
    }

    /// Why a task ends that has no open step.
    pub(super) fn cause_of_success(&self, id: RolloutId) -> Cause {
        let task = &self.state.tasks[&id];
        if task.machines.left_count == 0 && !task.machines.taken_back.is_empty() {
            let names = task.machines.taken_back.values().map(|machine| &machine.node);
            return Cause::MachinesTakenBack { nodes: NameList::of(names, task.machines.taken_back.len()) };
        }
        if task.machines.left_count == 0 {
            return Cause::AllMachinesDone { skipped: task.tally.of(Phase::Skipped) as u64 };
        }
        Cause::MachinesLeft { nodes: self.names_left(&task.steps) }
    }
}
