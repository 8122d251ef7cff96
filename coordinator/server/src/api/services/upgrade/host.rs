//! Answers the planner's questions from this peer's state, its copies of the releases and the agents.

use futures::{FutureExt as _, TryStreamExt as _};
use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_planning::upgrade::NEEDS_UPLOAD;
use rollcall_planning::{Cluster, Inspected, LockWait, PackRelease, Stored};
use rollcall_proto::v1;
use rollcall_proto::v1::plan_upgrade_response::Kind;
use rollcall_release::recipes::RecipeError;
use rollcall_rollout::{Rejection, StoreRejection};
use rollcall_upgrades::Refusal;
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

use super::staged_offers::StagedOffers;
use crate::api::calls::{Api, Caller};
use crate::api::services::inspection;
use crate::api::services::rollout::listed;
use crate::consensus::raft::{Consensus, View};
use crate::duties::releases::unpack;
use crate::duties::sessions::Sessions;
use crate::messages::convert;
use crate::messages::convert::store::stored_release;

/// The cluster, as one caller may read it.
pub(super) struct Host {
    pub api: Api,
    pub consensus: Consensus,
    pub sessions: Sessions,
    pub caller: Caller,
    /// A start has no stream on which it could name a lock's holder, so it fails instead.
    pub awaits_locks: bool,
    pub progress: UnboundedSender<Kind>,
    /// Present for a schedule that follows another.
    pub staged: Option<StagedOffers>,
    pub _slot: OwnedSemaphorePermit,
}

/// Why there is no plan.
#[derive(Debug, thiserror::Error)]
pub(super) enum PlanError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("the peers can't make this upgrade: {0}; `rollcall upgrade` with the role publisher writes a new release")]
    Release(#[from] RecipeError),
    #[error(transparent)]
    Call(#[from] Status),
}

impl From<Rejection> for PlanError {
    fn from(rejection: Rejection) -> Self {
        convert::refused(&rejection).into()
    }
}

impl From<PlanError> for Status {
    fn from(error: PlanError) -> Self {
        match error {
            PlanError::Refused(refusal) => convert::refused_by_planner(&refusal),
            PlanError::Release(_) => convert::problem(Code::FailedPrecondition, NEEDS_UPLOAD, error.to_string()),
            PlanError::Call(status) => status,
        }
    }
}

impl Host {
    /// The latest state. The call has begun with a linearizable read, so it is not older than that.
    pub fn view(&self) -> Result<View, Status> {
        let view = self.consensus.state();
        self.api.confirm(&self.caller, &view.state)?;
        Ok(view)
    }

    /// A start has no stream, and drops these.
    pub fn report(&self, progress: Kind) {
        drop(self.progress.send(progress));
    }
}

impl Cluster for Host {
    type Error = PlanError;

    fn is_refusal(error: &PlanError) -> bool {
        matches!(error, PlanError::Call(status) if matches!(status.code(), Code::PermissionDenied | Code::NotFound))
    }

    async fn time_ms(&self) -> Result<u64, PlanError> {
        let view = self.view()?;
        Ok(self.api.now(&self.consensus, &view).cluster_time.0)
    }

    async fn group(&self, name: &GroupName) -> Result<Option<v1::GetGroupResponse>, PlanError> {
        let View { state, revision, .. } = &self.view()?;
        Ok(state.groups().get(name).map(|group| v1::GetGroupResponse {
            revision: revision.0,
            group: Some(convert::group(state, group)),
            trusted_groups: state.groups_trusted_by(group).iter().map(ToString::to_string).collect(),
        }))
    }

    async fn nodes(&self, group: &GroupName) -> Result<Vec<v1::Node>, PlanError> {
        let state = &self.view()?.state;
        let members = state.groups().get(group).into_iter().flat_map(|group| state.members(group));
        Ok(members.map(|(node, _)| convert::node(state, node)).collect())
    }

    async fn rollouts(&self, group: &GroupName) -> Result<Vec<v1::Rollout>, PlanError> {
        let state = &self.view()?.state;
        let ids = listed(state, Some(group)).into_iter();
        Ok(ids.filter_map(|id| convert::rollout_or_task(state, id, state.now().cluster_time)).collect())
    }

    async fn stored(&self, package: &str) -> Result<Stored, PlanError> {
        let state = &self.view()?.state;
        let package = package.parse().ok();
        let releases =
            state.store().releases().iter().filter(|(release, _)| Some(release.package()) == package.as_ref());
        Ok(releases.map(|(release, stored)| stored_release(release, stored)).collect())
    }

    async fn release(&self, ident: &ReleaseIdent) -> Result<Result<PackRelease, RecipeError>, PlanError> {
        let state = self.view()?.state;
        state.authorize_download(self.caller.proof(), ident)?;
        let archive = state.store().get(ident).map(|stored| stored.archive);
        let archive = archive.ok_or_else(|| Rejection::from(StoreRejection::NotStored(ident.clone())))?;
        unpack(self.consensus.copies(), ident, archive).boxed().await.map_err(|error| {
            convert::retry_later("not_read", format!("peer {} can't read {ident}: {error}", self.consensus.peer_id()))
                .into()
        })
    }

    async fn inspect(&self, query: v1::InventoryQuery) -> Result<Vec<Inspected>, PlanError> {
        let request = v1::InspectRequest { query: Some(query.clone()), ..v1::InspectRequest::default() };
        let began_at = Instant::now();
        let mut wait = LockWait::default();
        loop {
            let answers =
                inspection::start(&self.api, &self.sessions, &self.caller, &self.view()?.state, request.clone())?;
            let mut answers: Vec<v1::InspectResponse> = answers.try_collect().await?;
            if let Some(staged) = &self.staged {
                staged.restrict(&self.view()?.state, &query, &mut answers);
            }
            if !(self.awaits_locks && wait.goes_on(&answers, began_at.elapsed(), |text| self.note(text))) {
                return Ok(Inspected::all_of(answers, self));
            }
            sleep(LockWait::PAUSE).await;
        }
    }

    async fn quarantine(&self) -> Result<Vec<v1::QuarantinedRelease>, PlanError> {
        let state = &self.view()?.state;
        Ok(state.quarantine().iter().map(|(release, entry)| convert::quarantined(release, entry)).collect())
    }

    async fn limit(&self) -> Result<Vec<String>, PlanError> {
        let state = &self.view()?.state;
        let limit = state.identify(self.caller.proof(), state.now())?.limit();
        Ok(limit.0.iter().map(ToString::to_string).collect())
    }

    fn note(&self, text: &str) {
        self.report(Kind::Note(text.to_owned()));
    }
}
