//! `UpgradeService`: hosts the planner of upgrades.
//!
//! No peer remembers a plan. A start plans again, and goes ahead only if that gives the plan's id. So any peer can take it,
//! and the caller supplies neither an archive nor a pin.

mod host;
mod plan;
mod plan_id;
pub(super) mod scheduled;
mod staged_offers;
mod staging;

use std::time::Duration;

use futures::FutureExt as _;
use prost::Message as _;
use rollcall_ident::GroupName;
use rollcall_planning::upgrade::Lists;
use rollcall_proto::v1;
use rollcall_proto::v1::plan_upgrade_response::Kind;
use rollcall_proto::v1::upgrade_service_server::UpgradeService;
use rollcall_rollout::{Command, Upgrade};
use rollcall_upgrades::Refusal;
use rollcall_upgrades::upgrade::VersionOptions;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{Instant, sleep};
use tonic::{Code, Request, Response, Status};

use self::host::{Host, PlanError};
use self::plan_id::PlanId;
use super::inspection::until_stopping;
use super::rollout::start_with;
use super::upload::{RECORD_TIMEOUT, confirm_copies};
use super::{ResponseStream, Services};
use crate::api::calls::Caller;
use crate::messages::convert::{self, AnswerLimit, FieldError};

/// BOUND: the upgrades that one peer plans at a time. Each holds a few releases in temporary folders.
pub(super) const MAX_PLANS: usize = 32;

/// A plan's stream is never silent for longer.
const HEARTBEAT: Duration = Duration::from_secs(20);

type Started = Result<Response<v1::StartRolloutResponse>, Status>;

/// A checked request to start.
struct Start {
    group: GroupName,
    intent: VersionOptions,
    plan_id: PlanId,
    options: Option<v1::WriteOptions>,
    /// The same for every try.
    hash: [u8; 32],
    limit: AnswerLimit,
}

#[tonic::async_trait]
impl UpgradeService for Services {
    type PlanStream = ResponseStream<v1::PlanUpgradeResponse>;

    async fn plan(
        &self,
        request: Request<v1::UpgradeRequest>,
    ) -> Result<Response<ResponseStream<v1::PlanUpgradeResponse>>, Status> {
        let caller = Caller::of(&request);
        let (group, intent) = convert::upgrade_intent(request.get_ref())?;
        let (host, mut progress) = self.host_for(&caller, &group).await?;
        let messages = async_stream::stream! {
            let mut planning = plan::make(&host, &group, &intent, Lists::Refreshed, caller.wall_time()).boxed();
            let planned = loop {
                let kind = tokio::select! {
                    planned = &mut planning => break planned,
                    kind = progress.recv() => kind,
                    () = sleep(HEARTBEAT) => None,
                };
                yield Ok(v1::PlanUpgradeResponse { kind });
            };
            while let Ok(kind) = progress.try_recv() {
                yield Ok(v1::PlanUpgradeResponse { kind: Some(kind) });
            }
            // tonic may drop the messages that are ready together with an error.
            tokio::task::yield_now().await;
            yield planned.map(|planned| v1::PlanUpgradeResponse { kind: Some(Kind::Plan(planned.plan)) }).map_err(Status::from);
        };
        Ok(Response::new(until_stopping(&self.api, messages)))
    }

    async fn start(&self, request: Request<v1::StartUpgradeRequest>) -> Started {
        let mut caller = Caller::of(&request);
        let limit = AnswerLimit::of(&request);
        let mut request = request.into_inner();
        let options = request.options.take();
        let upgrade = request.upgrade.as_ref().ok_or_else(|| FieldError::new("upgrade", "is missing"))?;
        let (group, intent) = convert::upgrade_intent(upgrade)?;
        let hash = blake3::hash(&request.encode_to_vec()).into();
        let start = Start { group, intent, plan_id: request.plan_id.parse()?, options, hash, limit };
        if let Some(first) = self.first_outcome(&caller, &start).await? {
            return Ok(first);
        }
        let started = self.plan_and_start(caller.clone(), &start).boxed().await;
        match started {
            // An earlier try may have entered the log while this one was planning.
            Err(refusal) if !matches!(refusal.code(), Code::Unknown | Code::Unavailable) => {
                caller.deadline = Instant::now() + RECORD_TIMEOUT;
                self.first_outcome(&caller, &start).await?.ok_or(refusal)
            }
            started => started,
        }
    }
}

impl Services {
    /// ORDER: no agent is asked for a caller who could start no upgrade of the group.
    async fn host_for(&self, caller: &Caller, group: &GroupName) -> Result<(Host, UnboundedReceiver<Kind>), Status> {
        let view = self.api.read(caller, None).await?;
        caller.authorize_routine_upgrade(&view.state, group)?;
        let busy = |_| convert::retry_later("busy", format!("this peer plans {MAX_PLANS} upgrades already; try again"));
        // BOUND: a plan has a few notes for each member.
        let (progress, receiver) = unbounded_channel();
        let host = Host {
            staged: None,
            api: self.api.clone(),
            consensus: self.api.consensus()?,
            sessions: self.sessions.clone(),
            caller: caller.clone(),
            awaits_locks: true,
            progress,
            _slot: self.upgrade_plans.clone().try_acquire_owned().map_err(busy)?,
        };
        Ok((host, receiver))
    }

    /// The outcome of an earlier try, whatever has happened to the group since.
    async fn first_outcome(
        &self,
        caller: &Caller,
        start: &Start,
    ) -> Result<Option<Response<v1::StartRolloutResponse>>, Status> {
        let view = self.api.read(caller, None).await?;
        if !caller.has_tried_before(&view.state, start.options.as_ref())? {
            return Ok(None);
        }
        let retry = Command::StartUpgrade(Box::new(Upgrade::retry_of(start.group.clone(), start.hash)));
        start_with(&self.api, caller, start.limit, start.options.clone(), retry).await.map(Some)
    }

    async fn plan_and_start(&self, mut caller: Caller, start: &Start) -> Started {
        start.plan_id.check_age(caller.wall_time())?;
        let host = Host { awaits_locks: false, ..self.host_for(&caller, &start.group).await?.0 };
        let planned =
            match plan::make(&host, &start.group, &start.intent, Lists::Present, start.plan_id.made_at).boxed().await {
                // They have answered for the plan, and may be on their way to another peer.
                Err(PlanError::Refused(refusal @ Refusal::NoAnswer { .. })) => {
                    return Err(convert::retry_later(refusal.name(), convert::refused_by_planner(&refusal).message()));
                }
                planned => planned?,
            };
        let Some(ready) = planned.ready.filter(|ready| ready.id == start.plan_id) else {
            let message = format!("the upgrade of {} would now differ from its plan; nothing was changed", start.group);
            return Err(convert::problem(Code::Aborted, "plan_changed", message));
        };
        ready.release.spread(&host.consensus).boxed().await?;
        let mut options = start.options.clone().unwrap_or_default();
        options.expected_revision = match options.expected_revision {
            0 => ready.revision.0,
            given => given.min(ready.revision.0),
        };
        // The agents have their own time limit, which is longer than that of a write.
        caller.deadline = Instant::now() + RECORD_TIMEOUT;
        let command = Command::StartUpgrade(Box::new(Upgrade { request: Some(start.hash), ..ready.upgrade }));
        let started = start_with(&self.api, &caller, start.limit, Some(options), command).await?;
        confirm_copies(&host.consensus, &host.consensus.state(), &ready.release.ident).boxed().await?;
        Ok(started)
    }
}
