//! `rollcall rollback`: aborts the group's latest update, or starts a rollout to the release before it.

use rollcall_ident::{Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::log::RolloutVerb;
use crate::model::state::{Phase, Rollout, RolloutKind, RolloutStatus, Source, Step};
use crate::rules::releases::downgrade::{self, Choice};
use crate::rules::releases::follow::channel_head;
use crate::rules::releases::way_back::WayBack;

impl Transition<'_> {
    /// Replies with the rollout that goes back.
    pub(in crate::apply) fn take_back(
        &mut self,
        name: &GroupName,
        expected: Option<RolloutId>,
    ) -> Result<Reply, Rejection> {
        let before = self.state.clone();
        let way = WayBack::of(&before, name)?;
        way.expect_update(expected)?;
        let (group, id) = (&before.groups[name], way.update.id);
        if !way.aborts() {
            let target = way.new_target(&before)?;
            let id =
                self.start_rollout(name, target, None, RolloutKind::Rollback, Source::Operator, Choice::Implied)?;
            // The release that is taken back must not start again automatically, although it is still in the channel.
            if group.target.as_ref() != Some(target) {
                self.state.groups.get_mut(name).expect("looked up above").declined.clone_from(&group.target);
            }
            return Ok(Reply::RolloutStarted(id));
        }
        if !way.replaced.is_empty() {
            downgrade::check_replaced(&before, group, &way.replaced)?;
        }
        self.steer(id, &RolloutVerb::Abort)?;
        if !way.replaced.is_empty() {
            let (first, rollout) = (way.first(), self.rollout_mut(id));
            rollout.previous = way.earlier_target().cloned();
            rollout.was_settled = first.was_settled || first.kind == RolloutKind::Rollback;
            if first.kind == RolloutKind::Update {
                rollout.left_out_before.clone_from(&first.left_out_before);
            }
            for (node, _) in before.members(group) {
                way.origin_before_replaced(node).into_iter().for_each(|origin| self.send_back_to(id, node.id, origin));
            }
        }
        Ok(Reply::RolloutStarted(id))
    }

    /// Declines the channel's head if it is an update that went back with the latest one. It is the head when that latest
    /// one is in quarantine.
    pub(in crate::apply) fn decline_replaced_head(&mut self, name: &GroupName) {
        let (state, group) = (&*self.state, &self.state.groups[name]);
        let was_replaced = |head: &ReleaseIdent| {
            let mut begun = state.rollouts.of_group(name).filter(|it| it.begun && it.target.bare() == *head);
            let is_unfinished = |it: &Rollout| matches!(it.status, RolloutStatus::Superseded | RolloutStatus::Stopped);
            !downgrade::is_target(group, head) && begun.any(is_unfinished)
        };
        if let Some(head) =
            state.has(Feature::WayBack).then(|| channel_head(state, group)).flatten().filter(was_replaced)
        {
            self.state.groups.get_mut(name).expect("looked up above").declined = Some(head);
        }
    }

    /// Has the rollback of `id` take the member to `origin`, also if only an earlier rollout has changed it.
    fn send_back_to(&mut self, id: RolloutId, node: NodeId, origin: &ReleaseIdent) {
        let rollout = &self.state.rollouts[&id];
        let group = rollout.group.clone();
        let running = self.state.nodes[&node].services[&group].release.clone();
        let is_disturbed = rollout.steps.get(&node).is_some_and(|step| step.is_disturbed);
        // A step of a replaced rollout may still install its release.
        let is_there = running.as_ref() == Some(origin) && !self.state.nodes[&node].is_down(&group);
        if !is_disturbed && is_there && self.state.step_of(node).is_none() {
            return;
        }
        if !rollout.steps.contains_key(&node) {
            self.put_queued(id, Step::queued(node, running, self.now));
        }
        let step = self.step_mut(id, node);
        (step.origin, step.is_disturbed) = (Some(origin.clone()), true);
        if step.phase == Phase::Queued || step.phase.is_settled() {
            self.queue_rollback_step(id, node);
        }
        self.touch_member(&group, node);
    }
}
