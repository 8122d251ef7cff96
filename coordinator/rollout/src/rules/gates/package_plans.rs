//! The rights, the approvals, the hops and the budgets that a rollout needs for what its system packages do to other groups.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, NodeId};

use crate::model::answer::WaitingOn;
use crate::model::state::{Effect, Group, IndexedPlan, PackageChange, Phase, Rollout, State, StepSet, Way};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::releases::hops::objection_to_move;
use crate::rules::work::candidate::Candidate;

/// BOUND: the broken members whose changes a plan is compared with. Each has paused a rollout.
const MAX_COMPARED: usize = 16;

/// What [`Rollout::plans`] should say of a node.
pub(crate) fn indexed_plan(state: &State, rollout: &Rollout, node: NodeId) -> IndexedPlan {
    let counts =
        |it: &Candidate<'_>| it.step.phase == Phase::Queued && it.step.way == Way::Forward && !it.is_set_aside();
    let is_indexed = state.has(Feature::PackagePlans) && rollout.is_active() && !rollout.kind.is_restart();
    let step = is_indexed.then(|| Candidate::new(state, rollout, node)).flatten().filter(counts);
    let Some(step) = step else { return IndexedPlan::None };
    match step.reported_plan() {
        Some(plan) => {
            let affected = plan.affected_groups.iter().map(|group| (Effect::Affects, group.clone()));
            let moved = plan.moved_groups.iter().map(|group| (Effect::Moves, group.clone()));
            IndexedPlan::Known(affected.chain(moved).collect())
        }
        None if rollout.awaits_own_approval() && step.node.session().is_some() && !step.has_result() => {
            IndexedPlan::Awaited
        }
        None => IndexedPlan::None,
    }
}

/// Keeps a rollout from beginning if the plan of any member would need a group outside its limit.
pub(crate) fn all_are_within_limit(state: &State, rollout: &Rollout) -> Result<(), WaitingOn> {
    let is_outside = |(group, _): &(&GroupName, NodeId)| !rollout.begun && !rollout.limit.allow(group.as_str());
    match rollout.plans.groups(Effect::Affects).find(is_outside) {
        Some((group, node)) => Err(WaitingOn::RightsMissing { node: state.name_of(node), group: group.clone() }),
        None => Ok(()),
    }
}

/// INVARIANT I-52: no step changes the packages of a group with `approval_required` without an approval for that group.
/// The way back needs none.
pub(crate) fn moves_are_approved(step: &Candidate<'_>) -> Result<(), WaitingOn> {
    let moved = step.plan().filter(|_| step.step.way == Way::Forward).into_iter().flat_map(|plan| &plan.moved_groups);
    let groups: Vec<GroupName> = moved.filter(|it| lacks_approval(step.state, step.rollout, it)).cloned().collect();
    if groups.is_empty() { Ok(()) } else { Err(WaitingOn::ApprovalFor { groups }) }
}

/// INVARIANT I-75: a moved group's hops count in both directions. A one-way hop needs a release with `rollback = false`, so
/// that neither the cluster nor the agent goes back.
pub(crate) fn moves_keep_to_hops(step: &Candidate<'_>) -> Result<(), WaitingOn> {
    let Candidate { state, rollout, node, .. } = *step;
    let Some(plan) = step.plan().filter(|_| state.has(Feature::MovedHops)) else { return Ok(()) };
    let may_be_one_way = rollout.is_one_way && step.upgrade_terms().is_none();
    let mut moved_groups = plan.moved_groups.iter().filter_map(|name| state.groups.get(name));
    moved_groups.try_for_each(|moved| match objection_to_move(state, moved, plan, may_be_one_way) {
        Some(why) => Err(WaitingOn::MovedHop { node: node.name.clone(), group: moved.name.clone(), why: why.into() }),
        None => Ok(()),
    })
}

/// Whether the step installs a package version that has broken a member of `neighbour` on another machine.
pub(crate) fn may_break(step: &Candidate<'_>, neighbour: &Group) -> bool {
    let is_exposed = step.step.way == Way::Forward && neighbour.name != step.group.name;
    let Some(plan) = step.plan().filter(|_| is_exposed) else { return false };
    breaking_changes(neighbour, step.node.id)
        .any(|change| plan.changes.iter().any(|it| it.name == change.name && it.to == change.to))
}

/// Like [`may_break`], for a patch.
pub(crate) fn patch_may_break(step: &TaskStep<'_>, neighbour: &Group) -> bool {
    let Some(plan) = &step.step.machine().plan else { return false };
    breaking_changes(neighbour, step.node.id)
        .any(|change| plan.changes.iter().any(|it| it.name == change.name && Some(&it.to) == change.to.as_ref()))
}

/// The changes that have broken members of `group`. A step on such a member's own machine can do no further harm.
fn breaking_changes(group: &Group, node: NodeId) -> impl Iterator<Item = &PackageChange> {
    let broken = Some(&group.broken_by_packages).filter(|broken| !broken.contains_key(&node));
    broken.into_iter().flat_map(|broken| broken.values().take(MAX_COMPARED)).flatten()
}

/// What [`Rollout::awaited_groups`] should be. A rollout that has not begun first waits for all plans, so that an
/// approver sees them together.
pub(crate) fn awaited_groups(state: &State, rollout: &Rollout) -> BTreeSet<GroupName> {
    let awaits_plans =
        || !rollout.begun && !rollout.awaits_own_approval() && !StepSet::Fetching.members(state, rollout).is_empty();
    let moved = rollout.plans.groups(Effect::Moves).map(|(group, _)| group);
    let unapproved = moved.filter(|group| rollout.going_back.is_none() && lacks_approval(state, rollout, group));
    unapproved.filter(|group| rollout.awaited_groups.contains(group) || !awaits_plans()).cloned().collect()
}

fn lacks_approval(state: &State, rollout: &Rollout, moved: &GroupName) -> bool {
    *moved != rollout.group
        && state.groups.get(moved).is_some_and(|group| group.policy.approval_required)
        && !rollout.approved_groups.contains(moved)
}
