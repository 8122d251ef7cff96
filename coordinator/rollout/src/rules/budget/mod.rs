//! Budgets, which limit how many nodes may be down together.
//!
//! Each safety rule is one function here. It says when it applies, describes its [`Budget`], and names its refusal.
//! `count.rs` decides which members use a budget. The rules read the group's indexes, and never scan its members.
//!
//! FORMAT: `apply` stores the first refusal, so the order of the rules is fixed within a feature level.

mod count;
pub(crate) mod members;
mod uncovered;
mod votes;

use rollcall_ident::{Feature, NodeId};

pub(crate) use count::Member;
use count::{Budget, Overdraft, Sharers};
pub(crate) use uncovered::{is_uncovered, uncovered_nodes_take_turns};
pub(crate) use votes::{unfilled_votes, voter_count};

use crate::model::answer::WaitingOn;
use crate::model::disruption::Cost;
use crate::model::map::Map;
use crate::model::placement::{SetReport, domain_of, shared_domain_of};
use crate::model::policy::Amount;
use crate::model::state::{Group, Node, member_count};
use crate::model::testing::planted::{Planted, is_planted};

/// Checks every budget that the member has in its group.
pub(crate) fn check_member(member: &Member<'_>) -> Result<(), WaitingOn> {
    group_has_room(member)?;
    voters_keep_majority(member)?;
    another_member_serves(member)?;
    other_domains_are_up(member)?;
    unknown_sets_are_up(member)?;
    majority_stays_beside_out(member, None)?;
    sets_beside_out_are_known(member)?;
    let layout = &member.group.layout;
    let Some(sets) = layout.sets_of(member.node.id) else { return Ok(()) };
    layout.sets_in_use(sets).try_for_each(|set| check_set(member, set))
}

/// Checks the budgets of one of the member's replica sets.
pub(crate) fn check_set(member: &Member<'_>, set: &str) -> Result<(), WaitingOn> {
    set_has_room(member, set)?;
    majority_stays_beside_out(member, Some(set))
}

/// At most `max_unavailable` members of a group are down, so that the others can carry its load.
///
/// INVARIANT I-03: no running member goes down while the limit of members are in an open disruption or worse off than
/// itself. A group in which all are equally unhealthy thus still moves.
fn group_has_room(member: &Member<'_>) -> Result<(), WaitingOn> {
    let group = member.group;
    let max_unavailable = group.policy.max_unavailable.of(member_count(group));
    let budget = Budget {
        limit: max_unavailable,
        sharers: Sharers::All,
        not_healthy: &[&group.disrupted],
        not_healthy_count: &|| member.others_in(&group.disrupted),
        overdraft: Overdraft::InGroup,
    };
    budget.check(member).map_err(|users| WaitingOn::BudgetExhausted { nodes: users.names(), max_unavailable })
}

/// A majority of the voters stays up, whatever the policy says, because the service stops without one. A voter whose
/// node is out is missing like any other.
fn voters_keep_majority(member: &Member<'_>) -> Result<(), WaitingOn> {
    let Member { state, group, node, .. } = *member;
    if !group.voters.contains_key(&node.id) || is_planted(Planted::MajorityIgnored) {
        return Ok(());
    }
    let voters = voter_count(group, node);
    // A member that has never said whether it votes may be a voter.
    let may_vote = |id: NodeId| state.nodes[&id].services[&group.name].facts.voters != Some(0);
    // No index holds the missing voters, so this counts among the members that are down.
    let missing_votes = || {
        let down = group.discounted.keys().chain(group.disrupted.keys());
        let missing = down.filter(|id| **id != node.id && member.misses(**id) && may_vote(**id)).count();
        missing.min(unfilled_votes(member).unwrap_or(usize::MAX))
    };
    let budget = Budget {
        limit: minority_of(voters, member),
        sharers: Sharers::Only(&may_vote),
        not_healthy: &[&group.discounted, &group.disrupted],
        not_healthy_count: &missing_votes,
        overdraft: Overdraft::InGroup,
    };
    budget.check(member).map_err(|users| WaitingOn::MajorityNeeded { nodes: users.names(), voters })
}

