//! When a group may run its hook `finalize`, and on which member.
//!
//! INVARIANT I-69: `finalize` passes a commit point only while every member is healthy on the release that it finalizes.

use rollcall_ident::{ClusterTime, GroupName, NodeId, ReleaseIdent, RolloutId, StableSort as _};

use crate::model::answer::{MaintenanceRejection, NameList, WaitingOn};
use crate::model::state::{Group, Node, RolloutKind, Service, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::members::Condition;
use crate::rules::work::candidate::Candidate;

impl State {
    /// The group's target, or before its first rollout what a member runs, if that release has the hook.
    pub(crate) fn release_to_finalize<'a>(&'a self, group: &'a Group) -> Option<&'a ReleaseIdent> {
        let with_hook = self.members(group).map(|(_, service)| service).filter(|service| service.facts.can_finalize);
        let is_meant = |release: &&ReleaseIdent| group.target.as_ref().is_none_or(|it| it.bare() == release.bare());
        with_hook.filter_map(|service| service.release.as_ref()).find(is_meant)
    }

    /// The release that the group would finalize, unless it has done that for this version. It scans the members.
    #[must_use]
    pub fn unfinalized_release<'a>(&'a self, group: &'a Group) -> Option<&'a ReleaseIdent> {
        self.release_to_finalize(group).filter(|release| !has_version(group.finalized.as_ref(), release))
    }
}

fn has_version(known: Option<&ReleaseIdent>, release: &ReleaseIdent) -> bool {
    known.is_some_and(|known| known.version() == release.version())
}

/// The members that are not healthy on `release`. No policy and no operator excuses one. `own` has the step.
pub(crate) fn members_behind(
    state: &State,
    group: &Group,
    release: &ReleaseIdent,
    own: Option<NodeId>,
) -> Option<NameList> {
    let is_ready = |node: &Node, service: &Service| {
        service.release.as_ref().is_some_and(|running| running.bare() == release.bare())
            && service.facts.drift.is_empty()
            && node.out.is_none()
            && Condition::of(group, node) == Condition::Healthy
            && (own == Some(node.id) || !state.is_disrupted(node.id, &group.name))
    };
    let behind = state.members(group).filter(|(node, service)| !is_ready(node, service));
    let mut names: Vec<_> = behind.map(|(node, _)| &node.name).collect();
    names.stable_sort();
    (!names.is_empty() && !is_planted(Planted::FinalizeUngated))
        .then(|| NameList::of(names.iter().copied(), names.len()))
}

/// The gate of the grant and of both commit points.
pub(crate) fn allows(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, group, rollout, node, .. } = candidate;
    if rollout.kind != RolloutKind::Finalize {
        return Ok(());
    }
    members_behind(state, group, &rollout.target, Some(node.id))
        .map_or(Ok(()), |nodes| Err(WaitingOn::MembersBehind { nodes }))
}

/// The member that runs the hook, with its release. A primary does so only if the group has no other member.
///
/// # Errors
/// The release has no such hook, or a member is not healthy on it.
pub(crate) fn runner<'a>(
    state: &'a State,
    group: &'a Group,
) -> Result<(NodeId, &'a ReleaseIdent), MaintenanceRejection> {
    let name: GroupName = group.name.clone();
    let release =
        state.release_to_finalize(group).ok_or_else(|| MaintenanceRejection::NothingToFinalize(name.clone()))?;
    if let Some(nodes) = members_behind(state, group, release, None) {
        return Err(MaintenanceRejection::MembersBehind { group: name, nodes });
    }
    let able = state.members(group).filter(|(_, service)| service.facts.can_finalize);
    let (node, service) = able.min_by_key(|(node, service)| (service.primary, &node.name)).expect("one has the hook");
    Ok((node.id, service.release.as_ref().expect("it runs the release")))
}

/// The group's last rollout, and when `finalize_after` has passed since its end.
pub(crate) fn end_of_delay(state: &State, group: &Group) -> Option<(RolloutId, ClusterTime)> {
    let delay = Some(group.policy.finalize_after).filter(|delay| delay.0 > 0 && group.settled)?;
    let latest = state.latest_rollout(&group.name)?;
    Some((latest.id, latest.ended.as_ref()?.at.cluster_time + delay))
}

/// Whether the group is to be finalized now without a command.
pub(crate) fn is_due(state: &State, group: &Group) -> bool {
    end_of_delay(state, group).is_some_and(|(_, end)| end <= state.now.cluster_time)
        && group.target.as_ref().is_some_and(|target| !has_version(group.finalize_tried_for.as_ref(), target))
        && runner(state, group).is_ok()
}
