//! `AgentService`: accepts agent sessions.

use rollcall_proto::v1;
use rollcall_proto::v1::agent_service_server::AgentService;
use tonic::{Request, Response, Status, Streaming};

use super::{ResponseStream, Services};
use crate::api::calls::Caller;
use crate::messages::convert;

#[tonic::async_trait]
impl AgentService for Services {
    type SessionStream = ResponseStream<v1::PeerMessage>;

    async fn session(
        &self,
        request: Request<Streaming<v1::AgentMessage>>,
    ) -> Result<Response<ResponseStream<v1::PeerMessage>>, Status> {
        let caller = Caller::of(&request);
        self.api.confirm(&caller, &self.api.consensus()?.state().state)?;
        if self.api.stopping().is_cancelled() {
            return Err(convert::retry_later("stopping", "the peer is stopping; connect to another"));
        }
        let connection = request.extensions().get().cloned().expect("the access layer has seen the connection");
        let messages = self.sessions.host(connection, caller.proof(), request.into_inner())?;
        Ok(Response::new(Box::pin(messages)))
    }
}
