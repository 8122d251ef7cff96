//! The gates that a schedule adds to its upgrades. They are those of a patch that keeps going, and the schedule's own rules.
//!
//! INVARIANT I-79: a schedule upgrades no member after its window, over a one-way hop, or with a plan that changes a held,
//! excluded or suspect package. Only a rollback, and the retry of a step that has broken its member, go on.

use rollcall_ident::Feature;

use crate::model::answer::{Cause, WaitingOn};
use crate::model::schedule::{ScheduleSpec, SharedVersion, UpgradeTerms};
use crate::model::state::{Group, Node, PackagePlan, Phase, RolloutKind, State, Way};
use crate::model::task::{JobKind, PatchWait};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::releases::hops::{is_one_way_hop, system_package_of};
use crate::rules::schedule::occurrence_has_opened;
use crate::rules::schedule::staging::staging_is_well;
use crate::rules::schedule::way_back::{awaited_repair, members_broken_earlier};
use crate::rules::work::candidate::Candidate;
use crate::rules::work::suspects::record_against_upgrade;

impl ScheduleSpec {
    /// Tells whether the schedule excludes a package. It takes one form of the name.
    pub fn exclusion_test(&self) -> impl Fn(&str) -> bool {
        let excluded: Vec<glob::Pattern> =
            self.patch.rules.excluded.iter().filter_map(|pattern| pattern.parse().ok()).collect();
        move |name| excluded.iter().any(|pattern| pattern.matches(name))
    }

    /// The group's own package, if the schedule excludes it.
    #[must_use]
    pub fn excluded_package_of<'a>(&self, state: &'a State, group: &Group) -> Option<&'a String> {
        system_package_of(state, group).filter(|name| self.exclusion_test()(name))
    }

    /// Why the schedule may not carry out this plan of a member.
    #[must_use]
    pub fn objection_to(&self, state: &State, group: &Group, node: &Node, plan: &PackagePlan) -> Option<Cause> {
        if let Some(name) = plan.held.first() {
            return Some(Cause::PackageHeld { name: name.clone() });
        }
        let is_excluded = self.exclusion_test();
        if let Some(change) = plan.changes.iter().find(|change| change.names().any(&is_excluded)) {
            return Some(Cause::PackageExcluded { name: change.name.clone() });
        }
        let mut moved_groups = plan.moved_groups.iter().filter_map(|name| state.groups.get(name));
        if let Some(moved) = moved_groups.find(|moved| !self.may_move_along(state, moved, group)) {
            return Some(Cause::MovesOtherGroup { group: moved.name.clone() });
        }
        if let Some(rollout) = record_against_upgrade(state, (group, node), plan) {
            return Some(Cause::PlanHasSuspects { rollout });
        }
        if plan.more_change_count > 0
            && (!self.patch.rules.excluded.is_empty()
                || self.stages(group)
                || state.suspects_for(node).next().is_some())
        {
            return Some(Cause::PlanTooLong);
        }
        may_hide_holds(node).then_some(Cause::HoldsUnknown)
    }

    /// Whether the upgrade of `group` may change the packages of another one on the same machine.
    fn may_move_along(&self, state: &State, moved: &Group, group: &Group) -> bool {
        let is_proven_alike = moved.policy.upgrade_from.is_empty()
            || (!group.policy.upgrade_from.is_empty() && group.policy.upgrade_min_age >= moved.policy.upgrade_min_age);
        let is_covered =
            self.selector.is_empty() || state.members(moved).all(|(node, _)| self.may_upgrade_member(state, node));
        let is_staged_alike = self.stages(group) || !self.stages(moved);
        moved.policy.scheduled_upgrades && is_proven_alike && is_staged_alike && is_covered
    }
}

/// An agent of 0.5 only counts its held updates, and an older one does not even do that.
fn may_hide_holds(node: &Node) -> bool {
    let counts =
        node.pending.as_ref().filter(|counts| counts.problem.is_empty() && node.knows(Feature::UpdateEvidence));
    !node.knows(Feature::Schedules) && counts.is_none_or(|counts| counts.held_count > 0)
}

impl UpgradeTerms {
    pub(crate) fn is_out_of_time(&self, state: &State) -> bool {
        self.is_over || (self.until <= state.now.wall_time && !is_planted(Planted::UntilIgnored))
    }
}

/// The gate of the grant and of both commit points.
pub(crate) fn allows(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Some(terms) = candidate.upgrade_terms() else { return heeds_suspects(candidate) };
    wait_by_terms(candidate, terms).map_or(Ok(()), |wait| Err(WaitingOn::Patch(wait)))?;
    occurrence_has_opened(candidate.state, candidate.rollout.id)?;
    match terms.shared_version {
        Some(SharedVersion::Awaits(first)) => Err(WaitingOn::FirstAlone { node: candidate.state.name_of(first) }),
        Some(SharedVersion::GoesFirst | SharedVersion::FailedIn(_)) | None => Ok(()),
    }
}

