//! Keeps a group's [`Layout`](crate::model::placement::Layout) and its rollout's [`Lanes`](crate::model::placement::Lanes) up to date.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use super::Transition;
use crate::model::placement::{Lane, Placed};
use crate::rules::candidate::Candidate;
use crate::rules::lanes::obstacle;

impl Transition<'_> {
    /// [`Self::place_member`] for the node of a step.
    pub(super) fn place_step(&mut self, id: RolloutId, node: NodeId) {
        if let Some(name) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) {
            self.place_member(&name, node);
        }
    }

    /// Updates the layout after the group's rollout has ended, which leaves no replica queued.
    pub(super) fn place_all_members(&mut self, name: &GroupName) {
        let layout = self.state.groups[name].layout.clone();
        layout.members().for_each(|(id, _)| self.place_member(name, *id));
    }

    /// Updates the member's entry in the layout, and has its step and the steps that wait for its sets checked again.
    pub(super) fn place_member(&mut self, name: &GroupName, id: NodeId) {
        let Some(group) = self.state.groups.get(name).filter(|_| self.state.has(Feature::Placement)) else { return };
        let (before, now) = (group.layout.of(id).cloned(), Placed::of(self.state, group, id));
        let (limits_sets, rollout) = (group.policy.limits_sets(), self.state.active_rollout(name));
        let rollout = rollout.filter(|rollout| limits_sets || !rollout.lanes.is_empty());
        let step = rollout.and_then(|rollout| rollout.steps.get(&id)).filter(|_| limits_sets);
        let rank = step.and_then(|step| step.rank.clone());
        let rollout =
            rollout.filter(|it| before != now || rank.is_some() || it.lanes.lane_of(id).is_some()).map(|it| it.id);
        if let Some(rollout) = rollout {
            let lanes = &mut self.rollout_mut(rollout).lanes;
            lanes.put(id, rank.map(|rank| (Lane::Unchecked, rank)));
            if before != now {
                before.iter().chain(&now).for_each(|placed| lanes.wake(placed.sets.as_ref()));
            }
            self.unsorted.insert(name.clone());
            self.touch(name);
        }
        if before != now
            && let Some(group) = self.state.groups.get_mut(name)
        {
            group.layout.put(id, now);
        }
    }

    /// Moves blocked steps aside until the head of the lanes is not blocked.
    pub(super) fn sort_lanes(&mut self, name: &GroupName) {
        if !self.unsorted.remove(name) {
            return;
        }
        while let Some(rollout) = self.state.active_rollout(name)
            && let Some((rank, &node)) = rollout.lanes.head()
            && let Some(head) = Candidate::new(self.state, rollout, node)
            && let Some((lane, _)) = obstacle(&head)
        {
            let (id, rank, stays) = (rollout.id, rank.clone(), rollout.lanes.lane_of(node) == Some(&lane));
            let lanes = &mut self.rollout_mut(id).lanes;
            if stays { lanes.block(lane) } else { lanes.put(node, Some((lane, rank))) }
        }
    }
}