/// The last member that serves stays up while others report `cannot_serve`. They are healthy, so no other budget counts them.
fn another_member_serves(member: &Member<'_>) -> Result<(), WaitingOn> {
    let Member { group, node, .. } = *member;
    if group.not_serving.is_empty() || !node.services[&group.name].facts.cannot_serve.is_empty() {
        return Ok(());
    }
    let missing = [&group.not_serving, &group.discounted, &group.disrupted];
    let budget = Budget {
        limit: provisioned_in(group, None).saturating_sub(1),
        sharers: Sharers::All,
        not_healthy: &missing,
        not_healthy_count: &|| missing.iter().map(|index| member.others_in(index)).sum(),
        overdraft: Overdraft::InGroup,
    };
    budget.check(member).map_err(|users| WaitingOn::LastServing { nodes: users.names() })
}

/// INVARIANT I-44: members go down together only within one failure domain, because the service is built to survive the
/// loss of one. A member without the label shares its domain with nobody.
fn other_domains_are_up(member: &Member<'_>) -> Result<(), WaitingOn> {
    let Member { state, group, node, .. } = *member;
    let policy = &group.policy;
    if policy.failure_domain.is_empty() || is_planted(Planted::DomainsIgnored) {
        return Ok(());
    }
    let own_domain = shared_domain_of(group, node);
    let is_elsewhere = |id: NodeId| own_domain.is_none() || own_domain != shared_domain_of(group, &state.nodes[&id]);
    let down_elsewhere = || {
        let own_usage = own_domain.and_then(|domain| group.layout.domain(domain));
        member.others_in(&group.disrupted) - own_usage.map_or(0, |usage| member.others_in(&usage.down))
    };
    let budget = Budget {
        limit: 1,
        sharers: Sharers::Only(&is_elsewhere),
        not_healthy: &[&group.disrupted],
        not_healthy_count: &down_elsewhere,
        overdraft: Overdraft::AmongSharers,
    };
    let own_label = domain_of(policy, node);
    let domain_elsewhere = |user: &Node| {
        let current = domain_of(policy, user);
        let former = user.services[&group.name].former_domain.clone().filter(|_| current == own_label);
        former.or(current.map(str::to_owned))
    };
    budget.check(member).map_err(|users| WaitingOn::OtherDomain {
        label: policy.failure_domain.clone(),
        own: own_label.map(str::to_owned),
        other: users.named.first().and_then(|user| domain_elsewhere(user)),
        nodes: users.names(),
    })
}

/// INVARIANT I-43: at most `max_unavailable_per_set` members of a replica set are down, so that the others still serve
/// its data.
fn set_has_room(member: &Member<'_>, set: &str) -> Result<(), WaitingOn> {
    let group = member.group;
    if !limits_sets(group) {
        return Ok(());
    }
    let max_unavailable = match group.policy.max_unavailable_per_set.0 {
        Some(Amount::Count(count)) => count,
        Some(share) => share.of(group.layout.member_count(set)),
        None => u32::MAX,
    };
    let down = group.layout.set(set).map(|usage| &usage.down);
    let budget = Budget {
        limit: max_unavailable,
        sharers: Sharers::Only(&|id| is_in_set(group, id, set)),
        not_healthy: down.as_slice(),
        not_healthy_count: &|| down.map_or(0, |down| member.others_in(down)),
        overdraft: Overdraft::AmongSharers,
    };
    budget.check(member).map_err(|users| WaitingOn::SetBudgetExhausted {
        set: set.to_owned(),
        nodes: users.names(),
        max_unavailable,
    })
}

/// Two members are not down together if the sets of either are unknown, because they may share a set.
///
/// A member that is out without a waiver counts too. Nobody can tell whether its sets keep their majority.
pub(crate) fn unknown_sets_are_up(member: &Member<'_>) -> Result<(), WaitingOn> {
    let Member { group, node, .. } = *member;
    if !limits_sets(group) {
        return Ok(());
    }
    let layout = &group.layout;
    let is_unknown = |id: NodeId| layout.sets_of(id).is_none();
    let may_share_a_set = |id: NodeId| is_unknown(node.id) || is_unknown(id);
    let down_count = || {
        if is_unknown(node.id) {
            member.others_in(&group.disrupted) + member.others_in(&group.guarded)
        } else {
            layout.unknown.down.len() + layout.unknown.guarded as usize
        }
    };
    let budget = Budget {
        limit: 1,
        sharers: Sharers::Only(&may_share_a_set),
        not_healthy: &[&group.guarded, &group.disrupted],
        not_healthy_count: &down_count,
        overdraft: Overdraft::AmongSharers,
    };
    budget.check(member).map_err(|users| {
        let unknown = [&node].into_iter().chain(&users.named).find(|named| is_unknown(named.id)).unwrap_or(&node);
        WaitingOn::SetsUnknown { node: unknown.name.clone(), nodes: users.names() }
    })
}

