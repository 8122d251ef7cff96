//! Validates and dispatches the messages of other peers.

use std::mem::{Discriminant, discriminant};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_stream::stream;
use bytes::Bytes;
use futures::future::join_all;
use futures::{Stream, StreamExt as _};
use openraft::errors::RaftError;
use openraft::raft::AppendEntriesRequest;
use rollcall_ident::{PeerId, Revision};
use rollcall_rollout::{Command, Proposal};
use tonic::{Status, Streaming};

use super::heartbeat;
use crate::consensus::raft::api::{NotProposed, Origin, ProposeError, ReadError};
use crate::consensus::raft::consensus::Consensus;
use crate::consensus::raft::peer::{JoinError, Peer};
use crate::consensus::raft::wire::{
    self, BodyV1, ChangeV1, IdentityV1, ProposedV1, RefusalV1, ReplyV1, RequestHeadV1, RequestV1, VoteReplyV1,
    VoteRequestV1,
};
use crate::consensus::storage::types::{Raft, TypeConfig};
use crate::consensus::storage::{KeyUse, LogIdV1, SnapshotReceiver};
use crate::consensus::tls::{ConnectionInfo, KeyId, NotAdmitted, Sender};
use crate::host::environment::run_blocking;

/// BOUND: refusals remembered to avoid logging them again.
const LOGGED: usize = 64;

/// BOUND: the longest timeout that a forwarded read or write may ask for.
const MAX_FORWARDED_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for answers that are under way when a peer is removed.
const CLOSE_AFTER: Duration = Duration::from_secs(10);

/// Answers one call of another peer.
#[derive(Clone)]
pub struct Receiver {
    peer: Peer,
    connection: ConnectionInfo,
    logged: LoggedRefusals,
}

/// Senders and kinds of refusal. Without this, every heartbeat would log the same refusal.
pub type LoggedRefusals = Arc<Mutex<Vec<(PeerId, Discriminant<RefusalV1>)>>>;

impl Receiver {
    pub fn new(peer: Peer, connection: ConnectionInfo, logged: LoggedRefusals) -> Self {
        Self { peer, connection, logged }
    }

    /// Checks that the connection may carry a peer's messages.
    pub fn admit_connection(&self) -> Result<Sender, NotAdmitted> {
        let security = self.peer.security();
        let sender = security.sender(&self.connection).inspect_err(|_| {
            if self.connection.is_authenticated() {
                self.connection.close_after(CLOSE_AFTER);
            }
        })?;
        if self.connection.mark_authenticated()
            && let Sender::Certified(peer) | Sender::Registered(peer) = sender
        {
            security.note_connected(peer, &self.connection);
        }
        Ok(sender)
    }

    /// Checks that the connection may speak for `from`. This runs for each frame, so a removal also ends streams.
    fn admit_sender(&self, from: PeerId) -> Result<Sender, RefusalV1> {
        let what = match self.admit_connection() {
            Ok(Sender::WithoutKey) if !self.peer.security().roster().lacks_key(from) => {
                NotAdmitted::NeedsTls.to_string()
            }
            Ok(Sender::Certified(peer) | Sender::Registered(peer)) if peer != from => {
                format!("peer {peer} can't speak for peer {from}")
            }
            Ok(sender) => return Ok(sender),
            Err(refusal) => refusal.to_string(),
        };
        Err(RefusalV1::NotAdmitted { what })
    }

    /// Answers one message.
    pub async fn answer(&self, frame: &[u8]) -> Result<ReplyV1, Status> {
        let request = open(frame)?;
        match request.body {
            BodyV1::Identify => Ok(ReplyV1::Identity(IdentityV1 {
                known_as: self.peer.consensus().map(|consensus| (consensus.cluster_id(), consensus.peer_id())),
                feature_level: rollcall_rollout::known_level(),
            })),
            BodyV1::Join => Ok(match self.peer.join(request.cluster, request.to).await {
                Ok(()) => ReplyV1::Joined,
                Err(JoinError::Refused(refusal)) => self.refuse(&request, refusal),
                Err(JoinError::Start(error)) => ReplyV1::Failed(error.to_string()),
            }),
            _ => match self.admit(&request) {
                Ok((consensus, sender)) => Ok(answer_admitted(&consensus, sender, request.body).await),
                Err(refusal) => Ok(self.refuse(&request, refusal)),
            },
        }
    }

