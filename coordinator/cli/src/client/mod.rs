//! The cluster client. Any peer takes any request, so it tries the peers in turn until one answers or time runs out.
//!
//! An unanswered call is retried at the next peer with the same request id, for which the cluster returns the first
//! outcome. Refusals are not retried.

mod peer;
mod renewal;
mod request;
mod services;
mod status;
mod transport;
mod write;

use std::sync::Mutex;
use std::time::{Duration, Instant};

use rollcall_ident::Endpoint;
use rollcall_proto::v1;
use rollcall_tls::TrustError;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use tracing::debug;

pub use services::{
    access, assignments, authority, channels, clusters, events, groups, nodes, notifications, packages, rollouts,
    stores, tokens, views, windows,
};
pub use transport::{Transport, TransportOptions, inline_secret};
pub use write::operator;

use crate::args::ReadArgs;
use crate::config::Config;
use crate::contexts::Context;
use crate::failure::Failure;
use peer::Peer;
use request::ApiRequest;
use status::{AttemptError, AttemptResult, COMPACTED, classify};

/// BOUND: the wait for a silent peer before the next one is tried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// With less time left than this, the deadline counts as reached.
const DEADLINE_TOLERANCE: Duration = Duration::from_millis(20);
const FIRST_BACKOFF: Duration = Duration::from_millis(50);
const LONGEST_BACKOFF: Duration = Duration::from_secs(1);
/// BOUND: how often a call gets its whole timeout again, because a transfer broke off after it had run for a while.
const MAX_BROKEN_TRANSFERS: usize = 4;
/// The delay before a broken stream is reopened.
pub const RECONNECT_AFTER: Duration = Duration::from_millis(250);

/// Extra time for a watch, so that a call with the same timeout fails first and reports its cause.
pub const WATCH_GRACE: Duration = Duration::from_millis(250);

/// A client of the cluster.
pub struct Client {
    peers: Vec<Peer>,
    transport: Transport,
    timeout: Duration,
    /// Whether to keep trying when every endpoint refuses the connection.
    wait_for_peers: bool,
    /// Whether the user chose the request id. It must then never be replaced.
    has_request_id: bool,
    /// The peer that answered last. It is tried first.
    preferred: Mutex<usize>,
}

/// A call's deadline and its last error at each peer.
struct Attempts {
    deadline: Instant,
    last: Vec<Option<AttemptError>>,
    /// Whether an unanswered attempt may have taken effect.
    may_have_applied: bool,
    broken_transfer_count: usize,
}

impl Client {
    pub fn new(config: &Config) -> Self {
        let count = if matches!(config.transport, Transport::Local(_)) { 1 } else { config.endpoints.len() };
        Self {
            transport: config.transport.clone(),
            wait_for_peers: config.wait_for_peers,
            has_request_id: config.has_request_id,
            ..Self::with_endpoints(&config.endpoints[..count], config.timeout)
        }
    }

