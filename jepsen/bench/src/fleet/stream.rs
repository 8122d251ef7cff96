//! The session stream of a simulated node.
//!
//! Real agents have their own machines, but these share the processors with the peers. tonic's channel would use as much
//! CPU as the peers do, so this sends the same frames and pings through h2 directly, from the node's own task.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use h2::{Ping, PingPong, RecvStream, SendStream};
use prost::Message as _;
use rollcall_proto::v1;
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};
use tokio_rustls::client::TlsStream;
use tonic::codegen::Bytes;
use tonic::codegen::http::Request;

/// As in the agent: the silence before a ping, and the wait for its answer.
const KEEPALIVE: Duration = Duration::from_secs(2);

/// A gRPC message starts with a compression flag and its length.
const PREFIX_BYTES: usize = 5;

/// An open session. It makes progress only during [`Self::receive`].
pub struct SessionStream {
    connection: Box<h2::client::Connection<TlsStream<TcpStream>>>,
    outgoing: SendStream<Bytes>,
    incoming: RecvStream,
    unparsed: Vec<u8>,
    pings: PingPong,
    awaits_pong: bool,
    silence: Pin<Box<Sleep>>,
}

impl SessionStream {
    /// Sends the hello and waits for the response headers.
    pub async fn open(stream: TlsStream<TcpStream>, hello: v1::Hello) -> Result<Self> {
        let (mut requests, connection) = h2::client::handshake(stream).await?;
        let mut connection = Box::new(connection);
        let pings = connection.ping_pong().context("the ping handle is taken")?;
        let request = Request::post("https://server.rollcall/rollcall.v1.AgentService/Session")
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        let (response, mut outgoing) = requests.send_request(request.body(())?, false)?;
        outgoing.send_data(frame(v1::agent_message::Kind::Hello(hello)), false)?;
        let incoming = tokio::select! {
            response = response => response?.into_body(),
            ended = &mut connection => bail!("the connection ended: {ended:?}"),
        };
        let silence = Box::pin(sleep(KEEPALIVE));
        Ok(Self { connection, outgoing, incoming, unparsed: Vec::new(), pings, awaits_pong: false, silence })
    }

    pub fn send(&mut self, kind: v1::agent_message::Kind) -> Result<()> {
        Ok(self.outgoing.send_data(frame(kind), false)?)
    }

    /// Returns the next message. Cancelling it loses nothing.
    pub async fn receive(&mut self) -> Result<v1::PeerMessage> {
        poll_fn(|context| self.poll_message(context)).await
    }

    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Result<v1::PeerMessage>> {
        if let Poll::Ready(ended) = Pin::new(&mut self.connection).poll(context) {
            return Poll::Ready(Err(anyhow!("the connection ended: {ended:?}")));
        }
        loop {
            if let Some(message) = self.take_message() {
                return Poll::Ready(Ok(message?));
            }
            if let Poll::Ready(data) = self.incoming.poll_data(context) {
                let data = data.context("the peer closed the stream")??;
                self.incoming.flow_control().release_capacity(data.len())?;
                self.unparsed.extend_from_slice(&data);
            } else if self.awaits_pong && self.pings.poll_pong(context)?.is_ready() {
                self.awaits_pong = false;
            } else {
                ready!(self.silence.as_mut().poll(context));
                // This fails if the previous ping has no answer.
                self.pings.send_ping(Ping::opaque())?;
                self.awaits_pong = true;
            }
            self.silence.as_mut().reset(Instant::now() + KEEPALIVE);
        }
    }

    fn take_message(&mut self) -> Option<Result<v1::PeerMessage, prost::DecodeError>> {
        let [_, length @ ..] = *self.unparsed.first_chunk::<PREFIX_BYTES>()?;
        let end = PREFIX_BYTES + u32::from_be_bytes(length) as usize;
        let message = v1::PeerMessage::decode(self.unparsed.get(PREFIX_BYTES..end)?);
        self.unparsed.drain(..end);
        Some(message)
    }
}

fn frame(kind: v1::agent_message::Kind) -> Bytes {
    let message = v1::AgentMessage { kind: Some(kind) }.encode_to_vec();
    let length = u32::try_from(message.len()).expect("a report is small");
    [&[0][..], &length.to_be_bytes(), &message].concat().into()
}
