//! A primary goes after the replicas that are as well off as itself. The queue sorts in the same order, so no step waits
//! for one that is behind it.

use rollcall_ident::{NodeId, NodeName};

use crate::model::answer::{NameList, WaitingOn};
use crate::model::map::Map;
use crate::model::state::{Rank, Urgency};
use crate::rules::work::candidate::Candidate;

/// Blocks a primary while replicas are queued. Roles change, so every grant and commit point checks this.
pub(crate) fn primaries_go_last(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if !candidate.is_held_back_as_primary() {
        return Ok(());
    }
    if candidate.upgrade_terms().is_some() {
        no_replica_may_be_left(candidate)?;
    }
    // A replica with unknown sets, or one of another group, may be in any set.
    let is_by_set = candidate.group.policy.limits_sets()
        && !has_queued_replica_of_unknown_sets(candidate)
        && !candidate.takes_another_primary();
    if let Some(sets) = candidate.group.layout.sets_of(candidate.node.id).filter(|_| is_by_set) {
        return sets.as_slice().iter().try_for_each(|set| replicas_of_set_have_gone(candidate, set));
    }
    let urgency = candidate.urgency();
    let rollout = candidate.rollout;
    if passes_blocked_replicas(candidate) {
        let head = rollout.lanes.head().filter(|(rank, _)| rank.is_replica(urgency));
        return wait_for(candidate, head.into_iter());
    }
    let replicas = [false, true].map(|is_new| rollout.queue.range(Rank::of_replicas(is_new, urgency)));
    wait_for(candidate, replicas.into_iter().flatten())
}

/// In a schedule's upgrade, a primary also waits for the connected replicas that may yet be left for later.
fn no_replica_may_be_left(primary: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, group, rollout, .. } = *primary;
    let sets_of = |member: &Candidate<'_>| group.layout.sets_of(member.node.id).filter(|_| group.policy.limits_sets());
    let is_its_replica = |other: &Candidate<'_>| {
        let both_sets = sets_of(primary).zip(sets_of(other)).filter(|_| !primary.takes_another_primary());
        !other.step.phase.is_past_b()
            && other.node.session().is_some()
            && other.node.out.is_none()
            && !other.is_own_primary()
            && !other.takes_another_primary()
            && both_sets.is_none_or(|(own, others)| own.as_slice().iter().any(|set| others.contains(set)))
    };
    let last = rollout.queue.iter().rev().take_while(|(rank, _)| rank.goes_last()).map(|(_, node)| node);
    let others = rollout.in_flight.values().chain(last).filter_map(|node| Candidate::new(state, rollout, *node));
    let before: Vec<&NodeName> =
        others.filter(is_its_replica).take(NameList::MAX_NAMED).map(|replica| &replica.node.name).collect();
    if before.is_empty() {
        return Ok(());
    }
    Err(WaitingOn::PrimaryLast { before: NameList::of(before.iter().copied(), before.len()) })
}

/// Checks that the set has no queued replica for which this primary waits.
pub(crate) fn replicas_of_set_have_gone(primary: &Candidate<'_>, set: &str) -> Result<(), WaitingOn> {
    let layout = &primary.group.layout;
    let has_replica = match primary.urgency() {
        Urgency::Healthy => layout.has_queued_replica(set),
        _ => layout.set(set).is_some_and(|usage| has_unhealthy_replica(primary, &usage.down)),
    };
    if has_replica { Err(WaitingOn::PrimaryLastInSet { set: set.to_owned() }) } else { Ok(()) }
}

fn has_queued_replica_of_unknown_sets(primary: &Candidate<'_>) -> bool {
    let layout = &primary.group.layout;
    match primary.urgency() {
        Urgency::Healthy => layout.has_queued_replica_of_unknown_sets(),
        _ => has_unhealthy_replica(primary, &layout.unknown.down),
    }
}

/// Whether one of `members` is a queued replica that is as unhealthy as the primary, and has no open turn.
fn has_unhealthy_replica(primary: &Candidate<'_>, members: &Map<NodeId, ()>) -> bool {
    let urgency = primary.urgency();
    let waiting = members.keys().filter(|id| !primary.group.open.contains_key(id));
    waiting.filter_map(|id| primary.rollout.steps.get(id)?.rank.as_ref()).any(|rank| rank.is_replica(urgency))
}

/// Whether the step is held back only for primaries of other groups that limit their sets. A blocked set of such a group
/// must not hold up the primaries of its other sets.
fn passes_blocked_replicas(candidate: &Candidate<'_>) -> bool {
    let mut primaries =
        candidate.other_groups().filter(|(group, service)| group.policy.primary_last && service.primary);
    !candidate.is_own_primary() && primaries.all(|(group, _)| candidate.rollout.watched_groups.contains(&group.name))
}

fn wait_for<'a>(
    candidate: &Candidate<'_>,
    replicas: impl Iterator<Item = (&'a Rank, &'a NodeId)>,
) -> Result<(), WaitingOn> {
    let others = replicas.filter(|(_, node)| **node != candidate.node.id).take(NameList::MAX_NAMED);
    let before: Vec<&NodeName> = others.filter_map(|(_, node)| candidate.name_of(node)).collect();
    if before.is_empty() {
        return Ok(());
    }
    let total = before.len();
    Err(WaitingOn::PrimaryLast { before: NameList::of(before, total) })
}
