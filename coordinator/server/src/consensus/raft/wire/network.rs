//! openraft's network, on top of the peer service.
//!
//! Unary calls use openraft's soft deadline. Streams have their own: the append stream fails when an append stays
//! unacknowledged, and a snapshot fails when a chunk isn't accepted within [`SNAPSHOT_STALL`].

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::{FutureExt as _, Stream, StreamExt as _};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{OptionalSend, RPCTypes};
use rollcall_ident::PeerId;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::acknowledged::Acknowledged;
use super::client::{CallError, Clients, Lane, PeerClient};
use super::messages::{self, AppendedV1, BodyV1, CHUNK_BYTES, ReplyV1, SnapshotHeadV1};
use crate::consensus::storage::types::{PeerNode, Snapshot, TypeConfig, Vote};
use crate::consensus::storage::{LogIdV1, SnapshotFile, VoteV1};

type RpcError = RPCError<TypeConfig>;

/// BOUND: the time for the follower to accept one chunk of 1 MiB.
const SNAPSHOT_STALL: Duration = Duration::from_secs(10);

/// BOUND: chunks of a snapshot that are read ahead of the socket.
const CHUNKS_AHEAD: usize = 2;

/// The back-off for an unreachable peer. The last value repeats.
const BACKOFF_MS: [u64; 4] = [50, 100, 200, 500];

/// Makes connections for openraft.
#[derive(Debug, Clone)]
pub struct Network {
    clients: Clients,
    /// BOUND: an append stream is reopened after at least this long without an acknowledgement.
    append_timeout: Duration,
    acknowledged: Acknowledged,
}

impl Network {
    pub fn new(clients: Clients, append_timeout: Duration) -> Self {
        Self { clients, append_timeout, acknowledged: Acknowledged::default() }
    }

    fn connection(&self, target: u64, node: &PeerNode, lane: Lane) -> Connection {
        Connection {
            clients: self.clients.clone(),
            target: PeerId(target),
            address: node.grpc_addr.clone(),
            lane,
            append_timeout: self.append_timeout,
            acknowledged: self.acknowledged.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &PeerNode) -> Connection {
        self.connection(target, node, Lane::Bulk)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &PeerNode) -> Connection {
        self.connection(target, node, Lane::Control)
    }
}

/// openraft's client for one peer. openraft replaces it when the peer's address changes.
pub struct Connection {
    clients: Clients,
    target: PeerId,
    address: String,
    /// The lane for appends. Votes always use the control lane.
    lane: Lane,
    append_timeout: Duration,
    acknowledged: Acknowledged,
}

impl Connection {
    fn client(&self) -> Result<PeerClient, RpcError> {
        let client = self.clients.to_member(self.target, &self.address);
        client.map_err(|expected| {
            RPCError::Unreachable(Unreachable::from_string(format!("peer {} has no address: {expected}", self.target)))
        })
    }

    /// Records an acknowledgement. A follower that has lost acknowledged entries counts as unreachable, because openraft
    /// would resend to it without a pause. That follower stops itself at the next heartbeat.
    fn track(&self, term: u64, appended: AppendedV1) -> Result<AppendResult<TypeConfig>, RpcError> {
        match &appended {
            AppendedV1::Upto(Some(last)) => self.acknowledged.record(term, self.target, last.index),
            AppendedV1::Conflict(missing) if self.acknowledged.includes(term, self.target, missing.index) => {
                let what = format!("peer {} has lost entry {}, which it had acknowledged", self.target, missing.index);
                return Err(RPCError::Unreachable(Unreachable::from_string(what)));
            }
            AppendedV1::Upto(None) | AppendedV1::Conflict(_) | AppendedV1::HigherVote(_) => {}
        }
        Ok(appended.into())
    }

