//! A patch with `--keep-going` or `--until`. Trouble before a machine has been changed concerns that machine alone.
//!
//! ```text
//! queued ─grant→ before B ─a failure, or no progress→ set back ─a delay→ queued last
//!    └──────────────┴─ the time is over→ left for later
//! ```
//!
//! INVARIANT I-73: it never pauses for waiting, and keeps no waiting machine once its time is over.

use rollcall_ident::{NodeId, RolloutId, StableSort as _};

use crate::apply::Transition;
use crate::apply::rollouts::step::REVOKED;
use crate::model::answer::{Cause, NameList, Reason, WaitingOn};
use crate::model::state::{DeadlineKey, PauseCause, Phase, RolloutStatus, SkipCause};
use crate::model::task::{PatchTime, PatchWait, Setback, StepChange};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::unattended::leaving::{
    awaits_round, delay_of_turn, fewest_slow_turns_among_waiting, progress_mark, steps_to_leave,
};
use crate::rules::work::suspects::suspected_plan;

/// The failure reason of a job that has changed nothing.
pub(super) const NOT_PREPARED: &str = "not_prepared";
/// The failures before commit point B that only end a wait. There, only an inhibitor lock fails a reboot.
const ENDS_OF_WAITS: [&str; 3] = ["ready_timeout", "drain_timeout", "reboot_failed"];
/// BOUND: a step that fails past commit point B after this many setbacks tries no more. Each such try drains its services.
const MAX_SETBACKS_PAST_B: u32 = 3;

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
        step.is_disturbed = step.is_changed_by_patch();
        if !step.is_disturbed {
            step.neighbours.clear();
        }
        let machine = step.machine_mut();
        machine.retries += 1;
        machine.is_planned = false;
        self.set_back(id, node, Cause::TryFailed.because(detail.causes()));
    }

    /// Gives the step's turn back, which undrains its services, and queues it last.
    fn set_back(&mut self, id: RolloutId, node: NodeId, why: Reason) {
        let task = &self.state.tasks[&id];
        let step = &task.steps[&node];
        let count = step.setback_count() + 1;
        let tries_again = !step.phase.is_past_b() || count <= MAX_SETBACKS_PAST_B;
        let due = tries_again.then(|| self.clock() + task.delay_after(self.state, count));
        let has_turn = step.phase.holds_token();
        let slow_count = step.slow_turn_count() + u32::from(matches!(why.causes(), [Cause::NoProgress { .. }, ..]));
        let setback = Setback { why: why.clone(), at: self.revision, count, slow_count, is_delayed: true };
        let earlier = self.step_mut(id, node).machine_mut().setback.replace(setback);
        if has_turn || earlier.is_none_or(|earlier| earlier.why != why) {
            self.emit_task_step(id, node, StepChange::SetBack(why));
        }
        if has_turn {
            self.end_task_turn(id, node, Phase::Queued)
        } else {
            self.place_task_step(id, node)
        }
        self.state.deadlines.put(DeadlineKey::Patience(id, node), due);
    }

    /// Lets a step that was set back try again.
    pub(in crate::apply) fn end_delay(&mut self, id: RolloutId, node: NodeId) {
        if let Some(setback) = &mut self.step_mut(id, node).machine_mut().setback {
            setback.is_delayed = false;
            self.place_task_step(id, node);
        }
    }

    /// Sets the turn back if its agent has planned a suspect version, as one must to finish an earlier installation.
    pub(super) fn set_back_if_suspected(&mut self, id: RolloutId, node: NodeId) -> bool {
        let suspected = suspected_plan(self.state, &self.state.tasks[&id], &self.state.nodes[&node]);
        if let Some(rollout) = suspected {
            self.set_back(id, node, Cause::PlanHasSuspects { rollout }.into());
        }
        suspected.is_some()
    }

    /// Handles a node that has been away in its turn for too long.
    pub(in crate::apply) fn give_up_waiting_for(&mut self, id: RolloutId, node: NodeId) {
        if let Some(task) = self.state.tasks.get(&id) {
            if self.step(id, node).phase.is_past_b() {
                self.note_planned_versions(id, node);
                self.suspect_versions_of(id, node, &Cause::NodeAway.into());
            } else if task.ends_by_itself() {
                return self.set_back(id, node, Cause::NodeAway.into());
            }
        } else if self.set_back_absent_member(id, node) {
            return;
        }
        self.add_pause_cause(id, PauseCause::NodeAway);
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
        uncommitted.into_iter().for_each(|node| self.follow_uncommitted_turn(id, node));
    }

    fn follow_uncommitted_turn(&mut self, id: RolloutId, node: NodeId) {
        if self.step(id, node).machine().is_accepted && self.set_back_if_suspected(id, node) {
            return;
        }
        let Some(current) = TaskStep::in_flight(self.state, node) else { return };
        let key = DeadlineKey::Patience(id, node);
        let patience_after = |doublings| current.task.patience_after(self.state, doublings);
        let now = self.clock();
        let mark = progress_mark(&current);
        if mark != current.step.machine().progress_mark {
            let due = now + patience_after(0);
            let machine = self.step_mut(id, node).machine_mut();
            machine.progress_mark = mark;
            machine.progress_at = now;
            return self.state.deadlines.set(key, due);
        }
        let since = current.step.machine().progress_at;
        if now < since + patience_after(0) || awaits_round(&current) || is_planted(Planted::SlowTurnKept) {
            return;
        }
        let Some(of_waiting) = fewest_slow_turns_among_waiting(self.state, current.task) else { return };
        // One other slow machine may be chance.
        let slow_others = current.task.machines.slow_nodes.iter().filter(|other| **other != node).skip(1).count();
        let doublings =
            current.step.slow_turn_count().min(of_waiting).max(u32::try_from(slow_others).unwrap_or(u32::MAX));
        let limit = patience_after(doublings);
        if now >= since + limit {
            let why = Cause::NoProgress { limit }.because(delay_of_turn(&current).causes());
            // BOUND: each of them doubles the time that the next one gets.
            self.task_mut(id).machines.slow_nodes.insert(node);
            self.set_back(id, node, why);
        } else if self.state.deadline(&key) != Some(since + limit) {
            self.step_mut(id, node).machine_mut().is_slow = true;
            self.state.deadlines.set(key, since + limit);
        }
    }

    /// Ends the patch's time. Turns past commit point B go on, and a pause for damage stays.
    pub(in crate::apply) fn leave_waiting_machines(&mut self, id: RolloutId) {
        let steps = steps_to_leave(self.state, &self.state.tasks[&id]);
        self.task_mut(id).machines.time = PatchTime::Over;
        for (node, reason) in steps {
            let step = self.step(id, node);
            if step.is_changed_by_patch() && step.failures > 0 {
                // Its damage is not repaired.
                self.fail_task_step(id, node, "retry_expired", Cause::TurnNotReady.into(), String::new());
            } else if self.state.nodes[&node].out.is_some() && !step.is_changed_by_patch() {
                self.skip_task_step(id, node, SkipCause::Out);
            } else {
                self.leave_for_later(id, node, reason);
            }
        }
        if self.state.tasks[&id].failed.is_empty() {
            self.unpause_task(id, |cause| cause == PauseCause::StepFailed);
        }
    }

    /// Leaves a machine with an empty plan whose own updates the patch's versions lack, because it had no plan at the start.
    pub(super) fn leave_if_not_covered(&mut self, id: RolloutId, node: NodeId) -> bool {
        let machine = self.step(id, node).machine();
        let mut left_out = machine.plan.iter().flat_map(|plan| &plan.left_out);
        let is_left = machine.was_unplanned && left_out.any(|update| update.reason == "not_in_set");
        if is_left {
            let wait = PatchWait::Setback { node: self.state.name_of(node), why: Cause::UpdatesNotListed.into() };
            self.leave_for_later(id, node, WaitingOn::Patch(wait));
        }
        is_left
    }

    fn leave_for_later(&mut self, id: RolloutId, node: NodeId, reason: WaitingOn) {
        let step = self.step_mut(id, node);
        step.skipped = Some(SkipCause::LeftForLater);
        step.machine_mut().left_for = Some(reason.clone());
        let is_between_turns = step.is_between_turns();
        self.task_mut(id).machines.left_count += 1;
        if let Ok(member) = self.node_mut(node) {
            let left = member.left_by_patch.get_or_insert_default();
            left.rollout = id;
            if matches!(reason, WaitingOn::Patch(PatchWait::OutOfTime) | WaitingOn::PrimaryLast { .. }) {
                left.out_of_time_in.get_or_insert(id);
            }
        }
        self.emit_task_step(id, node, StepChange::Left(reason));
        self.end_task_turn(id, node, Phase::Skipped);
        if is_between_turns {
            self.include_in_unit_rounds(id, node);
        }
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
        let later = self.state.open_tasks().filter(|task| task.id > id && task.ends_by_itself());
        let waiting: Vec<RolloutId> = later.filter(|task| task.steps.contains_key(&node)).map(|task| task.id).collect();
        waiting.into_iter().for_each(|other| self.place_task_step(other, node));
    }

    /// Clears the deadlines of a task that has ended, and lets other patches have its machines.
    pub(super) fn end_terms(&mut self, id: RolloutId) {
        let task = self.state.tasks[&id].clone();
        if task.ends_by_itself() {
            let of_steps = task.steps.keys().map(|node| DeadlineKey::Patience(id, *node));
            for key in of_steps.chain([DeadlineKey::IdlePatch(id), DeadlineKey::Downloads(id)]) {
                self.state.deadlines.clear(&key);
            }
        }
        if !task.is_complete() {
            task.steps.keys().for_each(|node| self.release_to_later_patches(id, *node));
        }
    }

    /// Why a task ends that has no open step.
    pub(super) fn cause_of_success(&self, id: RolloutId) -> Cause {
        let task = &self.state.tasks[&id];
        if task.machines.left_count == 0 {
            return Cause::AllMachinesDone { skipped: task.tally.of(Phase::Skipped) as u64 };
        }
        let left = task.steps.values().filter(|step| step.machine().left_for.is_some());
        let mut names: Vec<_> = left.map(|step| self.state.name_of(step.node)).collect();
        names.stable_sort();
        Cause::MachinesLeft { nodes: NameList::of(&names, names.len()) }
    }
}
