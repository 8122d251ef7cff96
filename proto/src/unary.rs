//! One copy of tonic's unary call for all methods. `build.rs` makes the generated clients and servers use it.
//!
//! tonic's framing is generic over the messages, so each of over a hundred methods would compile it again. Here it sends
//! trait objects and receives bytes. Only the conversion of the messages is left for each method.

use std::pin::Pin;

use prost::Message;
use prost::bytes::{Buf as _, Bytes};
use tonic::body::Body;
use tonic::client::GrpcService;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{Body as HttpBody, BoxFuture, StdError, http};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status, client, server};

use crate::codec::settings;

type Answering = BoxFuture<Response<Box<dyn Outgoing>>, Status>;

type Serving<'a> = Pin<Box<dyn Future<Output = http::Response<Body>> + Send + 'a>>;

/// Calls a method of a peer.
pub(crate) async fn call<T, Req, Res>(
    grpc: &mut client::Grpc<T>,
    request: Request<Req>,
    path: http::uri::PathAndQuery,
    codec: Untyped,
) -> Result<Response<Res>, Status>
where
    T: GrpcService<Body>,
    T::ResponseBody: HttpBody + Send + 'static,
    <T::ResponseBody as HttpBody>::Error: Into<StdError>,
    Req: Message + 'static,
    Res: Message + Default,
{
    let (headers, bytes, extensions) = grpc.unary(request.map(outgoing), path, codec).await?.into_parts();
    Ok(Response::from_parts(headers, decode(bytes)?, extensions))
}

/// Answers a request with `method`.
pub(crate) fn serve<Req, Method, B>(
    grpc: &mut server::Grpc<Untyped>,
    mut method: Method,
    request: http::Request<B>,
) -> Serving<'_>
where
    Req: Message + Default,
    Method: UnaryService<Req, Response: Message + 'static, Future: Send + 'static> + Send + 'static,
    B: HttpBody + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    let untyped = move |request: Request<Bytes>| -> Answering {
        let (headers, extensions, bytes) = request.into_parts();
        let answer = match decode(bytes) {
            Ok(message) => Ok(method.call(Request::from_parts(headers, extensions, message))),
            Err(status) => Err(status),
        };
        Box::pin(async move { Ok(answer?.await?.map(outgoing)) })
    };
    serve_untyped(grpc, UntypedMethod(Box::new(untyped)), request)
}

fn serve_untyped<B>(grpc: &mut server::Grpc<Untyped>, method: UntypedMethod, request: http::Request<B>) -> Serving<'_>
where
    B: HttpBody + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    Box::pin(grpc.unary(method, request))
}

struct UntypedMethod(Box<dyn FnMut(Request<Bytes>) -> Answering + Send>);

impl UnaryService<Bytes> for UntypedMethod {
    type Response = Box<dyn Outgoing>;
    type Future = Answering;

    fn call(&mut self, request: Request<Bytes>) -> Answering {
        (self.0)(request)
    }
}

/// A message that is about to be sent.
pub(crate) trait Outgoing: Send + Sync {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> Outgoing for M {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>) {
        self.encode_raw(buffer);
    }
}

fn outgoing<M: Message + 'static>(message: M) -> Box<dyn Outgoing> {
    Box::new(message)
}

/// gRPC reports a message that can't be parsed as an internal error.
fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    match M::decode(bytes) {
        Ok(message) => Ok(message),
        Err(error) => Err(Status::internal(error.to_string())),
    }
}

/// Encodes any message, and leaves the decoding to the method.
pub(crate) struct Untyped;

impl Codec for Untyped {
    type Encode = Box<dyn Outgoing>;
    type Decode = Bytes;
    type Encoder = Untyped;
    type Decoder = Untyped;

    fn encoder(&mut self) -> Untyped {
        Untyped
    }

    fn decoder(&mut self) -> Untyped {
        Untyped
    }
}

impl Encoder for Untyped {
    type Item = Box<dyn Outgoing>;
    type Error = Status;

    fn encode(&mut self, message: Self::Item, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        (*message).write_to(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        settings()
    }
}

impl Decoder for Untyped {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        settings()
    }
}
