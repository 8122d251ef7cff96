//! Fixes the versions of a patch: those that its machines are offered, or those of an earlier patch.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Millis, NodeId, RolloutId, WallTime};
use rollcall_planning::patch::sets_to_wire;
use rollcall_proto::v1;
use rollcall_rollout::{
    Group, Job, JobKind, Node, Phase, Rejection, RolloutStatus, StartTask, State, Step, Task, VersionSets, outage_in,
    trouble_of_machine,
};
use rollcall_upgrades::Manager;
use rollcall_upgrades::patch::Survey;
use tonic::{Code, Status};

use super::current_scans::await_scans;
use crate::api::calls::Api;
use crate::duties::sessions::Sessions;
use crate::messages::convert::{self, FieldError};

/// The highest version of each package that the machines of each platform would install.
pub(super) fn highest_versions(survey: &Survey) -> Result<VersionSets, Status> {
    expect_plans(survey)?;
    let sets = sets_to_wire(&survey.highest_versions());
    if sets.is_empty() && !survey.keeps_going {
        let message = "none of the machines can be patched now; `rollcall patch --dry-run` says why";
        return Err(refusal("not_planned", message.to_owned()));
    }
    Ok(convert::parse_sets(&sets)?)
}

/// Names only the first machine without a plan. There may be thousands.
pub(super) fn expect_plans(survey: &Survey) -> Result<(), Status> {
    survey.check_planned().map_err(|not_planned| {
        let mut problems = survey.answers.iter().filter_map(|(node, answer)| Some((node, answer.as_ref().err()?)));
        let (node, problem) = problems.next().expect("the check has found one");
        refusal(
            not_planned.name(),
            format!("{node} can't plan the patch: {problem}; --keep-going patches the other machines"),
        )
    })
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
    if let Some(machine) = task.machines.taken_back.values().next() {
        return Err(refusal("like_untried", format!("{id} proves nothing: {machine}")));
    }
    expect_success_before(state, task, Millis(min_age_ms), now)?;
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
    if task.ends_by_itself() {
        sets = installed_part_of(&sets, task)?;
    }
    expect_health(state, task)?;
    Ok(sets)
}

/// The versions that a successful step has installed. The others may be those of a machine that was left, or suspect.
fn installed_part_of(sets: &VersionSets, task: &Task) -> Result<VersionSets, Status> {
    let mut installed: VersionSets = sets.keys().map(|platform| (platform.clone(), BTreeMap::new())).collect();
    let succeeded = task.steps.values().filter(|step| step.phase == Phase::Succeeded);
    for received in succeeded.flat_map(|step| task.versions_received_by(step)) {
        if let Some(versions) = installed.get_mut(&received.platform) {
            versions.insert(received.name, received.version);
        }
    }
    if installed.values().all(BTreeMap::is_empty) {
        return Err(refusal("like_untried", format!("no successful step of {} has installed a version", task.id)));
    }
    Ok(installed)
}

fn groups_of<'a>(state: &'a State, task: &'a Task) -> impl Iterator<Item = &'a Group> {
    task.machines.groups.iter().filter_map(|name| state.groups().get(name))
}

/// The machines that the patch has succeeded on, and that are in service.
fn patched_machines<'a>(state: &'a State, task: &Task) -> Vec<&'a Node> {
    let succeeded = task.steps.values().filter(|step| step.phase == Phase::Succeeded);
    succeeded.filter_map(|step| state.nodes().get(&step.node)).filter(|node| node.out.is_none()).collect()
}

/// The patch proves its versions only while the machines that took them are healthy.
fn expect_health(state: &State, task: &Task) -> Result<(), Status> {
    let patched = patched_machines(state, task);
    let trouble = groups_of(state, task)
        .find_map(|group| outage_in(state, group))
        .or_else(|| patched.iter().find_map(|node| Some(trouble_of_machine(state, node)?.to_string())));
    let trouble = trouble.or_else(|| patched.is_empty().then(|| "its machines are out or were removed".to_owned()));
    trouble
        .map_or(Ok(()), |trouble| Err(refusal("like_unhealthy", format!("{} proves nothing now: {trouble}", task.id))))
}

/// The patch in `like` proves no version that somebody has downgraded since. Only the agents know that, and one may take
/// minutes for its scan. An agent of version 0.7, or one that reports no updates, can't say.
pub(super) async fn expect_no_downgrade(api: &Api, sessions: &Sessions, start: &StartTask) -> Result<(), Status> {
    let state = api.consensus()?.state().state;
    let Some(task) = start.like.and_then(|id| state.tasks().get(&id)) else { return Ok(()) };
    let mut asked = patched_machines(&state, task);
    asked.retain(|node| !node.ignores_staging() && node.pending.is_some());
    let query = v1::UpdatesQuery { installed: Some(v1::InstalledQuery::default()), ..v1::UpdatesQuery::default() };
    let mut answers = await_scans(api, sessions, query, asked.iter().map(|node| node.id).collect()).await?;
    for node in asked {
        let answer = answers.remove(&node.id).unwrap_or_default();
        let installed = answer.updates.map(|list| list.installed).unwrap_or_default();
        if installed.is_empty() {
            let message = format!(
                "{} proves nothing now: {name} has not named its versions; see `rollcall updates --nodes {name}`",
                task.id,
                name = node.name
            );
            return Err(refusal("like_unhealthy", message));
        }
        if let Some(downgrade) = downgrade_on(task, node, &installed) {
            return Err(refusal("like_untried", format!("{} proves nothing: {downgrade}", task.id)));
        }
    }
    Ok(())
}

/// Names the first package that is older than the patch has left it. A later patch may have raised or removed others.
fn downgrade_on(task: &Task, node: &Node, installed: &[v1::InstalledVersion]) -> Option<String> {
    let installed: BTreeMap<&String, &String> = installed.iter().map(|row| (&row.name, &row.version)).collect();
    task.versions_received_by(&task.steps[&node.id]).iter().find_map(|received| {
        let present = installed.get(&received.name)?;
        let is_older = Manager::of_platform(&received.platform).compare(present, &received.version).is_lt();
        is_older.then(|| {
            format!("{} was downgraded from {} to {present} on {}", received.name, received.version, node.name)
        })
    })
}

fn expect_success_before(state: &State, task: &Task, min_age: Millis, now: WallTime) -> Result<(), Status> {
    let id = task.id;
    let Some(ended) = task.ended.as_ref().filter(|_| task.status == RolloutStatus::Succeeded) else {
        return Err(refusal("like_untried", format!("{id} has not succeeded; see `rollcall rollout status {id}`")));
    };
    let outages = groups_of(state, task).filter_map(|group| Some((group.outage_ended_at?.wall_time, &group.name)));
    let (since, event) = match outages.max().filter(|(at, _)| *at > ended.at.wall_time) {
        Some((at, group)) => (at, format!("counts from an outage of {group} that ended")),
        None => (ended.at.wall_time, "succeeded".to_owned()),
    };
    let age = Millis(now.0.saturating_sub(since.0));
    if age < min_age {
        let [age, left] = [age.0 / 1000, (min_age.0 - age.0).div_ceil(1000)].map(|it| Millis(it.saturating_mul(1000)));
        let message = format!("{id} {event} {age} ago, and must be {min_age} old; try again in {left}");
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
