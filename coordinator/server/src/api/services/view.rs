//! `ViewService`.

use rollcall_proto::v1;
use rollcall_proto::v1::view_service_server::ViewService;
use tonic::{Request, Response, Status};

use super::{ResponseStream, Services};
use crate::api::calls::Caller;
use crate::api::view::Reader;
use crate::messages::convert;

impl Services {
    fn reader(&self, request: Request<v1::ViewRequest>) -> Result<Reader, Status> {
        Reader::new(self.api.clone(), self.view_sources.clone(), Caller::of(&request), request.into_inner())
    }
}

#[tonic::async_trait]
impl ViewService for Services {
    async fn get(&self, request: Request<v1::ViewRequest>) -> Result<Response<v1::View>, Status> {
        Ok(Response::new(self.reader(request)?.next().await?))
    }

    type UpdatesStream = ResponseStream<v1::NodeUpdates>;

    async fn updates(&self, request: Request<v1::UpdatesRequest>) -> Result<Response<Self::UpdatesStream>, Status> {
        self.node_updates(&Caller::of(&request), request.into_inner()).await.map(Response::new)
    }

    type WatchStream = ResponseStream<v1::View>;

    async fn watch(&self, request: Request<v1::ViewRequest>) -> Result<Response<ResponseStream<v1::View>>, Status> {
        let (mut reader, stopping) = (self.reader(request)?, self.api.stopping().clone());
        let first = reader.next().await?;
        Ok(Response::new(self.sessions.while_connected(Box::pin(async_stream::try_stream! {
            yield first;
            while let Some(view) = stopping.run_until_cancelled(reader.next()).await {
                yield view?;
            }
            Err(convert::retry_later("stopping", "the peer is stopping; watch at another"))?;
        }))))
    }
}
