//! The cluster client. Any peer takes any request, so it tries the peers in turn until one answers or time runs out.
//!
//! An unanswered call is retried at the next peer with the same request id, for which the cluster returns the first
//! outcome. Refusals are not retried.

mod attempt;
mod attempts;
mod call;
mod known_peers;
mod peer;
mod renewal;
mod request;
mod retries;
mod services;
mod status;

use std::sync::Mutex;
use std::time::Duration;

use rollcall_ident::Endpoint;
use rollcall_proto::{PEERS_HEADER, v1};
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use tonic_types::StatusExt as _;
use tracing::debug;

pub use request::SlowRead;
pub use services::{
    access, alerts, assignments, authority, channels, clusters, events, groups, logs, nodes, notifications, packages,
    rollouts, schedules, stores, tasks, tokens, upgrades, views, windows,
};

use crate::input::args::ReadArgs;
use crate::input::config::Config;
use crate::input::contexts::Context;
use crate::input::failure::Failure;
use crate::input::transport::Transport;
use attempt::Attempt;
use attempts::Attempts;
use call::{Call, TypedCall};
use known_peers::KnownPeers;
use request::ApiRequest;
use retries::{LONGEST_BACKOFF, Retries};
use status::{AttemptError, AttemptFailure, COMPACTED, classify};

/// The delay before a broken stream is reopened.
pub const RECONNECT_AFTER: Duration = Duration::from_millis(250);

/// Extra time for a watch, so that a call with the same timeout fails first and reports its cause.
pub const WATCH_GRACE: Duration = Duration::from_millis(250);

/// A client of the cluster.
pub struct Client {
    peers: KnownPeers,
    /// The user has named the endpoints, so no other peer is tried.
    has_fixed_peers: bool,
    transport: Transport,
    timeout: Duration,
    /// Whether to keep trying when every endpoint refuses the connection.
    wait_for_peers: bool,
    /// Whether the user chose the request id. It must then never be replaced.
    has_request_id: bool,
    /// There is no login, and no setting names a cluster.
    lacks_cluster: bool,
    /// The peer that answered last. It is tried first.
    preferred: Mutex<usize>,
}

impl Client {
    pub fn new(config: &Config) -> Self {
        let count = if matches!(config.transport, Transport::Local(_)) { 1 } else { config.endpoints.len() };
        Self {
            transport: config.transport.clone(),
            has_fixed_peers: !config.given_endpoints.is_empty(),
            wait_for_peers: config.wait_for_peers,
            has_request_id: config.has_request_id,
            lacks_cluster: !config.names_cluster && matches!(config.transport, Transport::Plain),
            ..Self::with_endpoints(&config.endpoints[..count], config.timeout)
        }
    }

    /// Creates a client for the peers of an open cluster. It waits for peers that are still starting.
    pub fn with_endpoints(endpoints: &[Endpoint], timeout: Duration) -> Self {
        Self {
            peers: KnownPeers::new(endpoints),
            has_fixed_peers: true,
            transport: Transport::Plain,
            timeout,
            wait_for_peers: true,
            has_request_id: false,
            lacks_cluster: false,
            preferred: Mutex::new(0),
        }
    }

    /// The same client with other credentials.
    pub fn through(self, transport: Transport) -> Self {
        Self { transport, ..self }
    }

    /// Creates a client for one peer, with the same credentials.
    pub fn for_peer(&self, address: &Endpoint) -> Self {
        Self { transport: self.transport.clone(), ..Self::with_endpoints(std::slice::from_ref(address), self.timeout) }
    }

    /// Whether the client has no credentials at all.
    pub fn is_plain(&self) -> bool {
        matches!(self.transport, Transport::Plain)
    }

    /// The login with which the last call was answered.
    pub fn context(&self) -> Option<&Context> {
        self.peers[self.preferred()].connection()?.context.as_ref()
    }

    /// Renews that login. Call it after replacing the CA.
    pub async fn renew(&self) {
        if let Some(connection) = self.peers[self.preferred()].connection() {
            renewal::renew(connection, self.timeout, renewal::Renewal::Due).await;
        }
    }

    /// Names a peer in a message.
    pub fn label(&self, address: &Endpoint) -> String {
        if let Transport::Local(socket) = &self.transport { socket.display().to_string() } else { address.to_string() }
    }

    /// The peers, in the order in which they were named.
    pub fn addresses(&self) -> impl Iterator<Item = &Endpoint> {
        self.peers.iter().map(|peer| &peer.address)
    }

    /// Sends a request until a peer answers it. `request` is the same at each try, so a write must carry a request id.
    pub async fn call<Req: ApiRequest + Clone, Res>(
        &self,
        request: Req,
        send: impl AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
    ) -> Result<Res, Failure> {
        let mut call = TypedCall::new(request, send);
        self.try_each_peer(&mut call).await?;
        Ok(call.into_response())
    }