    /// Checks that a message comes from a member of this cluster and is addressed to this peer.
    pub(super) fn admit(&self, request: &RequestV1) -> Result<(Consensus, Sender), RefusalV1> {
        let addressed = request.to;
        let consensus = self.peer.consensus().ok_or(RefusalV1::Blank { addressed })?;
        if consensus.inner.stopping.load(Ordering::Relaxed) {
            return Err(RefusalV1::Stopping);
        }
        let (cluster, ours) = (consensus.cluster_id(), consensus.peer_id());
        if request.cluster != cluster {
            return Err(RefusalV1::WrongCluster { ours: cluster, peer: ours, theirs: request.cluster });
        }
        if addressed != ours {
            return Err(RefusalV1::WrongPeer { cluster, ours, addressed });
        }
        if consensus.was_removed(request.from) {
            return Err(RefusalV1::Removed { cluster, peer: request.from });
        }
        let sender = self.admit_sender(request.from)?;
        if sender == Sender::WithoutKey && needs_key(&request.body, &consensus) {
            return Err(RefusalV1::NotAdmitted { what: NotAdmitted::NeedsTls.to_string() });
        }
        Ok((consensus, sender))
    }

    pub(super) fn refuse(&self, request: &RequestV1, refusal: RefusalV1) -> ReplyV1 {
        if matches!(refusal, RefusalV1::Stopping | RefusalV1::Busy { .. } | RefusalV1::NotAdmitted { .. }) {
            return ReplyV1::Refused(refusal);
        }
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (request.from, discriminant(&refusal));
        if !logged.contains(&key) {
            tracing::error!(from = request.from.0, cluster = %request.cluster, "refused a peer's message: {refusal}");
            if logged.len() == LOGGED {
                logged.remove(0);
            }
            logged.push(key);
        }
        ReplyV1::Refused(refusal)
    }

