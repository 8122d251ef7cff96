//! `TokenService`.

use rollcall_proto::v1;
use rollcall_proto::v1::token_service_server::TokenService;
use rollcall_rollout::{Command, Event, StepChange};
use tonic::{Request, Response, Status};

use super::Services;
use super::event::record_at;
use crate::api::calls::{Caller, find_node};
use crate::messages::convert;

#[tonic::async_trait]
impl TokenService for Services {
    async fn list(&self, request: Request<v1::ListTokensRequest>) -> Result<Response<v1::ListTokensResponse>, Status> {
        let caller = Caller::of(&request);
        let view = self.api.read(&caller, request.into_inner().options).await?;
        let now = self.api.now(&self.api.consensus()?, &view);
        let state = &view.state;
        Ok(Response::new(v1::ListTokensResponse {
            revision: view.revision.0,
            now: Some(convert::moment(now)),
            tokens: convert::tokens(state, now.cluster_time),
            locks: convert::locks(state),
        }))
    }

    async fn revoke(
        &self,
        request: Request<v1::RevokeTokenRequest>,
    ) -> Result<Response<v1::RevokeTokenResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::RevokeTokenRequest { node, force, options } = request.into_inner();
        let view = self.api.read(&caller, None).await?;
        let node = find_node(&view.state, &node)?.id;
        let written = self.api.write(&caller, options, Command::RevokeToken { node, force }).await?;
        // Look in the history, because the token is already gone on a retry. Its event has the first attempt's
        // revision.
        let record = record_at(&self.api.consensus()?, written.revision, caller.deadline).await;
        let rollout = record.iter().flat_map(|record| &record.events).find_map(|event| match event {
            Event::TokenRevoked { rollout, .. } => Some(rollout.to_string()),
            Event::Task(event) if matches!(event.step(), Some((.., StepChange::Revoked(_)))) => {
                Some(event.rollout.to_string())
            }
            _ => None,
        });
        Ok(Response::new(v1::RevokeTokenResponse {
            revision: written.revision.0,
            rollout_id: rollout.unwrap_or_default(),
        }))
    }
}
