//! Reads and writes with a deadline, shared by all services.
//!
//! The futures of Raft are boxed here, for the reason that [`crate::host::shared`] gives.

use std::net::SocketAddr;
use std::time::Duration;

use futures::FutureExt as _;
use rollcall_ident::{GroupName, NodeId, NodeName, RequestId, Revision, mask_secrets};
use rollcall_proto::v1;
use rollcall_rollout::{
    AccessRejection, Actor, Command, JobKind, LogEntry, Node, Proof, Proposal, Reply, SecurityMode, Stamp, State,
};
use rollcall_tls::secret_input::redact;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Status};

use crate::api::access::{Permission, refuse};
use crate::consensus::cluster_clock::ClusterClock;
use crate::consensus::raft::{Consensus, Origin, Peer, View};
use crate::host::environment::{run_blocking, wall_clock};
use crate::messages::convert;

/// BOUND: request size. Larger requests are refused before they are read.
pub const MAX_REQUEST_BYTES: usize = 4 << 20;

/// BOUND: response size. A rollout includes all its steps, about 500 bytes each. All events of a revision are sent
/// together, which is about 20 MiB when a rollout over 100,000 nodes starts.
pub const MAX_ANSWER_BYTES: usize = 64 << 20;

/// BOUND: the deadline if the caller sets none. It allows for an election and a retry.
const DEFAULT_DEADLINE: Duration = Duration::from_secs(10);

/// BOUND: the longest deadline that a caller may set.
const MAX_DEADLINE: Duration = Duration::from_secs(60);

/// The peer gives up this long before the caller's deadline, so the caller still receives the cause.
const RESPONSE_MARGIN: Duration = Duration::from_millis(50);

/// BOUND: the length of a reason.
const MAX_REASON_BYTES: usize = 1_024;
/// BOUND: the length of an actor's name.
const MAX_ACTOR_BYTES: usize = 256;

/// Gives services access to the state and the log.
#[derive(Clone)]
pub struct Api {
    peer: Peer,
    clock: ClusterClock,
    stopping: CancellationToken,
}

/// The address, the proof and the deadline of a caller.
#[derive(Debug, Clone)]
pub struct Caller {
    from: Option<SocketAddr>,
    permission: Permission,
    /// When the response is due.
    pub deadline: Instant,
}

/// A write that took effect.
#[derive(Debug, Clone)]
pub struct Written {
    /// The revision of the entry. For a retry, that of the first attempt.
    pub revision: Revision,
    /// The state machine's reply.
    pub reply: Reply,
    /// The state afterwards.
    pub view: View,
}

impl Caller {
    /// Extracts them from a request.
    pub fn of<T>(request: &Request<T>) -> Self {
        let asked = request.metadata().get("grpc-timeout").and_then(|value| parse_timeout(value.to_str().ok()?));
        let time = asked.map_or(DEFAULT_DEADLINE, |asked| asked.min(MAX_DEADLINE).saturating_sub(RESPONSE_MARGIN));
        let permission = request.extensions().get().copied().unwrap_or(Permission::NONE);
        Self { from: caller_address(request), permission, deadline: Instant::now() + time }
    }

    /// The caller in whose name the leader acts at `now`, without a request. The state checks the rights at each use.
    pub fn with_proof(proof: Proof, now: rollcall_ident::WallTime) -> Self {
        let mut permission = Permission::NONE;
        permission.proof = proof;
        permission.checked_at = Some(now);
        Self { from: None, permission, deadline: Instant::now() + DEFAULT_DEADLINE }
    }

    /// What the caller has proved.
    pub fn proof(&self) -> Proof {
        self.permission.proof
    }

    /// When the call arrived: by the leader's clock in a cluster with a CA, and otherwise by this machine's.
    pub fn wall_time(&self) -> rollcall_ident::WallTime {
        self.permission.checked_at.unwrap_or_else(wall_clock)
    }

    /// Checks that the caller may ask the agents of `group`, or with `None` any agent.
    pub(crate) fn authorize_inspection(&self, state: &State, group: Option<&GroupName>) -> Result<(), Status> {
        let verdict = state.authorize_inspection(self.proof(), self.arrival_in(state), group);
        verdict.map_err(|rejection| convert::refused(&rejection))
    }

