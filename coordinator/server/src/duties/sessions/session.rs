//! Opens and serves one agent's session.

use std::time::Duration;

use rollcall_ident::{
    ClusterId, GroupName, NodeId, PREVIOUS_RELEASE, Revision, SessionEpoch, is_before_previous_release,
};
use rollcall_proto::v1;
use rollcall_proto::v1::{agent_message, peer_message};
use rollcall_rollout::{Command, Proof, Proposal, Rejection, Reply, Report, State};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use super::hub::Hub;
use super::observations::{self, ClaimWatch};
use super::refused_agents::RefusedAgents;
use super::registry::{EndedBy, Hosted};
use super::renewal::Renewal;
use super::reports::PendingReport;
use super::set_changes::SetChanges;
use super::{HEARTBEAT_INTERVAL, HEARTBEAT_TIMEOUT, ToAgent};
use crate::consensus::raft::ProposeError;
use crate::consensus::tls::ConnectionInfo;
use crate::messages::convert;

/// BOUND: the wait for the hello, and then the wait until this peer can host sessions.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// BOUND: the wait for `OpenSession` to commit. It is long enough for an election.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
const OPEN_RETRY: Duration = Duration::from_millis(100);

/// An agent's incoming connection.
pub(super) struct AgentConnection {
    pub info: ConnectionInfo,
    /// `apply` checks that the hello belongs to this key.
    pub proof: Proof,
    /// Messages from the agent.
    pub inbound: Streaming<v1::AgentMessage>,
}

impl AgentConnection {
    fn address(&self) -> String {
        self.info.address().map(|address| address.to_string()).unwrap_or_default()
    }
}

/// The senders that feed the stream to the agent.
pub(super) struct AgentSenders {
    pub messages: mpsc::Sender<ToAgent>,
    pub orders: watch::Sender<Option<v1::Orders>>,
}

/// Wraps `kind` in a message to the agent.
pub(super) fn message(kind: peer_message::Kind) -> Box<v1::PeerMessage> {
    Box::new(v1::PeerMessage { kind: Some(kind) })
}

/// Why a session was not opened.
enum OpenError {
    /// The agent receives a `Refused` message.
    Refused(v1::Refused),
    /// The RPC fails with this status.
    Failed(Status),
}

impl From<Status> for OpenError {
    fn from(status: Status) -> Self {
        Self::Failed(status)
    }
}

/// Opens a session and serves it until it ends.
pub(super) async fn run(
    hub: watch::Receiver<Option<Hub>>,
    refused_agents: RefusedAgents,
    stopping: CancellationToken,
    mut connection: AgentConnection,
    senders: AgentSenders,
) {
    let AgentSenders { messages, orders } = senders;
    // Boxed, so that the memory of this large future is freed once the session is open.
    let opening = Box::pin(open(hub, refused_agents, &mut connection, orders));
    let opened = tokio::select! {
        opened = opening => opened,
        () = stopping.cancelled() => Err(stopping_status().into()),
    };
    let session = match opened {
        Ok(session) => session,
        Err(OpenError::Refused(refused)) => {
            let v1::Refused { reason, message: why, revision, .. } = &refused;
            // A refusal with a revision is routine and not logged: the agent retries at once with that revision.
            if *revision == 0 {
                tracing::info!(call.address = connection.address(), reason, message = why, "an agent was refused");
            }
            // The agent may have disconnected.
            let _ = messages.send(Ok(message(peer_message::Kind::Refused(refused)))).await;
            return;
        }
        Err(OpenError::Failed(status)) => {
            let _ = messages.send(Err(status)).await;
            return;
        }
    };
    session.serve(connection, messages, stopping).await;
}

