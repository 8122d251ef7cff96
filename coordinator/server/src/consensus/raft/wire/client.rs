//! Calls to other peers.
//!
//! Each peer is reached over three connections, so that a snapshot or a large batch never delays a heartbeat or a vote,
//! and a release delays neither. All connect on demand and use keep-alives.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use rollcall_ident::PeerId;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};

use super::codec::{FrameCodec, MAX_FRAME_BYTES};
use super::messages::{self, BodyV1, RefusalV1, ReplyV1, RequestV1};
use crate::consensus::raft::api::PeerProblem;
use crate::consensus::storage::Identity;
use crate::consensus::tls::{NotAdmitted, Route, Security};

/// BOUND: a machine that is off never answers. Raft's deadlines couldn't hold on a network with slower handshakes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A dead connection is closed after the sum of these two.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// BOUND: bytes in flight per stream and per connection.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 8 << 20;

/// The receiver's deadline is this much later than the caller's.
const RECEIVER_GRACE: Duration = Duration::from_millis(50);

/// Which of the connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lane {
    /// Small and urgent: heartbeats, votes, questions, forwarded writes.
    Control,
    /// Entries and snapshots.
    Bulk,
    /// The files of stored releases.
    Files,
}

/// Why a call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// No connection: nothing was sent.
    #[error("no connection to {address}: {what}")]
    NotConnected { address: String, what: String },
    /// The connection broke, or the peer's server failed: the request may have arrived.
    #[error("{address} gave no answer: {what}")]
    Broken { address: String, what: String },
    /// The deadline passed. The request may have arrived.
    #[error("{address} didn't answer within {timeout:?}")]
    TimedOut { address: String, timeout: Duration },
    /// The peer refused the request by its header.
    #[error("{address} refuses: {refusal}")]
    Refused { address: String, refusal: RefusalV1 },
    /// The reply can't be decoded, or doesn't match the request.
    #[error("{address} gave an answer that can't be read: {what}")]
    Malformed { address: String, what: String },
}

impl CallError {
    /// Whether the request was certainly not processed.
    pub fn is_unsent(&self) -> bool {
        match self {
            Self::NotConnected { .. } | Self::Refused { .. } => true,
            Self::Broken { .. } | Self::TimedOut { .. } | Self::Malformed { .. } => false,
        }
    }
}

/// The connections to other peers and their last known problems. Clones share both.
#[derive(Debug, Clone)]
pub struct Clients {
    me: Identity,
    security: Security,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    connections: Mutex<BTreeMap<(String, Route), Connections>>,
    problems: Mutex<BTreeMap<PeerId, PeerProblem>>,
    moves: Mutex<BTreeMap<PeerId, Move>>,
}

/// A member's new address that the log does not have yet. Recording it may need that member's vote.
#[derive(Debug)]
struct Move {
    recorded: String,
    found_at: String,
}

#[derive(Debug, Clone)]
struct Connections {
    control: Channel,
    bulk: Channel,
    files: Channel,
}

/// Checks that `address` is `host:port`, and nothing else.
///
/// # Errors
/// The expected form.
pub fn check_address(address: &str) -> Result<(), String> {
    let is_exact = address.parse::<rollcall_ident::Endpoint>().is_ok_and(|parsed| parsed.as_str() == address);
    if is_exact { Ok(()) } else { Err(String::from("host:port, as the other peers resolve it")) }
}

impl Clients {
    pub fn new(me: Identity, security: Security) -> Self {
        Self { me, security, shared: Arc::default() }
    }

    pub fn security(&self) -> &Security {
        &self.security
    }

