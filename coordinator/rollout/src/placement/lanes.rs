//! Lets a rollout pass the steps that a replica set blocks, without scanning its queue.
//!
//! Each queued step is in one *lane*. A new or changed step starts unchecked. When it reaches the head and is blocked, it
//! moves to the lane of what blocks it. One answer holds for all steps of such a lane, so the lane is blocked as a whole
//! until a member of its set changes. The head is the first step of the lanes that are not blocked.

use std::ops::Bound;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, SetNames};

use crate::check::Findings;
use crate::disruption::{BudgetKey, Cost};
use crate::gate::{Candidate, is_idle, is_reachable};
use crate::{Map, Rank, Rollout, State, WaitingOn};

/// What the steps of a lane wait for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Lane {
    Unchecked,
    /// The step's own node.
    Node(NodeId),
    /// The members of a set. `None` stands for unknown sets, and so for all members.
    Set(Option<String>, Waiters),
}

/// Steps for which one set gives the same answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Waiters {
    /// Healthy members that wait for the budget.
    Healthy,
    /// Primaries that wait for the replicas.
    Primaries,
    /// A member that uses the budget itself.
    Only(NodeId),
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Lanes {
    places: Map<NodeId, (Lane, Rank)>,
    steps: Map<Lane, Map<Rank, NodeId>>,
    /// The first step of each lane that is not blocked.
    heads: Map<Rank, NodeId>,
    blocked: Map<Lane, ()>,
}

impl Lanes {
    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub fn head(&self) -> Option<(&Rank, &NodeId)> {
        self.heads.first()
    }

    pub fn lane_of(&self, node: NodeId) -> Option<&Lane> {
        self.places.get(&node).map(|(lane, _)| lane)
    }

    /// The first step of each blocked lane.
    pub fn blocked_steps(&self) -> impl Iterator<Item = NodeId> {
        self.blocked.keys().filter_map(|lane| self.steps[lane].first().map(|(_, node)| *node))
    }

    /// Moves a step to a lane, or removes it. Both lanes must be checked again.
    pub fn put(&mut self, node: NodeId, place: Option<(Lane, Rank)>) {
        if self.places.get(&node) == place.as_ref() {
            return;
        }
        if let Some((lane, rank)) = self.places.remove(&node) {
            self.edit(lane, |steps| steps.put(rank, None));
        }
        if let Some((lane, rank)) = place {
            self.places.insert(node, (lane.clone(), rank.clone()));
            self.edit(lane, |steps| steps.insert(rank, node));
        }
    }

    pub fn block(&mut self, lane: Lane) {
        self.remove_head(&lane);
        self.blocked.insert(lane, ());
    }

    /// Has the lanes checked again that wait for a member with these sets.
    pub fn wake(&mut self, sets: Option<&SetNames>) {
        let of_set = |set: Option<String>| {
            let last = Lane::Set(set.clone(), Waiters::Only(NodeId([u8::MAX; 16])));
            self.blocked.range((Bound::Included(Lane::Set(set, Waiters::Healthy)), Bound::Included(last)))
        };
        let woken: Vec<Lane> = match sets {
            Some(sets) if sets.as_slice().len() > self.blocked.len() => {
                let waits = |lane: &&Lane| matches!(lane, Lane::Set(set, _) if set.as_ref().is_none_or(|set| sets.contains(set)));
                self.blocked.keys().filter(waits).cloned().collect()
            }
            _ => {
                let sets = sets.into_iter().flat_map(SetNames::as_slice).cloned().map(Some).chain([None]);
                sets.flat_map(of_set).map(|(lane, ())| lane.clone()).collect()
            }
        };
        woken.into_iter().for_each(|lane| self.edit(lane, |_| {}));
    }

    fn remove_head(&mut self, lane: &Lane) {
        if let Some((rank, _)) = self.steps.get(lane).and_then(Map::first) {
            self.heads.remove(rank);
        }
    }

    fn edit(&mut self, lane: Lane, change: impl FnOnce(&mut Map<Rank, NodeId>)) {
        self.remove_head(&lane);
        self.blocked.remove(&lane);
        let mut steps = self.steps.remove(&lane).unwrap_or_default();
        change(&mut steps);
        if let Some((rank, node)) = steps.first() {
            self.heads.insert(rank.clone(), *node);
            self.steps.insert(lane, steps);
        }
    }
}

/// Why later steps may pass this one, and its lane. `None` in a group that does not limit its sets.
pub(crate) fn obstacle(step: &Candidate<'_>) -> Option<(Lane, WaitingOn)> {
    let Candidate { state, group, rollout, node, .. } = *step;
    let placed = group.layout.of(node.id).filter(|_| group.policy.limits_sets())?;
    if let Err(on) = is_reachable(step).and_then(|()| is_idle(step)) {
        return Some((Lane::Node(node.id), on));
    }
    let cost = Cost::of(state, group, node);
    let waiters = if group.disrupted.contains_key(&node.id) { Waiters::Only(node.id) } else { Waiters::Healthy };
    let Some(sets) = &placed.sets else {
        let on = BudgetKey::of_unknown_sets(group)?.has_room_for(state, node, cost).err()?;
        return Some((Lane::Set(None, waiters), on));
    };
    let is_primary = step.is_held_back_as_primary();
    // A step stays in its lane while that set blocks it. Otherwise many steps could move back and forth between two.
    let own = match rollout.lanes.lane_of(node.id) {
        Some(Lane::Set(Some(set), _)) if sets.contains(set) => Some(set),
        _ => None,
    };
    let mut all = sets.as_slice().iter();
    let mut in_use = group.layout.sets_in_use(sets);
    let may_block: &mut dyn Iterator<Item = &String> = if is_primary { &mut all } else { &mut in_use };
    own.into_iter().chain(may_block).find_map(|set| {
        let replicas = is_primary.then(|| group.layout.has_no_queued_replica(set).err()).flatten();
        let budget = || BudgetKey::of_set(group, set).find_map(|key| key.has_room_for(state, node, cost).err());
        let (waiters, on) = replicas.map(|on| (Waiters::Primaries, on)).or_else(|| Some((waiters, budget()?)))?;
        Some((Lane::Set(Some(set.clone()), waiters), on))
    })
}

/// Compares the head of the lanes with the result of a scan.
pub(crate) fn check_lanes(state: &State, rollout: &Rollout, found: &mut Findings) {
    let (id, lanes) = (rollout.id, &rollout.lanes);
    if !rollout.is_active() || !state.groups.get(&rollout.group).is_some_and(|group| group.policy.limits_sets()) {
        return found.require("I-19", *lanes == Lanes::default(), || format!("{id} has lanes that it does not need"));
    }
    let is_placed = |(rank, node)| lanes.places.get(node).is_some_and(|(_, placed)| placed == rank);
    found.require("I-19", lanes.places.len() == rollout.queue.len() && rollout.queue.iter().all(is_placed), || {
        format!("the lanes of {id} differ from its queue")
    });
    let is_free = |node: &&NodeId| Candidate::new(state, rollout, **node).is_none_or(|it| obstacle(&it).is_none());
    let (head, first_free) = (lanes.head().map(|(_, node)| node), rollout.queue.values().find(is_free));
    found.require("I-19", head == first_free, || format!("{id} has {head:?} in turn instead of {first_free:?}"));
}