    /// Creates a client for the peers of an open cluster. It waits for peers that are still starting.
    pub fn with_endpoints(endpoints: &[Endpoint], timeout: Duration) -> Self {
        Self {
            peers: endpoints.iter().map(Peer::new).collect(),
            transport: Transport::Plain,
            timeout,
            wait_for_peers: true,
            has_request_id: false,
            preferred: Mutex::new(0),
        }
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
    pub async fn call<Req, Res>(
        &self,
        mut request: Req,
        send: impl AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
    ) -> Result<Res, Failure>
    where
        Req: ApiRequest,
    {
        let mut attempts = self.attempts();
        let mut may_renew_id = !self.has_request_id;
        let mut backoff = FIRST_BACKOFF;
        loop {
            let first = self.preferred();
            for index in (0..self.peers.len()).map(|offset| (first + offset) % self.peers.len()) {
                let started_at = Instant::now();
                match self.attempt(index, &attempts, request.clone(), &send).await {
                    AttemptResult::Final(answer) => {
                        self.prefer(index);
                        return answer;
                    }
                    // This machine's clock is behind. A new id is safe only if no earlier attempt can have been applied.
                    AttemptResult::IdTooOld(leader_time, refusal) => match request.request_id() {
                        Some(id) if may_renew_id && !attempts.may_have_applied => {
                            *id = write::new_request_id(leader_time);
                            may_renew_id = false;
                        }
                        _ => return Err(refusal),
                    },
                    AttemptResult::Retry(error) => {
                        debug!(peer = %self.peers[index].address, ?error, "no answer");
                        let was_sending = request.is_transfer() && started_at.elapsed() > LONGEST_BACKOFF;
                        if was_sending && !matches!(error, AttemptError::Unreachable(_)) {
                            attempts.restart_after_transfer(self.timeout);
                        }
                        attempts.note(index, error);
                    }
                }
                if attempts.remaining().is_zero() {
                    return Err(self.give_up(&attempts, request.request_id().map(|id| id.as_str())));
                }
            }
            if attempts.last.iter().all(|error| error.as_ref().is_some_and(|error| self.is_final(error))) {
                return Err(self.give_up(&attempts, request.request_id().map(|id| id.as_str())));
            }
            if let Some(refusal) = attempts.all_blank() {
                return Err(refusal);
            }
            tokio::time::sleep(backoff.min(attempts.remaining())).await;
            backoff = (backoff * 2).min(LONGEST_BACKOFF);
        }
    }

    /// Sends a request to the first endpoint only. Retries only while it cannot connect, so the request is never sent
    /// twice.
    pub async fn call_first<Req, Res>(
        &self,
        request: Req,
        send: impl AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
    ) -> Result<Res, Failure>
    where
        Req: ApiRequest,
    {
        let mut attempts = self.attempts();
        loop {
            let error = match self.attempt(0, &attempts, request.clone(), &send).await {
                AttemptResult::Final(answer) => return answer,
                // No other peer is tried, so this refusal is final.
                AttemptResult::Retry(AttemptError::Blank(refusal)) | AttemptResult::IdTooOld(_, refusal) => {
                    return Err(refusal);
                }
                AttemptResult::Retry(error) => error,
            };
            let is_certainly_unsent = matches!(error, AttemptError::Unreachable(_) | AttemptError::ConnectFailed(_));
            if is_certainly_unsent && attempts.last[0].is_none() {
                crate::output::print_note(&format!(
                    "{}: {error}; waiting for the peer to start",
                    self.label(&self.peers[0].address)
                ));
            }
            attempts.note(0, error);
            if !is_certainly_unsent || attempts.remaining().is_zero() {
                return Err(self.give_up(&attempts, None));
            }
            tokio::time::sleep(LONGEST_BACKOFF.min(attempts.remaining())).await;
        }
    }

    /// Makes the next call start with the next peer.
    pub fn prefer_another(&self) {
        self.prefer((self.preferred() + 1) % self.peers.len());
    }

    async fn attempt<Req, Res>(
        &self,
        index: usize,
        attempts: &Attempts,
        request: Req,
        send: &impl AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
    ) -> AttemptResult<Res>
    where
        Req: ApiRequest,
    {
        let peer = &self.peers[index];
        let has_another = self.peers.len() > 1 && !request.is_slow();
        let limit = if has_another { ATTEMPT_TIMEOUT } else { self.timeout };
        let limit = limit.min(attempts.remaining());
        let channel = match peer.connect(&self.transport, limit).await {
            Ok(channel) => channel,
            Err(AttemptError::Fatal(failure)) => return AttemptResult::Final(Err(failure)),
            Err(error) => return AttemptResult::Retry(error),
        };
        let limit = if request.is_transfer() { Duration::MAX } else { limit };
        let mut request = Request::new(request);
        if limit < Duration::MAX {
            request.set_timeout(limit);
        }
        if let Transport::Key(_, Some(bearer)) = &self.transport {
            request.metadata_mut().insert("authorization", bearer.clone());
        }
        match tokio::time::timeout(limit, send(channel, request)).await {
            Ok(Ok(response)) => AttemptResult::Final(Ok(response.into_inner())),
            Ok(Err(status)) => classify(status),
            Err(_) => AttemptResult::Retry(AttemptError::Silent),
        }
    }

    /// Whether another attempt at the same endpoint is pointless.
    fn is_final(&self, error: &AttemptError) -> bool {
        matches!(error, AttemptError::NotGrpc | AttemptError::Untrusted(_))
            || (matches!(error, AttemptError::ConnectFailed(_)) && !self.wait_for_peers)
    }

    fn attempts(&self) -> Attempts {
        let last = self.peers.iter().map(|_| None).collect();
        Attempts { deadline: Instant::now() + self.timeout, last, may_have_applied: false, broken_transfer_count: 0 }
    }

    fn give_up(&self, attempts: &Attempts, request_id: Option<&str>) -> Failure {
        let mut text = "no peer answered".to_owned();
        if attempts.remaining() < DEADLINE_TOLERANCE {
            text.push_str(&format!(" within {}", crate::output::duration(self.timeout)));
        }
        for (peer, error) in self.peers.iter().zip(&attempts.last) {
            if let Some(error) = error {
                text.push_str(&format!("\n  {}: {error}", self.label(&peer.address)));
            }
        }
        if let Some(id) = request_id.filter(|_| attempts.may_have_applied) {
            text.push_str(&format!(
                "\n  it may have been done: for ten minutes, the same command with --request-id {id} tells you the outcome"
            ));
        }
        let has = |is: fn(&AttemptError) -> bool| attempts.last.iter().flatten().any(is);
        if has(|error| {
            matches!(error, AttemptError::Silent | AttemptError::OutcomeUnknown(_) | AttemptError::Unavailable(_))
        }) {
            return Failure::TimedOut(text);
        }
        if has(|error| matches!(error, AttemptError::Untrusted(_)))
            && !has(|error| matches!(error, AttemptError::NoLeader(_)))
        {
            if let Transport::Context(Context { name, .. }) = &self.transport
                && !has(|error| matches!(error, AttemptError::Untrusted(TrustError::Clock { .. })))
            {
                text.push_str(&format!(
                    "\n  if the cluster of context {name} is gone, run `rollcall context remove {name}`"
                ));
            }
            return Failure::Failed(text.replacen("no peer", "no trusted peer", 1));
        }
        text.push_str(if has(|error| matches!(error, AttemptError::NoLeader(_))) {
            "\n  a majority of the peers must run and see each other: `rollcall cluster status --stale` shows which do"
        } else if matches!(self.transport, Transport::Local(_)) {
            "\n  run this on the machine of a running peer; --local=DATA_DIR names its data folder"
        } else {
            "\n  check --endpoints or ROLLCALL_ENDPOINTS; --wait-for-peers waits for peers that are starting"
        });
        Failure::Unreachable(text)
    }

    fn preferred(&self) -> usize {
        *self.preferred.lock().expect("no holder of this lock panics")
    }

    fn prefer(&self, index: usize) {
        *self.preferred.lock().expect("no holder of this lock panics") = index;
    }
}

impl Attempts {
    /// Records why a peer did not answer. If the deadline cut the attempt short, the peer's earlier error is kept.
    fn note(&mut self, index: usize, error: AttemptError) {
        self.may_have_applied |= matches!(error, AttemptError::Silent | AttemptError::OutcomeUnknown(_));
        let is_cut_short = matches!(error, AttemptError::Silent) && self.remaining() < DEADLINE_TOLERANCE;
        if self.last[index].is_none() || !is_cut_short {
            self.last[index] = Some(error);
        }
    }

    fn restart_after_transfer(&mut self, timeout: Duration) {
        if self.broken_transfer_count < MAX_BROKEN_TRANSFERS {
            self.broken_transfer_count += 1;
            self.deadline = Instant::now() + timeout;
        }
    }

    /// Returns the refusal if every peer has said that it has no cluster.
    fn all_blank(&mut self) -> Option<Failure> {
        let is_blank = |error: &Option<AttemptError>| matches!(error, Some(AttemptError::Blank(_)));
        if !self.last.iter().all(is_blank) {
            return None;
        }
        self.last.drain(..).flatten().find_map(|error| match error {
            AttemptError::Blank(refusal) => Some(refusal),
            _ => None,
        })
    }

    fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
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

/// Classifies a stream error. A refusal is final; `Ok` means that another peer should be tried.
pub fn refusal_of_stream(status: Status) -> Result<(), Failure> {
    match classify::<()>(status) {
        AttemptResult::Final(answer) => answer,
        AttemptResult::Retry(AttemptError::Blank(refusal)) | AttemptResult::IdTooOld(_, refusal) => Err(refusal),
        AttemptResult::Retry(error) => {
            debug!(?error, "a stream broke");
            Ok(())
        }
    }
}
