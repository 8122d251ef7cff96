//! Reads what a request proves, and checks that it is still valid.

use std::time::Duration;

use rollcall_ident::KeyId;
use rollcall_rollout::{AccessRejection, Identity, KeyHolder, Proof, Rejection, Stamp, State};
use rollcall_tls::{Certificate, Invitation, InvitationError, InvitationKind};
use tonic::codegen::http::{HeaderMap, header};
use tonic::{Code, Status};

use crate::consensus::tls::{ConnectionInfo, Security, Transport};
use crate::messages::convert;

/// A proof and the connection that it came on.
#[derive(Clone)]
pub struct Credential {
    pub proof: Proof,
    pub connection: ConnectionInfo,
}

impl Credential {
    /// Takes a bearer key if there is one, and otherwise the client's certificate.
    pub fn of(connection: &ConnectionInfo, headers: &HeaderMap) -> Result<Self, Status> {
        let proof = match (connection.transport(), bearer_key(headers)?) {
            (Transport::Local, _) => Proof::Local,
            (Transport::Plain, Some(key)) => {
                let message = format!(
                    "a bearer key works only over TLS, and this one was sent unencrypted; revoke it with `rollcall key \
                     revoke {key}`, and use a new one over TLS"
                );
                return Err(convert::problem(Code::Unauthenticated, "tls_required", message));
            }
            (Transport::Tls(_), Some(key)) => Proof::Bearer(key),
            (Transport::Tls(Some(presented)), None) => Proof::Key(KeyId(presented.key.0)),
            (Transport::Plain | Transport::Tls(None), None) => Proof::Claimed,
        };
        Ok(Self { proof, connection: connection.clone() })
    }

    /// Returns who the caller is, and for how much longer if that is limited.
    pub fn identify<'a>(
        &self,
        state: &'a State,
        now: Stamp,
        security: &Security,
    ) -> Result<(Identity<'a>, Option<Duration>), Status> {
        let identity = state.identify(self.proof, now).map_err(|rejection| self.explain(&rejection, security))?;
        let valid_for = match (identity, self.proof, self.certificate()) {
            (Identity::User { name, .. }, _, Some(certificate)) => {
                let refuse = |reason, problem: &str| {
                    let remedy = format!("ask an admin for `rollcall invite user {name}`, then run `rollcall login`");
                    Err(convert::problem(Code::Unauthenticated, reason, format!("{problem}; {remedy}")))
                };
                if !self.is_certified(security) {
                    return refuse("invalid_certificate", "this cluster's CA did not sign the certificate");
                }
                match certificate.not_after.as_secs().saturating_sub(now.wall_time.0 / 1000) {
                    0 => return refuse("certificate_expired", "the certificate has expired"),
                    seconds => Some(Duration::from_secs(seconds)),
                }
            }
            (_, Proof::Bearer(id), _) => match state.access().keys.get(&id).map(|key| &key.holder) {
                Some(KeyHolder::Bearer { expiry: Some(expiry), .. }) => Some(Duration::from_millis(expiry.left(now).0)),
                _ => None,
            },
            _ => None,
        };
        Ok((identity, valid_for))
    }

    fn certificate(&self) -> Option<&Certificate> {
        self.connection.certificate().filter(|_| matches!(self.proof, Proof::Key(_)))
    }

    fn is_certified(&self, security: &Security) -> bool {
        security.ca_certificates().is_some_and(|authorities| self.connection.is_signed_by(&authorities))
    }

    fn explain(&self, rejection: &Rejection, security: &Security) -> Status {
        let names_cluster = self.certificate().is_some_and(|certificate| certificate.subject.is_some());
        if *rejection == AccessRejection::UnknownKey.into() && names_cluster && !self.is_certified(security) {
            let message = "the certificate belongs to another cluster; check the address and `rollcall context list`, or \
                           ask an admin of this cluster for `rollcall invite`";
            return convert::problem(Code::Unauthenticated, "other_cluster", message);
        }
        if let (Rejection::Access(AccessRejection::UserSuspended(_)), Proof::Key(key)) = (rejection, self.proof) {
            let message = format!("{rejection}; this key has the id {key}");
            return convert::problem(Code::Unauthenticated, rejection.name(), message);
        }
        convert::refused(rejection)
    }
}

/// The id of the bearer key in `authorization`. Any other content is ignored, because it may be meant for a proxy.
fn bearer_key(headers: &HeaderMap) -> Result<Option<KeyId>, Status> {
    let Some(value) = headers.get(header::AUTHORIZATION) else { return Ok(None) };
    match Invitation::parse_as(InvitationKind::Key, &String::from_utf8_lossy(value.as_bytes())) {
        Ok(key) => Ok(Some(KeyId(key.secret.hash()))),
        Err(InvitationError::Unrecognised) => Ok(None),
        Err(error) => Err(convert::problem(Code::Unauthenticated, "invalid_bearer_key", error.to_string())),
    }
}
