//! Fixes the versions of a patch: those that its machines are offered, or those of an earlier patch.

use std::collections::BTreeSet;

use rollcall_ident::{Millis, NodeId, RolloutId, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{Job, JobKind, Phase, Rejection, RolloutStatus, State, Step, Task, VersionSets};
use tonic::{Code, Status};

use crate::convert::{self, FieldError};

/// The highest version of each package that the machines of each platform would install.
pub(super) fn highest_versions(plans: &[v1::MachinePlan]) -> Result<VersionSets, Status> {
    if let Some(failed) = plans.iter().find(|machine| !machine.problem.is_empty()) {
        return Err(refusal("not_planned", format!("{} can't plan the patch: {}", failed.node_name, failed.problem)));
    }
    let mut highest = rollcall_upgrades::VersionSets::default();
    for plan in plans.iter().filter_map(|machine| machine.patch.as_ref()) {
        highest.add(&plan.platform, plan.changes.iter().map(|change| (change.name.as_str(), change.to.as_str())));
    }
    let sets: Vec<_> = highest.iter().map(|(platform, versions)| convert::version_set(platform, versions)).collect();
    if sets.is_empty() {
        let message = "none of the machines can be patched now; `rollcall patch --dry-run` says why";
        return Err(refusal("not_planned", message.to_owned()));
    }
    Ok(convert::parse_sets(&sets)?)
}

/// The versions of the patch `id`, for those platforms on which a step has succeeded, and no failed one was skipped.
pub(super) fn versions_like(
    state: &State,
    id: RolloutId,
    min_age_ms: u64,
    now: WallTime,
) -> Result<VersionSets, Status> {
    if state.status_of(id).is_none() {
        return Err(convert::refused(&Rejection::UnknownRollout(id)));
    }
    let task = state.tasks().get(&id);
    let Some((task, Job::Patch(patch))) = task.map(|task| (task, &*task.target)) else {
        return Err(FieldError::new("like", format!("{id} is not a patch")).into());
    };
    expect_success_before(task, Millis(min_age_ms), now)?;
    let platforms = |is_wanted: fn(&Step) -> bool| -> BTreeSet<&str> {
        let steps = task.steps.values().filter(|step| is_wanted(step));
        steps.filter_map(|step| Some(&*step.machine().plan.as_ref()?.platform)).collect()
    };
    let failed = platforms(|step| step.phase == Phase::Skipped && step.failures > 0);
    let tried = &platforms(|step| step.phase == Phase::Succeeded) - &failed;
    let mut sets = patch.sets.clone();
    sets.retain(|platform, _| tried.contains(platform.as_str()));
    if sets.is_empty() {
        return Err(refusal("like_untried", format!("{id} has skipped all its machines, or one that had failed")));
    }
    Ok(sets)
}

fn expect_success_before(task: &Task, min_age: Millis, now: WallTime) -> Result<(), Status> {
    let id = task.id;
    let Some(ended) = task.ended.as_ref().filter(|_| task.status == RolloutStatus::Succeeded) else {
        return Err(refusal("like_untried", format!("{id} has not succeeded; see `rollcall rollout status {id}`")));
    };
    let age = Millis(now.0.saturating_sub(ended.at.wall_time.0));
    if age < min_age {
        let [age, left] = [age.0 / 1000, (min_age.0 - age.0).div_ceil(1000)].map(|it| Millis(it.saturating_mul(1000)));
        let message = format!("{id} succeeded {age} ago, and must be {min_age} old; try again in {left}");
        return Err(refusal("like_too_young", message));
    }
    Ok(())
}

/// A machine of another platform would install nothing, and count as patched.
pub(super) fn expect_known_platforms(
    state: &State,
    like: RolloutId,
    sets: &VersionSets,
    nodes: &BTreeSet<NodeId>,
) -> Result<(), Status> {
    let nodes = nodes.iter().filter_map(|id| state.nodes().get(id));
    for node in nodes.filter(|node| state.absence_of(node, JobKind::Patch).is_none()) {
        let platform = node.task_support.as_ref().map_or("", |support| &support.platform);
        if !platform.is_empty() && !sets.contains_key(platform) {
            let name = &node.name;
            let message = format!("{like} has not succeeded on {platform}, which {name} runs; leave {name} out");
            return Err(refusal("like_untried", message));
        }
    }
    Ok(())
}

fn refusal(reason: &str, message: String) -> Status {
    convert::problem(Code::FailedPrecondition, reason, message)
}