    async fn call(&self, lane: Lane, body: BodyV1, option: &RPCOption) -> Result<ReplyV1, RpcError> {
        let client = self.client()?;
        client.call(lane, body, option.soft_ttl()).await.map_err(|error| rpc_error(&client, &error))
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        match self.call(self.lane, BodyV1::Append(request.into()), &option).await? {
            ReplyV1::Appended(appended) => Ok(appended.into()),
            other => Err(unexpected(&self.client()?, &other)),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        match self.lane {
            // A heartbeat is one request: a call is cheaper than a stream.
            Lane::Control => openraft::network::stream_append_sequential(self, input, option),
            Lane::Bulk | Lane::Files => Box::pin(async move { pipeline(self, input, &option).await }),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.call(Lane::Control, BodyV1::Vote(request.into()), &option).await? {
            ReplyV1::Vote(vote) => Ok(vote.into()),
            other => Err(unexpected(&self.client()?, &other)),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.call(Lane::Control, BodyV1::PreVote(request.into()), &option).await? {
            ReplyV1::Vote(vote) => Ok(vote.into()),
            other => Err(unexpected(&self.client()?, &other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let client = self.client()?;
        let transfer = send_snapshot(client, vote, snapshot, option);
        futures::select_biased! {
            closed = Box::pin(cancel.fuse()) => Err(StreamingError::Closed(closed)),
            result = Box::pin(transfer.fuse()) => result,
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        match self.call(Lane::Control, BodyV1::TransferLeader((&request).into()), &option).await? {
            ReplyV1::TransferLeader(reply) => Ok(reply.into()),
            other => Err(unexpected(&self.client()?, &other)),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        let last = BACKOFF_MS[BACKOFF_MS.len() - 1];
        let pauses = BACKOFF_MS.into_iter().chain(std::iter::repeat(last));
        Some(Backoff::new(pauses.map(Duration::from_millis)))
    }
}

/// Sends appends without waiting for earlier replies. Replies arrive in order.
async fn pipeline<'c, S>(
    connection: &'c Connection,
    input: S,
    option: &RPCOption,
) -> Result<BoxStream<'c, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    let client = connection.client()?;
    // Connecting before there is a request would redial a dead peer for nothing.
    let mut input = input.peekable();
    let Some(first) = Pin::new(&mut input).peek().await else { return Ok(Box::pin(futures::stream::empty())) };
    let term = first.vote.leader_id.term;
    let sent = Arc::new(AtomicU64::new(0));
    let frames = {
        let (client, sent) = (client.clone(), sent.clone());
        input.map(move |request| {
            sent.fetch_add(1, Ordering::Relaxed);
            client.frame(BodyV1::Append(request.into()))
        })
    };
    let opened = client.open_stream(messages::APPEND, frames, option.soft_ttl()).await;
    let mut replies = opened.map_err(|error| rpc_error(&client, &error))?;
    Ok(Box::pin(async_stream::stream! {
        let mut received = 0;
        loop {
            let was_idle = sent.load(Ordering::Relaxed) == received;
            let reply = match tokio::time::timeout(connection.append_timeout, replies.message()).await {
                // A request that was sent during this wait gets a full timeout of its own.
                Err(_) if was_idle => continue,
                Err(_) => Err(client.timed_out(connection.append_timeout)),
                Ok(Ok(None)) => return,
                Ok(Ok(Some(frame))) => Ok(frame),
                Ok(Err(status)) => Err(client.failed(&status)),
            };
            received += 1;
            let result = match client.decode_reply(reply) {
                Ok(ReplyV1::Appended(appended)) => connection.track(term, appended),
                Ok(other) => Err(unexpected(&client, &other)),
                Err(error) => Err(rpc_error(&client, &error)),
            };
            let ended = !matches!(result, Ok(Ok(_)));
            yield result;
            if ended {
                return;
            }
        }
    }))
}

/// Sends a snapshot in chunks, and waits until it is installed.
async fn send_snapshot(
    client: PeerClient,
    vote: Vote,
    snapshot: Snapshot,
    option: RPCOption,
) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
    let (chunks, frames) = mpsc::channel(CHUNKS_AHEAD);
    let file = snapshot.snapshot;
    let head = SnapshotHeadV1 {
        vote: VoteV1::from(&vote),
        last_log_id: snapshot.meta.last_log_id.as_ref().map(LogIdV1::from),
        membership: (&snapshot.meta.last_membership).into(),
        bytes: file.bytes(),
    };
    tracing::info!(peer = client.peer().0, bytes = file.bytes(), "sending a snapshot");
    let feed = async {
        let mut next = BodyV1::SnapshotHead(head);
        let mut offset = 0;
        loop {
            let frame = client.frame(next);
            match tokio::time::timeout(SNAPSHOT_STALL, chunks.send(frame)).await {
                Ok(Ok(())) => {}
                // The call has ended, and its result has the reason.
                Ok(Err(_)) => return Ok(()),
                Err(_) => return Err(client.timed_out(SNAPSHOT_STALL)),
            }
            let chunk = file.read_chunk(offset, CHUNK_BYTES).await;
            let chunk = chunk.map_err(|error| CallError::Broken {
                address: file.path().display().to_string(),
                what: format!("the snapshot can't be read: {error}"),
            })?;
            if chunk.is_empty() {
                drop(chunks);
                return Ok(());
            }
            offset += chunk.len() as u64;
            next = BodyV1::SnapshotChunk(chunk.into());
        }
    };
    let call = client.send_stream(messages::SNAPSHOT, ReceiverStream::new(frames));
    let work = async {
        let mut call = std::pin::pin!(call);
        let mut feed = std::pin::pin!(feed);
        tokio::select! {
            reply = &mut call => return reply,
            fed = &mut feed => fed?,
        }
        // The follower still has to receive the last chunks, then sync, verify and install the snapshot.
        tokio::time::timeout(option.soft_ttl(), call).await.unwrap_or_else(|_| Err(client.timed_out(option.soft_ttl())))
    };
    match work.await.map_err(|error| rpc_error(&client, &error))? {
        ReplyV1::SnapshotInstalled { vote } => Ok(SnapshotResponse::new(vote.into())),
        other => Err(unexpected(&client, &other).into()),
    }
}

/// openraft backs off after `Unreachable`, and retries at once after a timeout.
fn rpc_error(client: &PeerClient, error: &CallError) -> RpcError {
    match error {
        CallError::NotConnected { .. } | CallError::Broken { .. } | CallError::Refused { .. } => {
            RPCError::Unreachable(Unreachable::from_string(error))
        }
        CallError::TimedOut { timeout, .. } => RPCError::Timeout(openraft::errors::Timeout {
            action: RPCTypes::AppendEntries,
            id: client.me().0,
            target: client.peer().0,
            timeout: *timeout,
        }),
        CallError::Malformed { .. } => RPCError::Network(NetworkError::from_string(error)),
    }
}

fn unexpected(client: &PeerClient, reply: &ReplyV1) -> RpcError {
    rpc_error(client, &client.unexpected(reply))
}
