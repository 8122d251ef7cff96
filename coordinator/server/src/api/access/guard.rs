//! Decides whether a caller may use a path. Both ports use it.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::WallTime;
use rollcall_rollout::{AccessRejection, Identity, Policy, Proof, Role, SecurityMode, Stamp, State};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

use super::call_slots::CallSlots;
use super::credential::Credential;
use super::metrics::Refusals;
use super::recent_calls::{CallerKind, RecentCalls};
use super::revocation::{self, Admitted, AdmittedCallers};
use super::table::{Audience, Keyless, Rule};
use crate::consensus::cluster_clock::ClusterClock;
use crate::consensus::raft::{Consensus, Peer, View};
use crate::consensus::tls::ConnectionInfo;
use crate::duties::sessions::{LeaderContact, addresses_of_peers};
use crate::host::task::spawn;
use crate::messages::convert;

/// BOUND: the read that confirms a refusal. It allows for an election.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

/// The access checks of one peer. Clones share their state.
#[derive(Clone)]
pub struct Guard(pub(super) Arc<Shared>);

pub(super) struct Shared {
    pub peer: Peer,
    clock: ClusterClock,
    contact: LeaderContact,
    pub slots: CallSlots,
    pub admitted: AdmittedCallers,
    recent_calls: RecentCalls,
    pub refusals: Refusals,
}

/// Why a request was let in. It is an extension of the request.
#[derive(Debug, Clone, Copy)]
pub struct Permission {
    /// What the caller proved.
    pub proof: Proof,
    /// The row that it passed, unless anyone may call the path.
    pub(super) rule: Option<Rule>,
    /// The leader's wall time at that check.
    pub checked_at: Option<WallTime>,
}

impl Permission {
    /// The permission of a request that has proved nothing.
    pub const NONE: Self = Self { proof: Proof::Claimed, rule: None, checked_at: None };

    /// Repeats the check on a newer state. A caller can delay a request's body, and this peer may have been behind.
    pub fn confirm(self, state: &State) -> Result<(), Status> {
        let Some(rule) = self.rule else { return Ok(()) };
        let identity = state.identify(self.proof, state.now()).map_err(|rejection| convert::refused(&rejection))?;
        check_rule(rule, identity, state.access().mode)
    }
}

impl Guard {
    /// Starts to end the connections of revoked keys, until `stopping` is cancelled.
    pub fn start(peer: Peer, clock: ClusterClock, contact: LeaderContact, stopping: CancellationToken) -> Self {
        let (slots, admitted, recent_calls, refusals) = Default::default();
        let guard = Self(Arc::new(Shared { peer, clock, contact, slots, admitted, recent_calls, refusals }));
        spawn(stopping.run_until_cancelled_owned(revocation::enforce(guard.clone())));
        guard
    }

    /// Authenticates a request and checks it against `rule`.
    pub async fn admit(
        &self,
        kind: CallerKind,
        rule: Rule,
        connection: &ConnectionInfo,
        headers: &HeaderMap,
    ) -> Result<Arc<Admitted>, Status> {
        let credential = Credential::of(connection, headers)?;
        let security = self.0.peer.security();
        if credential.proof == Proof::Claimed && security.requires_tls() {
            return Err(refuse(match rule.audience {
                Audience::Local => AccessRejection::LocalOnly,
                _ => AccessRejection::Unauthenticated,
            }));
        }
        match (credential.proof, self.0.peer.consensus()) {
            (Proof::Local, _) => check_rule(rule, Identity::Local, SecurityMode::Open)?,
            (Proof::Claimed, None) => check_rule(rule, Identity::Claimed, SecurityMode::Open)?,
            (_, None) => return Err(convert::not_initialized(&self.0.peer)),
            (Proof::Claimed, Some(consensus)) => drop(self.check(&credential, rule, &consensus, &consensus.state())?),
            (Proof::Key(key) | Proof::Bearer(key), Some(consensus)) => {
                let view = consensus.state();
                match self.check(&credential, rule, &consensus, &view) {
                    // Alerts need the metrics of a peer without a leader.
                    Ok(_) if kind == CallerKind::Scraper => {}
                    Ok(_) if !self.is_isolated(&view.state) && !security.has_clock_jumped() => {}
                    Ok(Identity::Node(_) | Identity::Peer(_)) => {}
                    Err(refusal) if view.state.access().revoked.contains_key(&key) => return Err(refusal),
                    _ => Box::pin(self.check_with_leader(&credential, rule, &consensus)).await?,
                }
            }
        }
        connection.mark_authenticated();
        Ok(self.0.admitted.register(credential))
    }