/// Reads and validates the hello, opens the session in the log, and registers it.
async fn open(
    mut hub: watch::Receiver<Option<Hub>>,
    refused_agents: RefusedAgents,
    connection: &mut AgentConnection,
    orders: watch::Sender<Option<v1::Orders>>,
) -> Result<Session, OpenError> {
    let hello = match timeout(HELLO_TIMEOUT, connection.inbound.message()).await {
        Ok(Ok(Some(v1::AgentMessage { kind: Some(agent_message::Kind::Hello(hello)) }))) => hello,
        Ok(Ok(Some(_))) => return Err(refused("invalid_hello", "the first message must be a hello", false)),
        Ok(Ok(None)) => return Err(Status::cancelled("the agent disconnected").into()),
        Ok(Err(status)) => return Err(status.into()),
        Err(_) => return Err(Status::deadline_exceeded("timed out waiting for the hello").into()),
    };
    let hub = match timeout(HELLO_TIMEOUT, hub.wait_for(Option::is_some)).await {
        Ok(Ok(ready)) => ready.clone(),
        _ => None,
    };
    let hub = hub.ok_or_else(disconnected_status)?;
    let greeting = convert::greeting(hello, connection.address())
        .map_err(|error| refused("invalid_hello", &error.to_string(), false))?;
    let ours = hub.consensus.cluster_id();
    let view = hub.consensus.state();
    let is_ours = |theirs: &ClusterId| *theirs == ours || view.state.former_clusters().contains(theirs);
    if let Some(theirs) = greeting.cluster.filter(|theirs| !is_ours(theirs)) {
        let text = format!(
            "this agent belongs to cluster {theirs}, and this peer to {ours}; correct its endpoints, or empty its data \
             folder to let it join here as a new node"
        );
        return Err(refused("other_cluster", &text, false));
    }
    if is_before_previous_release(&greeting.hello.agent_version) {
        let text = format!(
            "this agent has version {}, and the peers ({}) work only with agents from {PREVIOUS_RELEASE} on. Upgrade \
             rollcall-node on this machine by hand; its services keep running",
            greeting.hello.agent_version,
            env!("CARGO_PKG_VERSION")
        );
        refused_agents.note(greeting.hello.name);
        return Err(refused("agent_too_old", &text, false));
    }
    let node = greeting.hello.node;
    // The guard keeps the dispatcher from closing the session before it is registered.
    let registry = hub.registry.clone();
    let _opening = registry.opening(node);
    let command =
        Command::open_session(hub.consensus.peer_id(), greeting.hello, greeting.stops, view.state.feature_level());
    let epoch = open_in_log(&hub, command.proved(connection.proof), greeting.last).await?;
    // ORDER: before the welcome, which replaces the agent's epoch.
    let is_ahead = greeting.cluster == Some(ours) && greeting.known_revision.0 > epoch.0;
    if is_ahead {
        let reported = observations::report(&hub.consensus, node, epoch, Report::AheadOfLog(greeting.known_revision));
        reported.await.map_err(|error| convert::not_proposed(&error))?;
    }
    if !greeting.left_behind.is_empty() {
        report_left_behind(&hub, node, epoch, greeting.left_behind).await;
    }
    let (end, ended) = oneshot::channel();
    registry.host(node, Hosted { epoch, orders, last: None, derived_at: Revision(0), end });
    Ok(Session { hub, node, epoch, ended })
}

/// Proposes `OpenSession` and returns the new epoch.
///
/// INVARIANT: a hello is accepted only if it names the node's latest revision. Otherwise a delayed hello from an agent
/// that has since died or reconnected would overwrite newer state. The check also makes it safe to retry after an
/// unknown outcome.
async fn open_in_log(hub: &Hub, command: Command, last: SessionEpoch) -> Result<SessionEpoch, OpenError> {
    let deadline = Instant::now() + OPEN_TIMEOUT;
    let proposal = Proposal { expected_revision: Some(Revision(last.0)), ..Proposal::internal(command) };
    loop {
        let error = match hub.consensus.propose_until(proposal.clone(), deadline).await {
            Ok(applied) => match applied.outcome.map_err(|rejection| *rejection) {
                Ok(Reply::SessionOpened(epoch)) => return Ok(epoch),
                Ok(other) => return Err(Status::internal(format!("unexpected reply to a hello: {other:?}")).into()),
                Err(Rejection::RevisionMoved { actual, .. }) => return Err(stale(last, actual)),
                Err(rejection) => return Err(refused_by_log(&rejection)),
            },
            Err(error) => error,
        };
        if matches!(error, ProposeError::NotProposed { .. }) || Instant::now() + OPEN_RETRY >= deadline {
            return Err(convert::not_proposed(&error).into());
        }
        sleep(OPEN_RETRY).await;
    }
}

/// Reports services that were removed from the agent's config. Only `doctor` uses this, so a failure does not end the
/// session.
async fn report_left_behind(hub: &Hub, node: NodeId, epoch: SessionEpoch, groups: Vec<GroupName>) {
    if let Err(error) = observations::report(&hub.consensus, node, epoch, Report::LeftBehind(groups)).await {
        tracing::warn!(%node, %error, "could not record the services that left the agent's config");
    }
}

