//! Sessions of agents that are connected to this peer.
//!
//! A session is a bidirectional stream. It opens with the agent's hello and the peer's welcome. Then the peer sends
//! orders, and the agent sends reports and heartbeats. The log records that the session is open, its host peer and its
//! epoch. Everything else is in the host's memory.
//!
//! # Invariants
//! - The host derives orders from its applied state and sends them when they change. A peer that takes over a session
//!   therefore has nothing to recover.
//! - The log and the open streams converge after any failure. A session without a stream is closed in the log, and the
//!   stream of a closed or replaced session ends.
//! - A session's reports enter the log in order. Each is answered after its entry is applied.
//! - Heartbeats are not logged, except that a node still answers after a copy has claimed its identity.
//! - A connected agent learns each change of the peers' addresses.
//! - A peer that is disconnected from its cluster hosts no sessions, so its agents try other peers.
//!
//! # Deliberately absent
//! Decisions. The state machine decides whether a report is valid and when a node has departed.

mod close;
mod connectivity;
mod dispatch;
mod hosting;
mod hub;
mod log_reader;
mod observations;
mod peer_list;
mod queries;
mod refused_agents;
mod registry;
mod renewal;
mod reports;
mod session;
mod set_changes;

use std::sync::Arc;
use std::time::Duration;

use futures::stream::BoxStream;
use futures::{FutureExt as _, Stream, StreamExt as _};
use rollcall_proto::v1;
use rollcall_rollout::Proof;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use crate::consensus::raft::Consensus;
use crate::consensus::tls::ConnectionInfo;
use crate::host::open_files::{self, FileBudget};
use crate::host::task::spawn;
use crate::messages::convert;
pub use connectivity::LeaderContact;
use hub::Hub;
pub use peer_list::addresses_of_peers;
pub use queries::NOT_CONNECTED;
pub use refused_agents::RefusedAgents;
use session::{AgentConnection, AgentSenders};

/// How often an agent sends a heartbeat.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// BOUND: a session ends after this long without a message. Four heartbeats may be lost.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);

/// BOUND: unanswered reports per session. At the limit the peer stops reading from the agent. A node has a few
/// services, each with about one report in flight.
const REPORTS_IN_FLIGHT: usize = 64;

/// A message to an agent. It is boxed because each session's channel allocates 32 slots at a time.
type ToAgent = Result<Box<v1::PeerMessage>, Status>;

/// The sessions that this peer hosts. Clones share the same state.
#[derive(Clone)]
pub struct Sessions {
    /// `None` while the peer has no cluster, is disconnected from it, or is still closing its previous sessions.
    hub: watch::Receiver<Option<Hub>>,
    stopping: CancellationToken,
    /// One permit per session, including those that have not sent their hello yet.
    slots: Arc<Semaphore>,
    limit: usize,
    refused_agents: RefusedAgents,
}

impl Sessions {
    /// Accepts sessions from when consensus runs until `stopping` is cancelled.
    pub fn start(
        running: watch::Receiver<Option<Consensus>>,
        contact: LeaderContact,
        stopping: CancellationToken,
    ) -> Self {
        let (publish, hub) = watch::channel(None);
        spawn(hosting::host_while_connected(running, publish, contact, stopping.clone()));
        let limit = FileBudget::of(open_files::limit()).sessions;
        Self { hub, stopping, slots: Arc::new(Semaphore::new(limit)), limit, refused_agents: RefusedAgents::default() }
    }

    /// The number of open sessions on this peer.
    pub fn count(&self) -> usize {
        self.hub.borrow().as_ref().map_or(0, |hub| hub.registry.count())
    }

    /// The agents that this peer has refused as too old.
    pub fn refused_agents(&self) -> &RefusedAgents {
        &self.refused_agents
    }

    /// Ends a watch with `UNAVAILABLE` once this peer is disconnected from its cluster, because it then gets no news.
    pub fn while_connected<T: Send + 'static>(
        &self,
        mut watch: BoxStream<'static, Result<T, Status>>,
    ) -> BoxStream<'static, Result<T, Status>> {
        let mut disconnected = Box::pin(connectivity::reported_lost(self.hub.clone()));
        Box::pin(async_stream::stream! {
            loop {
                tokio::select! {
                    biased;
                    next = watch.next() => match next {
                        Some(message) => yield message,
                        None => return,
                    },
                    () = &mut disconnected => break,
                }
            }
            yield Err(session::disconnected_status());
        })
    }

    /// Hosts the session of an agent.
    ///
    /// # Errors
    /// This peer has reached its session limit.
    pub fn host(
        &self,
        info: ConnectionInfo,
        proof: Proof,
        inbound: Streaming<v1::AgentMessage>,
    ) -> Result<impl Stream<Item = Result<v1::PeerMessage, Status>> + Send + use<>, Status> {
        let Ok(slot) = self.slots.clone().try_acquire_owned() else {
            let message = format!(
                "this peer has reached its limit of {} sessions (see `rollcall doctor`); connect to another peer",
                self.limit
            );
            return Err(convert::retry_later("too_many_sessions", message));
        };
        let (messages, to_send) = mpsc::channel(REPORTS_IN_FLIGHT + 2);
        let (orders, latest) = watch::channel(None);
        let senders = AgentSenders { messages, orders };
        let connection = AgentConnection { info, proof, inbound };
        let session =
            session::run(self.hub.clone(), self.refused_agents.clone(), self.stopping.clone(), connection, senders);
        spawn(session.map(|()| drop(slot)));
        Ok(outbound(to_send, latest))
    }
}

/// Builds the stream to the agent. It delivers all answers in order, but only the latest orders.
fn outbound(
    mut messages: mpsc::Receiver<ToAgent>,
    mut orders: watch::Receiver<Option<v1::Orders>>,
) -> impl Stream<Item = Result<v1::PeerMessage, Status>> + Send {
    async_stream::stream! {
        // ORDER: send the welcome first. Orders may be ready earlier, because the session is already in the log.
        match messages.recv().await {
            Some(welcome) => yield welcome.map(|message| *message),
            None => return,
        }
        loop {
            tokio::select! {
                message = messages.recv() => match message {
                    Some(message) => yield message.map(|message| *message),
                    None => return,
                },
                Ok(()) = orders.changed() => {
                    let latest = orders.borrow_and_update().clone();
                    if let Some(latest) = latest {
                        yield Ok(*session::message(v1::peer_message::Kind::Orders(latest)));
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rollcall_proto::v1::peer_message::Kind;

    use super::*;

    #[test]
    fn orders_wait_for_the_welcome() {
        let (messages, to_send) = mpsc::channel(1);
        let (orders, latest) = watch::channel(Some(v1::Orders::default()));
        let mut sent = std::pin::pin!(outbound(to_send, latest));
        orders.send_replace(Some(v1::Orders::default()));
        assert!(sent.next().now_or_never().is_none());
        messages.try_send(Ok(session::message(Kind::Welcome(v1::Welcome::default())))).ok().unwrap();
        let mut next = || sent.next().now_or_never().flatten().unwrap().unwrap().kind;
        assert!(matches!([next(), next()], [Some(Kind::Welcome(_)), Some(Kind::Orders(_))]));
    }
}
