//! Which lane a queued step belongs in. [`Lanes`](crate::model::placement::Lanes) is the index.

use crate::model::answer::WaitingOn;
use crate::model::placement::{Lane, Waiters};
use crate::rules::budget::{self, Member};
use crate::rules::candidate::Candidate;
use crate::rules::node_gates::{is_idle, is_reachable};

/// Why later steps may pass this one, and its lane. `None` in a group that does not limit its sets.
pub(crate) fn obstacle(step: &Candidate<'_>) -> Option<(Lane, WaitingOn)> {
    let Candidate { state, group, rollout, node, .. } = *step;
    let placed = group.layout.of(node.id).filter(|_| group.policy.limits_sets())?;
    if let Err(on) = is_reachable(step).and_then(|()| is_idle(step)) {
        return Some((Lane::Node(node.id), on));
    }
    let member = Member::new(state, group, node);
    let waiters = if group.disrupted.contains_key(&node.id) { Waiters::Only(node.id) } else { Waiters::Healthy };
    let Some(sets) = &placed.sets else {
        let on = budget::unknown_sets_are_up(&member).err()?;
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
        let budget = || budget::check_set(&member, set).err();
        let (waiters, on) = replicas.map(|on| (Waiters::Primaries, on)).or_else(|| Some((waiters, budget()?)))?;
        Some((Lane::Set(Some(set.clone()), waiters), on))
    })
}
