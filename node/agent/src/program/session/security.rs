//! Decides how the next session connects, and stores the pins and certificates that peers send.
//!
//! # Invariants
//! - An agent with a pin, an invitation or damaged credentials never connects without TLS.
//! - The agent accepts a pin only while it has none, and a time or a certificate only over TLS.
//! - A problem with credentials prevents sessions. It never stops the agent or a service.

use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_proto::v1::{ChainStored, NodeApplicant, SessionSecurity};
use rollcall_tls::secret_input::InputError;
use rollcall_tls::{Certificate, Chain, Connector, Credentials, EnrolError, Enrolment, UnixTime, unix_time};

use super::file_watch::FileWatch;
use crate::context::config::Config;
use crate::tools::peers::{CredentialStore, JoinSource, PeerDialer};

/// The stored peer time may be this old, so that a reconnect rarely writes it.
const PEER_TIME_TOLERANCE_SECS: u64 = 3_600;

/// Why the agent can't try to open a session.
#[derive(Debug, thiserror::Error)]
pub(super) enum Blocked {
    #[error(
        "this node has not joined a cluster: run `rollcall-node join` with an invitation from `rollcall invite node`, or \
         set `endpoints` for an open cluster"
    )]
    NotJoined,
    #[error(transparent)]
    Credentials(#[from] rollcall_tls::Error),
    #[error("`join_file` or ROLLCALL_JOIN: {0}")]
    Invitation(#[from] InputError),
    #[error("can't join: {0}")]
    Enrolment(#[from] EnrolError),
}

impl Blocked {
    /// Whether the problem may end without an operator.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Enrolment(EnrolError::Unreachable(_) | EnrolError::Untrusted(_)))
    }
}

/// What the session does after a security message.
pub(super) enum Reaction {
    Continue,
    Confirm(ChainStored),
    Reconnect,
}

/// The security state of the agent's sessions.
#[derive(Debug)]
pub struct Security {
    store: CredentialStore,
    source: Option<JoinSource>,
    /// The credentials of the current session.
    credentials: Option<Credentials>,
    /// A peer has refused the key or presented another CA, so a new invitation is worth a try.
    was_rejected: bool,
    last_join_error: String,
}

impl Security {
    /// Reads nothing until the first session.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        Self {
            store: config.credential_store(),
            source: config.join.clone(),
            credentials: None,
            was_rejected: false,
            last_join_error: String::new(),
        }
    }

    /// Watches the files that [`prepare`](Self::prepare) reads.
    pub(super) fn watch(&self) -> FileWatch {
        let folder = self.store.folder.path();
        let mut paths = vec![folder.to_owned()];
        paths.extend(["key.pem", "cert.pem", "ca.pem", "endpoints"].map(|name| folder.join(name)));
        if let Some(JoinSource::File(path)) = &self.source {
            paths.push(path.clone());
        }
        FileWatch::new(paths)
    }

    /// The peers that were stored with the credentials.
    pub(super) fn endpoints(&self) -> Vec<String> {
        self.store.folder.endpoints().unwrap_or_default()
    }

    /// Returns what connects to `endpoints` as the current session does.
    pub(super) fn dialer(&self, endpoints: Vec<String>) -> PeerDialer {
        PeerDialer { endpoints, credentials: self.store.clone(), needs_tls: self.credentials.is_some() }
    }

    pub(super) fn note_rejection(&mut self) {
        self.was_rejected = true;
    }

    /// Loads the credentials, and enrols if necessary. Returns `None` for a connection without TLS.
    pub(super) async fn prepare(
        &mut self,
        applicant: NodeApplicant,
        peers: &[String],
    ) -> Result<Option<Connector>, Blocked> {
        let mut loaded = self.store.load();
        let has_certificate = matches!(&loaded, Ok(Some(Credentials { chain: Some(_), .. })));
        if std::mem::take(&mut self.was_rejected) || !has_certificate {
            match self.join(applicant.clone()).await {
                Ok(()) => loaded = self.store.load(),
                Err(error) if matches!(loaded, Ok(None)) => return Err(error),
                Err(error) => self.warn_once(error.to_string()),
            }
        }
        let mut loaded = loaded?;
        if loaded.as_ref().is_some_and(|credentials| credentials.chain.is_none()) {
            self.enrol_without_secret(applicant, peers).await?;
            loaded = self.store.load()?;
        }
        if loaded.is_none() && (self.credentials.is_some() || self.source.is_some()) {
            return Err(Blocked::NotJoined);
        }
        self.credentials = loaded;
        Ok(self.credentials.as_ref().map(Credentials::connector).transpose()?)
    }

    /// Uses each configured invitation at most once, so a revoked node does not return with it.
    async fn join(&self, applicant: NodeApplicant) -> Result<(), Blocked> {
        let Some(mut invitation) = self.source.as_ref().map(JoinSource::read).transpose()? else { return Ok(()) };
        // An invitation from before a rotation must not make the agent trust the old CA key again.
        if let Ok(Some(Credentials { chain: Some(chain), trust, .. })) = self.store.load()
            && chain.leads_to(invitation.pin)
        {
            invitation.pin = trust.pin;
        }
        if !self.store.folder.was_enrolled_with(&invitation.secret) {
            let joined = self.store.join(invitation, applicant).await?;
            if joined.has_new_key {
                tracing::info!(cluster = joined.cluster_id, "joined");
            }
        }
        Ok(())
    }

    fn warn_once(&mut self, error: String) {
        if error != self.last_join_error {
            tracing::warn!("{error}");
            self.last_join_error = error;
        }
    }

    async fn enrol_without_secret(&self, applicant: NodeApplicant, peers: &[String]) -> Result<(), Blocked> {
        let _lock = self.store.lock().await?;
        let Some(Credentials { key, chain: None, trust }) = self.store.load()? else { return Ok(()) };
        let enrolment = Enrolment { endpoints: peers.to_vec(), trust, secret: None };
        let enrolled = enrolment.enrol(&key, Applicant::Node(applicant)).await?;
        self.store.folder.save_chain(&enrolled.chain)?;
        self.store.folder.save_peer_time(enrolled.peer_time)?;
        tracing::info!(key = %key.id(), "enrolled");
        Ok(())
    }

    /// Handles a peer's security message. After an error the session continues with its current credentials.
    pub(super) async fn receive(&mut self, message: &SessionSecurity) -> Reaction {
        let stored = match &self.credentials {
            None if message.ca_certificate.is_empty() => Ok(Reaction::Continue),
            None => self.store_pin(&message.ca_certificate).await,
            Some(credentials) => self.store_renewal(message, credentials.trust.peer_time).await,
        };
        stored.unwrap_or_else(|error| {
            tracing::error!(%error, "can't store the credentials that the peer sent");
            Reaction::Continue
        })
    }

    async fn store_pin(&self, authority: &[u8]) -> Result<Reaction, rollcall_tls::Error> {
        let authority = Certificate::from_der(authority)?;
        let _lock = self.store.lock().await?;
        if self.store.load()?.is_none() {
            self.store.folder.save_pin(&authority)?;
            tracing::info!(pin = %authority.key_id, "pinned the cluster's CA");
        }
        Ok(Reaction::Reconnect)
    }

    async fn store_renewal(
        &self,
        message: &SessionSecurity,
        stored_time: Option<UnixTime>,
    ) -> Result<Reaction, rollcall_tls::Error> {
        let is_outdated = |time: UnixTime| time.as_secs().abs_diff(message.unix_time) > PEER_TIME_TOLERANCE_SECS;
        if message.unix_time != 0 && stored_time.is_none_or(is_outdated) {
            self.store.folder.save_peer_time(unix_time(message.unix_time))?;
        }
        if message.chain.is_empty() {
            return Ok(Reaction::Continue);
        }
        let chain = Chain::from_der(&message.chain)?;
        let pin = chain.issuers().first().ok_or(rollcall_tls::Error::MalformedCertificate)?.key_id;
        let _lock = self.store.lock().await?;
        self.store.load()?;
        self.store.folder.save_chain(&chain)?;
        tracing::info!(%pin, "renewed the certificate");
        Ok(Reaction::Confirm(ChainStored { ca_pin: pin.0.to_vec() }))
    }
}
