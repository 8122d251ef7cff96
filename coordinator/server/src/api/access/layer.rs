//! The layer in front of every gRPC service.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http_body::Frame;
use http_body_util::{BodyExt as _, Limited};
use rollcall_proto::PEERS_HEADER;
use rollcall_rollout::{Proof, SecurityMode};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::service::Routes;
use tower::{Layer, Service, ServiceExt as _};

use super::revocation::Admitted;
use super::table::{Audience, grpc_rule, works_at_any_level};
use super::{CallerKind, Guard, Permission};
use crate::consensus::serving::expect_serving_level;
use crate::consensus::tls::ConnectionInfo;
use crate::messages::convert;

/// BOUND: the body of a call that needs no key. An enrolment takes a few hundred bytes.
pub const MAX_UNAUTHENTICATED_BYTES: usize = 4 << 10;

/// Peers relay these reads to each other, so they don't show that a person lacks a key.
const RELAYED_READS: [&str; 2] = ["/rollcall.v1.PackageService/List", "/rollcall.v1.AccessService/ListKeylessCallers"];

/// Marks a call of the page on the HTTP port. Probes request that page, so it does not show that a person lacks a key.
#[derive(Debug, Clone, Copy)]
pub struct FromHttpPage;

/// The services of the gRPC port behind the access checks.
#[derive(Clone)]
pub struct GuardedRoutes {
    guard: Guard,
    routes: Routes,
}

impl Layer<Routes> for Guard {
    type Service = GuardedRoutes;

    fn layer(&self, routes: Routes) -> GuardedRoutes {
        GuardedRoutes { guard: self.clone(), routes }
    }
}

impl Service<Request<Body>> for GuardedRoutes {
    type Response = Response<Body>;
    type Error = std::convert::Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let Self { guard, routes } = self.clone();
        Box::pin(async move {
            let served = serve(&guard, routes, request).await;
            Ok(served.inspect_err(|refusal| guard.count_refusal(refusal)).unwrap_or_else(Status::into_http))
        })
    }
}

async fn serve(guard: &Guard, routes: Routes, mut request: Request<Body>) -> Result<Response<Body>, Status> {
    let path = request.uri().path();
    let rule = grpc_rule(path).ok_or_else(|| Status::unimplemented("this peer has no such method; it may be older"))?;
    let connection = request.extensions().get::<ConnectionInfo>();
    let connection = connection.ok_or_else(|| Status::internal("the listener did not describe the connection"))?;
    let is_indirect = RELAYED_READS.contains(&path) || request.extensions().get::<FromHttpPage>().is_some();
    let is_read = rule.audience == Audience::Viewer && !is_indirect;
    match rule.audience {
        Audience::Peer => Ok(routes.oneshot(request).await.unwrap_or_else(|never| match never {})),
        // An open cluster treats a health check like any other call.
        Audience::Anyone if guard.mode() != SecurityMode::Open => {
            connection.mark_active();
            let slot = (!connection.is_authenticated()).then(|| guard.0.slots.take(connection.id())).transpose()?;
            check_level(guard, path).await?;
            let request = request.map(|body| Body::new(Limited::new(body, MAX_UNAUTHENTICATED_BYTES)));
            let Ok(response) = routes.oneshot(request).await;
            let holding_slot = move |frame| {
                let _held_until_the_stream_ends = &slot;
                frame
            };
            Ok(response.map(|body| Body::new(body.map_frame(holding_slot))))
        }
        _ => {
            let caller = guard.admit(CallerKind::User, rule, connection, request.headers()).await?;
            check_level(guard, path).await?;
            let (proof, checked_at) = (caller.credential.proof, Some(guard.wall_time()));
            request.extensions_mut().insert(Permission { proof, rule: Some(rule), checked_at });
            let Ok(mut response) = routes.oneshot(request).await;
            if matches!(proof, Proof::Key(_))
                && let Some(peers) = guard.peers_header()
            {
                response.headers_mut().insert(PEERS_HEADER, peers);
            }
            // Only a failed call has its status in the headers.
            if response.headers().contains_key(Status::GRPC_STATUS) {
                return Ok(response);
            }
            if is_read {
                guard.note_read(CallerKind::User, &caller);
            }
            Ok(response.map(|body| Body::new(RevocableBody { body, caller, ended: None })))
        }
    }
}

/// INVARIANT: below the serving level, a peer serves nobody. No service therefore asks for a feature up to that level.
async fn check_level(guard: &Guard, path: &str) -> Result<(), Status> {
    let Some(consensus) = guard.0.peer.consensus().filter(|_| !works_at_any_level(path)) else { return Ok(()) };
    expect_serving_level(&consensus).await.map_err(|too_low| convert::retry_later("level_too_low", too_low.to_string()))
}

/// A response that ends with the reason when its caller loses access. What is ready is still sent, so an admin who
/// revokes their own key gets the answer.
struct RevocableBody {
    body: Body,
    caller: Arc<Admitted>,
    /// Created only when a stream waits.
    ended: Option<BoxFuture<'static, Status>>,
}

impl http_body::Body for RevocableBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body, caller, ended } = self.get_mut();
        if let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(context) {
            return Poll::Ready(frame);
        }
        let reason = ready!(ended.get_or_insert_with(|| caller.clone().ended().boxed()).poll_unpin(context));
        *body = Body::empty();
        let mut trailers = HeaderMap::new();
        Poll::Ready(Some(reason.add_header(&mut trailers).map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}