fn refused_by_log(rejection: &Rejection) -> OpenError {
    // The session that holds the identity may be about to close. Every other rejection needs an operator.
    let retry = matches!(rejection, Rejection::IdentityInUse { .. });
    refused(rejection.name(), &rejection.to_string(), retry)
}

fn refused(reason: &str, text: &str, retry: bool) -> OpenError {
    OpenError::Refused(v1::Refused { reason: reason.to_owned(), message: text.to_owned(), retry, revision: 0 })
}

/// Refuses a stale hello. A live agent retries with the revision in the refusal; a delayed hello is not retried.
fn stale(last: SessionEpoch, actual: Revision) -> OpenError {
    let message = format!("this hello names revision {last}, but the node has changed at revision {actual}");
    OpenError::Refused(v1::Refused { reason: "stale_hello".to_owned(), message, retry: true, revision: actual.0 })
}

pub(super) fn disconnected_status() -> Status {
    convert::retry_later(
        "no_leader",
        "this peer is disconnected from its cluster or has none yet; connect to another peer",
    )
}

fn stopping_status() -> Status {
    convert::retry_later("stopping", "the peer is stopping; connect to another")
}

/// An open session.
struct Session {
    hub: Hub,
    node: NodeId,
    epoch: SessionEpoch,
    ended: oneshot::Receiver<EndedBy>,
}

/// How a session ends.
enum End {
    /// The stream ended or timed out.
    Lost(Status),
    /// This peer ended the session.
    ByPeer(EndedBy),
    /// This peer is shutting down.
    Stopping,
}

impl Session {
    async fn serve(
        mut self,
        connection: AgentConnection,
        messages: mpsc::Sender<ToAgent>,
        stopping: CancellationToken,
    ) {
        let session_ended = CancellationToken::new();
        let _cancel_pending_reports = session_ended.clone().drop_guard();
        let renewal = Renewal::new(self.hub.consensus.clone(), connection.info.clone(), self.node);
        let (security, renewing) = renewal.start(&self.hub.renewals, messages.clone());
        let mut peers = self.hub.peers.clone();
        // This is the first message, so the channel has room.
        let _ = messages.send(welcome(&self.hub, self.epoch, peers.current(), security)).await;
        self.hub.dispatcher.update_session(&self.hub.consensus.state(), self.node);
        self.hub.queries.register((self.node, self.epoch), messages.clone());
        let mut reader = Reader {
            connection,
            messages: messages.clone(),
            session_ended,
            last_heard: Instant::now(),
            sets: SetChanges::default(),
            claims: ClaimWatch::default(),
        };
        let tell_of_new_peers = async {
            loop {
                peers.changed().await;
                // The reader notices a closed stream.
                let _ = messages.send(welcome(&self.hub, self.epoch, peers.current(), None)).await;
            }
        };
        let end = tokio::select! {
            status = reader.read(&self.hub, self.node, self.epoch) => End::Lost(status),
            ended = &mut self.ended => End::ByPeer(ended.unwrap_or(EndedBy::Closed)),
            () = stopping.cancelled() => End::Stopping,
            never = renewing => match never {},
            never = tell_of_new_peers => never,
        };
        self.hub.queries.unregister((self.node, self.epoch));
        self.hub.registry.forget(self.node, self.epoch);
        let (node, epoch) = (self.node, self.epoch);
        let status = match end {
            End::Lost(status) => {
                tracing::debug!(%node, %epoch, %status, "session lost");
                self.hub.closer.close(node, epoch, reader.last_heard);
                status
            }
            End::ByPeer(EndedBy::Replaced(by)) => convert::problem(
                tonic::Code::Aborted,
                "stale_session",
                format!("session {by} has replaced session {epoch}"),
            ),
            End::ByPeer(EndedBy::Closed) => convert::problem(
                tonic::Code::Aborted,
                "stale_session",
                format!("session {epoch} is closed; open a new session"),
            ),
            End::ByPeer(EndedBy::Disconnected) => disconnected_status(),
            End::Stopping => stopping_status(),
        };
        // Do not wait: the agent may no longer be reading.
        let _ = messages.try_send(Err(status));
    }
}

