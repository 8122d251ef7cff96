//! A low-overhead gRPC connection. The clients share the CPUs with the servers that they measure.
//!
//! tonic's channel passes each call through three tasks and sends it in three writes, each of which wakes the server.
//! That uses a third of the machine and masks differences between servers. This connection uses h2 directly and sends a
//! call in one write. It is used for both systems.

use std::future::{Ready, ready};
use std::task::{Context, Poll};
use std::time::Duration;

use anyhow::{Context as _, Result};
use h2::client::SendRequest;
use http_body_util::combinators::WithTrailers;
use http_body_util::{BodyExt as _, Full};
use rollcall_tls::Connector;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tonic::body::Body;
use tonic::codegen::http::uri::{Authority, Scheme};
use tonic::codegen::http::{HeaderMap, Request, Response, Uri};
use tonic::codegen::{BoxFuture, Bytes, Service, StdError};

/// BOUND: all servers are local.
const CONNECT_WITHIN: Duration = Duration::from_secs(1);

/// An HTTP/2 connection that clones share. It does not reconnect.
#[derive(Debug, Clone)]
pub struct Connection {
    requests: SendRequest<Bytes>,
    authority: Authority,
}

/// A fully buffered response body.
type ResponseBody = WithTrailers<Full<Bytes>, Ready<Option<Result<HeaderMap, std::convert::Infallible>>>>;

impl Connection {
    /// Connects to `host:port`, by TLS if there is a connector.
    pub async fn open(address: &str, tls: Option<&Connector>) -> Result<Self> {
        let stream = tokio::time::timeout(CONNECT_WITHIN, TcpStream::connect(address)).await;
        let stream = stream.map_err(Into::into).and_then(|it| it).with_context(|| format!("connect to {address}"))?;
        stream.set_nodelay(true)?;
        match tls {
            Some(tls) => Self::over(tls.handshake(stream).await?, address).await,
            None => Self::over(stream, address).await,
        }
    }

    async fn over(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, address: &str) -> Result<Self> {
        let (requests, connection) = h2::client::handshake(stream).await?;
        // If the connection ends, its requests return errors.
        tokio::spawn(connection);
        Ok(Self { requests, authority: address.parse()? })
    }
}

impl Service<Request<Body>> for Connection {
    type Response = Response<ResponseBody>;
    type Error = StdError;
    type Future = BoxFuture<Self::Response, StdError>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(send(self.clone(), request))
    }
}

/// Sends one unary request and reads the whole response.
async fn send(
    Connection { requests, authority }: Connection,
    request: Request<Body>,
) -> Result<Response<ResponseBody>, StdError> {
    let (mut head, body) = request.into_parts();
    let mut uri = head.uri.into_parts();
    (uri.scheme, uri.authority) = (Some(Scheme::HTTP), Some(authority));
    head.uri = Uri::from_parts(uri)?;
    let message = body.collect().await?.to_bytes();
    let (answer, mut body) = requests.ready().await?.send_request(Request::from_parts(head, ()), false)?;
    body.send_data(message, true)?;
    let (head, mut body) = answer.await?.into_parts();
    let mut message = Vec::new();
    while let Some(piece) = body.data().await.transpose()? {
        body.flow_control().release_capacity(piece.len())?;
        message.extend_from_slice(&piece);
    }
    let trailers = body.trailers().await?.map(Ok);
    Ok(Response::from_parts(head, Full::new(message.into()).with_trailers(ready(trailers))))
}
