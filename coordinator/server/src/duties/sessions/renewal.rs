//! Gives an agent the CA to pin, the time, and new certificates over its open session.

use std::convert::Infallible;
use std::time::Duration;

use futures::future::BoxFuture;
use rollcall_ident::{KeyId, NodeId};
use rollcall_proto::v1;
use rollcall_rollout::{AccessCommand, Proposal, SecurityMode, State};
use rollcall_tls::{Chain, Holder, Subject, UnixTime, unix_time};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::ToAgent;
use super::session::message;
use crate::consensus::raft::Consensus;
use crate::consensus::tls::ConnectionInfo;
use crate::host::task::spawn;

/// How often an agent is told the time.
const TIME_INTERVAL: Duration = Duration::from_hours(6);

/// BOUND: keys in the queue, and in one `NoteCaFollowed`.
const MAX_FOLLOWERS: usize = 1_000;

/// Delay after a failed proposal.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The part of renewal that all sessions share.
#[derive(Clone)]
pub(super) struct Renewals {
    offers_pin: watch::Receiver<bool>,
    followers: mpsc::Sender<Follower>,
}

/// A node's key, and the CA that its agent has stored.
struct Follower {
    key: KeyId,
    pin: KeyId,
}

impl Renewals {
    pub fn start(consensus: &Consensus, stopping: &CancellationToken) -> Self {
        let (publish, offers_pin) = watch::channel(false);
        let (followers, queue) = mpsc::channel(MAX_FOLLOWERS);
        spawn(stopping.clone().run_until_cancelled_owned(watch_migration(consensus.clone(), publish)));
        spawn(stopping.clone().run_until_cancelled_owned(log_followers(consensus.clone(), queue)));
        Self { offers_pin, followers }
    }

    /// Records that the agent on `connection` has stored the CA `pin`.
    pub async fn note_stored(&self, connection: &ConnectionInfo, pin: Vec<u8>) {
        if let (Some(presented), Ok(pin)) = (connection.presented(), pin.try_into()) {
            // This fails only when the peer stops. The next session then sends the certificate again.
            let _ = self.followers.send(Follower { key: KeyId(presented.key.0), pin: KeyId(pin) }).await;
        }
    }
}

/// An agent with a pin uses only TLS. It gets the pin once every peer has a key, so that it can still fail over.
fn offers_pin(state: &State) -> bool {
    let access = state.access();
    access.mode == SecurityMode::Securing && state.peers().keys().all(|peer| access.peer_keys.contains_key(peer))
}

async fn watch_migration(consensus: Consensus, publish: watch::Sender<bool>) {
    let mut applied = consensus.applied();
    let mut next = Some(applied.current());
    while let Some(view) = next.filter(|view| view.state.access().mode != SecurityMode::Secure) {
        let offers = offers_pin(&view.state);
        publish.send_if_modified(|offered| std::mem::replace(offered, offers) != offers);
        next = applied.changed().await;
    }
}

async fn log_followers(consensus: Consensus, mut queue: mpsc::Receiver<Follower>) {
    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, MAX_FOLLOWERS).await > 0 {
        while let Some(command) = note_for(&consensus.state().state, &batch)
            && let Err(error) = consensus.propose(Proposal::internal(command.into())).await
        {
            tracing::debug!(%error, "could not record which agents have the new CA; retrying");
            sleep(RETRY_DELAY).await;
        }
        batch.clear();
    }
}

/// The entry for those who have just taken the current CA. An ordinary renewal needs none.
fn note_for(state: &State, followers: &[Follower]) -> Option<AccessCommand> {
    let access = state.access();
    let pin = access.ca.as_ref()?.pin;
    let is_new = |follower: &&Follower| {
        follower.pin == pin && access.keys.get(&follower.key).is_some_and(|key| key.ca_pin != pin)
    };
    let keys: Vec<_> = followers.iter().filter(is_new).map(|follower| follower.key).collect();
    (!keys.is_empty()).then_some(AccessCommand::NoteCaFollowed { pin, keys })
}

