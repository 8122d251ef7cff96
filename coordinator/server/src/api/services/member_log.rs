//! Reads one member's log, through its session on this peer or through the peer that hosts it.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use rollcall_ident::{NodeId, NodeName, PeerId};
use rollcall_proto::v1;
use rollcall_proto::v1::log_entry::Kind;
use rollcall_proto::v1::log_service_client::LogServiceClient;
use rollcall_rollout::{Session, State};
use tokio::time::timeout;

use super::ResponseStream;
use super::log_subject::LogSubject;
use crate::api::calls::Api;
use crate::consensus::raft::Consensus;
use crate::duties::sessions::{NOT_CONNECTED, Sessions};
use crate::messages::convert;

/// BOUND: the wait for another peer to take the request, and the pause before the same session is tried again.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// The lines that a follower gets again after an interruption. They show why a service has just ended or started.
const RESUMED_LINES: u32 = 10;

/// Why a log ends early. Another session may work.
struct Lost(String);

type Chunks = BoxStream<'static, Result<Vec<v1::LogEntry>, Lost>>;

/// One member's part of a call.
pub(super) struct MemberLog {
    pub api: Api,
    pub consensus: Consensus,
    pub sessions: Sessions,
    pub node: (NodeId, NodeName),
    pub subject: LogSubject,
    pub selection: v1::LogSelection,
    /// The caller is a peer, which itself looks for the next session.
    pub is_relayed: bool,
}

impl MemberLog {
    /// Asks the agent only when the stream is polled. A follower goes on in the node's next session.
    pub fn read(mut self) -> ResponseStream<v1::ReadLogsResponse> {
        Box::pin(async_stream::stream! {
            if !self.is_relayed && !self.has_log().await {
                return;
            }
            loop {
                let (session, mut chunks) = self.open(&self.consensus.state().state);
                let interruption = loop {
                    match chunks.next().await {
                        Some(Ok(entries)) => yield Ok(self.response(entries)),
                        Some(Err(interruption)) => break interruption,
                        None => return,
                    }
                };
                drop(chunks);
                match interruption {
                    Lost(why) if self.is_relayed => yield Err(convert::retry_later("not_connected", why)),
                    Lost(why) if self.selection.follow => {
                        yield Ok(self.remark(Kind::Note(format!("{why}; waiting for it"))));
                        if self.await_session_after(session).await {
                            self.selection.lines = Some(RESUMED_LINES);
                            yield Ok(self.remark(Kind::Note("reading again; lines may be missing or repeated".to_owned())));
                            continue;
                        }
                    }
                    Lost(why) => yield Ok(self.remark(Kind::Problem(why))),
                }
                return;
            }
        })
    }

    /// A follower of a task waits for the machine's turn.
    async fn has_log(&self) -> bool {
        let mut applied = self.consensus.applied();
        if self.selection.follow {
            applied.wait_until(|state| !self.subject.is_to_come(state, self.node.0)).await;
        }
        !self.subject.has_spared(&applied.current().state, self.node.0)
    }

    fn open(&self, state: &State) -> (Option<Session>, Chunks) {
        let session = self.session_in(state);
        let chunks = match session {
            Some(session) if session.host == self.consensus.peer_id() => self.read_locally(session),
            Some(session) if !self.is_relayed => self.relay(state, session.host),
            _ => futures::stream::iter([Err(Lost(NOT_CONNECTED.to_owned()))]).boxed(),
        };
        (session, chunks)
    }

    fn session_in(&self, state: &State) -> Option<Session> {
        state.nodes().get(&self.node.0)?.session().map(|session| session.to_owned())
    }

    /// Returns `false` if the node is removed, or the peer stops.
    async fn await_session_after(&self, lost: Option<Session>) -> bool {
        let mut applied = self.consensus.applied();
        // If only the other peer was out of reach, the session stays.
        let _ = timeout(PEER_TIMEOUT, applied.wait_until(|state| self.session_in(state) != lost)).await;
        let is_removed = |state: &State| !state.nodes().contains_key(&self.node.0);
        applied.wait_until(|state| self.session_in(state).is_some() || is_removed(state)).await
            && !is_removed(&applied.current().state)
    }

    fn read_locally(&self, session: Session) -> Chunks {
        let mut reader = self.sessions.log_reader((self.node.0, session.epoch), self.selection.clone());
        Box::pin(async_stream::try_stream! {
            loop {
                let entries = reader.next().await.ok_or_else(|| Lost(NOT_CONNECTED.to_owned()))?;
                if entries.is_empty() {
                    break;
                }
                yield entries;
            }
        })
    }

    fn relay(&self, state: &State, host: PeerId) -> Chunks {
        let security = self.api.peer().security();
        let channel = state.peers().get(&host).and_then(|peer| security.channel(host, &peer.address).ok());
        let selection = Some(self.selection.clone());
        let request = v1::ReadLogsRequest { selection, node: self.node.0.to_string(), local_only: true };
        let unreachable = move || Lost(format!("its agent can't be reached through peer {host}"));
        let mut applied = self.consensus.applied();
        let node = self.node.0;
        Box::pin(async_stream::try_stream! {
            let mut client = LogServiceClient::new(channel.ok_or_else(unreachable)?);
            let opened = timeout(PEER_TIMEOUT, client.read(request)).await.map_err(|_| unreachable())?;
            let mut responses = opened.map_err(|_| unreachable())?.into_inner();
            // A peer that has lost power ends no stream, but the cluster closes its sessions.
            let has_left = |state: &State| state.nodes().get(&node).and_then(|it| it.session()).is_none_or(|it| it.host != host);
            loop {
                let next = tokio::select! {
                    biased;
                    next = responses.message() => next.map_err(|_| unreachable()),
                    _ = applied.wait_until(has_left) => Err(unreachable()),
                };
                let Some(response) = next? else { break };
                yield response.entries;
            }
        })
    }

    fn remark(&self, kind: Kind) -> v1::ReadLogsResponse {
        self.response(vec![v1::LogEntry { kind: Some(kind), ..v1::LogEntry::default() }])
    }

    fn response(&self, entries: Vec<v1::LogEntry>) -> v1::ReadLogsResponse {
        let (id, name) = &self.node;
        v1::ReadLogsResponse { node_id: id.to_string(), node_name: name.to_string(), entries }
    }
}
