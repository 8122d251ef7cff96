//! How many votes a service has, and how many of them are missing.

use rollcall_ident::NodeId;

use super::count::Member;
use crate::model::state::{Group, Node};

/// The number of voters beside and including `voter`. The service knows it best. A 1 leaves the count to the group.
pub(crate) fn voter_count(group: &Group, voter: &Node) -> u32 {
    let reported = voter.services[&group.name].facts.voters.filter(|voters| *voters > 1);
    reported.unwrap_or_else(|| u32::try_from(group.voters.len()).unwrap_or(u32::MAX))
}

/// How many votes no available member holds, if more members claim a vote than the service has. That happens when a
/// replica takes over the vote of a crashed primary. `None` if the members may belong to several clusters.
pub(crate) fn unfilled_votes(member: &Member<'_>) -> Option<usize> {
    let Member { state, group, node: voter, .. } = *member;
    let reported = |node: &Node| node.services[&group.name].facts.voters;
    let votes = reported(voter)? as usize;
    let has_surplus = (votes + 1..2 * votes).contains(&group.voters.len());
    if !has_surplus || group.voters.keys().any(|id| reported(&state.nodes[id]) != reported(voter)) {
        return None;
    }
    let is_up = |id: &&NodeId| **id == voter.id || !member.misses(**id);
    Some(votes.saturating_sub(group.voters.keys().filter(is_up).count()))
}
