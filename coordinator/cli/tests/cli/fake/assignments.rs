//! The fake's agents.

use rollcall_proto::v1::assignment_service_server::AssignmentService;
use rollcall_proto::v1::*;
use tonic::{Request, Response, Status};

use super::{Answers, Service};

#[tonic::async_trait]
impl AssignmentService for Service {
    type InspectStream = Answers<InspectResponse>;

    async fn assign(&self, _: Request<AssignRequest>) -> Result<Response<AssignResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn approve(&self, _: Request<ApproveAssignmentRequest>) -> Result<Response<AssignResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn inspect(&self, request: Request<InspectRequest>) -> Result<Response<Self::InspectStream>, Status> {
        self.answer(|script| {
            script.queries.extend(request.into_inner().query);
            let members = script.group.clone().unwrap_or_default().members;
            let answers = members.into_iter().zip(script.inventories.clone()).map(|(member, inventory)| {
                Ok(InspectResponse { node_id: member.node_id, node_name: member.node_name, inventory: Some(inventory) })
            });
            Box::pin(tokio_stream::iter(answers)) as Self::InspectStream
        })
    }
}
