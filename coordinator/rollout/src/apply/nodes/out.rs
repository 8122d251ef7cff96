//! `node out` and `node in`: a machine under repair does not use the budgets while it is unavailable.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId, WallTime};

use crate::apply::Transition;
use crate::model::answer::{Cause, Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{AlarmKey, Out, PauseCause, RolloutStatus, SkipCause};
use crate::rules::work::candidate::Candidate;

impl Transition<'_> {
    pub(in crate::apply) fn take_node_out(
        &mut self,
        id: NodeId,
        until: Option<WallTime>,
        waives_majority: bool,
    ) -> Result<Reply, Rejection> {
        self.expect_future("until", until)?;
        self.expect_node_unchanged(id)?;
        let reason = self.reason.map(str::to_owned);
        let out = Out { by: self.actor.clone(), at: self.now, reason, until, waives_majority };
        let was_updated = self.forget_update_while_out(id);
        let node = self.node_mut(id)?;
        let is_known = |known: &Out| (known.until, known.waives_majority) == (until, waives_majority);
        // Until its missed work has begun, this takes a `node in` back.
        let ends_return = node.is_returning() && node.is_drained();
        if node.out.as_ref().is_some_and(is_known) && !was_updated && !ends_return {
            return Err(Rejection::AlreadySo(Cause::NodeIsOut { node: node.name.clone() }.into()));
        }
        if ends_return {
            self.end_return(id);
        }
        self.declare_out(id, out);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn declare_out(&mut self, id: NodeId, out: Out) {
        let (name, Out { until, waives_majority, .. }) = (self.state.name_of(id), out.clone());
        self.forget_update_while_out(id);
        self.node_mut(id).into_iter().for_each(|node| node.out = Some(out.clone()));
        self.state.alarms.put(AlarmKey::BringNodeIn(id), until);
        self.emit(Event::NodeTakenOut { node: id, name, until, waives_majority });
        self.touch_groups_of(id);
        for group in self.state.group_names_of(id) {
            self.sort_lanes(&group);
            let is_freed = !self.is_connected(id) && !self.state.is_disrupted(id, &group);
            if let Some(rollout) = self.state.active_rollout(&group).filter(|_| is_freed).map(|rollout| rollout.id) {
                self.end_pause_if_resolved(rollout, PauseCause::NodeAway);
            }
        }
    }

    pub(in crate::apply) fn bring_node_in(&mut self, id: NodeId, skips_missed_work: bool) -> Result<Reply, Rejection> {
        self.expect_node_unchanged(id)?;
        let node = self.node_mut(id)?;
        if node.out.is_none() {
            return Err(Rejection::AlreadySo(Cause::NodeNotOut { node: node.name.clone() }.into()));
        }
        if node.drain.is_some() {
            let why = Cause::NodeBroughtIn { node: node.name.clone() };
            for task in self.drains_of(id).map(|task| task.id).collect::<Vec<RolloutId>>() {
                self.end_task(task, RolloutStatus::Stopped, why.clone().into());
            }
        }
        if skips_missed_work {
            self.end_out(id)
        } else {
            self.end_repair(id)
        }
        Ok(Reply::Done)
    }

    /// Brings the node in, after the work that it has missed.
    pub(in crate::apply) fn end_repair(&mut self, id: NodeId) {
        if !self.begin_return(id) {
            self.end_out(id);
        }
    }

    pub(in crate::apply) fn end_out(&mut self, id: NodeId) {
        let Ok(node) = self.node_mut(id) else { return };
        node.out = None;
        let missed = node.drain.as_ref().map(|drain| drain.missed.clone()).unwrap_or_default();
        node.drain.iter_mut().for_each(|drain| drain.is_returning = false);
        let name = node.name.clone();
        self.state.alarms.clear(&AlarmKey::BringNodeIn(id));
        self.forget_update_while_out(id);
        self.emit(Event::NodeBroughtIn { node: id, name });
        self.end_drained(id);
        self.node_mut(id).into_iter().for_each(|node| node.drain = None);
        self.stop_repetitions(id, &missed);
        self.touch_groups_of(id);
    }

    /// Makes a member count for the rollout that stops it. Its `node out` is about an earlier fault, and must not hide one
    /// of the new release.
    pub(in crate::apply) fn note_update_while_out(&mut self, name: &GroupName, id: NodeId) {
        if self.state.has(Feature::UpdatedWhileOut)
            && self.state.nodes[&id].out.is_some()
            && let Some(group) = self.state.groups.get_mut(name)
        {
            group.updated_while_out.insert(id, ());
        }
    }

    /// Ends that in all groups of the node. Returns whether there was any.
    fn forget_update_while_out(&mut self, id: NodeId) -> bool {
        let mut was_updated = false;
        for name in self.state.group_names_of(id) {
            if let Some(group) = self.state.groups.get_mut(&name) {
                was_updated |= group.updated_while_out.remove(&id).is_some();
            }
        }
        was_updated
    }

    /// Ends that for all members of a group whose rollout has ended.
    pub(in crate::apply) fn forget_updates_while_out(&mut self, name: &GroupName) {
        let Some(group) = self.state.groups.get_mut(name) else { return };
        std::mem::take(&mut group.updated_while_out).keys().for_each(|id| self.touch_member(name, *id));
    }

    /// Skips the members that are out once nothing else is left to do. Until then they can return to their place.
    pub(in crate::apply) fn skip_members_that_are_out(&mut self, id: RolloutId) {
        while let Some(rollout) =
            self.state.rollouts.get(&id).filter(|it| it.status.is_moving() && it.in_flight.is_empty())
            && let Some((_, &node)) = rollout.queue.first().filter(|(rank, _)| rank.goes_last())
            && Candidate::new(self.state, rollout, node).is_some_and(|first| first.is_set_aside())
        {
            self.skip_step(id, node, SkipCause::Out);
            self.note_missed_work(id, node);
        }
    }
}