    fn check<'a>(
        &self,
        credential: &Credential,
        rule: Rule,
        consensus: &Consensus,
        view: &'a View,
    ) -> Result<Identity<'a>, Status> {
        if consensus.security().is_ahead_of(view) {
            return Err(behind());
        }
        let (identity, _) = credential.identify(&view.state, self.now(consensus, view), consensus.security())?;
        check_rule(rule, identity, view.state.access().mode).map(|()| identity)
    }

    async fn check_with_leader(
        &self,
        credential: &Credential,
        rule: Rule,
        consensus: &Consensus,
    ) -> Result<(), Status> {
        let connection = &credential.connection;
        let is_known = consensus.state().state.identify(credential.proof, consensus.state().state.now()).is_ok();
        let _slot = (!is_known).then(|| self.0.slots.take(connection.id())).transpose()?;
        let view = consensus.read(Instant::now() + CONFIRM_TIMEOUT).await.map_err(|_| {
            let message = "this peer reaches no leader, so it can't confirm the caller's key and role; try another peer, or \
                           run the command with `sudo rollcall --local` on this peer's machine";
            convert::retry_later("no_leader", message)
        })?;
        self.0.contact.confirm();
        let is_time_sure =
            view.state.identify(credential.proof, view.state.now()).is_err() || consensus.read_leader_clock().await;
        let checked = self.check(credential, rule, consensus, &view).map(drop);
        // The stored CA certificates follow the state with a short delay, and the caller may have the newest.
        let has_current_ca = consensus
            .security()
            .pin()
            .is_none_or(|stored| view.state.access().ca.as_ref().is_some_and(|ca| ca.pin.0 == stored.0));
        checked.map_err(|refusal| if has_current_ca && is_time_sure { refusal } else { behind() })
    }

    /// Whether this peer may have missed a revocation for longer than the shortest `lost_after`.
    fn is_isolated(&self, state: &State) -> bool {
        let lost_after = || {
            let shortest = state.groups().values().map(|group| group.policy.lost_after).min();
            Duration::from_millis(shortest.unwrap_or_else(|| Policy::default().lost_after).0)
        };
        state.access().mode == SecurityMode::Secure
            && self.0.contact.missing_for().is_some_and(|time| time > lost_after())
    }

    /// The peers' addresses for a login. A peer without a leader may have been removed, and would name the wrong ones.
    pub(super) fn peers_header(&self) -> Option<tonic::codegen::http::HeaderValue> {
        let consensus = self.0.peer.consensus().filter(|consensus| consensus.active_leader().is_some())?;
        addresses_of_peers(&consensus.state().state).join(",").try_into().ok()
    }

    /// The time by which keys expire. It advances even without a leader.
    pub(super) fn now(&self, consensus: &Consensus, view: &View) -> Stamp {
        let estimate = self.0.clock.now(consensus, view);
        Stamp { wall_time: estimate.wall_time.max(self.wall_time()), ..estimate }
    }

    pub(super) fn wall_time(&self) -> WallTime {
        self.0.peer.security().wall_time()
    }

    /// The mode of this peer's cluster. A blank peer counts as open.
    pub fn mode(&self) -> SecurityMode {
        if self.0.peer.security().requires_tls() {
            return SecurityMode::Secure;
        }
        self.0.peer.consensus().map_or(SecurityMode::Open, |consensus| consensus.state().state.access().mode)
    }

    /// Records a successful read for the list of callers without a key.
    pub fn note_read(&self, kind: CallerKind, caller: &Admitted) {
        let Credential { proof, connection } = &caller.credential;
        // A person's certificate says nothing about the other people at that address.
        if matches!(proof, Proof::Claimed | Proof::Bearer(_)) && self.mode() == SecurityMode::Securing {
            self.0.recent_calls.record(kind, connection.address(), *proof != Proof::Claimed);
        }
    }

    /// The calls behind the list of callers without a key.
    pub fn recent_calls(&self) -> &RecentCalls {
        &self.0.recent_calls
    }
}

fn check_rule(rule: Rule, identity: Identity<'_>, mode: SecurityMode) -> Result<(), Status> {
    let require = |role| identity.require(role).map_err(|rejection| convert::refused(&rejection));
    let wrong_caller = |message: &str| Err(convert::problem(Code::PermissionDenied, "wrong_caller", message));
    let serves_keyless = match rule.keyless {
        Keyless::Never => false,
        Keyless::WhileOpen => mode == SecurityMode::Open,
        Keyless::UntilFinished => mode != SecurityMode::Secure,
    };
    match (rule.audience, identity) {
        (_, Identity::Claimed) if serves_keyless => Ok(()),
        (Audience::Anyone, _) | (Audience::Local, Identity::Local) => Ok(()),
        (Audience::Local, _) => Err(refuse(AccessRejection::LocalOnly)),
        (_, Identity::Claimed) if mode == SecurityMode::Open => Err(refuse(AccessRejection::ClusterOpen)),
        (_, Identity::Claimed) => Err(refuse(AccessRejection::CredentialRequired)),
        (Audience::AnyKey, _)
        | (Audience::Node, Identity::Node(_))
        | (Audience::Peer, Identity::Peer(_))
        | (Audience::CertificateHolder, Identity::Node(_) | Identity::User { .. }) => Ok(()),
        (Audience::Node, _) => wrong_caller("only a node's key opens a session; run `rollcall-node join`"),
        (Audience::Peer, _) => wrong_caller("only peers may call this; run `rollcall-coordinator join`"),
        (Audience::CertificateHolder, _) => {
            wrong_caller("only nodes and people have certificates; run `rollcall login`")
        }
        (Audience::Viewer, _) => require(Role::Viewer),
        (Audience::Operator, _) => require(Role::Operator),
        (Audience::Approver, _) => require(Role::Approver),
        (Audience::Publisher, _) => require(Role::Publisher),
        (Audience::Admin, _) => require(Role::Admin),
    }
}

/// The status for a refusal of access.
pub fn refuse(rejection: AccessRejection) -> Status {
    convert::refused(&rejection.into())
}

fn behind() -> Status {
    convert::retry_later("behind", "this peer is catching up with its cluster; try again, or try another peer")
}
