//! The return of a drained node that has missed a rollback, a restart or a reboot.
//!
//! ```text
//! drained ─node in→ returning ─nothing is owed any more→ in
//! ```
//!
//! INVARIANT I-64: a returning node stays out, and only the step of that work undrains a service. A catch-up does a
//! rollback, and a rollout with one step repeats a restart. `rules/concerns/drains.rs` says what is owed.

use rollcall_ident::{GroupName, NodeId, RolloutId, StableSort as _};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::disruption::Stage;
use crate::model::history::Event;
use crate::model::log::Actor;
use crate::model::state::{
    AlarmKey, DrainRecord, MissedWork, Phase, Rollout, RolloutKind, RolloutStatus, Source, Step,
};

impl Transition<'_> {
    /// Records what the node misses because the rollout skips it.
    pub(in crate::apply) fn note_missed_work(&mut self, id: RolloutId, node: NodeId) {
        let (rollout, member) = (&self.state.rollouts[&id], &self.state.nodes[&node]);
        let Some(work) = member.drain.as_ref().and_then(|_| MissedWork::of(rollout, self.step(id, node), member))
        else {
            return;
        };
        let is_repetition = rollout.source == Source::CatchUp && rollout.kind.is_restart();
        let drain = self.drain_mut(node);
        match drain.missed.iter_mut().find(|earlier| is_repetition && earlier.done_by == Some(id)) {
            Some(earlier) => earlier.done_by = None,
            None => drain.add(work),
        }
        if drain.is_returning {
            self.touch_services(node);
        }
    }

    /// Records what the drained members miss because a rollback ends before their steps.
    pub(in crate::apply) fn note_unfinished_rollback(&mut self, id: RolloutId) {
        let is_rollback = |rollout: &&Rollout| rollout.kind == RolloutKind::Rollback || rollout.going_back.is_some();
        let rollback = self.state.rollouts.get(&id).filter(is_rollback).filter(|it| !it.awaits_own_approval());
        let queued = rollback.into_iter().flat_map(|rollout| rollout.queue.values().copied());
        let drained = queued.filter(|node| self.state.nodes.get(node).is_some_and(|it| it.drain.is_some()));
        drained.collect::<Vec<NodeId>>().into_iter().for_each(|node| self.note_missed_work(id, node));
    }

    /// Begins the return of a node that owes work. Returns false if it owes none.
    pub(in crate::apply) fn begin_return(&mut self, id: NodeId) -> bool {
        let (state, node) = (&*self.state, &self.state.nodes[&id]);
        let Some(mut drain) = node.drain.clone() else { return false };
        // Bringing it in again tries again.
        drain.missed.iter_mut().filter(|it| it.stopped_by_operator(state).is_some()).for_each(|it| it.done_by = None);
        let active = node.services.keys().filter_map(|group| state.active_rollout(group));
        for rollout in active.filter(|it| !it.awaits_own_approval() && it.source != Source::CatchUp) {
            let step = rollout.steps.get(&id).filter(|step| !step.phase.is_settled());
            let work = step.and_then(|step| MissedWork::of(rollout, step, node));
            work.into_iter().for_each(|work| drain.add(MissedWork { done_by: Some(rollout.id), ..work }));
        }
        drain.missed = drain.missed.iter().filter(|work| work.is_owed(state, node, &drain)).cloned().collect();
        let Some(first) = drain.missed.first() else { return false };
        let (name, group, kind) = (node.name.clone(), first.group.clone(), first.kind);
        (drain.is_returning, drain.is_unconfirmed) = (true, false);
        *self.drain_mut(id) = *drain;
        self.node_mut(id).into_iter().flat_map(|node| &mut node.out).for_each(|out| out.until = None);
        self.state.alarms.clear(&AlarmKey::BringNodeIn(id));
        self.state.followed_drains.insert(id, ());
        self.emit(Event::NodeReturning { node: id, name, group, kind });
        self.touch_groups_of(id);
        true
    }

    /// Leaves a returning node drained. It still owes its work.
    pub(in crate::apply) fn end_return(&mut self, id: NodeId) {
        let drain = self.drain_mut(id);
        drain.is_returning = false;
        let missed = drain.missed.clone();
        self.stop_repetitions(id, &missed);
    }

    /// Follows the nodes that return or have an unrecorded drain, after the reconciliation of the groups.
    pub(in crate::apply) fn follow_drains(&mut self) {
        if self.state.followed_drains.is_empty() {
            return;
        }
        for id in self.state.followed_drains.clone().keys() {
            if self.state.nodes.contains_key(id) {
                self.record_unrecorded_drain(*id);
                self.follow_return(*id);
            }
            if !self.state.nodes.get(id).is_some_and(|node| node.is_returning() || node.has_unrecorded_drain) {
                self.state.followed_drains.remove(id);
            }
        }
        self.reconcile();
    }

    fn follow_return(&mut self, id: NodeId) {
        let (state, node) = (&*self.state, &self.state.nodes[&id]);
        let Some(drain) = node.drain.as_ref().filter(|drain| drain.is_returning) else { return };
        let (owed, done): (Vec<MissedWork>, Vec<MissedWork>) =
            drain.missed.iter().cloned().partition(|work| work.is_owed(state, node, drain));
        if owed.is_empty() {
            return self.end_out(id);
        }
        self.rest_between_turns(id);
        if !done.is_empty() {
            self.drain_mut(id).missed.clone_from(&owed);
            self.drain_mut(id).undrained.extend(done.iter().map(|work| work.group.clone()));
            self.stop_repetitions(id, &done);
            self.touch_services(id);
        }
        let mut groups: Vec<&GroupName> = Vec::new();
        for (index, work) in owed.iter().enumerate() {
            // A member's first work also does the rest, except a reboot.
            if !groups.contains(&&work.group) && work.kind.is_restart() {
                self.repeat_restart(id, index, work);
            }
            groups.push(&work.group);
        }
    }

    /// Leaves a returning node drained after each turn, so that it uses no budget while it waits for the next.
    fn rest_between_turns(&mut self, id: NodeId) {
        let is_over =
            self.state.disruptions.get(&id).is_none_or(|open| open.stage == Stage::Ended && !open.awaits_reboot);
        if is_over && !self.state.nodes[&id].is_drained() {
            let fence = self.drain_mut(id).fence;
            self.close_disruption(id);
            self.node_mut(id).into_iter().for_each(|node| node.drained_under = Some(fence));
            self.touch_node(id);
        }
    }

    /// Starts a restart or a reboot of one member. The request was approved already.
    fn repeat_restart(&mut self, id: NodeId, index: usize, work: &MissedWork) {
        let (group, node) = (&self.state.groups[&work.group], &self.state.nodes[&id]);
        let may_start = group.active_rollout.is_none()
            && node.session().is_some()
            && work.can_be_repeated(group, node)
            && work.stopped_by_operator(self.state).is_none();
        let Some(release) = node.services[&work.group].release.clone().filter(|_| may_start) else { return };
        // This entry may be anybody's.
        let limit = std::mem::replace(&mut self.limit, work.limit.clone());
        let rollout = self.new_rollout(&self.state.groups[&work.group], &release, work.kind, Source::CatchUp);
        self.limit = limit;
        let rollout = Rollout {
            status: RolloutStatus::Running,
            started_by: Actor::coordinator(),
            reason: Some(format!("{} has missed {}", self.state.name_of(id), work.rollout)),
            ..rollout
        };
        let rollout = self.activate(rollout, vec![Step::queued(id, Some(release.clone()), self.now)]);
        self.drain_mut(id).missed[index].done_by = Some(rollout);
        self.emit(Event::RolloutStarted { rollout, group: work.group.clone(), target: release, kind: work.kind });
        self.touch_all_members(&work.group);
        self.update_openness(&work.group);
    }

    /// Stops the rollouts that were to repeat work which the node no longer owes, unless they have stopped its service.
    pub(in crate::apply) fn stop_repetitions(&mut self, node: NodeId, work: &[MissedWork]) {
        for id in work.iter().filter_map(|work| work.done_by.filter(|id| *id != work.rollout)) {
            let step = self.state.rollouts.get(&id).filter(|it| it.is_active()).and_then(|it| it.steps.get(&node));
            if step.is_some_and(|step| !step.is_disturbed && step.phase != Phase::Skipped) {
                self.end_rollout(id, RolloutStatus::Stopped, Cause::NoLongerOwed.into());
            }
        }
    }

    fn drain_mut(&mut self, id: NodeId) -> &mut DrainRecord {
        let drain = self.state.nodes.get_mut(&id).and_then(|node| node.drain.as_mut());
        drain.expect("the caller looked the record up")
    }
}

impl DrainRecord {
    /// Adds missed work in place of an earlier one of its kind.
    fn add(&mut self, work: MissedWork) {
        let place = |kind| [RolloutKind::Rollback, RolloutKind::Reboot].iter().position(|it| *it == kind).unwrap_or(2);
        self.missed.retain(|earlier| (&earlier.group, earlier.kind) != (&work.group, work.kind));
        self.missed.push(work);
        self.missed.stable_sort_by_key(|work| place(work.kind));
    }
}
