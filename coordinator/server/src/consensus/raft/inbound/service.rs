//! The gRPC service `rollcall.peer.v1.Peer`.
//!
//! Its frames are raw bytes, so there is no `.proto` for it: see the `wire` module.

use std::convert::Infallible;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, StdError, http};
use tonic::server::{ClientStreamingService, Grpc, NamedService, StreamingService, UnaryService};
use tonic::{Request, Response, Status, Streaming};

use super::receive::{LoggedRefusals, Receiver};
use crate::consensus::raft::peer::Peer;
use crate::consensus::raft::wire::{self, FrameCodec, MAX_FRAME_BYTES};
use crate::consensus::tls::{ConnectionInfo, Transport};

type Frames = std::pin::Pin<Box<dyn Stream<Item = Result<Bytes, Status>> + Send>>;
type FrameFuture = BoxFuture<Response<Bytes>, Status>;

/// The service, to be added to a tonic server.
#[derive(Clone)]
pub struct PeerService {
    peer: Peer,
    logged: LoggedRefusals,
}

impl Peer {
    /// The gRPC service that peers use among themselves: to be served at [`address`](Self::address), beside the public
    /// API.
    pub fn peer_service(&self) -> PeerService {
        PeerService { peer: self.clone(), logged: LoggedRefusals::default() }
    }
}

impl NamedService for PeerService {
    const NAME: &'static str = wire::SERVICE;
}

impl<B> Service<http::Request<B>> for PeerService
where
    B: tonic::codegen::Body + Send + 'static,
    B::Error: Into<StdError> + Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        let connection =
            request.extensions().get().cloned().unwrap_or_else(|| ConnectionInfo::new(None, Transport::Plain));
        let receiver = Receiver::new(self.peer.clone(), connection, self.logged.clone());
        Box::pin(async move {
            // ORDER: before the body is read.
            if let Err(refusal) = receiver.admit_connection() {
                return Ok(Status::unauthenticated(refusal.to_string()).into_http());
            }
            let mut grpc = Grpc::new(FrameCodec)
                .max_decoding_message_size(MAX_FRAME_BYTES)
                .max_encoding_message_size(MAX_FRAME_BYTES);
            Ok(match request.uri().path() {
                wire::CALL => grpc.unary(Unary(receiver), request).await,
                wire::APPEND => grpc.streaming(Append(receiver), request).await,
                wire::SNAPSHOT => grpc.client_streaming(Snapshot(receiver), request).await,
                wire::FILE => grpc.streaming(File(receiver), request).await,
                _ => Status::unimplemented("peers of another version? this one doesn't know the call").into_http(),
            })
        })
    }
}

struct Unary(Receiver);

impl UnaryService<Bytes> for Unary {
    type Response = Bytes;
    type Future = FrameFuture;

    fn call(&mut self, request: Request<Bytes>) -> FrameFuture {
        let receiver = self.0.clone();
        Box::pin(async move {
            let reply = receiver.answer(&request.into_inner()).await?;
            Ok(Response::new(wire::seal(&reply)))
        })
    }
}

struct Append(Receiver);

impl StreamingService<Bytes> for Append {
    type Response = Bytes;
    type ResponseStream = Frames;
    type Future = BoxFuture<Response<Frames>, Status>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        let receiver = self.0.clone();
        Box::pin(async move {
            let replies = receiver.append(request.into_inner()).map(|reply| Ok(wire::seal(&reply)));
            Ok(Response::new(Box::pin(replies) as Frames))
        })
    }
}

struct Snapshot(Receiver);

impl ClientStreamingService<Bytes> for Snapshot {
    type Response = Bytes;
    type Future = FrameFuture;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> FrameFuture {
        let receiver = self.0.clone();
        Box::pin(async move {
            let reply = receiver.snapshot(request.into_inner()).await?;
            Ok(Response::new(wire::seal(&reply)))
        })
    }
}

struct File(Receiver);

impl StreamingService<Bytes> for File {
    type Response = Bytes;
    type ResponseStream = Frames;
    type Future = BoxFuture<Response<Frames>, Status>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        let frames: Frames = Box::pin(self.0.clone().file(request.into_inner()));
        Box::pin(async move { Ok(Response::new(frames)) })
    }
}
