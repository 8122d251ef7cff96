//! Keeps a group's [`Layout`](crate::model::placement::Layout) and its rollout's [`Lanes`] up to date.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::placement::{Lane, Lanes, Placed};
use crate::model::state::{Absent, Group};
use crate::rules::gates::lanes::{has_lanes, obstacle};
use crate::rules::work::candidate::Candidate;

impl Transition<'_> {
    /// [`Self::place_member`] for the node of a step.
    pub(in crate::apply) fn place_step(&mut self, id: RolloutId, node: NodeId) {
        if let Some(name) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) {
            self.place_member(&name, node);
        }
    }

    /// Updates the layout after the group's rollout has ended, which leaves no replica queued.
    pub(in crate::apply) fn place_all_members(&mut self, name: &GroupName) {
        let layout = self.state.groups[name].layout.clone();
        layout.members().for_each(|(id, _)| self.place_member(name, *id));
    }

    /// Updates the member's entry in the layout, and has its step and the steps that wait for its sets checked again.
    pub(in crate::apply) fn place_member(&mut self, name: &GroupName, id: NodeId) {
        self.watch_other_groups(name, id);
        let Some(group) = self.state.groups.get(name).filter(|_| self.state.has(Feature::Placement)) else { return };
        let before = group.layout.of(id).cloned();
        let now = Placed::of(self.state, group, id);
        let rollout = self.state.active_rollout(name).filter(|it| has_lanes(group, it) || !it.lanes.is_empty());
        let step = rollout.filter(|it| has_lanes(group, it)).and_then(|rollout| rollout.steps.get(&id));
        let rank = step.and_then(|step| step.rank.clone());
        let rollout = rollout.filter(|it| before != now || rank.is_some() || it.lanes.lane_of(id).is_some());
        // An unhealthy primary waits for the unhealthy replicas that are queued. The layout counts only healthy ones.
        let has_moved = rollout.is_some_and(|it| it.lanes.places.get(&id).map(|(_, rank)| rank) != rank.as_ref());
        let moves_unhealthy = has_moved && group.disrupted.contains_key(&id) && self.state.has(Feature::OrderedHealth);
        let rollout = rollout.map(|rollout| rollout.id);
        if let Some(rollout) = rollout {
            let lanes = self.lanes_to_sort(rollout);
            lanes.put(id, rank.map(|rank| (Lane::Unchecked, rank)));
            now.iter().filter(|_| moves_unhealthy).for_each(|placed| lanes.wake(None, placed.sets.as_ref()));
        }
        if before == now {
            return self.index_absence(name, id, &[]);
        }
        for placed in [&before, &now].into_iter().flatten() {
            self.wake_lanes(name, rollout, placed);
        }
        if self.state.has(Feature::Rechecks) {
            let [before, now] = [&before, &now].map(|placed| placed.as_ref().map_or(&[][..], Placed::set_names));
            self.move_between_sets(name, id, before, now);
        }
        if let Some(group) = self.state.groups.get_mut(name) {
            group.layout.put(id, now.clone());
        }
        let sets = [&before, &now].map(|placed| placed.as_ref().map_or(&[][..], Placed::set_names));
        self.index_absence(name, id, if std::ptr::eq(sets[0], sets[1]) { &[] } else { &sets });
    }

    /// Updates the member's entry among those that don't serve. It has joined or left the `resized` sets.
    pub(in crate::apply) fn index_absence(&mut self, name: &GroupName, id: NodeId, resized: &[&[String]]) {
        let group = &self.state.groups[name];
        let (before, now) = (group.absences.members.get(&id).cloned(), Absent::of(self.state, group, id));
        if before == now && (resized.is_empty() || group.absences.members.is_empty()) {
            return;
        }
        let Some(Group { absences, layout, .. }) = self.state.groups.get_mut(name) else { return };
        absences.put(id, now.clone());
        let own = [&before, &now].into_iter().flatten().map(Absent::set_names);
        own.chain(resized.iter().copied()).flatten().for_each(|set| absences.review_set(set, layout.member_count(set)));
    }

    /// Updates the index of each set's members. Both lists are sorted.
    fn move_between_sets(&mut self, name: &GroupName, id: NodeId, before: &[String], now: &[String]) {
        let Some(group) = self.state.groups.get_mut(name).filter(|_| !std::ptr::eq(before, now)) else { return };
        for (sets, other, entry) in [(before, now, None), (now, before, Some(()))] {
            let changed = sets.iter().filter(|set| other.binary_search(set).is_err());
            changed.for_each(|set| group.set_members.put((set.as_str().into(), id), entry));
        }
    }

    /// Fills that index and the one of absent members, when the feature level rises.
    pub(in crate::apply) fn index_set_members(&mut self) {
        for (name, group) in self.state.groups.clone().iter() {
            group.layout.members().for_each(|(id, placed)| self.move_between_sets(name, *id, &[], placed.set_names()));
            group.members.keys().for_each(|id| self.index_absence(name, *id, &[]));
        }
    }

    /// Has the steps that wait for a member's sets checked again after it got better or worse. The layout says only
    /// whether it is down.
    pub(in crate::apply) fn note_changed_condition(&mut self, name: &GroupName, id: NodeId) {
        let Some(placed) = self.state.groups[name].layout.of(id).cloned() else { return };
        let rollout = self.state.active_rollout(name).filter(|rollout| !rollout.lanes.is_empty());
        self.wake_lanes(name, rollout.map(|rollout| rollout.id), &placed);
    }

    /// Wakes the lanes that wait for the member's sets, in the group's own rollout and in those that watch the group.
    fn wake_lanes(&mut self, name: &GroupName, own_rollout: Option<RolloutId>, member: &Placed) {
        if let Some(rollout) = own_rollout {
            self.lanes_to_sort(rollout).wake(None, member.sets.as_ref());
        }
        for watcher in self.watchers_of(name) {
            self.lanes_to_sort(watcher).wake(Some(name), member.sets.as_ref());
        }
    }

    /// The rollout's lanes, which are sorted again at the end of the entry.
    fn lanes_to_sort(&mut self, id: RolloutId) -> &mut Lanes {
        let group = self.state.rollouts[&id].group.clone();
        self.touch(&group);
        self.unsorted.insert(group);
        &mut self.rollout_mut(id).lanes
    }

    /// The rollouts of other groups whose steps the sets of this group can block.
    fn watchers_of(&self, name: &GroupName) -> Vec<RolloutId> {
        if self.state.set_watchers.is_empty() {
            return Vec::new();
        }
        let all = (name.clone(), RolloutId(0))..=(name.clone(), RolloutId(u64::MAX));
        self.state.set_watchers.range(all).map(|((_, rollout), ())| *rollout).collect()
    }

    /// Has the group's rollout watch the sets of the other groups that the node's queued step takes down.
    fn watch_other_groups(&mut self, name: &GroupName, id: NodeId) {
        let rollout = self.state.active_rollout(name).filter(|_| self.state.has(Feature::OtherGroupsLanes));
        let Some(step) = rollout.and_then(|rollout| Candidate::new(self.state, rollout, id)) else { return };
        let is_new = |group: &&Group| group.policy.limits_sets() && !step.rollout.watched_groups.contains(&group.name);
        let others = step.other_groups().map(|(group, _)| group).filter(is_new);
        let others: Vec<GroupName> = others.map(|group| group.name.clone()).collect();
        if others.is_empty() || step.step.rank.is_none() {
            return;
        }
        let rollout = step.rollout.id;
        let queue = step.rollout.queue.clone();
        let lanes = self.lanes_to_sort(rollout);
        queue.iter().for_each(|(rank, node)| lanes.put(*node, Some((Lane::Unchecked, rank.clone()))));
        for other in others {
            self.state.set_watchers.insert((other.clone(), rollout), ());
            self.rollout_mut(rollout).watched_groups.insert(other);
        }
    }

    /// Ends that for a rollout that has ended.
    pub(in crate::apply) fn stop_watching_sets(&mut self, id: RolloutId) {
        for other in std::mem::take(&mut self.rollout_mut(id).watched_groups) {
            self.state.set_watchers.remove(&(other, id));
        }
    }

    /// Moves blocked steps aside until the head of the lanes is not blocked.
    pub(in crate::apply) fn sort_lanes(&mut self, name: &GroupName) {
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
