//! `ViewService`.

use std::sync::Arc;

use rollcall_proto::v1;
use rollcall_proto::v1::view_service_server::ViewService;
use tonic::{Request, Response, Status};

use super::ResponseStream;
use super::api::{Api, Caller};
use crate::convert;
use crate::view::{Reader, Sources};

/// Summaries for user interfaces. Clones share what they have computed.
#[derive(Clone)]
pub struct Views {
    api: Api,
    sources: Arc<Sources>,
}

impl Views {
    pub fn new(api: Api) -> Self {
        Self { api, sources: Arc::default() }
    }

    fn reader(&self, request: Request<v1::ViewRequest>) -> Result<Reader, Status> {
        Reader::new(self.api.clone(), self.sources.clone(), Caller::of(&request), request.into_inner())
    }
}

#[tonic::async_trait]
impl ViewService for Views {
    async fn get(&self, request: Request<v1::ViewRequest>) -> Result<Response<v1::View>, Status> {
        Ok(Response::new(self.reader(request)?.next().await?))
    }

    type WatchStream = ResponseStream<v1::View>;

    async fn watch(&self, request: Request<v1::ViewRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let (mut reader, stopping) = (self.reader(request)?, self.api.stopping().clone());
        let first = reader.next().await?;
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            yield first;
            while let Some(view) = stopping.run_until_cancelled(reader.next()).await {
                yield view?;
            }
            Err(convert::retry_later("stopping", "the peer is stopping; watch at another"))?;
        })))
    }
}
