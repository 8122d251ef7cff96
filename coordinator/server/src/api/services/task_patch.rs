//! Asks the agents about a patch, and fixes its versions.

use std::sync::Arc;

use futures::TryStreamExt as _;
use rollcall_planning::LockWait;
use rollcall_planning::patch::survey_of;
use rollcall_proto::v1;
use rollcall_rollout::{Job, StartTask};
use rollcall_upgrades::patch::Survey;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::task_plans::machine_plans;
use super::task_versions::{expect_plans, highest_versions};
use crate::api::calls::Api;
use crate::duties::sessions::Sessions;
use crate::messages::convert::refused_by_planner;

/// Returns the machines' plans, and gives a patch without versions the highest. `is_strict` adds the checks of
/// `rollcall patch`, and its wait for a locked package manager.
pub(super) async fn settle(
    api: &Api,
    sessions: &Sessions,
    start: &mut StartTask,
    is_strict: bool,
) -> Result<(Vec<v1::MachinePlan>, Survey), Status> {
    let (plans, survey) = ask(api, sessions, start, is_strict).await?;
    if start.like.is_some() {
        survey.check_offered().map_err(|refusal| refused_by_planner(&refusal))?;
    }
    match Arc::make_mut(&mut start.job) {
        Job::Patch(patch) if patch.sets.is_empty() => patch.sets = highest_versions(&survey)?,
        _ => return Ok((plans, survey)),
    }
    let unplanned = plans.iter().filter(|machine| survey.keeps_going && machine.patch.is_none());
    start.unplanned_nodes = unplanned.filter_map(|machine| machine.node_id.parse().ok()).collect();
    if is_strict && survey.is_outdated_by(&survey.highest_versions()) {
        return ask(api, sessions, start, is_strict).await;
    }
    Ok((plans, survey))
}

pub(super) async fn ask(
    api: &Api,
    sessions: &Sessions,
    start: &StartTask,
    awaits_locks: bool,
) -> Result<(Vec<v1::MachinePlan>, Survey), Status> {
    let began_at = Instant::now();
    let mut wait = LockWait::default();
    loop {
        let plans = machine_plans(api, sessions, &api.consensus()?.state().state, start)?;
        let plans: Vec<v1::MachinePlan> = plans.try_collect().await?;
        if !(awaits_locks && wait.goes_on(&plans, began_at.elapsed(), |_| ())) {
            let survey = survey_of(&plans, start.terms.keeps_going);
            return expect_plans(&survey).map(|()| (plans, survey));
        }
        sleep(LockWait::PAUSE).await;
    }
}

/// Whether the task is a patch whose versions are still to be chosen.
pub(super) fn lacks_versions(start: &StartTask) -> bool {
    matches!(&*start.job, Job::Patch(patch) if patch.sets.is_empty())
}
