//! Indexes that spare `apply` from scanning a group: which members use the budget, which are off target, and the order
//! of the queue. Call `touch_member` after every change to a member.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::map::Map;
use crate::model::state::{Phase, Rank, Rollout, StepSet};
use crate::rules::budget::members::MemberSets;
use crate::rules::work::candidate::Candidate;

impl Transition<'_> {
    /// Updates a member's indexes and marks it for reconciliation.
    ///
    /// INVARIANT I-06: a group's index sets match its members exactly.
    pub(in crate::apply) fn touch_member(&mut self, name: &GroupName, id: NodeId) {
        self.update_member_sets(name, id);
        self.touch_step(name, id);
        self.refresh_lock(id);
    }

    /// Touches the node in each of its groups.
    pub(in crate::apply) fn touch_services(&mut self, id: NodeId) {
        self.state.group_names_of(id).iter().for_each(|group| self.touch_member(group, id));
    }

    /// Updates every index that depends on the node's disruption.
    pub(crate) fn touch_node(&mut self, id: NodeId) {
        self.touch_services(id);
        self.touch_other_hosts(id);
        self.touch_lock(id);
    }

    /// Updates the place of a waiting lock, also on a node that has no member to touch.
    pub(in crate::apply) fn touch_lock(&mut self, id: NodeId) {
        if self.state.has(Feature::Tasks) {
            self.refresh_lock(id);
        }
    }

    /// Updates the group's index sets for one member.
    fn update_member_sets(&mut self, name: &GroupName, id: NodeId) {
        let Some(group) = self.state.groups.get(name) else { return };
        let before = MemberSets::indexed(group, id);
        let now = MemberSets::of(self.state, group, id);
        if before.is_open && !now.is_open {
            self.drop_kept_placement(id, name);
        }
        if now != before
            && let Some(group) = self.state.groups.get_mut(name)
        {
            let mark = |set: &mut Map<NodeId, ()>, is_in: bool| set.put(id, is_in.then_some(()));
            mark(&mut group.unavailable, now.is_unavailable);
            mark(&mut group.updaters, now.is_updater);
            mark(&mut group.open, now.is_open);
            mark(&mut group.disrupted, now.is_disrupted);
            mark(&mut group.worse_than_warning, now.is_worse_than_warning);
            mark(&mut group.worse_than_critical, now.is_worse_than_critical);
            mark(&mut group.down, now.is_down);
            mark(&mut group.discounted, now.is_discounted);
            mark(&mut group.guarded, now.is_guarded);
            mark(&mut group.unprovisioned, now.is_unprovisioned);
            mark(&mut group.voters, now.is_voter);
            mark(&mut group.astray, now.is_astray);
            mark(&mut group.deferred, now.is_deferred);
            mark(&mut group.not_serving, now.is_not_serving);
            if before.is_unavailable && !now.is_unavailable {
                group.broken_by_packages.put(id, None);
            }
        }
        let condition = |sets: &MemberSets| (sets.is_worse_than_warning, sets.is_worse_than_critical);
        if condition(&now) != condition(&before) {
            self.note_changed_condition(name, id);
        }
    }

    /// Like `touch_member`, for a change to the step alone. The group's sets don't depend on steps.
    pub(in crate::apply) fn touch_step(&mut self, name: &GroupName, id: NodeId) {
        self.touch(name);
        self.touched_members.insert((name.clone(), id));
        if let Some(id_of_rollout) = self.state.groups.get(name).and_then(|group| group.active_rollout) {
            self.rank_step(id_of_rollout, id);
            self.index_step(id_of_rollout, id);
        } else {
            self.place_member(name, id);
        }
        self.rank_steps_that_reboot(name, id);
    }

    /// Touches every member, after a change to the group's policy, target or windows.
    pub(in crate::apply) fn touch_all_members(&mut self, name: &GroupName) {
        let members: Vec<NodeId> =
            self.state.groups.get(name).into_iter().flat_map(|group| group.members.keys()).copied().collect();
        for id in members {
            self.touch_member(name, id);
        }
    }

    /// Updates the indexes of all groups and locks, because a new level has changed the rules that fill them.
    pub(in crate::apply) fn rebuild_indexes(&mut self) {
        self.state.lock_queues.clone().keys().for_each(|place| self.index_lock(place.clone(), Some(())));
        self.state.groups.clone().keys().for_each(|group| self.touch_all_members(group));
    }

    /// Updates a queued step's place in the queue, and whether its node has the release.
    pub(in crate::apply) fn rank_step(&mut self, id: RolloutId, node: NodeId) {
        // The step left the queue when it was granted.
        if self.is_in_flight(id, node) {
            return;
        }
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let Some(step) = rollout.steps.get(&node) else { return };
        if step.phase != Phase::Queued && step.rank.is_none() && !rollout.unfetched.contains_key(&node) {
            return;
        }
        let is_queued = step.phase == Phase::Queued;
        let candidate = Candidate::with_step(self.state, rollout, step).filter(|_| is_queued);
        let rank = candidate.as_ref().map(Rank::of);
        let is_unfetched = candidate.is_some_and(|candidate| !candidate.is_fetched());
        let is_moved = rank != step.rank;
        if !is_moved && is_unfetched == rollout.unfetched.contains_key(&node) {
            return;
        }
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        rollout.unfetched.put(node, is_unfetched.then_some(()));
        if is_moved {
            rollout.change_step(node, |step| step.rank = rank);
        }
    }

    /// Updates the step index after a change to one step or its node.
    pub(in crate::apply) fn index_step(&mut self, id: RolloutId, node: NodeId) {
        self.index_copy(id, node);
        self.index_plan(id, node);
        self.place_step(id, node);
        for set in StepSet::ALL {
            let Some(rollout @ Rollout { step_index: Some(index), .. }) = self.state.rollouts.get(&id) else { return };
            let belongs = set.includes(self.state, rollout, node);
            if belongs != index[set as usize].contains_key(&node)
                && let Some(index) = &mut self.rollout_mut(id).step_index
            {
                index[set as usize].put(node, belongs.then_some(()));
            }
        }
    }
}
