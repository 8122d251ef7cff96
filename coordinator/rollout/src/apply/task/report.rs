//! Applies agents' reports on tasks. A duplicate is accepted without effect.

use std::sync::Arc;

use rollcall_ident::{Feature, Fence, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Rejection};
use crate::model::disruption::{Scope, Stage};
use crate::model::state::{Group, Phase};
use crate::model::task::{JobKind, PatchPlan, TaskFailure, TaskProgress, TaskReport};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gates::task_step::TaskStep;

/// BOUND: the turns of one try that may end with more to do. A machine that keeps changing needs a person.
const MAX_UNFINISHED_TURNS: u32 = 3;

impl Transition<'_> {
    /// INVARIANT I-04: only a report with the step's current fence and try changes the step.
    pub(in crate::apply) fn apply_task_report(
        &mut self,
        node: NodeId,
        report: &TaskReport,
        killed: &[GroupName],
    ) -> Result<(), Rejection> {
        let id = report.rollout;
        let task = self.state.tasks.get(&id).ok_or(Rejection::UnknownRollout(id))?;
        let current = TaskStep::new(self.state, task, node).ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        let (step, kind) = (current.step, task.kind);
        let fence = step.fence.unwrap_or_default();
        if report.retries != step.machine().retries || ![Fence(0), fence].contains(&report.fence) {
            return Err(Rejection::StaleFence { given: report.fence, current: fence });
        }
        let is_asked = report.fence == Fence(0) && task.is_active() && current.wants_plan();
        let has_turn = report.fence == fence && step.phase.holds_token();
        let stage = current.stage().filter(|_| has_turn);
        let is_accepted = step.machine().is_accepted;
        let is_rebooting = step.phase == Phase::Rebooting;
        if stage == Some(Stage::Act) {
            self.note_killed_by_job(id, node, killed);
        }
        match (&report.progress, stage) {
            (TaskProgress::Accepted(_), Some(Stage::Ready)) if !kind.takes_turns() => self.start_without_turn(id, node),
            (TaskProgress::Done(_), Some(Stage::Act)) if !kind.takes_turns() => {
                self.step_mut(id, node).machine_mut().exit_code = Some(0);
                self.enter_task_phase(id, node, Phase::Succeeded);
            }
            (TaskProgress::Waits(text), Some(Stage::Ready | Stage::Act)) => {
                self.step_mut(id, node).hook_says.clone_from(text);
            }
            (TaskProgress::Planned(plan), None) if is_asked => self.note_plan(id, node, plan),
            (TaskProgress::Failed(failure), None) if is_asked => self.note_job_failure(id, node, failure),
            (TaskProgress::Failed(failure), Some(Stage::Ready | Stage::Drain | Stage::Act)) => {
                self.note_job_failure(id, node, failure);
            }
            (TaskProgress::ScriptFailed(failure, blamed), Some(Stage::Ready | Stage::Drain | Stage::Act)) => {
                self.step_mut(id, node).machine_mut().blamed.clone_from(blamed);
                self.note_job_failure(id, node, failure);
            }
            (TaskProgress::Accepted(plan), Some(Stage::Ready)) if !is_accepted => {
                self.note_acceptance(id, node, plan.as_ref().filter(|_| kind == JobKind::Patch));
            }
            (TaskProgress::Rebooting, Some(Stage::Act)) if !is_rebooting && kind.takes_turns() => {
                self.note_task_reboot(id, node)
            }
            (TaskProgress::TriesKernel(deadline), Some(Stage::Act)) if !is_rebooting && kind == JobKind::Patch => {
                self.step_mut(id, node).machine_mut().trial_deadline = Some(*deadline);
                self.note_task_reboot(id, node);
            }
            (TaskProgress::Done(plan), Some(Stage::Act)) => {
                self.note_job_done(id, node, plan.as_ref());
                self.begin_task_verification(id, node);
            }
            (TaskProgress::FellBack(plan, fallback), Some(Stage::Act)) if kind == JobKind::Patch => {
                let plan = plan.as_ref().map(|plan| self.with_earlier_put_off(id, node, plan));
                self.note_job_done(id, node, plan.as_ref());
                self.note_fallback(id, node, fallback);
                self.begin_task_verification(id, node);
            }
            // INVARIANT I-57: only an operator's retry lets a run's step pass commit point B again.
            (TaskProgress::NeedsTurn(plan), Some(Stage::Act)) if kind == JobKind::Patch => {
                self.note_unfinished_turn(id, node, plan);
            }
            _ => {}
        }
        Ok(())
    }

    fn note_task_reboot(&mut self, id: RolloutId, node: NodeId) {
        self.step_mut(id, node).reboots += 1;
        self.enter_task_phase(id, node, Phase::Rebooting);
    }

    fn note_job_done(&mut self, id: RolloutId, node: NodeId, plan: Option<&Arc<PatchPlan>>) {
        let kind = self.state.tasks[&id].kind;
        let machine = self.step_mut(id, node).machine_mut();
        let earlier = machine.plan.take();
        let done = plan.map(|done| with_remarks_of(earlier.as_deref(), done));
        machine.plan = done.or(earlier).filter(|_| kind == JobKind::Patch);
        machine.exit_code = (kind == JobKind::Run).then_some(0);
        machine.unbooted.clear();
        self.note_planned_versions(id, node);
    }

    fn note_plan(&mut self, id: RolloutId, node: NodeId, plan: &Arc<PatchPlan>) {
        let machine = self.step_mut(id, node).machine_mut();
        (machine.plan, machine.is_planned) = (Some(plan.clone()), true);
        if !self.succeed_if_unchanged(id, node) {
            self.place_task_step(id, node);
        }
    }

    /// A machine that an earlier turn has disturbed must still be verified.
    fn succeed_if_unchanged(&mut self, id: RolloutId, node: NodeId) -> bool {
        let step = self.step_mut(id, node);
        let is_unchanged = !step.is_disturbed && step.machine().plan.as_ref().is_some_and(|plan| plan.is_empty());
        if is_unchanged && !self.leave_if_not_covered(id, node) {
            self.step_mut(id, node).machine_mut().is_unchanged = true;
            self.end_task_turn(id, node, Phase::Succeeded);
        }
        is_unchanged
    }

    /// A plan that has grown returns to the queue, because waiting for more with a grant could deadlock.
    fn note_acceptance(&mut self, id: RolloutId, node: NodeId, plan: Option<&Arc<PatchPlan>>) {
        let machine = self.step_mut(id, node).machine_mut();
        (machine.is_accepted, machine.plan) = (true, plan.cloned().or(machine.plan.take()));
        if self.succeed_if_unchanged(id, node) || self.set_back_if_suspected(id, node) {
            return;
        }
        let step = TaskStep::in_flight(self.state, node).expect("the caller saw its turn");
        let (needed, needs_every_budget) = (step.scope(), step.uses_every_budget());
        let open = &self.state.disruptions[&node];
        let granted = &open.scope;
        let has_budgets = !needs_every_budget || open.uses_every_budget || *granted == Scope::Machine;
        let is_covered = has_budgets
            && match &needed {
                Scope::Services(groups) => groups.iter().all(|group| granted.contains(group)),
                Scope::Machine => *granted == Scope::Machine,
            };
        if !is_covered && !is_planted(Planted::GrownPlanGoesOn) {
            self.order_late_groups(id, node);
            return self.end_task_turn(id, node, Phase::Queued);
        }
        if needed != *granted || needs_every_budget != open.uses_every_budget {
            let open = self.disruption_mut(node);
            (open.scope, open.uses_every_budget) = (needed, needs_every_budget);
            self.touch_node(node);
        }
        self.pass_task_commit_points(node);
    }

    fn note_unfinished_turn(&mut self, id: RolloutId, node: NodeId, plan: &Arc<PatchPlan>) {
        self.note_planned_versions(id, node);
        self.note_dormant_versions(id, node);
        let machine = self.step_mut(id, node).machine_mut();
        (machine.plan, machine.needs_turn) = (Some(plan.clone()), true);
        machine.unfinished_turns += 1;
        let unfinished_turns = machine.unfinished_turns;
        self.order_late_groups(id, node);
        match unfinished_turns {
            ..=MAX_UNFINISHED_TURNS => self.begin_task_verification(id, node),
            turns => {
                self.fail_task_step(id, node, "too_many_turns", Cause::PlanKeepsGrowing { turns }.into(), String::new())
            }
        }
    }

    /// Follows a plan that has outgrown its turn. The other members of a primary's groups may need the same, although their
    /// plans don't show it yet. They get the places that they would have if their plans did.
    fn order_late_groups(&mut self, id: RolloutId, node: NodeId) {
        let Some(step) = TaskStep::in_flight(self.state, node).filter(|_| self.state.has(Feature::LateRoleOrder))
        else {
            return;
        };
        let needed = step.scope();
        let late_groups = self.state.groups_of(step.node).filter(|(group, service)| {
            group.policy.primary_last
                && service.primary
                && needed.contains(&group.name)
                && !step.task.machines.late_groups.contains(&group.name)
        });
        let late_groups: Vec<Group> = late_groups.map(|(group, _)| group.clone()).collect();
        for group in late_groups {
            self.task_mut(id).machines.late_groups.insert(group.name);
            for member in group.members.keys() {
                if self.state.tasks[&id].steps.contains_key(member) {
                    self.place_task_step(id, *member);
                }
            }
        }
    }

    fn note_job_failure(&mut self, id: RolloutId, node: NodeId, failure: &TaskFailure) {
        let is_run = self.state.tasks[&id].kind.is_run();
        self.step_mut(id, node).machine_mut().exit_code = failure.exit_code;
        // Every viewer may read the state, but not a command's output.
        let output = if is_run { String::new() } else { failure.output.clone() };
        self.fail_task_step(id, node, &failure.reason, failure.detail.as_str().into(), output);
    }
}

/// An agent's journal keeps neither the dead sources nor what is put off through a reboot.
fn with_remarks_of(earlier: Option<&PatchPlan>, done: &Arc<PatchPlan>) -> Arc<PatchPlan> {
    let mut done = done.clone();
    if let Some(earlier) = earlier.filter(|earlier| done.dead_sources.is_empty() && !earlier.dead_sources.is_empty()) {
        Arc::make_mut(&mut done).dead_sources.clone_from(&earlier.dead_sources);
    }
    if let Some(earlier) = earlier.filter(|earlier| done.put_off.is_empty() && !earlier.put_off.is_empty()) {
        Arc::make_mut(&mut done).put_off.clone_from(&earlier.put_off);
    }
    done
}
