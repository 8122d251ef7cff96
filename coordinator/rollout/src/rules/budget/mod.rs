//! Budgets, which limit how many nodes with the same key may be down.

use rollcall_ident::{Feature, NodeId};

use crate::legacy;
use crate::model::answer::{NameList, WaitingOn};
use crate::model::disruption::Cost;
use crate::model::map::Map;
use crate::model::placement::domain_of;
use crate::model::policy::Amount;
use crate::model::state::{Group, Node, State, member_count};
use crate::model::testing::planted::{Planted, is_planted};

/// Names a budget.
#[derive(Debug, Clone, Copy)]
pub(crate) enum BudgetKey<'a> {
    Group(&'a Group),
    /// The members of a group that vote. A majority of them stays up, whatever the policy says.
    Voters(&'a Group),
    /// The members of one replica set.
    Set(&'a Group, &'a String),
    /// The members that may share a set, because one of the two has unknown sets. None of them may be down.
    UnknownSets(&'a Group),
    /// The members outside the node's failure domain. None of them may be down.
    OtherDomains(&'a Group),
    /// The members of a group or of one set, counted with those that are out. A majority of them stays up.
    Majority(&'a Group, Option<&'a String>),
    /// The nodes that no other budget covers. They go one at a time.
    Uncovered,
}

impl Cost {
    pub fn of(state: &State, group: &Group, node: &Node) -> Self {
        if !state.has(Feature::Disruptions) {
            legacy::cost(group, node)
        } else if node.services[&group.name].release.is_none() {
            Self::Unprovisioned
        } else if !state.needs_repair(group, node) {
            Self::Healthy
        } else if node.is_down(&group.name) || is_planted(Planted::UnhealthyIsFree) {
            Self::Free
        } else if state.disruptions.get(&node.id).is_some_and(|open| open.has_disturbed(&group.name)) {
            Self::Repair
        } else {
            Self::Unhealthy
        }
    }
}

impl<'a> BudgetKey<'a> {
    /// The budgets that may refuse a member of `group`.
    pub fn of_member(group: &'a Group, node: &Node) -> impl Iterator<Item = Self> + use<'a> {
        let sets = group.layout.sets_of(node.id).into_iter().flat_map(|sets| group.layout.sets_in_use(sets));
        let votes = group.voters.contains_key(&node.id) && !is_planted(Planted::MajorityIgnored);
        let has_domains = !group.policy.failure_domain.is_empty() && !is_planted(Planted::DomainsIgnored);
        let of_group = [
            Some(Self::Group(group)),
            votes.then_some(Self::Voters(group)),
            has_domains.then_some(Self::OtherDomains(group)),
            Self::of_unknown_sets(group),
            Self::majority(group, None),
        ];
        of_group.into_iter().flatten().chain(sets.flat_map(|set| Self::of_set(group, set)))
    }

    /// The budgets of one replica set.
    pub fn of_set(group: &'a Group, set: &'a String) -> impl Iterator<Item = Self> + use<'a> {
        limits_sets(group).then_some(Self::Set(group, set)).into_iter().chain(Self::majority(group, Some(set)))
    }

    pub fn of_unknown_sets(group: &'a Group) -> Option<Self> {
        limits_sets(group).then_some(Self::UnknownSets(group))
    }

    /// The key that protects a majority, while a member is out without a waiver.
    fn majority(group: &'a Group, set: Option<&'a String>) -> Option<Self> {
        let has_guarded = |set: &String| group.layout.set(set).is_some_and(|usage| usage.guarded > 0);
        let is_guarded = !group.guarded.is_empty() && set.is_none_or(has_guarded);
        (is_guarded && !is_planted(Planted::OutMajorityIgnored)).then_some(Self::Majority(group, set))
    }

    /// INVARIANT I-03: no healthy member goes down while the limit of members are not known to be healthy, and no
    /// running member while the limit of disruptions are open. I-43 to I-45 apply this to the further keys.
    pub fn has_room_for(self, state: &'a State, node: &'a Node, cost: Cost) -> Result<(), WaitingOn> {
        if matches!(cost, Cost::Free | Cost::Unprovisioned) || is_planted(Planted::NoBudget) {
            return Ok(());
        }
        let limit = self.limit(node, cost);
        let open = self.group().map_or(&state.uncovered, |group| &group.open);
        let is_other_user = |id: &&NodeId| **id != node.id && self.counts(state, node, **id);
        let open_users = || open.keys().filter(is_other_user);
        let is_overdrawn = || match self {
            Self::Group(_) | Self::Voters(_) | Self::Uncovered => open.len() > limit as usize,
            _ => open_users().count() >= limit as usize,
        };
        let (total, users): (usize, Box<dyn Iterator<Item = &NodeId>>) = match cost {
            Cost::Healthy => match self.count_not_healthy(state, node) {
                total if total < limit as usize => return Ok(()),
                total => (total, Box::new(self.not_healthy(state).filter(is_other_user))),
            },
            Cost::Repair if is_overdrawn() => {
                let at_work = || open_users().filter(|id| !state.disruptions[id].is_work_over());
                (at_work().count(), Box::new(at_work()))
            }
            _ if matches!(self, Self::Group(_)) => (others_in(open, node), Box::new(open_users())),
            _ => (open_users().count(), Box::new(open_users())),
        };
        if total < limit as usize {
            return Ok(());
        }
        let users: Vec<&Node> = users.take(total.min(NameList::MAX_NAMED)).map(|id| &state.nodes[id]).collect();
        Err(self.refusal(node, &users, total, limit))
    }

    fn group(self) -> Option<&'a Group> {
        match self {
            Self::Group(group)
            | Self::Voters(group)
            | Self::Set(group, _)
            | Self::UnknownSets(group)
            | Self::OtherDomains(group)
            | Self::Majority(group, _) => Some(group),
            Self::Uncovered => None,
        }
    }

    /// How many may be down, counted with `node`.
    fn limit(self, node: &Node, cost: Cost) -> u32 {
        // A broken member can be repaired even if the others can't spare one.
        let minority = |members: u32| (members.saturating_sub(1) / 2).max(u32::from(cost != Cost::Healthy));
        match self {
            Self::Group(group) => group.policy.max_unavailable.of(member_count(group)),
            Self::Voters(group) => minority(voter_count(group, node)),
            Self::Set(group, set) => match group.policy.max_unavailable_per_set.0 {
                Some(Amount::Count(count)) => count,
                limit => limit.map_or(u32::MAX, |limit| limit.of(group.layout.member_count(set))),
            },
            Self::Majority(group, set) => minority(provisioned_in(group, set)),
            Self::UnknownSets(_) | Self::OtherDomains(_) | Self::Uncovered => 1,
        }
    }

    /// Whether `other` uses this budget of `node` when it is down.
    fn counts(self, state: &State, node: &Node, other: NodeId) -> bool {
        match self {
            Self::Group(_) | Self::Majority(_, None) | Self::Uncovered => true,
            // A member that has never said whether it votes may be a voter.
            Self::Voters(group) => state.nodes[&other].services[&group.name].facts.voters != Some(0),
            Self::Set(group, set) | Self::Majority(group, Some(set)) => {
                group.layout.sets_of(other).is_some_and(|sets| sets.contains(set))
            }
            Self::UnknownSets(group) => [node.id, other].iter().any(|id| group.layout.sets_of(*id).is_none()),
            Self::OtherDomains(group) => {
                let own = domain_of(&group.policy, node);
                own.is_none() || own != domain_of(&group.policy, &state.nodes[&other])
            }
        }
    }

    /// The members that are not known to be healthy, before [`Self::counts`] selects among them.
    fn not_healthy(self, state: &'a State) -> impl Iterator<Item = &'a NodeId> {
        let (counted, out) = match self {
            Self::Group(group) | Self::OtherDomains(group) => (Some(&group.disrupted), None),
            Self::Voters(group) | Self::Majority(group, _) => (Some(&group.disrupted), Some(&group.discounted)),
            Self::Set(group, set) => (group.layout.set(set).map(|usage| &usage.down), None),
            // Nobody can tell whether a set of such a member keeps its majority.
            Self::UnknownSets(group) => (Some(&group.disrupted), Some(&group.guarded)),
            Self::Uncovered => (Some(&state.uncovered), None),
        };
        out.into_iter().chain(counted).flat_map(Map::keys)
    }

    /// The number of users other than `node`, which is healthy or away. Only the voters are not indexed.
    fn count_not_healthy(self, state: &'a State, node: &Node) -> usize {
        let others = |members| others_in(members, node);
        match self {
            Self::Group(group) => others(&group.disrupted),
            Self::Voters(group) => {
                let missing = self.not_healthy(state).filter(|id| **id != node.id && self.counts(state, node, **id));
                missing.count().min(unfilled_votes(state, group, node).unwrap_or(usize::MAX))
            }
            Self::Set(group, set) => group.layout.set(set).map_or(0, |usage| others(&usage.down)),
            Self::UnknownSets(group) => match group.layout.sets_of(node.id) {
                Some(_) => group.layout.unknown.down.len() + group.layout.unknown.guarded as usize,
                None => others(&group.disrupted) + others(&group.guarded),
            },
            Self::OtherDomains(group) => {
                let own = domain_of(&group.policy, node).and_then(|domain| group.layout.domain(domain));
                others(&group.disrupted) - own.map_or(0, |own| others(&own.down))
            }
            Self::Majority(group, None) => others(&group.disrupted) + others(&group.discounted),
            Self::Majority(group, Some(set)) => {
                group.layout.set(set).map_or(0, |usage| others(&usage.down) + usage.discounted as usize)
            }
            Self::Uncovered => others(&state.uncovered),
        }
    }

    fn refusal(self, node: &Node, users: &[&Node], total: usize, limit: u32) -> WaitingOn {
        let nodes = NameList::of(users.iter().map(|user| &user.name), total);
        match self {
            Self::Group(_) => WaitingOn::BudgetExhausted { nodes, max_unavailable: limit },
            Self::Voters(group) => WaitingOn::MajorityNeeded { nodes, voters: voter_count(group, node) },
            Self::Set(_, set) => WaitingOn::SetBudgetExhausted { set: set.clone(), nodes, max_unavailable: limit },
            Self::UnknownSets(group) => {
                let is_unknown = |it: &&&Node| group.layout.sets_of(it.id).is_none();
                let unknown = [&node].into_iter().chain(users).find(is_unknown).unwrap_or(&node);
                WaitingOn::SetsUnknown { node: unknown.name.clone(), nodes }
            }
            Self::OtherDomains(group) => {
                let domain = |node: &Node| domain_of(&group.policy, node).map(str::to_owned);
                let (label, other) = (group.policy.failure_domain.clone(), users.first().and_then(|it| domain(it)));
                WaitingOn::OtherDomain { label, own: domain(node), other, nodes }
            }
            Self::Majority(group, set) => {
                WaitingOn::OutMajority { set: set.cloned(), nodes, members: provisioned_in(group, set) }
            }
            Self::Uncovered => WaitingOn::UncoveredTurn { nodes },
        }
    }
}

fn limits_sets(group: &Group) -> bool {
    group.policy.limits_sets() && !is_planted(Planted::SetsIgnored)
}

fn others_in(members: &Map<NodeId, ()>, node: &Node) -> usize {
    members.len() - usize::from(!members.is_empty() && members.contains_key(&node.id))
}

/// The provisioned members of the group, or of one of its sets.
pub(crate) fn provisioned_in(group: &Group, set: Option<&String>) -> u32 {
    let of_group = || u32::try_from(group.members.len() - group.unprovisioned.len()).unwrap_or(u32::MAX);
    set.map_or_else(of_group, |set| group.layout.member_count(set))
}

/// How many votes no available member holds, if more members claim a vote than the service has. That happens when a
/// replica takes over the vote of a crashed primary. `None` if the members may belong to several clusters.
pub(crate) fn unfilled_votes(state: &State, group: &Group, voter: &Node) -> Option<usize> {
    let reported = |node: &Node| node.services[&group.name].facts.voters;
    let votes = reported(voter)? as usize;
    let has_surplus = (votes + 1..2 * votes).contains(&group.voters.len());
    if !has_surplus || group.voters.keys().any(|id| reported(&state.nodes[id]) != reported(voter)) {
        return None;
    }
    let is_up =
        |id: &&NodeId| **id == voter.id || !(group.disrupted.contains_key(id) || group.discounted.contains_key(id));
    Some(votes.saturating_sub(group.voters.keys().filter(is_up).count()))
}

/// The number of voters beside and including `voter`. The service knows it best. A 1 leaves the count to the group.
pub(crate) fn voter_count(group: &Group, voter: &Node) -> u32 {
    let reported = voter.services[&group.name].facts.voters.filter(|voters| *voters > 1);
    reported.unwrap_or_else(|| u32::try_from(group.voters.len()).unwrap_or(u32::MAX))
}

/// Whether no group's budget covers the node.
pub(crate) fn is_uncovered(state: &State, node: &Node) -> bool {
    state.has(Feature::Disruptions)
        && !is_planted(Planted::UncoveredIsFree)
        && state.groups_of(node).all(|(_, service)| service.release.is_none())
}
