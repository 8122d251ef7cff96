//! Asks the agents about a patch, and fixes its versions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use rollcall_ident::Accepted;
use rollcall_planning::LockWait;
use rollcall_planning::patch::{has_work, survey_of};
use rollcall_proto::v1;
use rollcall_rollout::{Job, Node, StartTask, State};
use rollcall_upgrades::patch::Survey;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use super::ResponseStream;
use super::task_plans::machine_plans;
use super::task_versions::{expect_no_downgrade, expect_plans, highest_versions};
use crate::api::calls::Api;
use crate::duties::sessions::Sessions;
use crate::messages::convert::refused_by_planner;

/// BOUND: how long a patch that keeps going waits for a further answer, once most machines have planned.
const LATE_ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the machines' plans, and gives a patch without versions the highest. `is_strict` adds the checks of
/// `rollcall patch`, and its wait for a locked package manager.
pub(super) async fn settle(
    api: &Api,
    sessions: &Sessions,
    start: &mut StartTask,
    guards: Option<&Accepted>,
    is_strict: bool,
) -> Result<(Vec<v1::MachinePlan>, Survey), Status> {
    if start.like.is_some() {
        expect_no_downgrade(api, sessions, start).await?;
    }
    let (plans, survey) = ask(api, sessions, start, guards, is_strict).await?;
    if start.like.is_some() {
        survey.check_offered().map_err(|refusal| refused_by_planner(&refusal))?;
    }
    if let Job::Patch(patch) = &*start.job {
        survey.check_matched(&patch.rules.packages).map_err(|refusal| refused_by_planner(&refusal))?;
    }
    match Arc::make_mut(&mut start.job) {
        Job::Patch(patch) if patch.sets.is_empty() => patch.sets = highest_versions(&survey)?,
        _ => return Ok((plans, survey)),
    }
    let unplanned = plans.iter().filter(|machine| survey.keeps_going && machine.patch.is_none());
    start.unplanned_nodes = unplanned.filter_map(|machine| machine.node_id.parse().ok()).collect();
    if is_strict && survey.is_outdated_by(&survey.highest_versions()) {
        return ask(api, sessions, start, guards, is_strict).await;
    }
    Ok((plans, survey))
}

pub(super) async fn ask(
    api: &Api,
    sessions: &Sessions,
    start: &StartTask,
    guards: Option<&Accepted>,
    awaits_locks: bool,
) -> Result<(Vec<v1::MachinePlan>, Survey), Status> {
    let began_at = Instant::now();
    let mut wait = LockWait::default();
    loop {
        let state = api.consensus()?.state().state;
        let answers = machine_plans(api, sessions, &state, start, guards)?;
        let dispensable = if awaits_locks { BTreeMap::new() } else { able_to_plan_later(&state, start) };
        let plans = collect(answers, start.nodes.len(), dispensable).await?;
        if !(awaits_locks && wait.goes_on(&plans, began_at.elapsed(), |_| ())) {
            let survey = survey_of(&plans, start.terms.keeps_going);
            return expect_plans(&survey).map(|()| (plans, survey));
        }
        sleep(LockWait::PAUSE).await;
    }
}

/// The names, by id, of the machines that get all their updates although they had no plan at the start.
fn able_to_plan_later(state: &State, start: &StartTask) -> BTreeMap<String, String> {
    let is_able = |node: &&Node| {
        let mut groups = node.services.keys().filter_map(|name| state.groups().get(name));
        groups.all(|group| !group.policy.approval_required)
    };
    let nodes = start.nodes.iter().filter(|_| start.terms.keeps_going).filter_map(|id| state.nodes().get(id));
    nodes.filter(is_able).map(|node| (node.id.to_string(), node.name.to_string())).collect()
}

/// One answer for each machine. A slow minority of `dispensable` ones does not delay the work of the others.
async fn collect(
    mut answers: ResponseStream<v1::MachinePlan>,
    machine_count: usize,
    mut dispensable: BTreeMap<String, String>,
) -> Result<Vec<v1::MachinePlan>, Status> {
    let mut plans = Vec::new();
    let mut planned_count = 0;
    let mut is_work_waiting = false;
    loop {
        let missing_count = machine_count.saturating_sub(plans.len());
        let may_start = is_work_waiting && missing_count < planned_count && missing_count == dispensable.len();
        let next = answers.try_next();
        let Ok(answer) = (if may_start { timeout(LATE_ANSWER_TIMEOUT, next).await } else { Ok(next.await) }) else {
            break;
        };
        let Some(plan) = answer? else { return Ok(plans) };
        dispensable.remove(&plan.node_id);
        planned_count += usize::from(plan.patch.is_some());
        is_work_waiting |= plan.patch.as_ref().is_some_and(has_work);
        plans.push(plan);
    }
    plans.extend(dispensable.into_iter().map(|(node_id, node_name)| v1::MachinePlan {
        node_id,
        node_name,
        problem: "it has not answered yet".to_owned(),
        ..v1::MachinePlan::default()
    }));
    Ok(plans)
}

/// Whether the task is a patch whose versions are still to be chosen.
pub(super) fn lacks_versions(start: &StartTask) -> bool {
    matches!(&*start.job, Job::Patch(patch) if patch.sets.is_empty() && patch.rollback.is_none())
}

#[cfg(test)]
mod tests {
    use futures::stream::FuturesUnordered;

    use super::*;

    /// The seconds until the start, and the number of plans by then. Each machine answers after its delay.
    async fn start_after(delays_s: &[u64], change_count: u32, dispensable_count: usize) -> (u64, usize) {
        let answers = delays_s.iter().copied().enumerate().map(|(number, delay_s)| async move {
            sleep(Duration::from_secs(delay_s)).await;
            let patch = Some(v1::PatchPlan { more_changes: change_count, ..Default::default() });
            Ok(v1::MachinePlan { node_id: number.to_string(), patch, ..Default::default() })
        });
        let dispensable = (0..dispensable_count).map(|number| (number.to_string(), String::new())).collect();
        let began_at = Instant::now();
        let plans = collect(Box::pin(FuturesUnordered::from_iter(answers)), delays_s.len(), dispensable).await;
        let plans = plans.expect("no answer is an error");
        assert_eq!(plans.len(), delays_s.len());
        (began_at.elapsed().as_secs(), plans.iter().filter(|plan| plan.patch.is_some()).count())
    }

    #[tokio::test(start_paused = true)]
    async fn work_starts_without_a_slow_minority_that_can_plan_later() {
        assert_eq!(start_after(&[1, 2, 300], 1, 3).await, (7, 2));
        assert_eq!(start_after(&[1, 1, 1, 5, 9], 1, 5).await, (9, 5), "answers keep coming");
        assert_eq!(start_after(&[1, 299, 300], 1, 3).await, (300, 3), "most are slow");
        assert_eq!(start_after(&[1, 2, 300], 0, 3).await, (300, 3), "no work waits");
        assert_eq!(start_after(&[1, 2, 300], 1, 2).await, (300, 3), "it can't plan later");
    }
}