fn welcome(hub: &Hub, epoch: SessionEpoch, endpoints: Vec<String>, security: Option<v1::SessionSecurity>) -> ToAgent {
    let view = hub.consensus.state();
    Ok(message(peer_message::Kind::Welcome(v1::Welcome {
        epoch: epoch.0,
        security,
        cluster_id: hub.consensus.cluster_id().to_string(),
        heartbeat_interval_ms: u64::try_from(HEARTBEAT_INTERVAL.as_millis()).unwrap_or(u64::MAX),
        former_cluster_ids: view.state.former_clusters().iter().map(ToString::to_string).collect(),
        endpoints,
    })))
}

/// A reserved channel slot for the answer to a report.
type AnswerSlot = mpsc::OwnedPermit<ToAgent>;

/// Reads the agent's messages.
struct Reader {
    connection: AgentConnection,
    messages: mpsc::Sender<ToAgent>,
    session_ended: CancellationToken,
    last_heard: Instant,
    sets: SetChanges,
    claims: ClaimWatch,
}

impl Reader {
    /// Reads until the stream ends or times out, and returns the reason.
    async fn read(&mut self, hub: &Hub, node: NodeId, epoch: SessionEpoch) -> Status {
        loop {
            let next = match timeout_at(self.last_heard + HEARTBEAT_TIMEOUT, self.connection.inbound.message()).await {
                Ok(Ok(Some(next))) => next,
                Ok(Ok(None)) => return Status::cancelled("the agent has ended the session"),
                Ok(Err(status)) => return status,
                Err(_) => {
                    return Status::deadline_exceeded(format!("no heartbeat for {} s", HEARTBEAT_TIMEOUT.as_secs()));
                }
            };
            match next.kind {
                Some(agent_message::Kind::Report(report)) => match self.reserve_slots(hub).await {
                    Ok((answer, queue)) => {
                        self.queue_report((node, epoch), &hub.consensus.state().state, report, answer, queue);
                    }
                    Err(status) => return status,
                },
                Some(
                    answer @ (agent_message::Kind::ReleaseList(v1::ReleaseList { number, .. })
                    | agent_message::Kind::Inventory(v1::Inventory { number, .. })
                    | agent_message::Kind::LogChunk(v1::LogChunk { number, .. })),
                ) => hub.queries.deliver((node, epoch), number, answer),
                Some(agent_message::Kind::Heartbeat(v1::Heartbeat {})) => {
                    self.claims.note_heartbeat(&hub.consensus, node, epoch)
                }
                Some(agent_message::Kind::ChainStored(stored)) => {
                    hub.renewals.note_stored(&self.connection.info, stored.ca_pin).await;
                }
                Some(agent_message::Kind::Hello(_)) => {
                    return Status::invalid_argument("only the first message may be a hello");
                }
                None => return Status::invalid_argument("unknown message; the agent may be newer than this peer"),
            }
            // Set this last: time spent waiting for room in the queue must not count as the agent's silence.
            self.last_heard = Instant::now();
        }
    }

    /// Reserves one slot for the answer and one in the report queue. Waits while either channel is full.
    async fn reserve_slots<'a>(&self, hub: &'a Hub) -> Result<(AnswerSlot, mpsc::Permit<'a, PendingReport>), Status> {
        let gone = |_| Status::cancelled("the agent disconnected");
        let answer = self.messages.clone().reserve_owned().await.map_err(gone)?;
        let queue = hub.reports.reserve().await.map_err(|_| stopping_status())?;
        Ok((answer, queue))
    }

    /// Converts and queues a report, or refuses an invalid one. This is not async, because the future of every session
    /// would then include space for a whole report.
    fn queue_report(
        &mut self,
        (node, epoch): (NodeId, SessionEpoch),
        state: &State,
        report: v1::Report,
        answer: AnswerSlot,
        queue: mpsc::Permit<'_, PendingReport>,
    ) {
        let v1::Report { number, kind } = report;
        match convert::node_report(node, epoch, kind) {
            Ok(mut report) => {
                report.report = convert::readable_by_all(report.report, state);
                self.sets.shorten(state, &mut report);
                queue.send(PendingReport { number, report, answer, session_ended: self.session_ended.clone() })
            }
            Err(error) => {
                let refusal = v1::ReportAnswer {
                    number,
                    refusal: "invalid_report".to_owned(),
                    message: error.to_string(),
                    revision: 0,
                };
                answer.send(Ok(message(peer_message::Kind::Answer(refusal))));
            }
        }
    }
}
