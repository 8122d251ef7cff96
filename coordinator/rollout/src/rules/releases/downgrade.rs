//! Nothing goes back unless somebody asked for it.
//!
//! INVARIANT I-50: no step takes a member to a lower version, unless an operator chose that for the member, or the group
//! itself has left the member's release. Only an operator's choice passes `rollback = false`, or moves a member that
//! differs from a restored state.
//!
//! [`why_kept`] is the rule. A member that it *keeps* gets no step and starts no catch-up. It also keeps a member from a
//! forbidden hop.

use std::cmp::Ordering;

use rollcall_ident::{Feature, NodeId, ReleaseIdent};

use crate::model::answer::{Rejection, WaitingOn};
use crate::model::state::{Group, PackageVersion, Phase, Restored, Rollout, RolloutKind, Service, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::releases::hops::forbidden_hop;
use crate::rules::releases::package_order::compare_versions;
use crate::rules::work::candidate::Candidate;

/// Why a member keeps what it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kept<'a> {
    /// It runs a higher version that was never the group's target.
    Newer,
    /// It has run this release, which has `rollback = false`.
    OneWay(&'a ReleaseIdent),
    /// The restored state has another release or configuration for it.
    Restored(&'a Restored),
    /// The pack forbids the hop.
    ForbiddenHop,
}

/// Who chose the target of a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Choice {
    /// An operator named it.
    Named,
    /// It follows from a channel, a configuration or the group's history.
    Implied,
    /// The planner of an upgrade chose it, and has checked the hops against the installed versions.
    Planned { has_mixed_platforms: bool },
}

/// Whether the cluster enforces the rule.
pub(crate) fn is_enforced(state: &State) -> bool {
    state.has(Feature::DowngradeGuard) && !is_planted(Planted::DowngradesUnasked)
}

/// Why no step may take the member to `to`, if none may.
pub(crate) fn why_kept<'a>(
    state: &State,
    group: &Group,
    node: NodeId,
    service: &'a Service,
    to: &ReleaseIdent,
) -> Option<Kept<'a>> {
    let from = service.release.as_ref().filter(|from| *from != to && is_enforced(state))?;
    if group.releases.chosen.get(&node) == Some(from) && is_target(group, to) {
        return None;
    }
    if let Some(restored) = differs_from_restored(service) {
        return Some(Kept::Restored(restored));
    }
    if let Some(release) = one_way_release_above(group, service, to) {
        return Some(Kept::OneWay(release));
    }
    if forbidden_hop(state, group, service, to).is_some() {
        return Some(Kept::ForbiddenHop);
    }
    (!was_target(group, from) && is_downgrade(group, from, to)).then_some(Kept::Newer)
}

/// Whether the member may not move to its group's target.
pub(crate) fn is_kept(state: &State, group: &Group, node: NodeId, service: &Service) -> bool {
    group.target.as_ref().is_some_and(|target| why_kept(state, group, node, service, target).is_some())
}

/// The gate. A member's release can change after its step was made, so the grant and both commit points check it.
pub(crate) fn allows(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, group, rollout, step, node, service } = candidate;
    // A restart takes the release that the member runs at the grant.
    let has_no_release_yet = rollout.kind.is_restart() && !step.phase.holds_token();
    match why_kept(state, group, node.id, service, rollout.target_of(step)) {
        Some(_) if !has_no_release_yet => Err(WaitingOn::MemberKept { node: node.name.clone() }),
        _ => Ok(()),
    }
}

/// Whether the step is queued, and can never be granted.
pub(crate) fn must_be_skipped(candidate: &Candidate<'_>) -> bool {
    candidate.step.phase == Phase::Queued && allows(candidate).is_err()
}

/// Whether the start of a rollout to `target` is an operator's choice for a member that could otherwise be kept.
///
/// A named target always is. An implied one is only for a member that differs from a restored state, and only if the
/// member loses nothing by it: the rollout brings no lower version, and no configuration from before the restore.
/// A planned one also is for a member whose release or last plan may not say what it has installed.
pub(crate) fn is_chosen(
    state: &State,
    group: &Group,
    service: &Service,
    target: &ReleaseIdent,
    choice: Choice,
) -> bool {
    let Some(from) = service.release.as_ref().filter(|from| *from != target) else { return false };
    let restored = differs_from_restored(service);
    let hop = forbidden_hop(state, group, service, target);
    let is_forbidden = hop.is_some();
    match choice {
        Choice::Named => return restored.is_some() || is_forbidden || is_downgrade(group, from, target),
        Choice::Planned { has_mixed_platforms } if is_forbidden && restored.is_none() => {
            return has_mixed_platforms || !service.facts.drift.is_empty() || hop.is_some_and(|hop| hop.is_from_plan);
        }
        Choice::Planned { .. } | Choice::Implied if is_forbidden => return false,
        Choice::Planned { .. } | Choice::Implied => {}
    }
    restored.is_some_and(|restored| {
        let is_new_config = target.config().is_some_and(|config| config.0 >= restored.at.0);
        // A change of configuration alone chooses no release.
        let is_release_meant = !is_target(group, target) || from.bare() == target.bare();
        is_release_meant && !is_downgrade(group, from, target) && (is_new_config || from.config() == target.config())
    })
}

