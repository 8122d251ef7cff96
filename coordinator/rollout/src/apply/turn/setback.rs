//! Work that goes on past trouble: a patch with `--keep-going` or `--until`, and the upgrade of a schedule. Trouble before a
//! machine has been changed concerns that machine alone.
//!
//! ```text
//! queued ─grant→ before B ─a failure, or no progress→ set back ─a delay→ queued last
//!    └──────────────┴─ the time is over→ left for later
//! ```
//!
//! INVARIANT I-73: such work never pauses for waiting, and keeps no waiting machine once its time is over.

use rollcall_ident::{NodeId, RolloutId};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::state::{DeadlineKey, PauseCause, Phase, StepFailure};
use crate::model::task::{Harm, Setback, StepChange};
use crate::rules::concerns::notices::coded;
use crate::rules::work::patch_terms::delay_after;
use crate::rules::work::turn_rules::TurnRule;

/// BOUND: a step that fails past commit point B after this many setbacks tries no more. Each such try drains its services.
const MAX_SETBACKS_PAST_B: u32 = 3;

impl Transition<'_> {
    /// Gives the step's turn back, which undrains its services, and queues it last.
    pub(crate) fn set_back(&mut self, id: RolloutId, node: NodeId, why: Reason) {
        let owner = self.owner_with(id);
        let step = self.step(id, node);
        let count = step.setback_count() + 1;
        let tries_again = !step.phase.is_past_b() || count <= MAX_SETBACKS_PAST_B;
        let due = tries_again.then(|| self.clock() + delay_after(self.state.progress_deadline_of(id), count));
        let has_turn = step.phase.holds_token();
        let is_slow = matches!(why.causes(), [Cause::NoProgress { .. }, ..])
            && self.owner_follows(owner, TurnRule::DoublesOwnPatience);
        let slow_count = step.slow_turn_count() + u32::from(is_slow);
        let setback = Setback { why: why.clone(), at: self.revision, count, slow_count, is_delayed: true };
        let earlier = self.step_mut(id, node).machine_mut().setback.replace(setback);
        self.state.deadlines.put(DeadlineKey::Patience(id, node), due);
        if owner == Owner::Rollout(id) {
            self.turn_back_if_uncommitted(id, node);
            return self.queue_step_anew(id, node);
        }
        if has_turn || earlier.is_none_or(|earlier| earlier.why != why) {
            self.emit_task_step(id, node, StepChange::SetBack(why));
        }
        if has_turn { self.end_task_turn(id, node, Phase::Queued) } else { self.queue_step_anew(id, node) }
    }

    /// Sets a member back instead of failing its step, if the step has not stopped it. Returns whether it has done so.
    pub(in crate::apply) fn set_back_unharmed_member(
        &mut self,
        id: RolloutId,
        node: NodeId,
        failure: &StepFailure,
    ) -> bool {
        if !self.may_set_back(id, node) {
            return false;
        }
        self.end_silences_of_node(node);
        self.enter(id, node, Phase::Failed);
        self.enter(id, node, Phase::Queued);
        let detail = coded(&failure.reason, &failure.detail, &failure.output);
        self.set_back(id, node, Cause::TryFailed.because(detail.causes()));
        true
    }

    /// Whether the work goes on past trouble, and the step has not passed commit point B.
    pub(super) fn may_set_back(&self, id: RolloutId, node: NodeId) -> bool {
        match self.state.tasks.get(&id) {
            Some(task) => task.ends_by_itself() && !task.steps[&node].phase.is_past_b(),
            None => self.state.uncommitted_member(id, node).is_some(),
        }
    }

    /// Handles the end of a step's delay, or of the patience with its turn.
    pub(in crate::apply) fn end_delay(&mut self, id: RolloutId, node: NodeId) {
        if self.state.step_in(id, node).is_some() {
            self.step_mut(id, node).machine_mut().setback.iter_mut().for_each(|setback| setback.is_delayed = false);
            self.queue_step_anew(id, node);
        }
    }

    fn queue_step_anew(&mut self, id: RolloutId, node: NodeId) {
        match self.owner_with(id) {
            Owner::Task(_) if self.step(id, node).machine().setback.is_none() => {}
            Owner::Task(_) => self.place_task_step(id, node),
            Owner::Rollout(_) | Owner::Lock => self.touch_step(&self.names_of(id, node).0, node),
        }
    }

    /// Handles a node that has been away in its turn for too long.
    pub(in crate::apply) fn give_up_waiting_for(&mut self, id: RolloutId, node: NodeId) {
        let owner = self.owner_with(id);
        let is_undrained = || self.step(id, node).phase.is_before_a();
        if self.may_set_back(id, node) && (self.owner_follows(owner, TurnRule::EndsWithoutAgent) || is_undrained()) {
            return self.set_back(id, node, Cause::NodeAway.into());
        }
        if owner == Owner::Task(id) && self.step(id, node).phase.is_past_b() {
            self.note_planned_versions(id, node);
            self.suspect_versions_of(id, node, &Cause::NodeAway.into(), Harm::Other);
        }
        self.add_pause_cause(id, PauseCause::NodeAway);
    }
}