    /// Checks that the caller may start such a task on these nodes.
    pub(crate) fn authorize_task<'n>(
        &self,
        state: &State,
        kind: JobKind,
        nodes: impl IntoIterator<Item = &'n NodeId>,
    ) -> Result<(), Status> {
        let verdict = state.authorize_task(self.proof(), self.arrival_in(state), kind, nodes);
        verdict.map_err(|rejection| convert::refused(&rejection))
    }

    /// Checks the rights that every upgrade of the group needs.
    pub(crate) fn authorize_routine_upgrade(&self, state: &State, group: &GroupName) -> Result<(), Status> {
        let verdict = state.authorize_routine_upgrade(self.proof(), self.arrival_in(state), group);
        verdict.map_err(|rejection| convert::refused(&rejection))
    }

    fn arrival_in(&self, state: &State) -> Stamp {
        Stamp { wall_time: self.wall_time(), ..state.now() }
    }

    /// The proof for an ordinary entry. Those of an open cluster carry none.
    fn proof_in(&self, state: &State) -> Proof {
        if state.access().mode == SecurityMode::Open { Proof::Claimed } else { self.proof() }
    }

    /// The proposal that this caller's write of `command` would be.
    ///
    /// # Errors
    /// The claimed name is invalid.
    pub fn proposal(&self, state: &State, actor: &str, command: Command) -> Result<Proposal, Status> {
        proposal(self, state, v1::WriteOptions { actor: actor.to_owned(), ..Default::default() }, command)
    }

    /// The node that an earlier try of this request removed. Its name can no longer be looked up.
    pub fn removed_before(&self, state: &State, options: Option<&v1::WriteOptions>) -> Result<Option<NodeId>, Status> {
        let request = self.identify_request(options)?;
        Ok(request.and_then(|(claimed, id)| state.node_removed_for(self.proof_in(state), &claimed, &id)))
    }

    /// Whether the log has applied an earlier try of this request.
    pub fn has_tried_before(&self, state: &State, options: Option<&v1::WriteOptions>) -> Result<bool, Status> {
        let request = self.identify_request(options)?;
        Ok(request.is_some_and(|(claimed, id)| state.has_outcome_of(self.proof_in(state), &claimed, &id)))
    }

    fn identify_request(&self, options: Option<&v1::WriteOptions>) -> Result<Option<(Actor, RequestId)>, Status> {
        let Some(options) = options else { return Ok(None) };
        let claimed = actor(self, options.actor.clone())?;
        Ok(convert::optional::<RequestId>("request_id", &options.request_id)?.map(|id| (claimed, id)))
    }
}

/// Returns the caller's address. A listener on `[::]` reports IPv4 callers as `::ffff:a.b.c.d`. They are mapped back, so
/// a caller is the same actor on every peer.
pub fn caller_address<T>(request: &Request<T>) -> Option<SocketAddr> {
    request.extensions().get::<crate::consensus::tls::ConnectionInfo>()?.address()
}

/// Parses the `grpc-timeout` header: digits and a unit.
fn parse_timeout(value: &str) -> Option<Duration> {
    let at = value.len().checked_sub(1)?;
    let (digits, unit) = value.split_at_checked(at)?;
    let amount: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(amount.checked_mul(3600)?)),
        "M" => Some(Duration::from_secs(amount.checked_mul(60)?)),
        "S" => Some(Duration::from_secs(amount)),
        "m" => Some(Duration::from_millis(amount)),
        "u" => Some(Duration::from_micros(amount)),
        "n" => Some(Duration::from_nanos(amount)),
        _ => None,
    }
}

impl Api {
    /// Serves the API of `peer` until `stopping` is cancelled.
    pub fn new(peer: Peer, clock: ClusterClock, stopping: CancellationToken) -> Self {
        Self { peer, clock, stopping }
    }

    /// Returns the peer, which may not have a cluster yet.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Returns the token that ends all streams at shutdown.
    pub fn stopping(&self) -> &CancellationToken {
        &self.stopping
    }

    /// The running peer.
    ///
    /// # Errors
    /// `not_initialized`, if it has no cluster.
    pub fn consensus(&self) -> Result<Consensus, Status> {
        self.peer.consensus().ok_or_else(|| convert::not_initialized(&self.peer))
    }

    /// Reads the state. The read is linearizable unless `options` allows a stale one.
    ///
    /// # Errors
    /// The read was not confirmed before the deadline.
    pub async fn read(&self, caller: &Caller, options: Option<v1::ReadOptions>) -> Result<View, Status> {
        let consensus = self.consensus()?;
        let view = match options {
            Some(v1::ReadOptions { stale: true }) => consensus.state(),
            _ => consensus.read(caller.deadline).boxed().await.map_err(|error| convert::not_read(&error))?,
        };
        self.confirm(caller, &view.state)?;
        Ok(view)
    }