    /// A client for one peer. Nothing is connected yet.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn to(&self, peer: PeerId, address: &str) -> Result<PeerClient, String> {
        check_address(address)?;
        let mut connections = self.shared.connections.lock().unwrap_or_else(PoisonError::into_inner);
        let route = self.security.route(peer);
        let target = (address.to_owned(), route);
        let connections = match connections.get(&target) {
            Some(known) => known.clone(),
            None => {
                let endpoint = endpoint(address)?;
                let connect = || self.security.connect(&endpoint, route);
                let new = Connections { control: connect(), bulk: connect(), files: connect() };
                connections.retain(|(known, _), _| known != address);
                connections.insert(target, new.clone());
                new
            }
        };
        Ok(PeerClient { clients: self.clone(), to: peer, address: address.to_owned(), connections })
    }

    /// A client for a member with this recorded address, or for the address at which it was found since.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn to_member(&self, peer: PeerId, recorded: &str) -> Result<PeerClient, String> {
        let found_at =
            self.moves().get(&peer).filter(|moved| moved.recorded == recorded).map(|moved| moved.found_at.clone());
        self.to(peer, found_at.as_deref().unwrap_or(recorded))
    }

    /// Reaches a member at `found_at`, until its recorded address changes or it is gone from there.
    pub fn note_move(&self, peer: PeerId, recorded: &str, found_at: &str) {
        self.moves().insert(peer, Move { recorded: recorded.to_owned(), found_at: found_at.to_owned() });
    }

    fn moves(&self) -> MutexGuard<'_, BTreeMap<PeerId, Move>> {
        self.shared.moves.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Drops the connections and problems of former members and addresses.
    pub fn set_members(&self, peers: &BTreeMap<PeerId, String>) {
        self.moves().retain(|peer, moved| peers.get(peer) == Some(&moved.recorded));
        let mut connections = self.shared.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|(address, _), _| peers.values().any(|known| known == address));
        let mut problems = self.shared.problems.lock().unwrap_or_else(PoisonError::into_inner);
        problems.retain(|peer, _| peers.contains_key(peer));
    }

    /// The problem that the last call to `peer` showed.
    pub fn problem(&self, peer: PeerId) -> Option<PeerProblem> {
        self.shared.problems.lock().unwrap_or_else(PoisonError::into_inner).get(&peer).cloned()
    }

    /// Records the result of a call. Logs only changes, since heartbeats repeat it several times a second.
    fn note(&self, peer: PeerId, address: &str, problem: Option<PeerProblem>) {
        let mut problems = self.shared.problems.lock().unwrap_or_else(PoisonError::into_inner);
        match (problems.get(&peer), problem) {
            (None, None) => {}
            (Some(_), None) => {
                problems.remove(&peer);
                tracing::info!(peer = peer.0, address, "peer is reachable again");
            }
            (known, Some(problem)) => {
                let news = known.is_none_or(|known| std::mem::discriminant(known) != std::mem::discriminant(&problem));
                if news {
                    match &problem {
                        PeerProblem::Unreachable { .. } => tracing::warn!(peer = peer.0, address, "peer: {problem}"),
                        PeerProblem::Blank { .. } | PeerProblem::SomebodyElse { .. } | PeerProblem::WeAreRemoved => {
                            tracing::error!(peer = peer.0, address, "peer: {problem}");
                        }
                    }
                }
                problems.insert(peer, problem);
            }
        }
    }
}

fn endpoint(address: &str) -> Result<Endpoint, String> {
    Ok(Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| error.to_string())?
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES))
}

/// Calls to one peer.
#[derive(Debug, Clone)]
pub struct PeerClient {
    clients: Clients,
    to: PeerId,
    address: String,
    connections: Connections,
}

impl PeerClient {
    pub fn me(&self) -> PeerId {
        self.clients.me.peer
    }

    /// The peer that is called.
    pub fn peer(&self) -> PeerId {
        self.to
    }

    /// A message for this peer, ready to be sent.
    pub fn frame(&self, body: BodyV1) -> Bytes {
        let Identity { cluster, peer } = self.clients.me;
        messages::seal(&RequestV1 { cluster, from: peer, to: self.to, body })
    }

    /// One request, one reply.
    pub async fn call(&self, lane: Lane, body: BodyV1, timeout: Duration) -> Result<ReplyV1, CallError> {
        let mut request = Request::new(self.frame(body));
        // The receiver must not time out before the caller.
        request.set_timeout(timeout + RECEIVER_GRACE);
        let mut grpc = self.grpc(lane);
        let work = async {
            grpc.ready().await.map_err(|error| self.not_connected(&error))?;
            let reply = grpc.unary(request, PathAndQuery::from_static(messages::CALL), FrameCodec).await;
            reply.map(tonic::Response::into_inner).map_err(|status| self.failed(&status))
        };
        let reply = self.within(timeout, work).await;
        self.decode_reply(reply)
    }

