//! What stays up while a node is out.

use rollcall_ident::{GroupName, NodeId, StableSort as _};

use crate::model::state::{Node, Peer, PeerStanding, State};
use crate::rules::budget::{Member, is_in_set, provisioned_in, unfilled_votes, voter_count};
use crate::rules::cluster::quorum;

/// BOUND: sets listed for each group.
const MAX_SETS_LISTED: usize = 8;

/// The members of a group, of a set, of a service's voters, or the peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redundancy {
    /// `group`, `set`, `voters` or `peers`. `unknown_sets` stands for the sets of a member that has not named them, and needs
    /// all members of the group.
    pub kind: &'static str,
    /// `None` for the peers.
    pub group: Option<GroupName>,
    /// The set's name.
    pub set: Option<String>,
    /// Their number, counted with the node.
    pub members: u32,
    /// How many of the others are known to be healthy.
    pub up: u32,
    /// How many must stay up. 0 if the majority is waived.
    pub needed: u32,
}

/// Everything that `node` is part of, and the number of sets that are left out because they have more to spare.
#[must_use]
pub fn redundancy_without(state: &State, node: &Node) -> (Vec<Redundancy>, usize) {
    let is_waived = node.out.as_ref().is_some_and(|out| out.waives_majority);
    let (mut all, mut more_sets) = (Vec::new(), 0);
    for (group, service) in state.groups_of(node).filter(|(_, service)| service.release.is_some()) {
        let missing: Vec<NodeId> =
            group.disrupted.keys().chain(group.discounted.keys()).copied().filter(|id| *id != node.id).collect();
        let entry = |kind, set: Option<&String>, members: u32, counts: &dyn Fn(NodeId) -> bool| {
            let is_guarded = || group.guarded.keys().any(|id| counts(*id));
            Redundancy {
                kind,
                group: Some(group.name.clone()),
                set: set.cloned(),
                members,
                up: members.saturating_sub(1 + count(missing.iter().filter(|id| counts(**id)))),
                needed: if is_waived && kind != "voters" && !is_guarded() { 0 } else { members / 2 + 1 },
            }
        };
        all.push(entry("group", None, provisioned_in(group, None), &|_| true));
        if group.policy.limits_sets() && group.layout.sets_of(node.id).is_none() && !is_waived {
            let members = provisioned_in(group, None);
            all.push(Redundancy { needed: members, ..entry("unknown_sets", None, members, &|_| true) });
        }
        let of_set =
            |set: &String| entry("set", Some(set), provisioned_in(group, Some(set)), &|id| is_in_set(group, id, set));
        let mut sets: Vec<_> =
            group.layout.sets_of(node.id).into_iter().flat_map(|it| it.as_slice()).map(of_set).collect();
        sets.stable_sort_by_key(|set| (i64::from(set.up) - i64::from(set.needed), set.up));
        more_sets += sets.len().saturating_sub(MAX_SETS_LISTED);
        all.extend(sets.into_iter().take(MAX_SETS_LISTED));
        if service.facts.is_voter() {
            let may_vote = |id| state.nodes[&id].services[&group.name].facts.voters != Some(0);
            let mut voters = entry("voters", None, voter_count(group, node), &may_vote);
            // A replica has taken over a vote, perhaps that of this node.
            if unfilled_votes(&Member::new(state, group, node)).is_some() {
                let up = group.voters.keys().filter(|id| **id != node.id && !missing.contains(id));
                voters.up = count(up).min(voters.members);
            }
            all.push(voters);
        }
    }
    all.extend(of_peers(state, node));
    (all, more_sets)
}

fn of_peers(state: &State, node: &Node) -> Option<Redundancy> {
    let hosted = Some(quorum::hosted(state, node))
        .filter(|hosted| !hosted.is_empty() || quorum::may_host_a_peer(state, node))?;
    let voters = || state.peers.values().filter(|peer| peer.standing != PeerStanding::Learner);
    let stays = |peer: &Peer| peer.standing == PeerStanding::CaughtUp && !hosted.contains(&peer.id);
    let unmatched_loss = quorum::possible_loss(state, [node].into_iter(), stays);
    let up = count(voters().filter(|peer| stays(peer)).skip(unmatched_loss));
    let members = count(voters());
    Some(Redundancy { kind: "peers", group: None, set: None, members, up, needed: members / 2 + 1 })
}

fn count(items: impl Iterator) -> u32 {
    u32::try_from(items.count()).unwrap_or(u32::MAX)
}
