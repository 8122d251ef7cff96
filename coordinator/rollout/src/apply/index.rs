//! Indexes that spare `apply` from scanning a group: which members use the budget, which are off target, and the order
//! of the queue. Call `touch_member` after every change to a member.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use super::Transition;
use crate::gate::Candidate;

use crate::planted::{Planted, is_planted};
use crate::queue::Rank;
use crate::state::{Group, Health, Phase, Rollout, StepSet};
use crate::{Map, State};

/// Which of a group's index sets contain a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct MemberSets {
    pub is_unavailable: bool,
    pub is_updater: bool,
    pub is_open: bool,
    pub is_disrupted: bool,
    pub is_discounted: bool,
    pub is_guarded: bool,
    pub is_unprovisioned: bool,
    pub is_voter: bool,
    pub is_astray: bool,
}

impl MemberSets {
    /// Computes the sets that `id` belongs in.
    pub fn of(state: &State, group: &Group, id: NodeId) -> Self {
        // A node is a member of each group that its agent declares.
        let node = state.nodes.get(&id).and_then(|node| Some((node, node.services.get(&group.name)?)));
        let Some((node, service)) = node else { return Self::default() };
        let is_taken_for_healthy =
            is_planted(Planted::UnknownIsHealthy) && (service.health == Health::Unknown || node.session().is_none());
        let is_unavailable = node.is_unavailable(&group.name, group.policy.on_warning) && !is_taken_for_healthy;
        let is_updater = state.step_of(id).is_some_and(|(own, _)| *own == group.name);
        let is_open = service.release.is_some() && state.is_disrupted(id, &group.name);
        // INVARIANT I-45: an open disruption counts whether or not its node is out.
        let is_discounted = is_unavailable && state.is_set_aside(group, node);
        Self {
            is_unavailable,
            is_updater,
            is_open: is_open && state.has(Feature::Disruptions),
            is_disrupted: (is_unavailable && !is_discounted) || is_open,
            is_discounted,
            is_guarded: is_discounted && node.out.as_ref().is_some_and(|out| !out.waives_majority),
            is_unprovisioned: service.release.is_none() && state.has(Feature::NodesOut),
            is_voter: service.release.is_some() && service.facts.is_voter(),
            is_astray: node.session().is_some()
                && group.target.is_some()
                && service.release != group.target
                && !is_discounted
                && !group.left_out.contains_key(&id),
        }
    }

    /// Reads the sets that currently contain `id`.
    pub fn indexed(group: &Group, id: NodeId) -> Self {
        Self {
            is_unavailable: group.unavailable.contains_key(&id),
            is_updater: group.updaters.contains_key(&id),
            is_open: group.open.contains_key(&id),
            is_disrupted: group.disrupted.contains_key(&id),
            is_discounted: group.discounted.contains_key(&id),
            is_guarded: group.guarded.contains_key(&id),
            is_unprovisioned: group.unprovisioned.contains_key(&id),
            is_voter: group.voters.contains_key(&id),
            is_astray: group.astray.contains_key(&id),
        }
    }
}

impl Transition<'_> {
    /// Updates a member's indexes and marks it for reconciliation.
    ///
    /// INVARIANT I-06: a group's index sets match its members exactly.
    pub(super) fn touch_member(&mut self, name: &GroupName, id: NodeId) {
        self.update_member_sets(name, id);
        self.touch_step(name, id);
        self.refresh_lock(id);
    }

    /// Touches the node in each of its groups.
    pub(super) fn touch_services(&mut self, id: NodeId) {
        self.state.group_names_of(id).iter().for_each(|group| self.touch_member(group, id));
    }

    /// Updates every index that depends on the node's disruption.
    pub(crate) fn touch_node(&mut self, id: NodeId) {
        self.touch_services(id);
        self.touch_other_hosts(id);
    }

    /// Updates the group's index sets for one member.
    fn update_member_sets(&mut self, name: &GroupName, id: NodeId) {
        let Some(group) = self.state.groups.get(name) else { return };
        let (before, now) = (MemberSets::indexed(group, id), MemberSets::of(self.state, group, id));
        if before.is_open && !now.is_open {
            self.drop_kept_sets(id, name);
        }
        if now != before
            && let Some(group) = self.state.groups.get_mut(name)
        {
            let mark = |set: &mut Map<NodeId, ()>, is_in: bool| set.put(id, is_in.then_some(()));
            mark(&mut group.unavailable, now.is_unavailable);
            mark(&mut group.updaters, now.is_updater);
            mark(&mut group.open, now.is_open);
            mark(&mut group.disrupted, now.is_disrupted);
            mark(&mut group.discounted, now.is_discounted);
            mark(&mut group.guarded, now.is_guarded);
            mark(&mut group.unprovisioned, now.is_unprovisioned);
            mark(&mut group.voters, now.is_voter);
            mark(&mut group.astray, now.is_astray);
        }
    }

    /// Like `touch_member`, for a change to the step alone. The group's sets don't depend on steps.
    pub(super) fn touch_step(&mut self, name: &GroupName, id: NodeId) {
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
    pub(super) fn touch_all_members(&mut self, name: &GroupName) {
        let members: Vec<NodeId> =
            self.state.groups.get(name).into_iter().flat_map(|group| group.members.keys()).copied().collect();
        for id in members {
            self.touch_member(name, id);
        }
    }

    /// Updates a queued step's place in the queue, and whether its node has the release.
    pub(super) fn rank_step(&mut self, id: RolloutId, node: NodeId) {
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
    pub(super) fn index_step(&mut self, id: RolloutId, node: NodeId) {
        self.index_copy(id, node);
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