/// Tracks the certificate of one session.
pub(super) struct Renewal {
    consensus: Consensus,
    connection: ConnectionInfo,
    node: NodeId,
    /// The newest CA that the agent has, or was sent.
    pin: Option<KeyId>,
    renew_at: UnixTime,
}

impl Renewal {
    /// Takes the agent's CA from the state. Verifying its certificate would slow down the reconnection of a fleet.
    pub fn new(consensus: Consensus, connection: ConnectionInfo, node: NodeId) -> Self {
        // A certificate without a subject is the self-signed one of an agent that lost the answer to its enrolment.
        let issued = connection.certificate().filter(|certificate| certificate.subject.is_some());
        let view = consensus.state();
        let pin = issued.and_then(|issued| view.state.access().keys.get(&KeyId(issued.key_id.0))).map(|key| key.ca_pin);
        let renew_at = issued.map_or(unix_time(0), |issued| issued.renew_at());
        Self { consensus, connection, node, pin, renew_at }
    }

    /// What the agent should be told now.
    fn next_message(&mut self) -> Option<v1::SessionSecurity> {
        if self.connection.presented().is_some() {
            let now = self.consensus.security().signing_time();
            let chain = self.renew_if_due(now).map(|chain| chain.to_der()).unwrap_or_default();
            return Some(v1::SessionSecurity { unix_time: now.as_secs(), chain, ..Default::default() });
        }
        let state = self.consensus.state().state;
        let access = state.access();
        let ca =
            access.ca.as_ref().filter(|_| offers_pin(&state) && access.migrating_nodes.contains_key(&self.node))?;
        Some(v1::SessionSecurity { ca_certificate: ca.chain.first()?.clone(), ..Default::default() })
    }

    fn renew_if_due(&mut self, now: UnixTime) -> Option<Chain> {
        let authority = self.consensus.security().authority()?;
        let pin = Some(KeyId(authority.pin().0));
        if pin == self.pin && now < self.renew_at {
            return None;
        }
        let subject =
            Subject { cluster: self.consensus.cluster_id().to_string(), holder: Holder::Node(self.node.to_string()) };
        let issued = authority.issue(&self.connection.certificate()?.public_key, &subject, &[], now);
        let chain = issued.inspect_err(|error| tracing::warn!(node = %self.node, %error, "renewal failed")).ok()?;
        (self.pin, self.renew_at) = (pin, chain.first().renew_at());
        Some(chain)
    }

    /// Returns the content for the welcome, and a future that sends all later messages.
    pub fn start(
        mut self,
        shared: &Renewals,
        messages: mpsc::Sender<ToAgent>,
    ) -> (Option<v1::SessionSecurity>, BoxFuture<'static, Infallible>) {
        // ORDER: subscribe first, so that no change after the welcome is missed.
        let (mut authorities, mut offers_pin) = (self.consensus.security().authorities(), shared.offers_pin.clone());
        offers_pin.mark_unchanged();
        let first = self.next_message();
        let later = async move {
            loop {
                let left = self.renew_at.as_secs().checked_sub(self.consensus.security().signing_time().as_secs());
                // An overdue renewal waits for the CA key.
                let wait = left.map_or(TIME_INTERVAL, |left| Duration::from_secs(left.max(1)).min(TIME_INTERVAL));
                tokio::select! {
                    Ok(()) = authorities.changed() => {}
                    Ok(()) = offers_pin.changed() => {}
                    () = sleep(wait) => {}
                }
                if let Some(next) = self.next_message().map(|next| message(v1::peer_message::Kind::Security(next))) {
                    // The session notices a closed stream itself.
                    let _ = messages.send(Ok(next)).await;
                }
            }
        };
        (first, Box::pin(later))
    }
}
