//! `TaskService`: says what a patch, a run or a drain would do, and starts it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::TryStreamExt as _;
use prost::Message as _;
use rollcall_ident::{Feature, NodeId, RolloutId};
use rollcall_proto::v1;
use rollcall_proto::v1::task_service_server::TaskService;
use rollcall_rollout::{Command, Job, StartTask, State};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::api::{Api, Caller};
use super::rollout::start_with;
use super::task_plans::machine_plans;
use super::task_selection::select_machines;
use super::task_versions::{expect_known_platforms, highest_versions, versions_like};
use super::{ResponseStream, Services};
use crate::convert::{self, AnswerLimit, FieldError};
use crate::raft::View;

#[tonic::async_trait]
impl TaskService for Services {
    type PlanStream = ResponseStream<v1::MachinePlan>;

    async fn plan(
        &self,
        request: Request<v1::TaskRequest>,
    ) -> Result<Response<ResponseStream<v1::MachinePlan>>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let (view, start) = self.resolve(&caller, &request).await?;
        self.plans(&caller, &view, request.options, &start).await.map(Response::new)
    }

    async fn start(&self, request: Request<v1::TaskRequest>) -> Result<Response<v1::StartRolloutResponse>, Status> {
        let mut caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let request = request.into_inner();
        // A retry gets the first outcome, whatever has happened to the machines since.
        if caller.has_tried_before(&self.api.read(&caller, None).await?.state, request.options.as_ref())? {
            self.api.expect_feature(Feature::Tasks, "task")?;
            let retry = Command::StartTask(Box::new(StartTask::retry_of(hash_of(&request)?)));
            return start_with(&self.api, &caller, limit, request.options, retry).await;
        }
        let (view, mut start) = self.resolve(&caller, &request).await?;
        if let Job::Patch(patch) = &*start.job
            && patch.sets.is_empty()
        {
            let mut patch = patch.clone();
            let asked_at = Instant::now();
            let plans = self.plans(&caller, &view, request.options.clone(), &start).await?;
            patch.sets = highest_versions(&plans.try_collect::<Vec<_>>().await?)?;
            start.job = Arc::new(Job::Patch(patch));
            // The agents have their own time limit, which is longer than that of a write.
            caller.deadline += asked_at.elapsed();
        }
        start_with(&self.api, &caller, limit, request.options, Command::StartTask(Box::new(start))).await
    }
}

impl Services {
    /// Turns a request into a command that the caller may give. A patch may still lack its versions.
    async fn resolve(&self, caller: &Caller, request: &v1::TaskRequest) -> Result<(View, StartTask), Status> {
        let mut job = convert::parse_job(request.job.clone())?;
        let like = parse_like(request, &job)?;
        let view = self.api.read(caller, None).await?;
        self.expect_support_for(&job)?;
        let state: &State = &view.state;
        let nodes: BTreeSet<NodeId> = select_machines(state, request, &job)?;
        caller.authorize_task(state, job.kind(), &nodes)?;
        if let (Some(like), Job::Patch(patch)) = (like, &mut job) {
            let now = self.api.now(&self.api.consensus()?, &view);
            patch.sets = versions_like(state, like, request.min_age_ms, now.wall_time)?;
            expect_known_platforms(state, like, &patch.sets, &nodes)?;
        }
        let is_all_at_once = request.parallel == 0 && !job.kind().takes_turns();
        let parallel = if is_all_at_once { u32::try_from(nodes.len()).unwrap_or(u32::MAX) } else { request.parallel };
        let request = Some(hash_of(request)?);
        Ok((view, StartTask { job: Arc::new(job), nodes, parallel, like, request }))
    }

    fn expect_support_for(&self, job: &Job) -> Result<(), Status> {
        if job.removes_old_kernels() {
            self.api.expect_feature(Feature::PatchRemovals, "remove_old_kernels")
        } else if job.reloads() {
            self.api.expect_feature(Feature::Reloads, "reload")
        } else if job.kind().takes_turns() {
            self.api.expect_feature(Feature::Tasks, &job.kind().to_string())
        } else {
            self.api.expect_feature(Feature::RunNow, "run_now")
        }
    }

    /// ORDER: no agent is asked about a task that the cluster would refuse.
    async fn plans(
        &self,
        caller: &Caller,
        view: &View,
        options: Option<v1::WriteOptions>,
        start: &StartTask,
    ) -> Result<ResponseStream<v1::MachinePlan>, Status> {
        Api::dry_run(caller, view, options, Command::StartTask(Box::new(start.clone()))).await?;
        machine_plans(&self.api, &self.sessions, &view.state, start)
    }
}

/// Hashes what the client asks for. The job and the labels are sorted first, because the order of a map's entries varies.
fn hash_of(request: &v1::TaskRequest) -> Result<[u8; 32], Status> {
    let rest = v1::TaskRequest { job: None, options: None, labels: HashMap::new(), ..request.clone() };
    let sorted = (convert::parse_job(request.job.clone())?, request.labels.iter().collect::<BTreeMap<_, _>>());
    Ok(blake3::Hasher::new().update(&rest.encode_to_vec()).update(format!("{sorted:?}").as_bytes()).finalize().into())
}

fn parse_like(request: &v1::TaskRequest, job: &Job) -> Result<Option<RolloutId>, FieldError> {
    let like = convert::optional("like", &request.like)?;
    match (like, job) {
        (None, _) if request.min_age_ms > 0 => Err(FieldError::new("min_age_ms", "needs `like`")),
        (Some(_), Job::Patch(patch)) if !patch.sets.is_empty() => {
            Err(FieldError::new("like", "names the versions, and so does `sets`; give only one"))
        }
        (Some(_), Job::Patch(patch)) if patch.rules.is_security_only => {
            Err(FieldError::new("like", "installs all versions of that patch, so it can't go with `security`"))
        }
        (Some(_), Job::Run(_) | Job::RunNow(_) | Job::Drain(_)) => Err(FieldError::new("like", "is only for a patch")),
        _ => Ok(like),
    }
}
