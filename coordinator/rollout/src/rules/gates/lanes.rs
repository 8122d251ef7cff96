//! Which lane a queued step belongs in. [`Lanes`](crate::model::placement::Lanes) is the index.

use crate::model::answer::{InnerWait, WaitingOn};
use crate::model::placement::{Lane, Waiters};
use crate::model::state::{Group, Rank, Rollout};
use crate::rules::budget::{self, Member};
use crate::rules::gates::node_gates::{is_idle, is_reachable};
use crate::rules::gates::primary_last::replicas_of_set_have_gone;
use crate::rules::work::candidate::Candidate;

/// Whether a replica set can block the rollout's steps, in its own group or in another.
pub(crate) fn has_lanes(group: &Group, rollout: &Rollout) -> bool {
    group.policy.limits_sets() || !rollout.watched_groups.is_empty()
}

/// Why later steps may pass this one, and its lane. `None` in a rollout without lanes.
pub(crate) fn obstacle(step: &Candidate<'_>) -> Option<(Lane, WaitingOn)> {
    let Candidate { group, rollout, node, .. } = *step;
    let has_own_sets = group.policy.limits_sets() && group.layout.of(node.id).is_some();
    let watches_others = !rollout.watched_groups.is_empty();
    let goes_last = || step.step.rank.as_ref().is_some_and(Rank::goes_last);
    if (has_own_sets || (watches_others && goes_last()))
        && let Err(on) = is_reachable(step).and_then(|()| is_idle(step)).and_then(|()| step.can_be_drained())
    {
        return Some((Lane::Node(node.id), on));
    }
    if has_own_sets && let Some(found) = blocking_set(step, group) {
        return Some(found);
    }
    if !watches_others {
        return None;
    }
    step.other_groups().filter(|(other, _)| other.policy.limits_sets()).find_map(|(other, _)| {
        let (lane, on) = blocking_set(step, other)?;
        let on = InnerWait(Box::new(on));
        Some((lane, WaitingOn::MachineNeeded { node: node.name.clone(), group: other.name.clone(), on }))
    })
}

/// The set of `group` that blocks the step.
fn blocking_set(step: &Candidate<'_>, group: &Group) -> Option<(Lane, WaitingOn)> {
    let Candidate { state, rollout, node, .. } = *step;
    let other_group = Some(&group.name).filter(|name| **name != rollout.group);
    let placed = group.layout.of(node.id)?;
    let member = Member::new(state, group, node);
    let waiters = member.waiters();
    let Some(sets) = &placed.sets else {
        let on = budget::unknown_sets_are_up(&member).err()?;
        return Some((Lane::of_set(other_group, None, waiters), on));
    };
    let is_primary = other_group.is_none() && step.is_held_back_as_primary();
    let primaries = if step.is_repair() { Waiters::Only(node.id) } else { Waiters::Primaries };
    // A step stays in its lane while that set blocks it. Otherwise many steps could move back and forth between two.
    let own = rollout.lanes.lane_of(node.id).and_then(|lane| lane.set_in(other_group)?.as_ref());
    let mut all = sets.as_slice().iter();
    let mut in_use = group.layout.sets_in_use(sets);
    let may_block: &mut dyn Iterator<Item = &String> = if is_primary { &mut all } else { &mut in_use };
    own.filter(|set| sets.contains(set)).into_iter().chain(may_block).find_map(|set| {
        let replicas = is_primary.then(|| replicas_of_set_have_gone(step, set).err()).flatten();
        let budget = || budget::check_set(&member, set).err();
        let (waiters, on) = replicas.map(|on| (primaries, on)).or_else(|| Some((waiters, budget()?)))?;
        Some((Lane::of_set(other_group, Some(set.clone()), waiters), on))
    })
}