    /// Checks that the caller's permission still holds in `state`.
    pub fn confirm(&self, caller: &Caller, state: &State) -> Result<(), Status> {
        // The first entries of `init` leave the state open, and the call may have begun while the peer was blank.
        if caller.proof() == Proof::Claimed && self.peer.security().requires_tls() {
            return Err(refuse(AccessRejection::Unauthenticated));
        }
        caller.permission.confirm(state)
    }

    /// Proposes a command and waits until this peer has applied it.
    ///
    /// # Errors
    /// The command was refused or got no outcome. In the second case the error says whether it may still take effect.
    pub async fn write(
        &self,
        caller: &Caller,
        options: Option<v1::WriteOptions>,
        command: Command,
    ) -> Result<Written, Status> {
        let proposal = {
            let state = self.consensus()?.state().state;
            self.confirm(caller, &state)?;
            proposal(caller, &state, options.unwrap_or_default(), command)?
        };
        self.commit(proposal, caller.deadline).await
    }

    /// Like [`write`](Self::write), for a finished proposal.
    pub async fn commit(&self, proposal: Proposal, deadline: Instant) -> Result<Written, Status> {
        let consensus = self.consensus()?;
        let applied = consensus.propose_until(proposal, deadline).boxed().await;
        let applied = applied.map_err(|error| convert::not_proposed(&error))?;
        let reply = applied.outcome.map_err(|rejection| convert::refused(&rejection))?;
        let mut watch = consensus.applied();
        let view = watch.wait_for(applied.revision, deadline).await.ok_or_else(|| {
            let message = format!(
                "done, at revision {}; this peer has applied up to {} and can't show it yet",
                applied.revision,
                watch.revision()
            );
            convert::unknown_outcome(message)
        })?;
        Ok(Written { revision: applied.revision, reply, view })
    }

    /// Applies a command to a copy of `view` and returns the copy. Nothing enters the log.
    ///
    /// # Errors
    /// The refusal that the write would get.
    pub async fn dry_run(
        caller: &Caller,
        view: &View,
        options: Option<v1::WriteOptions>,
        command: Command,
    ) -> Result<State, Status> {
        let proposal =
            Proposal { request_id: None, ..proposal(caller, &view.state, options.unwrap_or_default(), command)? };
        let entry = LogEntry::new(caller.arrival_in(&view.state), proposal);
        let (mut state, revision) = (State::clone(&view.state), Revision(view.revision.0 + 1));
        let applied = run_blocking(move || match state.apply(revision, &entry).outcome {
            Ok(_) => Ok(state),
            Err(rejection) => Err(convert::refused(&rejection)),
        });
        applied.await.map_err(|error| Status::internal(format!("the dry run failed: {error}")))?
    }

    /// Estimates the current cluster time, for displaying durations.
    pub fn now(&self, consensus: &Consensus, view: &View) -> Stamp {
        self.clock.now(consensus, view)
    }

    /// Returns the actor and reason of a membership change.
    ///
    /// # Errors
    /// A text is invalid, or the request has an expected revision, which membership changes do not check.
    pub fn origin(caller: &Caller, options: Option<v1::WriteOptions>) -> Result<Origin, Status> {
        let options = options.unwrap_or_default();
        if options.expected_revision > 0 {
            let problem = "isn't checked for changes of the peers; leave it out";
            return Err(convert::FieldError::new("expected_revision", problem).into());
        }
        Ok(Origin { actor: actor(caller, options.actor)?, reason: reason(options.reason)?, proof: caller.proof() })
    }
}

fn proposal(caller: &Caller, state: &State, options: v1::WriteOptions, command: Command) -> Result<Proposal, Status> {
    let v1::WriteOptions { reason: why, request_id, expected_revision, actor: who, accept } = options;
    let proof = if matches!(command, Command::Access(_)) { caller.proof() } else { caller.proof_in(state) };
    let misplaced = || convert::FieldError::new("accept", "is only for a call that starts, retries or resumes work");
    let command = command.accepting(convert::parse_accepted(&accept)?).ok_or_else(misplaced)?;
    Ok(Proposal {
        actor: actor(caller, who)?,
        reason: reason(why)?,
        request_id: convert::optional("request_id", &request_id)?,
        expected_revision: (expected_revision > 0).then_some(Revision(expected_revision)),
        command: command.proved(proof),
    })
}