    /// Sends a request to the first endpoint only. Retries only while it cannot connect, so the request is never sent
    /// twice.
    pub async fn call_first<Req: ApiRequest + Clone, Res>(
        &self,
        request: Req,
        send: impl AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
    ) -> Result<Res, Failure> {
        let mut call = TypedCall::new(request, send);
        self.try_first_peer(&mut call).await?;
        Ok(call.into_response())
    }

    async fn try_each_peer(&self, call: &mut dyn Call) -> Result<(), Failure> {
        let mut retries = Retries::new(self);
        loop {
            let attempt = retries.connect(call.request()).await?;
            match attempt.send(call).await {
                Ok(()) => {
                    retries.prefer_this_peer();
                    return Ok(());
                }
                Err(failed_attempt) => retries.go_on_after(failed_attempt, call.request()).await?,
            }
        }
    }

    async fn try_first_peer(&self, call: &mut dyn Call) -> Result<(), Failure> {
        let mut attempts = Attempts::new(self);
        loop {
            let answer = match Attempt::connect(self, 0, attempts.remaining(), call.request()).await {
                Ok(attempt) => attempt.send(call).await,
                Err(failed_attempt) => Err(failed_attempt),
            };
            let error = match answer {
                Ok(()) => return Ok(()),
                // No other peer is tried, so each refusal is final.
                Err(
                    AttemptFailure::Final(refusal)
                    | AttemptFailure::Retry(AttemptError::Blank(refusal))
                    | AttemptFailure::IdTooOld(_, refusal),
                ) => return Err(refusal),
                Err(AttemptFailure::Retry(error)) => error,
            };
            let is_certainly_unsent = matches!(error, AttemptError::Unreachable(_) | AttemptError::ConnectFailed(_));
            if is_certainly_unsent && !attempts.has_tried(0) {
                crate::display::output::print_note(&format!(
                    "{}: {error}; waiting for the peer to start",
                    self.label(&self.peers[0].address)
                ));
            }
            attempts.note(0, error);
            if !is_certainly_unsent || attempts.remaining().is_zero() {
                return Err(attempts.give_up(self, None));
            }
            tokio::time::sleep(LONGEST_BACKOFF.min(attempts.remaining())).await;
        }
    }

    /// Makes the next call start with the next peer.
    pub fn prefer_another(&self) {
        // Another command may have stored new peers while this one's stream was open.
        self.add_peers_of_login();
        self.prefer((self.preferred() + 1) % self.peers.len());
    }

    /// Stores the peers that an answer names with the login that has asked. A read-only login works all the same.
    fn learn_peers(&self, index: usize, headers: &MetadataMap) {
        let Some(context) = self.peers[index].connection().and_then(|connection| connection.context.as_ref()) else {
            return;
        };
        let Some(named) = headers.get(PEERS_HEADER).and_then(|value| value.to_str().ok()) else { return };
        let peers: Vec<Endpoint> = named.split(',').filter_map(|address| address.parse().ok()).collect();
        let addresses: Vec<String> = peers.iter().map(ToString::to_string).collect();
        if let Err(error) = context.folder.save_endpoints(&addresses) {
            debug!(%error, "can't store the peers' addresses");
        }
        self.add_peers(&peers);
    }

    fn add_peers_of_login(&self) {
        if let Transport::Context(context) = &self.transport {
            self.add_peers(&context.endpoints());
        }
    }

    fn add_peers(&self, addresses: &[Endpoint]) {
        if !self.has_fixed_peers {
            addresses.iter().for_each(|address| self.peers.add(address));
        }
    }

    fn preferred(&self) -> usize {
        *self.preferred.lock().expect("no holder of this lock panics")
    }

    fn prefer(&self, index: usize) {
        *self.preferred.lock().expect("no holder of this lock panics") = index;
    }
}

/// Converts the options of a read.
#[allow(clippy::unnecessary_wraps, reason = "the field is optional on the wire")]
pub fn read_options(args: &ReadArgs) -> Option<v1::ReadOptions> {
    Some(v1::ReadOptions { stale: args.stale })
}

/// Whether the peer has compacted the requested revisions. Another peer may still have them.
pub fn is_compacted(failure: &Failure) -> bool {
    failure.is_refusal(COMPACTED)
}

/// Whether a stream has ended because its peer reaches no leader.
pub fn has_no_leader(status: &Status) -> bool {
    status.get_details_error_info().is_some_and(|info| info.reason.eq_ignore_ascii_case("no_leader"))
}

/// Classifies a stream error. A refusal is final; `Ok` means that another peer should be tried.
pub fn refusal_of_stream(status: Status) -> Result<(), Failure> {
    match classify(status) {
        AttemptFailure::Final(refusal)
        | AttemptFailure::Retry(AttemptError::Blank(refusal))
        | AttemptFailure::IdTooOld(_, refusal) => Err(refusal),
        AttemptFailure::Retry(error) => {
            debug!(?error, "a stream broke");
            Ok(())
        }
    }
}