/// Refuses a rollout back to an implied target if members have taken a release with `rollback = false`.
pub(crate) fn check_way_back(state: &State, group: &Group, target: &ReleaseIdent) -> Result<(), Rejection> {
    if !is_enforced(state) || is_target(group, target) {
        return Ok(());
    }
    // An `install` hook may have migrated the data, although its member reports the earlier release.
    let latest = state.latest_rollout(&group.name).filter(|latest| !latest.can_go_back());
    let begun = latest.map(|latest| &latest.target).filter(|begun| is_target(group, begun));
    let mut taken = state.members(group).filter_map(|(_, service)| {
        let from = service.release.as_ref().filter(|from| was_target(group, from))?;
        // The order of versions is not always that of time, so the current target counts in either direction.
        let current = Some(from).filter(|from| is_target(group, from) && is_one_way(group, service, from));
        current.or_else(|| one_way_release_above(group, service, target))
    });
    match begun.or_else(|| taken.next()) {
        Some(release) => Err(Rejection::WayBackForbidden {
            release: release.bare(),
            group: group.name.clone(),
            target: target.clone(),
        }),
        None => Ok(()),
    }
}

/// Refuses to take back replaced rollouts if a member has taken one with `rollback = false`.
pub(crate) fn check_replaced(state: &State, group: &Group, replaced: &[&Rollout]) -> Result<(), Rejection> {
    let is_forbidden = |rollout: &&&Rollout| {
        let is_known = group.releases.get(&rollout.target).is_some_and(|known| known.is_one_way);
        let changes_release = rollout.previous.as_ref().is_none_or(|previous| previous.bare() != rollout.target.bare());
        let runs_it = || state.members(group).any(|(_, service)| service.release.as_ref() == Some(&rollout.target));
        rollout.kind == RolloutKind::Update && (!rollout.can_go_back() || (is_known && changes_release && runs_it()))
    };
    match replaced.iter().find(is_forbidden) {
        Some(rollout) => Err(Rejection::RollbackForbidden { release: rollout.target.clone(), rollout: rollout.id }),
        None => Ok(()),
    }
}

/// Whether `to` is a lower version of the same package. The configuration does not count.
pub(crate) fn is_downgrade(group: &Group, from: &ReleaseIdent, to: &ReleaseIdent) -> bool {
    let order = || package_order(group, to, from).unwrap_or_else(|| to.bare().cmp_by_version(&from.bare()));
    from.package() == to.package() && order().is_lt()
}

/// The package manager's order of two releases, if at least one is known to install a system package. The other's version
/// is then taken from its ident.
pub(crate) fn package_order(group: &Group, left: &ReleaseIdent, right: &ReleaseIdent) -> Option<Ordering> {
    let known = |release| group.releases.get(release)?.version.as_ref();
    let manager = known(left).or(known(right))?.manager;
    let version = |release: &ReleaseIdent, known: Option<&PackageVersion>| match known {
        Some(known) => known.clone(),
        None => PackageVersion { manager, epoch: None, version: release.version().to_owned() },
    };
    let mut left = version(left, known(left));
    let right = version(right, known(right));
    // The manager is only a guess where the epoch is unknown too.
    if left.epoch.is_none() {
        left.manager = right.manager;
    }
    Some(compare_versions(&left, &right))
}

/// The release with `rollback = false` that the member runs or has run, if `to` is below it.
pub(crate) fn one_way_release_above<'a>(
    group: &Group,
    service: &'a Service,
    to: &ReleaseIdent,
) -> Option<&'a ReleaseIdent> {
    let current = service.release.as_ref().filter(|release| is_one_way(group, service, release));
    current.into_iter().chain(&service.one_way_release).find(|release| is_downgrade(group, release, to))
}

fn is_one_way(group: &Group, service: &Service, release: &ReleaseIdent) -> bool {
    group.releases.get(release).is_some_and(|known| known.is_one_way)
        || service.one_way_release.as_ref().is_some_and(|own| *own == release.bare())
}

fn differs_from_restored(service: &Service) -> Option<&Restored> {
    service.restored.as_deref().filter(|restored| restored.release != service.release)
}

fn was_target(group: &Group, release: &ReleaseIdent) -> bool {
    group.releases.get(release).is_some_and(|known| known.was_target)
}

/// Whether it is the group's target, with any configuration.
pub(crate) fn is_target(group: &Group, release: &ReleaseIdent) -> bool {
    group.target.as_ref().is_some_and(|target| target.is_same_release(release))
}