    /// Handles an append stream and replies in order. A refused message ends the stream.
    pub fn append(&self, frames: Streaming<Bytes>) -> impl Stream<Item = ReplyV1> + Send + 'static {
        let this = self.clone();
        stream! {
            let mut frames = frames;
            let Ok(Some(first)) = frames.message().await else { return };
            let (consensus, first) = match this.admit_append(&first) {
                Ok(admitted) => admitted,
                Err(reply) => {
                    yield reply;
                    return;
                }
            };
            let ending = Arc::new(Mutex::new(None));
            let requests = this.admit_rest(first, frames, ending.clone());
            let mut results = std::pin::pin!(consensus.inner.raft.stream_append(requests));
            while let Some(result) = results.next().await {
                match result {
                    Ok(result) => yield ReplyV1::Appended(result.into()),
                    Err(fatal) => {
                        yield ReplyV1::Failed(fatal.to_string());
                        return;
                    }
                }
            }
            let last = ending.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(reply) = last {
                yield reply;
            }
        }
    }

    fn admit_rest(
        &self,
        first: AppendEntriesRequest<TypeConfig>,
        mut frames: Streaming<Bytes>,
        ending: Arc<Mutex<Option<ReplyV1>>>,
    ) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + 'static {
        let this = self.clone();
        stream! {
            yield first;
            while let Ok(Some(frame)) = frames.message().await {
                match this.admit_append(&frame) {
                    Ok((_, request)) => yield request,
                    Err(reply) => {
                        *ending.lock().unwrap_or_else(PoisonError::into_inner) = Some(reply);
                        return;
                    }
                }
            }
        }
    }

    fn admit_append(&self, frame: &[u8]) -> Result<(Consensus, AppendEntriesRequest<TypeConfig>), ReplyV1> {
        let request = open(frame).map_err(|status| {
            self.stop_if_too_old(frame);
            ReplyV1::Failed(status.message().to_owned())
        })?;
        let (consensus, _) = self.admit(&request).map_err(|refusal| self.refuse(&request, refusal))?;
        match request.body {
            BodyV1::Append(append) => append.try_into().map(|append| (consensus, append)).map_err(ReplyV1::Failed),
            _ => Err(ReplyV1::Failed(String::from("only appends go into a stream of appends"))),
        }
    }

    /// INVARIANT: an entry that this build can't decode stops the peer and is never skipped. The leader checks feature
    /// levels before it writes, so this peer must have been downgraded.
    fn stop_if_too_old(&self, frame: &[u8]) {
        let Some(RequestHeadV1 { cluster, from, to }) = wire::header_if_unknown(frame) else { return };
        let Ok((consensus, _)) = self.admit(&RequestV1 { cluster, from, to, body: BodyV1::Members }) else { return };
        let why = format!(
            "peer {from} sends entries that this binary ({}, feature level {}) doesn't know: the cluster runs a newer \
             release. Start this peer with it; its data is as it was",
            env!("CARGO_PKG_VERSION"),
            rollcall_rollout::known_level(),
        );
        consensus.inner.fatal.send_replace(Some(why));
    }

    /// Receives a snapshot and installs it.
    pub async fn snapshot(&self, mut frames: Streaming<Bytes>) -> Result<ReplyV1, Status> {
        let Some(first) = frames.message().await? else { return Err(Status::invalid_argument("no snapshot came")) };
        let request = open(&first)?;
        let consensus = match self.admit(&request) {
            Ok((consensus, _)) => consensus,
            Err(refusal) => return Ok(self.refuse(&request, refusal)),
        };
        let BodyV1::SnapshotHead(head) = request.body else {
            return Err(Status::invalid_argument("a snapshot begins with its head"));
        };
        let Ok(_one_at_a_time) = consensus.inner.receiving.clone().try_lock_owned() else {
            let what = String::from("this peer receives another snapshot already");
            return Ok(ReplyV1::Refused(RefusalV1::Busy { what }));
        };
        tracing::info!(from = request.from.0, bytes = head.bytes, "receiving a snapshot");
        let store = consensus.inner.snapshots.clone();
        let mut receiver = blocking(move || store.receive()).await?;
        while let Some(frame) = frames.message().await? {
            let BodyV1::SnapshotChunk(chunk) = open(&frame)?.body else {
                return Err(Status::invalid_argument("chunks follow the head of a snapshot, and nothing else"));
            };
            if receiver.bytes() + chunk.len() as u64 > head.bytes {
                return Err(Status::invalid_argument("more came than the head of the snapshot says"));
            }
            receiver = blocking(move || receiver.write_chunk(&chunk).map(|()| receiver)).await?;
        }
        if receiver.bytes() != head.bytes {
            let came = receiver.bytes();
            return Err(Status::data_loss(format!("{came} of {} bytes of the snapshot came", head.bytes)));
        }
        if let Err(refusal) = self.admit_sender(request.from) {
            return Ok(ReplyV1::Refused(refusal));
        }
        install(&consensus, &head, receiver).await
    }
}

/// Whether a request vouches for a caller, changes credentials, or changes a peer that has a key. Anybody can pose as a
/// peer that has not run `join`, so such a peer may not send it.
fn needs_key(body: &BodyV1, consensus: &Consensus) -> bool {
    match body {
        BodyV1::Propose { writes, .. } => writes.iter().any(|write| {
            use Command::{Access, AddPeer, Alerts, MovePeer, Notify, Proved, RemovePeer, SetProfile, Store};
            matches!(
                write.proposal.command,
                Proved(_)
                    | Access(_)
                    | Store(_)
                    | Notify(_)
                    | Alerts(_)
                    | SetProfile(_)
                    | AddPeer { .. }
                    | MovePeer { .. }
                    | RemovePeer { .. }
            )
        }),
        BodyV1::Change(ChangeV1::RemovePeer { peer, .. } | ChangeV1::PeerMoved { peer, .. }) => {
            !consensus.security().roster().lacks_key(*peer)
        }
        BodyV1::Change(ChangeV1::AddPeer { .. } | ChangeV1::RemovePeerWithProof { .. }) | BodyV1::Promote { .. } => {
            true
        }
        _ => false,
    }
}

