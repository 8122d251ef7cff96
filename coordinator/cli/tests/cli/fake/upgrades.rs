//! A peer that leaves each upgrade to the CLI's planner.

use rollcall_proto::v1::upgrade_service_server::UpgradeService;
use rollcall_proto::v1::*;
use tonic::{Code, Request, Response, Status};

use super::{Answers, Service, refusal};

fn needs_upload() -> Status {
    refusal(Code::FailedPrecondition, "needs_upload", "the release can't be copied")
}

#[tonic::async_trait]
impl UpgradeService for Service {
    type PlanStream = Answers<PlanUpgradeResponse>;

    async fn plan(&self, _: Request<UpgradeRequest>) -> Result<Response<Self::PlanStream>, Status> {
        Err(needs_upload())
    }

    async fn start(&self, _: Request<StartUpgradeRequest>) -> Result<Response<StartRolloutResponse>, Status> {
        Err(needs_upload())
    }
}