/// INVARIANT I-45: while a member is out without a waiver, a majority of its group and of each of its sets stays up.
/// Such a member no longer uses `max_unavailable`, and the service may need a majority without saying so.
///
/// Checks `set`, or else the whole group.
fn majority_stays_beside_out(member: &Member<'_>, set: Option<&str>) -> Result<(), WaitingOn> {
    let group = member.group;
    // A drained member that asks for a turn is out itself.
    let own = |index: &Map<NodeId, ()>| usize::from(member.node.is_drained() && index.contains_key(&member.node.id));
    if group.guarded.len() == own(&group.guarded) || is_planted(Planted::OutMajorityIgnored) {
        return Ok(());
    }
    let down_count = match set.map(|set| group.layout.set(set)) {
        None => member.others_in(&group.disrupted) + member.others_in(&group.discounted),
        Some(Some(usage)) if usage.guarded as usize > own(&group.guarded) => {
            member.others_in(&usage.down) + usage.discounted as usize - own(&group.discounted)
        }
        // No member of this set is out without a waiver.
        Some(_) => return Ok(()),
    };
    let members = provisioned_in(group, set);
    let budget = Budget {
        limit: minority_of(members, member),
        sharers: Sharers::Only(&|id| set.is_none_or(|set| is_in_set(group, id, set))),
        not_healthy: &[&group.discounted, &group.disrupted],
        not_healthy_count: &|| down_count,
        overdraft: Overdraft::AmongSharers,
    };
    budget.check(member).map_err(|users| WaitingOn::OutMajority {
        set: set.map(str::to_owned),
        nodes: users.names(),
        members,
    })
}

/// Keeps I-45 in a group without a budget for sets. If the sets of the member or of one that is out are unknown, the
/// two may share a set whose majority needs this member.
fn sets_beside_out_are_known(member: &Member<'_>) -> Result<(), WaitingOn> {
    let Member { state, group, node, .. } = *member;
    if group.guarded.is_empty() || group.policy.limits_sets() || !state.has(Feature::UnreadableSetsBesideOut) {
        return Ok(());
    }
    let is_unreadable =
        |id: NodeId| matches!(state.nodes[&id].services[&group.name].facts.sets, SetReport::Unreadable(_));
    let names_sets = |id: NodeId| group.layout.sets_of(id).is_some_and(|sets| !sets.as_slice().is_empty());
    let may_have_sets = |id: NodeId| is_unreadable(id) || names_sets(id);
    let counts_silence = state.has(Feature::UnnamedSetsBesideOut);
    let is_unknown = |id: NodeId| is_unreadable(id) || (counts_silence && group.layout.sets_of(id).is_none());
    // In a group without sets, no member names any.
    let may_share_a_set = |id: NodeId| {
        id != node.id && ((is_unknown(id) && may_have_sets(node.id)) || (is_unknown(node.id) && may_have_sets(id)))
    };
    let budget = Budget {
        limit: 1,
        sharers: Sharers::Only(&may_share_a_set),
        not_healthy: &[&group.guarded],
        not_healthy_count: &|| group.guarded.keys().filter(|id| may_share_a_set(**id)).count(),
        overdraft: Overdraft::AmongSharers,
    };
    budget.check(member).map_err(|users| {
        let unknown = [&node].into_iter().chain(&users.named).find(|named| is_unknown(named.id)).unwrap_or(&node);
        WaitingOn::SetsUnknown { node: unknown.name.clone(), nodes: users.names() }
    })
}

/// The provisioned members of the group, or of one of its sets.
pub(crate) fn provisioned_in(group: &Group, set: Option<&str>) -> u32 {
    let of_group = || u32::try_from(group.members.len() - group.unprovisioned.len()).unwrap_or(u32::MAX);
    set.map_or_else(of_group, |set| group.layout.member_count(set))
}

/// How many of `size` members may be down beside a majority. A broken or critical member can be repaired even if the
/// others can't spare one.
fn minority_of(size: u32, member: &Member<'_>) -> u32 {
    let minority = size.saturating_sub(1) / 2;
    if matches!(member.cost, Cost::Healthy | Cost::Warning) { minority } else { minority.max(1) }
}

fn limits_sets(group: &Group) -> bool {
    group.policy.limits_sets() && !is_planted(Planted::SetsIgnored)
}

pub(crate) fn is_in_set(group: &Group, id: NodeId, set: &str) -> bool {
    group.layout.sets_of(id).is_some_and(|sets| sets.contains(set))
}