async fn install(
    consensus: &Consensus,
    head: &wire::SnapshotHeadV1,
    receiver: SnapshotReceiver,
) -> Result<ReplyV1, Status> {
    let snapshot = blocking(move || receiver.finish()).await?;
    let covers = snapshot.meta.last_log_id.as_ref().map(LogIdV1::from);
    let newer_than_its_leader = covers.is_some_and(|covers| covers.term > head.vote.term);
    if covers != head.last_log_id || newer_than_its_leader {
        return Err(Status::data_loss(format!("the snapshot covers {covers:?}, and its head says otherwise")));
    }
    match consensus.inner.raft.install_full_snapshot(head.vote.into(), snapshot).await {
        Ok(installed) => Ok(ReplyV1::SnapshotInstalled { vote: (&installed.vote).into() }),
        Err(fatal) => Ok(ReplyV1::Failed(fatal.to_string())),
    }
}

async fn answer_vote(raft: &Raft, request: VoteRequestV1) -> Result<VoteReplyV1, RaftError<TypeConfig>> {
    let local = match request.leadership_transfer {
        true => Some(raft.with_raft_state(|state| *state.vote_ref()).await?),
        false => None,
    };
    Ok(raft.vote(request.into_request(local)).await?.into())
}

async fn answer_admitted(consensus: &Consensus, sender: Sender, body: BodyV1) -> ReplyV1 {
    let (raft, membership) = (&consensus.inner.raft, &consensus.inner.membership);
    match body {
        BodyV1::Vote(request) => reply(answer_vote(raft, request).await, ReplyV1::Vote),
        BodyV1::PreVote(request) => {
            reply(consensus.inner.detector.pre_vote(request.into_request(None)).await, |vote| {
                ReplyV1::Vote(vote.into())
            })
        }
        BodyV1::Append(request) => reply(heartbeat::handle(consensus, request).await, ReplyV1::Appended),
        BodyV1::TransferLeader(request) => {
            reply(raft.handle_transfer_leader(request.into()).await, |answer| ReplyV1::TransferLeader(answer.into()))
        }
        BodyV1::Propose { writes, timeout_ms } => {
            let timeout = Duration::from_millis(timeout_ms).min(MAX_FORWARDED_TIMEOUT);
            let proposed = writes.into_iter().map(|write| consensus.propose_forwarded(write.proposal, timeout));
            ReplyV1::Proposed(join_all(proposed).await)
        }
        BodyV1::ReadIndex { timeout_ms } => ReplyV1::ReadIndex(
            consensus.confirm_forwarded_read(Duration::from_millis(timeout_ms).min(MAX_FORWARDED_TIMEOUT)).await,
        ),
        BodyV1::Change(ChangeV1::PeerMoved { peer, address }) => {
            ReplyV1::Changed(membership.answer_announcement(peer, address).await)
        }
        BodyV1::Change(change) => ReplyV1::Changed(membership.change_here(change).await),
        BodyV1::Members => ReplyV1::Members(membership.check_leads().map(|()| consensus.members_here())),
        BodyV1::Checkup => ReplyV1::Checkup(Box::new(consensus.checkup().await)),
        BodyV1::WhichProcess => ReplyV1::Process(membership.process),
        BodyV1::Capacity => ReplyV1::Capacity(consensus.capacity()),
        BodyV1::KeyReport => ReplyV1::KeyReport(consensus.key_report().await),
        BodyV1::CaKey { pin } => ReplyV1::CaKey(consensus.give_key(sender, KeyUse::Ca, KeyId(pin)).await),
        BodyV1::SealingKey { id } => ReplyV1::CaKey(consensus.give_key(sender, KeyUse::Sealing, KeyId(id)).await),
        BodyV1::TakeCaKey { pin, revision } => {
            ReplyV1::CaKeyTaken(consensus.take_key(sender, KeyUse::Ca, KeyId(pin), revision).await.is_some())
        }
        BodyV1::TakeSealingKey { id, revision } => {
            ReplyV1::CaKeyTaken(consensus.take_key(sender, KeyUse::Sealing, KeyId(id), revision).await.is_some())
        }
        BodyV1::MissingSealingKeys(ids) => ReplyV1::MissingSealingKeys(consensus.missing_sealing_keys(&ids).await),
        BodyV1::Promote { address } => {
            ReplyV1::Changed(consensus.add_peer(&address, Origin::coordinator("it has enrolled")).await.map(Some))
        }
        BodyV1::SnapshotHead(_) | BodyV1::SnapshotChunk(_) => {
            ReplyV1::Failed(String::from("a snapshot has a stream of its own"))
        }
        BodyV1::FileQuery(query) => ReplyV1::Files(consensus.answer_file_query(query).await),
        BodyV1::PutFile(_) | BodyV1::GetFile(_) => ReplyV1::Failed(String::from("a file has a stream of its own")),
        BodyV1::Identify | BodyV1::Join => ReplyV1::Failed(String::from("answered before")),
    }
}

