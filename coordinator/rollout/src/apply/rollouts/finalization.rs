//! Finalizations: rollouts with one step, in which a member runs the hook `finalize` and keeps its process.

use rollcall_ident::{Feature, GroupName, Millis, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{MaintenanceRejection, Rejection, Reply};
use crate::model::state::{DeadlineKey, Group, Phase, Rollout, RolloutKind, Source, Step};
use crate::rules::gates::finalization;

impl Transition<'_> {
    /// `is_due`: the planner has proposed it.
    pub(in crate::apply) fn start_finalization(&mut self, name: &GroupName, is_due: bool) -> Result<Reply, Rejection> {
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        self.expect_group_unchanged(group)?;
        if let Some(rollout) = group.active_rollout {
            return Err(MaintenanceRejection::RolloutActive { group: name.clone(), rollout }.into());
        }
        let (node, release) = finalization::runner(self.state, group)?;
        if is_due && !finalization::is_due(self.state, group) {
            return Err(MaintenanceRejection::NothingToFinalize(name.clone()).into());
        }
        let source = if is_due { Source::Delay } else { Source::Operator };
        let rollout = self.new_rollout(group, release, RolloutKind::Finalize, source);
        let limit = if is_due { group.target_limit.clone() } else { rollout.limit.clone() };
        // The member keeps serving, so it is not drained.
        let step = Step { skips_hooks: true, ..Step::queued(node, Some(release.clone()), self.now) };
        let tried = Some(release.bare());
        self.state.groups.get_mut(name).expect("looked up above").finalize_tried_for = tried;
        let reply = self.begin_restart(Rollout { limit, ..rollout }, vec![step]);
        self.add_delay_author(name);
        Ok(reply)
    }

    /// Runs before the group gets this `finalize_after`. A delay of 0 starts nothing.
    pub(in crate::apply) fn note_delay_author(&self, group: &mut Group, delay: Millis) {
        let before = group.policy.finalize_after;
        if delay.0 > 0 && (before.0 == 0 || delay < before) && self.state.has(Feature::DelayAuthors) {
            group.delay_author = Some(self.actor.clone());
        }
    }

    /// Follows a step into `phase`. From commit point B on the hook may have run, whatever becomes of the step.
    pub(in crate::apply) fn follow_finalization(&mut self, id: RolloutId, phase: Phase) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|it| it.kind == RolloutKind::Finalize) else { return };
        let (name, release) = (rollout.group.clone(), rollout.target.bare());
        if phase == Phase::Stopping {
            self.note_release(&name, &release, |known| (known.is_one_way, known.was_target) = (true, true));
        } else if phase == Phase::Succeeded
            && let Some(group) = self.state.groups.get_mut(&name)
        {
            group.finalized = Some(release.clone());
            self.judge_hops_again(&release);
        }
    }

    /// Has an entry written when `finalize_after` passes.
    pub(in crate::apply) fn time_finalization(&mut self, name: &GroupName) {
        let delay = self.state.groups.get(name).and_then(|group| finalization::end_of_delay(self.state, group));
        if let Some((id, end)) = delay {
            self.state
                .deadlines
                .put(DeadlineKey::FinalizeAfter(id), Some(end).filter(|end| *end > self.now.cluster_time));
        }
    }
}