    /// Sends a stream of messages, and gets one reply when it has ended.
    pub async fn send_stream(
        &self,
        path: &'static str,
        frames: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<ReplyV1, CallError> {
        let mut grpc = self.grpc(Lane::Bulk);
        let work = async {
            grpc.ready().await.map_err(|error| self.not_connected(&error))?;
            let reply = grpc.client_streaming(Request::new(frames), PathAndQuery::from_static(path), FrameCodec).await;
            reply.map(tonic::Response::into_inner).map_err(|status| self.failed(&status))
        };
        let reply = work.await;
        self.decode_reply(reply)
    }

    /// Opens a stream in both directions.
    pub async fn open_stream(
        &self,
        path: &'static str,
        frames: impl Stream<Item = Bytes> + Send + 'static,
        timeout: Duration,
    ) -> Result<Streaming<Bytes>, CallError> {
        let mut grpc = self.grpc(if path == messages::FILE { Lane::Files } else { Lane::Bulk });
        let work = async {
            grpc.ready().await.map_err(|error| self.not_connected(&error))?;
            let replies = grpc.streaming(Request::new(frames), PathAndQuery::from_static(path), FrameCodec).await;
            replies.map(tonic::Response::into_inner).map_err(|status| self.failed(&status))
        };
        let opened = self.within(timeout, work).await;
        if let Err(error) = &opened {
            self.note_error(error);
        }
        opened
    }

    /// Decodes a reply, turns a refusal into an error, and records the result.
    pub fn decode_reply(&self, reply: Result<Bytes, CallError>) -> Result<ReplyV1, CallError> {
        let address = self.address.clone();
        let reply = reply.and_then(|frame| match messages::open(&frame) {
            Ok(ReplyV1::Refused(refusal)) => Err(CallError::Refused { address, refusal }),
            Ok(reply) => Ok(reply),
            Err(error) => Err(CallError::Malformed { address, what: error.to_string() }),
        });
        match &reply {
            Ok(_) => self.clients.note(self.to, &self.address, None),
            Err(error) => self.note_error(error),
        }
        reply
    }

    /// Classifies a gRPC error.
    pub fn failed(&self, status: &Status) -> CallError {
        let address = self.address.clone();
        if let Some(connect) = find_source::<tonic::ConnectError>(status) {
            return CallError::NotConnected { address, what: innermost(connect) };
        }
        if status.code() == tonic::Code::Unauthenticated {
            return CallError::Refused {
                address,
                refusal: RefusalV1::NotAdmitted { what: status.message().to_owned() },
            };
        }
        CallError::Broken { address, what: describe(status) }
    }

    /// The error for a reply of the wrong kind.
    pub fn unexpected(&self, reply: &ReplyV1) -> CallError {
        let what = match reply {
            ReplyV1::Failed(what) => what.clone(),
            _ => String::from("a reply of the wrong kind"),
        };
        CallError::Malformed { address: self.address.clone(), what }
    }

    /// The error for a timeout.
    pub fn timed_out(&self, timeout: Duration) -> CallError {
        CallError::TimedOut { address: self.address.clone(), timeout }
    }

    async fn within<T>(
        &self,
        timeout: Duration,
        work: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        match tokio::time::timeout(timeout, work).await {
            Ok(result) => result,
            Err(_) => Err(self.timed_out(timeout)),
        }
    }

    fn not_connected(&self, error: &tonic::transport::Error) -> CallError {
        CallError::NotConnected { address: self.address.clone(), what: innermost(error) }
    }

    /// Records an error as the peer's current problem.
    pub fn note_error(&self, error: &CallError) {
        if self.to == messages::ANYBODY {
            return;
        }
        if error.is_unsent() {
            self.clients.moves().retain(|peer, moved| *peer != self.to || moved.found_at != self.address);
        }
        let problem = match error {
            CallError::Refused { refusal, .. } => match *refusal {
                RefusalV1::Blank { addressed } => PeerProblem::Blank { peer: addressed },
                RefusalV1::WrongCluster { ours, peer, .. } => PeerProblem::SomebodyElse { found: peer, cluster: ours },
                RefusalV1::WrongPeer { cluster, ours, .. } => PeerProblem::SomebodyElse { found: ours, cluster },
                RefusalV1::Removed { .. } => PeerProblem::WeAreRemoved,
                // A secure peer refuses the connection itself, and released ones give the cause only as text.
                RefusalV1::NotAdmitted { ref what } if *what == NotAdmitted::Removed(self.me()).to_string() => {
                    PeerProblem::WeAreRemoved
                }
                RefusalV1::NotAdmitted { .. } => {
                    self.clients.security.note_asked_for_tls(self.to);
                    PeerProblem::Unreachable { what: error.to_string() }
                }
                RefusalV1::AlreadyJoined { .. } | RefusalV1::Stopping | RefusalV1::Busy { .. } => return,
            },
            CallError::NotConnected { .. }
            | CallError::Broken { .. }
            | CallError::TimedOut { .. }
            | CallError::Malformed { .. } => PeerProblem::Unreachable { what: error.to_string() },
        };
        self.clients.note(self.to, &self.address, Some(problem));
    }

    fn grpc(&self, lane: Lane) -> Grpc<Channel> {
        let channel = match lane {
            Lane::Control => self.connections.control.clone(),
            Lane::Bulk => self.connections.bulk.clone(),
            Lane::Files => self.connections.files.clone(),
        };
        Grpc::new(channel).max_decoding_message_size(MAX_FRAME_BYTES).max_encoding_message_size(MAX_FRAME_BYTES)
    }
}

fn find_source<'a, T: std::error::Error + 'static>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a T> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(found) = error.downcast_ref() {
            return Some(found);
        }
        next = error.source();
    }
    None
}

/// The root cause. The outer errors add no information.
fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}

fn describe(status: &Status) -> String {
    match std::error::Error::source(status) {
        Some(source) => format!("{} ({})", status.message(), innermost(source)),
        None => format!("{}: {}", status.code().description(), status.message()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_host_and_port() {
        for good in ["127.0.0.1:7400", "peer-1.example:80", "[::1]:7400"] {
            assert_eq!(check_address(good), Ok(()), "{good}");
        }
        for bad in
            ["", "localhost", "localhost:", ":7400", "localhost:0", "localhost:70000", "http://a:1", "a:1/x", "u@a:1"]
        {
            assert!(check_address(bad).is_err(), "{bad}");
        }
    }
}