/// Returns the name that the caller gave, or else the caller's IP address.
fn actor(caller: &Caller, given: String) -> Result<Actor, Status> {
    let actor = match caller.from {
        _ if !given.is_empty() => given,
        // Omit the port, or two connections would count as two people.
        Some(from) => from.ip().to_string(),
        None => "unknown".to_owned(),
    };
    let actor = Actor(bounded("actor", actor, MAX_ACTOR_BYTES)?);
    if actor.0.chars().any(char::is_control) {
        return Err(convert::FieldError::new("actor", "has control characters; a name is one line").into());
    }
    if actor == Actor::coordinator() {
        let problem = format!("{:?} is reserved for the coordinator; use your own name", actor.0);
        return Err(convert::FieldError::new("actor", problem).into());
    }
    Ok(actor)
}

fn reason(given: String) -> Result<Option<String>, Status> {
    let reason = bounded("reason", given, MAX_REASON_BYTES)?;
    // Control characters could hide text in a terminal.
    if reason.chars().any(|c| c.is_control() && !matches!(c, '\n' | '\t')) {
        return Err(convert::FieldError::new("reason", "has control characters other than line breaks and tabs").into());
    }
    Ok(Some(mask_secrets(&reason)).filter(|reason| !reason.is_empty()))
}

/// Checks the length of a text for the audit trail, and removes any invitation or bearer key from it.
fn bounded(field: &str, text: String, limit: usize) -> Result<String, Status> {
    if text.len() <= limit {
        return Ok(redact(&text));
    }
    Err(convert::FieldError::new(field, format!("is {} bytes long; at most {limit}", text.len())).into())
}

/// Finds a node by name or id.
///
/// # Errors
/// No node has this name or id.
pub fn find_node<'a>(state: &'a State, subject: &str) -> Result<&'a Node, Status> {
    let by_name = subject.parse::<NodeName>().ok().and_then(|name| state.node_named(&name));
    let by_id = || subject.parse::<NodeId>().ok().and_then(|id| state.nodes().get(&id));
    by_name.or_else(by_id).ok_or_else(|| {
        let message =
            format!("there is no node {subject:?}, neither by name nor by id; `rollcall node list` lists them");
        convert::not_found("unknown_node", message)
    })
}

/// Like [`find_node`], but also finds a node that has enrolled and never connected.
pub fn find_node_id(state: &State, subject: &str) -> Result<NodeId, Status> {
    find_node(state, subject).map(|node| node.id).or_else(|unknown| {
        let by_name = subject.parse().ok().and_then(|name| state.access().node_names.get(&name).copied());
        by_name.or_else(|| subject.parse().ok().filter(|id| state.access().nodes.contains_key(id))).ok_or(unknown)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actor_defaults_to_the_address_and_is_never_the_coordinator() {
        let caller = Caller {
            from: Some(([10, 0, 0, 9], 50_000).into()),
            permission: Permission::NONE,
            deadline: Instant::now(),
        };
        assert_eq!(actor(&caller, "ann@desk".into()).unwrap(), Actor("ann@desk".into()));
        assert_eq!(actor(&caller, String::new()).unwrap(), Actor("10.0.0.9".into()));
        for bad in ["rollcall", "ann\u{1b}[2K", "ann\nbob", &"a".repeat(300)] {
            assert_eq!(actor(&caller, bad.to_owned()).unwrap_err().code(), tonic::Code::InvalidArgument, "{bad:?}");
        }
        assert_eq!(reason("two\nlines".into()).unwrap().as_deref(), Some("two\nlines"));
        assert_eq!(reason("\u{1b}[2K".into()).unwrap_err().code(), tonic::Code::InvalidArgument);
    }

    #[test]
    fn ipv4_caller_is_the_same_actor_on_an_ipv6_listener() {
        let mut request = Request::new(());
        let remote_addr = "[::ffff:10.0.0.9]:50000".parse().ok();
        request
            .extensions_mut()
            .insert(crate::consensus::tls::ConnectionInfo::new(remote_addr, crate::consensus::tls::Transport::Plain));
        assert_eq!(actor(&Caller::of(&request), String::new()).unwrap(), Actor("10.0.0.9".into()));
    }

    #[test]
    fn grpc_timeout_header_is_parsed() {
        assert_eq!(parse_timeout("1500m"), Some(Duration::from_millis(1500)));
        assert_eq!(parse_timeout("2S"), Some(Duration::from_secs(2)));
        for bad in ["", "S", "10", "1x", "é"] {
            assert_eq!(parse_timeout(bad), None, "{bad}");
        }
    }
}
