//! The linter's checks of layouts and lanes.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, NodeId};

use super::Findings;
use crate::model::placement::{Lanes, Layout, Placed};
use crate::model::state::{Absences, Absent, Group, Rollout, State};
use crate::rules::gates::lanes::{has_lanes, obstacle};
use crate::rules::work::candidate::Candidate;

/// Compares the layout with one that is built anew.
pub(super) fn check_layout(state: &State, group: &Group, found: &mut Findings) {
    let mut built = Layout::default();
    for (id, placed) in group.members.keys().filter_map(|id| Some((*id, Placed::of(state, group, *id)?))) {
        found.require("I-06", group.layout.of(id) == Some(&placed), || {
            format!("{id} in {}: placed {:?} instead of {placed:?}", group.name, group.layout.of(id))
        });
        built.put(id, Some(placed));
    }
    found.require("I-06", built == group.layout, || format!("the sets and domains of {} are out of date", group.name));
    let sets = built.members().flat_map(|(id, it)| it.set_names().iter().map(move |set| (set.as_str(), *id)));
    let expected: BTreeSet<(&str, NodeId)> = sets.filter(|_| state.has(Feature::Rechecks)).collect();
    found.require("I-06", group.set_members.keys().map(|(set, id)| (&**set, *id)).eq(expected), || {
        format!("the members of the sets of {} are out of date", group.name)
    });
    let mut absences = Absences::default();
    group.members.keys().for_each(|id| absences.put(*id, Absent::of(state, group, *id)));
    for set in absences.members.clone().values().flat_map(Absent::set_names) {
        absences.review_set(set, built.member_count(set));
    }
    found.require("I-06", absences == group.absences, || {
        format!("{} has the absences {:?} instead of {absences:?}", group.name, group.absences)
    });
}

/// Compares the head of the lanes with the result of a scan.
pub(super) fn check_lanes(state: &State, rollout: &Rollout, found: &mut Findings) {
    let id = rollout.id;
    let lanes = &rollout.lanes;
    let is_watching = |other: &GroupName| rollout.is_active() && state.set_watchers.contains_key(&(other.clone(), id));
    found.require("I-19", rollout.watched_groups.iter().all(is_watching), || format!("{id} misses changes of a set"));
    if !rollout.is_active() || !state.groups.get(&rollout.group).is_some_and(|group| has_lanes(group, rollout)) {
        return found.require("I-19", *lanes == Lanes::default(), || format!("{id} has lanes that it does not need"));
    }
    let is_placed = |(rank, node)| lanes.places.get(node).is_some_and(|(_, placed)| placed == rank);
    found.require("I-19", lanes.places.len() == rollout.queue.len() && rollout.queue.iter().all(is_placed), || {
        format!("the lanes of {id} differ from its queue")
    });
    let is_free = |node: &&NodeId| Candidate::new(state, rollout, **node).is_none_or(|it| obstacle(&it).is_none());
    let head = lanes.head().map(|(_, node)| node);
    let first_free = rollout.queue.values().find(is_free);
    found.require("I-19", head == first_free, || format!("{id} has {head:?} in turn instead of {first_free:?}"));
}
