//! This peer's certificate. It exists only in memory.
//!
//! Each handshake checks whether it is due and signs a new one if so. Unlike a timer, this also follows a clock that
//! jumps.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rollcall_ident::WallTime;
use rollcall_tls::{
    Authority, CERTIFICATE_LIFETIME, Chain, Connector, Error, Holder, PrivateKey, Subject, UnixTime, server_config,
    unix_time,
};
use rustls::ServerConfig;

use super::Security;
use super::http_certificate::https_config;
use crate::host::environment::{is_possible, wall_clock};
use crate::host::mutex::lock;

pub(super) struct OwnCertificate {
    key: PrivateKey,
    chain: Chain,
    grpc: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    /// The times at which it needs no renewal.
    fresh: Range<UnixTime>,
}

impl Security {
    /// The time to put into certificates and to tell agents: the leader's, or the log's if that clock was never set.
    pub fn signing_time(&self) -> UnixTime {
        self.if_possible(self.wall_time())
    }

    fn if_possible(&self, time: WallTime) -> UnixTime {
        let clock = unix_time(time.0 / 1_000);
        if is_possible(time) {
            return clock;
        }
        let ca_created_at = self.ca_certificates().map(|certificates| certificates.first().not_before);
        self.log_time().max(ca_created_at).unwrap_or(clock)
    }

    /// Records the wall time of the last applied entry.
    pub(super) fn note_log_time(&self, time: WallTime) {
        if is_possible(time) {
            self.0.log_time.store(time.0 / 1_000, Ordering::Relaxed);
        }
    }

    fn log_time(&self) -> Option<UnixTime> {
        Some(self.0.log_time.load(Ordering::Relaxed)).filter(|seconds| *seconds > 0).map(unix_time)
    }

    /// Whether the gRPC port accepts TLS. It does from before the enrolment on, whose answer may be lost.
    pub(crate) fn serves_tls(&self) -> bool {
        self.0.identity.get().is_some() && self.pin().is_some() && self.0.keys.load().own.is_some()
    }

    pub(crate) fn grpc_config(&self) -> Result<Arc<ServerConfig>, Error> {
        Ok(self.certificate()?.grpc.clone())
    }

    pub(crate) fn http_config(&self) -> Result<Arc<ServerConfig>, Error> {
        match &self.0.http_certificate {
            Some(configured) => Ok(configured.current().config),
            None => Ok(self.certificate()?.http.clone()),
        }
    }

    /// When the operator's certificate for the HTTP port expires, if there is one. Blocks.
    pub(crate) fn http_certificate_expires_at(&self) -> Option<WallTime> {
        Some(WallTime(self.0.http_certificate.as_ref()?.current().expires_at.as_secs() * 1_000))
    }

    /// Connects to other peers by mutual TLS.
    pub(super) fn connector(&self) -> Result<Connector, Error> {
        let own = self.certificate()?;
        Connector::new(self.clone(), Some((&own.key, &own.chain)))
    }

    /// The certificate covers this machine's time, the leader's and the log's, so it is valid if one of them is right.
    fn certificate(&self) -> Result<Arc<OwnCertificate>, Error> {
        let (clock, leader) = (self.if_possible(wall_clock()), self.signing_time());
        let log = self.log_time().unwrap_or(clock);
        let (earliest, latest) = (clock.min(leader).min(log), clock.max(leader).max(log));
        let mut cached = lock(&self.0.certificate);
        match &*cached {
            Some(own) if own.fresh.contains(&earliest) && own.fresh.contains(&latest) => Ok(own.clone()),
            _ => Ok(cached.insert(Arc::new(self.sign(earliest, latest)?)).clone()),
        }
    }

    fn sign(&self, earliest: UnixTime, latest: UnixTime) -> Result<OwnCertificate, Error> {
        let (keys, identity) = (self.0.keys.load(), self.0.identity.get());
        let key = keys.own.clone().map_or_else(PrivateKey::generate, Ok)?;
        let subject = Subject {
            cluster: identity.map(|identity| identity.cluster.to_string()).unwrap_or_default(),
            holder: Holder::Peer(identity.map_or(0, |identity| identity.peer.0)),
        };
        let issue = |by: &Authority| by.issue_between(&key.public_key(), &subject, &self.0.hosts, earliest..=latest);
        let chain = match (&keys.signer, &keys.enrolled) {
            (Some(signer), _) => issue(signer)?,
            (None, Some(enrolled)) => enrolled.clone(),
            // Other peers accept a registered key in any certificate, and health probes don't verify theirs.
            (None, None) => issue(&Authority::generate(earliest)?)?,
        };
        Ok(OwnCertificate {
            grpc: server_config(&key, &chain)?,
            http: https_config(chain.portable().to_der(), key.to_der())?,
            fresh: earliest..unix_time(latest.as_secs() + CERTIFICATE_LIFETIME.as_secs() / 2),
            key,
            chain,
        })
    }
}
