//! The steps of `run --now`. They take no turn: no disruption is opened, and nothing is drained or verified.
//!
//! ```text
//! queued ─grant→ preparing ─the agent accepts→ installing → succeeded | failed
//!    ↑               └─ given back
//! ```
//!
//! INVARIANT I-57: the command starts only in the phase `installing`, which a step enters once for each try.

use rollcall_ident::{Fence, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Rejection};
use crate::model::state::{Phase, RolloutStatus};
use crate::rules::gates::gate::Point;
use crate::rules::gates::task_step::TaskStep;

impl Transition<'_> {
    /// Asks the gates for a grant, whose fence identifies only this step's reports.
    pub(super) fn grant_without_turn(&self, step: &TaskStep<'_>) -> Result<Fence, Rejection> {
        step.admit(Point::Grant).map_err(Rejection::NotGrantable)?;
        Ok(Fence(self.revision.0))
    }

    /// Lets the command start, now that the agent has stored the grant.
    pub(super) fn start_without_turn(&mut self, id: RolloutId, node: NodeId) {
        let step = TaskStep::new(self.state, &self.state.tasks[&id], node);
        if step.is_none_or(|step| step.admit(Point::Commit).is_err()) {
            return self.enter_task_phase(id, node, Phase::Queued);
        }
        let step = self.step_mut(id, node);
        step.machine_mut().is_accepted = true;
        step.is_disturbed = true;
        self.enter_task_phase(id, node, Phase::Installing);
    }

    /// Ends a granted step whose agent will not report. Nothing holds a budget, so the task need not wait for its return.
    pub(super) fn follow_presence_without_turn(&mut self, id: RolloutId, node: NodeId) {
        let member = self.state.nodes.get(&node).filter(|member| member.runs_commands_now());
        if self.step(id, node).phase == Phase::Preparing {
            if member.is_none_or(|member| member.session().is_none()) {
                self.enter_task_phase(id, node, Phase::Queued);
                self.follow_machine(id, node);
            }
        } else if member.is_none_or(|member| member.is_departed()) {
            self.fail_task_step(id, node, "unknown_outcome", Cause::LeftWithoutResult.into(), String::new());
        }
    }

    /// Ends the task once every step has ended, if the command has failed somewhere.
    pub(super) fn end_if_failed_without_turn(&mut self, id: RolloutId) {
        let task = &self.state.tasks[&id];
        let failed = task.tally.of(Phase::Failed);
        if failed > 0 && task.in_flight.is_empty() && task.tally.of(Phase::Queued) == 0 {
            let why = Cause::CommandFailedOn { failed: failed as u64, machines: task.steps.len() as u64 };
            self.end_task(id, RolloutStatus::Stopped, why.into());
        }
    }
}
