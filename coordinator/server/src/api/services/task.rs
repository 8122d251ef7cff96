//! `TaskService`: says what a patch, a run or a drain would do, and starts it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::TryFutureExt as _;
use prost::Message as _;
use rollcall_ident::{Accepted, Feature, NodeId, RolloutId, WallTime, mask_arguments};
use rollcall_proto::v1;
use rollcall_proto::v1::task_service_server::TaskService;
use rollcall_rollout::{Command, Job, PatchJob, PatchTerms, StartTask, State, TaskRejection};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::rollout::start_with;
use super::task_patch::{lacks_versions, settle};
use super::task_plans::{explained, machine_plans};
use super::task_selection::select_machines;
use super::task_versions::{expect_known_platforms, expect_no_downgrade, versions_like};
use super::{ResponseStream, Services};
use crate::api::calls::{Api, Caller};
use crate::consensus::raft::View;
use crate::messages::convert::{self, AnswerLimit, FieldError};

#[tonic::async_trait]
impl TaskService for Services {
    type PlanStream = ResponseStream<v1::MachinePlan>;

    async fn plan(
        &self,
        request: Request<v1::TaskRequest>,
    ) -> Result<Response<ResponseStream<v1::MachinePlan>>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let (view, mut start) = self.resolve(&caller, &request).await?;
        let guards = guards_of(&view.state, request.options.as_ref())?;
        expect_acceptance(&caller, &view, request.options, &start).await?;
        let answers: Self::PlanStream = if request.strict {
            let (plans, _) = settle(&self.api, &self.sessions, &mut start, guards.as_ref(), true).await?;
            Box::pin(futures::stream::iter(plans.into_iter().map(Ok)))
        } else {
            let plans = machine_plans(&self.api, &self.sessions, &view.state, &start, guards.as_ref())?;
            if start.like.is_some() { self.unless_downgraded(start.clone(), plans) } else { plans }
        };
        Ok(Response::new(explained(self.api.consensus()?, State::clone(&view.state), start, answers)))
    }

    async fn start(&self, request: Request<v1::TaskRequest>) -> Result<Response<v1::StartRolloutResponse>, Status> {
        let mut caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let request = request.into_inner();
        // A retry gets the first outcome, whatever has happened to the machines since.
        if caller.has_tried_before(&self.api.read(&caller, None).await?.state, request.options.as_ref())? {
            let retry = Command::StartTask(Box::new(StartTask::retry_of(hash_of(&request)?)));
            return start_with(&self.api, &caller, limit, request.options, retry).await;
        }
        let (view, mut start) = self.resolve(&caller, &request).await?;
        let asked_at = Instant::now();
        if request.strict || lacks_versions(&start) {
            expect_acceptance(&caller, &view, request.options.clone(), &start).await?;
            let guards = guards_of(&view.state, request.options.as_ref())?;
            let (_, survey) = settle(&self.api, &self.sessions, &mut start, guards.as_ref(), request.strict).await?;
            if request.strict {
                survey.check_work().map_err(|refusal| convert::refused_by_planner(&refusal))?;
            }
        } else if start.like.is_some() {
            expect_no_downgrade(&self.api, &self.sessions, &start).await?;
        }
        // The agents have their own time limit, which is longer than that of a write.
        caller.deadline += asked_at.elapsed();
        start_with(&self.api, &caller, limit, request.options, Command::StartTask(Box::new(start))).await
    }
}

impl Services {
    /// The check is part of the stream, because a client waits longer for an answer than for the stream to open.
    fn unless_downgraded(
        &self,
        start: StartTask,
        plans: ResponseStream<v1::MachinePlan>,
    ) -> ResponseStream<v1::MachinePlan> {
        let api = self.api.clone();
        let sessions = self.sessions.clone();
        let checked = async move { expect_no_downgrade(&api, &sessions, &start).await.map(|()| plans) };
        Box::pin(checked.try_flatten_stream())
    }

    /// Turns a request into a command that the caller may give. A patch may still lack its versions.
    async fn resolve(&self, caller: &Caller, request: &v1::TaskRequest) -> Result<(View, StartTask), Status> {
        let mut job = job_of(request)?;
        let (terms, unplanned_nodes) = terms_of(request)?;
        let like = parse_like(request, &job)?;
        if request.strict && (!matches!(job, Job::Patch(_)) || job.rollback().is_some()) {
            return Err(FieldError::new("strict", "is only for a patch").into());
        }
        let view = self.api.read(caller, None).await?;
        refuse_schedule_options(&job)?;
        let state: &State = &view.state;
        let mut nodes: BTreeSet<NodeId> = select_machines(state, request, &job)?;
        if let Job::Patch(PatchJob { rollback: Some(rollback), timeout, .. }) = &job {
            let (patch, its_job) = state.patch_to_take_back(rollback).map_err(|refusal| convert::refused(&refusal))?;
            if request.node_ids.is_empty() {
                nodes = patch.machines_with_packages().filter(|node| nodes.contains(node)).collect();
            }
            if nodes.is_empty() {
                return Err(convert::refused(
                    &TaskRejection::NotChangedByPatch { rollout: patch.id, node: None }.into(),
                ));
            }
            let way_back = its_job.taken_back_by(rollback.clone());
            job = Job::Patch(PatchJob { timeout: timeout.or(way_back.timeout), ..way_back });
        }
        caller.authorize_task(state, job.kind(), &nodes)?;
        if let (Some(like), Job::Patch(patch)) = (like, &mut job) {
            let now = self.api.now(&self.api.consensus()?, &view);
            patch.sets = versions_like(state, like, request.min_age_ms, now.wall_time)?;
            expect_known_platforms(state, like, &patch.sets, &nodes)?;
        }
        if let Job::Run(run) | Job::RunNow(run) = &mut job
            && state.has(Feature::MaskedEvents)
        {
            run.masked_arguments = Some(mask_arguments(&run.arguments)).filter(|masked| *masked != run.arguments);
        }
        let is_all_at_once = request.parallel == 0 && !job.kind().takes_turns();
        let parallel = if is_all_at_once { u32::try_from(nodes.len()).unwrap_or(u32::MAX) } else { request.parallel };
        let request = Some(hash_of(request)?);
        Ok((view, StartTask { job: Arc::new(job), nodes, parallel, like, request, terms, unplanned_nodes }))
    }
}