/// A person's upgrade installs no version that has broken a machine in other work, unless they accept that.
fn heeds_suspects(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, group, rollout, step, node, .. } = *candidate;
    let is_bound = !state.suspects.is_empty()
        && state.has(Feature::OneWayBack)
        && (rollout.kind, step.way, step.is_disturbed) == (RolloutKind::Update, Way::Forward, false)
        && rollout.guards.as_ref().is_some_and(|accepted| !accepted.has_suspect_versions());
    let plan = is_bound.then(|| candidate.plan()).flatten();
    match plan.and_then(|plan| record_against_upgrade(state, (group, node), plan)) {
        Some(rollout) => Err(WaitingOn::Patch(PatchWait::SuspectVersions { rollout })),
        None => Ok(()),
    }
}

fn wait_by_terms(candidate: &Candidate<'_>, terms: &UpgradeTerms) -> Option<PatchWait> {
    let Candidate { state, group, rollout, step, node, service } = *candidate;
    if terms.is_out_of_time(state) {
        return Some(PatchWait::OutOfTime);
    }
    if let Some(setback) = step.machine().setback.as_ref().filter(|setback| setback.is_delayed) {
        return Some(PatchWait::Setback { node: node.name.clone(), why: setback.why.clone() });
    }
    let objection = if !terms.spec.may_upgrade_member(state, node) || !group.policy.scheduled_upgrades {
        Some(Cause::NotSelected)
    } else if !is_within_setters_rights(candidate, terms) {
        Some(Cause::SetterLacksRights)
    } else if is_one_way_hop(state, group, service, &rollout.target) {
        Some(Cause::OneWayHop)
    } else if let Some(SharedVersion::FailedIn(other)) = &terms.shared_version {
        Some(Cause::FailedInOtherGroup { group: other.clone() })
    } else if let Some(unwell) = unwell_since_earlier_upgrade(candidate) {
        Some(Cause::UpgradedMemberUnwell { node: unwell.name.clone() })
    } else if let Some(broken) = awaited_repair(candidate) {
        Some(Cause::BrokenMemberFirst { node: broken.name.clone() })
    } else {
        candidate.plan().and_then(|plan| terms.spec.objection_to(state, group, node, plan))
    };
    let beyond = objection.map(|why| PatchWait::BeyondSchedule { node: node.name.clone(), why: why.into() });
    beyond.or_else(|| wait_for_staging(candidate, terms)).or_else(|| earlier_fault(candidate))
}

/// Only the repair of a broken member skips staging.
fn wait_for_staging(candidate: &Candidate<'_>, terms: &UpgradeTerms) -> Option<PatchWait> {
    let Candidate { state, rollout, node, .. } = *candidate;
    let is_repair = || members_broken_earlier(state, rollout).any(|broken| broken == node.id);
    let staged = terms.staged.as_ref().filter(|_| !is_repair())?;
    staging_is_well(state, staged).err().or_else(|| {
        let why = state.schedules.get(&staged.follower)?.objection_of_staging(state, node, candidate.plan()?)?;
        Some(PatchWait::BeyondSchedule { node: node.name.clone(), why: why.into() })
    })
}

/// INVARIANT I-78: each turn asks the setter's present rights.
fn is_within_setters_rights(candidate: &Candidate<'_>, terms: &UpgradeTerms) -> bool {
    let Candidate { state, group, node, .. } = *candidate;
    let taken_down = node.services.keys().filter(|name| **name == group.name || candidate.takes_down(name));
    let needs_patcher = || !state.access().allows_operators(&group.name) && state.needs_admin(node);
    state.check_present_rights(terms.setter_key, JobKind::Patch, node, taken_down, needs_patcher).is_ok()
}

/// A member that had the target before this rollout, and is broken. One rollout for both would have paused.
fn unwell_since_earlier_upgrade<'a>(candidate: &Candidate<'a>) -> Option<&'a Node> {
    let Candidate { state, group, rollout, step, .. } = *candidate;
    // A drain may itself fail the checks of other members.
    let others = group.down.keys().filter(|id| **id != step.node && step.phase != Phase::Draining);
    others.filter_map(|id| state.nodes.get(id)).find(|other| {
        other.session().is_some()
            && other.services[&group.name].release.as_ref() == Some(&rollout.target)
            && rollout.steps.get(&other.id).is_none_or(|its_step| !its_step.is_disturbed)
    })
}

/// A service that the step would verify, and that is not healthy before it. Its fault must not count against the version.
fn earlier_fault(candidate: &Candidate<'_>) -> Option<PatchWait> {
    let Candidate { state, group, step, node, service, .. } = *candidate;
    // A drain may itself fail a check.
    let is_in_other_turn = step.phase == Phase::Queued && state.has_running_turn(node.id);
    let is_repair = members_broken_earlier(state, candidate.rollout).any(|broken| broken == node.id);
    if step.phase == Phase::Draining || is_in_other_turn || is_repair || !candidate.has_own_checks() {
        return None;
    }
    let mut verified = [(group, service)].into_iter().chain(candidate.other_groups());
    let unhealthy = verified.find(|(group, service)| {
        service.release.is_some() && !node.health_of(service).is_good(group.policy.on_warning)
    });
    // The step also checks each other service that still counts as healthy.
    let doubtful = || state.groups_of(node).find(|(_, service)| service.missed_recheck.is_some());
    let (group, _) = unhealthy.or_else(doubtful)?;
    Some(PatchWait::UnhealthyBefore { node: node.name.clone(), group: group.name.clone() })
}
