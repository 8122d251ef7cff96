//! When a night takes its own upgrade back, and when a later night may replace one that is paused.
//!
//! INVARIANT I-92: by `scheduled_rollbacks`, an upgrade goes back only within a series, and only while no member runs its
//! version well. A night replaces no pause but that of an earlier night's damage.

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId, is_same_series};

use crate::model::policy::FailureAction;
use crate::model::state::{Group, Node, PauseCause, Phase, Rollout, RolloutStatus, State, Step, StepSet};
use crate::rules::releases::hops::package_version_of;
use crate::rules::work::candidate::Candidate;
use crate::rules::work::repairs::is_for_damage;

/// Why a night does not take its own upgrade back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoWayBack {
    /// The group lacks `scheduled_rollbacks`.
    Policy,
    NothingChanged,
    BrokenBefore(NodeId),
    Killed(NodeId),
    OtherSeries,
    UnableAgent(NodeId),
    RunsWell(NodeId),
}

/// Whether a failure with this cause makes a night's upgrade go back, although its group would pause.
pub(crate) fn goes_back_by_itself(state: &State, upgrade: &Rollout, cause: PauseCause) -> bool {
    let Some(terms) = &upgrade.upgrade_terms else { return false };
    terms.spec.patch.rules.rolls_back_on_failure
        && state.groups[&upgrade.group].policy.failure_action == FailureAction::Pause
        && !terms.outlasts_occurrence
        && upgrade.pause_causes.iter().chain([&cause]).all(|cause| is_for_damage(*cause))
        && obstacle_to_going_back(state, upgrade).is_none()
}

/// What the group and its members have against that.
pub(crate) fn obstacle_to_going_back(state: &State, upgrade: &Rollout) -> Option<NoWayBack> {
    let group = &state.groups[&upgrade.group];
    let changed = || upgrade.steps.values().filter(|step| step.is_disturbed);
    if changed().next().is_none() {
        return Some(NoWayBack::NothingChanged);
    }
    if !group.policy.scheduled_rollbacks {
        return Some(NoWayBack::Policy);
    }
    let running_well = || state.members(group).find(|(node, _)| runs_target_well(group, upgrade, node));
    changed()
        .find_map(|step| obstacle_of_step(state, (group, upgrade), step))
        .or_else(|| members_broken_earlier(state, upgrade).next().map(NoWayBack::BrokenBefore))
        .or_else(|| running_well().map(|(node, _)| NoWayBack::RunsWell(node.id)))
}

/// A lost machine, a kill and another series may all mean that the data has changed.
fn obstacle_of_step(state: &State, (group, upgrade): (&Group, &Rollout), step: &Step) -> Option<NoWayBack> {
    let version_of = |release| package_version_of(state, group, release);
    let versions = step.origin.as_ref().and_then(version_of).zip(version_of(&upgrade.target));
    let is_able = |node: &Node| node.session().is_some() && node.knows(Feature::OneWayBack);
    if step.was_killed {
        Some(NoWayBack::Killed(step.node))
    } else if !versions.is_some_and(|(earlier, new)| is_same_series(earlier, new)) {
        Some(NoWayBack::OtherSeries)
    } else {
        (!state.nodes.get(&step.node).is_some_and(is_able)).then_some(NoWayBack::UnableAgent(step.node))
    }
}

fn runs_target_well(group: &Group, upgrade: &Rollout, node: &Node) -> bool {
    let service = &node.services[&group.name];
    service.release.as_ref().is_some_and(|release| release.is_same_release(&upgrade.target))
        && upgrade.steps.get(&node.id).is_none_or(|step| step.phase == Phase::Succeeded)
        && node.health_of(service).is_good(group.policy.on_warning)
}

impl State {
    /// The group's paused upgrade, if a night may replace it with a newer version.
    #[must_use]
    pub fn upgrade_awaiting_fix(&self, group: &GroupName) -> Option<&Rollout> {
        let upgrade = self.active_rollout(group).filter(|_| self.has(Feature::OneWayBack))?;
        let has_failed_to_go_back = |cause| cause == PauseCause::RollbackFailed && upgrade.end_request.is_none();
        let is_paused_by_damage = upgrade.status == RolloutStatus::Paused
            && upgrade.upgrade_terms.as_ref().is_some_and(|terms| terms.outlasts_occurrence)
            && upgrade.pause_causes.iter().all(|cause| is_for_damage(*cause) || has_failed_to_go_back(*cause))
            && upgrade.in_flight.is_empty();
        let can_take_fix = |id: &NodeId| {
            self.nodes.get(id).is_some_and(|node| node.session().is_some() && node.hold.is_none() && node.out.is_none())
        };
        let are_able = || upgrade.failed.keys().chain(StepSet::WentBad.members(self, upgrade).keys()).all(can_take_fix);
        (is_paused_by_damage && are_able()).then_some(upgrade)
    }
}

/// The members that an earlier upgrade of the group has broken, and that no rollback has made well.
pub(crate) fn members_broken_earlier<'a>(state: &'a State, upgrade: &'a Rollout) -> impl Iterator<Item = NodeId> {
    let is_of_group =
        move |id: &RolloutId| *id != upgrade.id && state.rollouts.get(id).is_some_and(|it| it.group == upgrade.group);
    let records = state.suspects.iter().filter(move |(id, _)| state.has(Feature::OneWayBack) && is_of_group(id));
    records
        .filter(|(_, suspects)| !suspects.needs_nobody)
        .flat_map(|(_, suspects)| suspects.broken_nodes.iter().copied())
}

/// Such a member that must have its turn before this one. A primary that is healthy again goes last as usual.
pub(super) fn awaited_repair<'a>(candidate: &Candidate<'a>) -> Option<&'a Node> {
    let Candidate { state, rollout, node, .. } = *candidate;
    if members_broken_earlier(state, rollout).any(|broken| broken == node.id) {
        return None;
    }
    let mut broken = members_broken_earlier(state, rollout).filter_map(|id| Candidate::new(state, rollout, id));
    let goes_first =
        |other: &Candidate<'_>| !other.step.phase.is_settled() && (other.is_repair() || !other.service.primary);
    broken.find(goes_first).map(|other| other.node)
}