/// The guards that the task would get now.
fn guards_of(state: &State, options: Option<&v1::WriteOptions>) -> Result<Option<Accepted>, FieldError> {
    let accepted = convert::parse_accepted(options.map_or(&[], |options| &options.accept))?;
    Ok(state.has(Feature::TurnGuards).then_some(accepted))
}

fn refuse_schedule_options(job: &Job) -> Result<(), FieldError> {
    if matches!(job, Job::Patch(patch) if !patch.rules.accepted_risks.is_empty()) {
        Err(FieldError::new("accept", "is only for a schedule; a patch takes it in `options`"))
    } else if job.rolls_back_on_failure() {
        Err(FieldError::new("on_failure", "is only for a schedule; a person takes a patch back by its id"))
    } else {
        Ok(())
    }
}

/// ORDER: no agent is asked about a task that the cluster would refuse.
async fn expect_acceptance(
    caller: &Caller,
    view: &View,
    options: Option<v1::WriteOptions>,
    start: &StartTask,
) -> Result<(), Status> {
    Api::dry_run(caller, view, options, Command::StartTask(Box::new(start.clone()))).await.map(drop)
}

/// Hashes what the client asks for. The job and the labels are sorted first, because the order of a map's entries varies.
fn hash_of(request: &v1::TaskRequest) -> Result<[u8; 32], Status> {
    let unattended_patch = request.unattended_patch.clone().map(|given| v1::UnattendedPatch { patch: None, ..given });
    let rest =
        v1::TaskRequest { job: None, unattended_patch, options: None, labels: HashMap::new(), ..request.clone() };
    let sorted = (job_of(request)?, request.labels.iter().collect::<BTreeMap<_, _>>());
    Ok(blake3::Hasher::new().update(&rest.encode_to_vec()).update(format!("{sorted:?}").as_bytes()).finalize().into())
}

fn job_of(request: &v1::TaskRequest) -> Result<Job, FieldError> {
    let Some(unattended) = &request.unattended_patch else { return convert::parse_job(request.job.clone()) };
    if request.job.is_some() {
        return Err(FieldError::new("unattended_patch", "takes the place of `job`; give only one"));
    }
    let patch = unattended.patch.clone().unwrap_or_default();
    convert::parse_job(Some(v1::Job { kind: Some(v1::job::Kind::Patch(patch)) }))
}

/// A patch's terms, and its machines without a plan.
fn terms_of(request: &v1::TaskRequest) -> Result<(PatchTerms, BTreeSet<NodeId>), FieldError> {
    let Some(unattended) = &request.unattended_patch else { return Ok(Default::default()) };
    let v1::PatchTerms { keep_going, until_ms } = unattended.terms.unwrap_or_default();
    let terms = PatchTerms { keeps_going: keep_going, until: until_ms.map(WallTime), puts_off_risks: false };
    if !terms.are_set() {
        return Err(FieldError::new("terms", "needs `keep_going` or `until_ms`; a plain patch is a `job`"));
    }
    let unplanned = unattended.unplanned_node_ids.iter().map(|id| convert::required("unplanned_node_ids", id));
    Ok((terms, unplanned.collect::<Result<_, _>>()?))
}

fn parse_like(request: &v1::TaskRequest, job: &Job) -> Result<Option<RolloutId>, FieldError> {
    let like = convert::optional("like", &request.like)?;
    match (like, job) {
        (None, _) if request.min_age_ms > 0 => Err(FieldError::new("min_age_ms", "needs `like`")),
        (Some(_), job) if job.rollback().is_some() => Err(FieldError::new("like", "is only for a patch")),
        (Some(_), Job::Patch(patch)) if !patch.sets.is_empty() => {
            Err(FieldError::new("like", "names the versions, and so does `sets`; give only one"))
        }
        (Some(_), Job::Patch(patch)) if patch.rules.is_security_only => {
            Err(FieldError::new("like", "installs all versions of that patch, so it can't go with `security`"))
        }
        (Some(_), job) if job.names_packages() => {
            Err(FieldError::new("like", "installs all versions of that patch, so it can't go with `packages`"))
        }
        (Some(_), Job::Run(_) | Job::RunNow(_) | Job::Drain(_)) => Err(FieldError::new("like", "is only for a patch")),
        _ => Ok(like),
    }
}
