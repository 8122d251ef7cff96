//! The trail's checks of swaps and finalizations.

use std::collections::BTreeMap;

use rollcall_ident::RolloutId;
use rollcall_rollout::Phase;

use super::trail_state::{LoggedRollout, Member};

/// Follows the end of a record.
pub(super) fn note_free_members(members: &mut BTreeMap<String, Member>, rollouts: &BTreeMap<RolloutId, LoggedRollout>) {
    let is_moving = rollouts.values().any(|rollout| !rollout.is_ended && rollout.causes.is_empty());
    members
        .values_mut()
        .for_each(|member| member.was_free_to_swap |= is_moving && !member.is_held && !member.is_drained);
}

/// Checks a step that succeeds without a turn.
pub(super) fn check_swap(node: &str, member: &Member) -> Option<String> {
    (!member.was_free_to_swap).then(|| format!("{node} has swapped its hooks past a hold, a drain or a pause"))
}

/// Checks that every member is there and has the release when a finalization passes a commit point.
pub(super) fn check_finalization(
    rollout: &LoggedRollout,
    phase: Phase,
    members: &BTreeMap<String, Member>,
) -> Option<String> {
    let commits = rollout.finalizes && matches!(phase, Phase::Draining | Phase::Stopping);
    let is_behind =
        |member: &Member| member.release.is_some() && (member.release != rollout.target || member.is_unavailable());
    let (name, _) = members.iter().find(|(_, member)| commits && is_behind(member))?;
    Some(format!("a finalization is {phase}, and {name} is not healthy on its release"))
}