fn reply<T, E: std::fmt::Display>(result: Result<T, E>, convert: impl FnOnce(T) -> ReplyV1) -> ReplyV1 {
    result.map_or_else(|error| ReplyV1::Failed(error.to_string()), convert)
}

pub(super) fn open(frame: &[u8]) -> Result<RequestV1, Status> {
    wire::open(frame).map_err(|error| Status::invalid_argument(format!("a message that can't be read: {error}")))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, crate::consensus::storage::StorageError> + Send + 'static,
) -> Result<T, Status> {
    let result = run_blocking(work).await.map_err(|error| Status::internal(error.to_string()))?;
    result.map_err(|error| Status::internal(error.to_string()))
}

impl Consensus {
    /// Whether `peer` was removed. Ids are log indexes, so an unregistered id at or below the applied index can't
    /// belong to a new peer.
    fn was_removed(&self, peer: PeerId) -> bool {
        let view = self.state();
        peer.0 <= view.revision.0
            && !view.state.peers().contains_key(&peer)
            && self.inner.directory.membership().get_node(&peer.0).is_none()
    }

    async fn propose_forwarded(&self, proposal: Arc<Proposal>, timeout: Duration) -> ProposedV1 {
        if !self.leads() {
            return ProposedV1::NotProposed(NotProposed::NotLeader { asked: self.peer_id() });
        }
        match self.inner.writer.propose_here(proposal, timeout).await {
            Ok(answer) => ProposedV1::Answered(answer),
            // A peer of the previous release can't decode this reason.
            Err(ProposeError::NotProposed { reason: NotProposed::LevelTooLow(too_low) }) => {
                ProposedV1::NotProposed(NotProposed::LeaderUnreachable {
                    leader: self.peer_id(),
                    what: too_low.to_string(),
                })
            }
            Err(ProposeError::NotProposed { reason }) => ProposedV1::NotProposed(reason),
            Err(ProposeError::Unknown { reason }) => ProposedV1::Unknown(reason),
        }
    }

    async fn confirm_forwarded_read(&self, timeout: Duration) -> Result<Revision, ReadError> {
        let not_confirmed = |what: &str| Err(ReadError::NotConfirmed { leader: self.peer_id(), what: what.to_owned() });
        if !self.leads() {
            return not_confirmed("it doesn't lead, or not yet");
        }
        let confirmed = tokio::time::timeout(timeout, self.inner.reader.confirm_here()).await;
        confirmed.unwrap_or_else(|_| not_confirmed("it doesn't reach a majority of the peers in time"))
    }
}
