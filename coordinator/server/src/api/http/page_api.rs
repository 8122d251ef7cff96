//! Lets the page on the HTTP port call this peer's `ViewService`, through the same access checks as any other client.

use std::sync::Arc;

use rollcall_page::{Api, Problem, UpdatesStream, ViewStream, Write};
use rollcall_proto::v1;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use rollcall_proto::v1::view_service_server::ViewServiceServer;
use tonic::service::Routes;
use tonic::{Request, Status};
use tower::Layer as _;

use crate::api::access::{FromHttpPage, Guard, GuardedRoutes};
use crate::api::services::Services;
use crate::consensus::tls::ConnectionInfo;

/// Makes a client for each browser's connection.
#[derive(Clone)]
pub struct ViewClients(ViewServiceClient<GuardedRoutes>);

struct Client {
    views: ViewServiceClient<GuardedRoutes>,
    connection: ConnectionInfo,
}

impl ViewClients {
    pub fn new(guard: &Guard, services: Arc<Services>) -> Self {
        Self(ViewServiceClient::new(guard.layer(Routes::new(ViewServiceServer::from_arc(services)))))
    }

    /// Its calls have the rights of `connection`.
    pub fn for_connection(&self, connection: ConnectionInfo) -> impl Api + use<> {
        Client { views: self.0.clone(), connection }
    }
}

impl Client {
    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.extensions_mut().insert(self.connection.clone());
        request.extensions_mut().insert(FromHttpPage);
        request
    }
}

#[tonic::async_trait]
impl Api for Client {
    async fn get(&self, request: v1::ViewRequest) -> Result<v1::View, Problem> {
        Ok(self.views.clone().get(self.request(request)).await?.into_inner())
    }

    async fn watch(&self, request: v1::ViewRequest) -> Result<ViewStream, Problem> {
        Ok(self.views.clone().watch(self.request(request)).await?.into_inner())
    }

    async fn updates(&self, request: v1::UpdatesRequest) -> Result<UpdatesStream, Problem> {
        Ok(self.views.clone().updates(self.request(request)).await?.into_inner())
    }

    async fn write(&self, _: Write) -> Result<(), Problem> {
        Err(Status::permission_denied("a peer's page is read-only").into())
    }
}
