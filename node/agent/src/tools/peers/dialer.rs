//! Opens connections to the peers beside the session, so that a download never delays orders and heartbeats.

use std::time::Duration;

use rollcall_tls::{Connector, Credentials, TrustError};
use tonic::transport::{Channel, Endpoint};

use super::CredentialStore;

/// How long a peer has to accept the connection.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// How long the connection and its TLS handshake may take. All agents of a dead peer arrive at once.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(4);

/// BOUND: one HTTP/2 frame. Larger frames cost both sides less processor time.
const FRAME_BYTES: u32 = 256 << 10;

/// The peers that the last session knew, and the node's key.
#[derive(Debug, Clone)]
pub struct PeerDialer {
    pub(crate) endpoints: Vec<String>,
    pub(crate) credentials: CredentialStore,
    /// Whether the session had TLS. Lost credentials are then no reason to connect without it.
    pub(crate) needs_tls: bool,
}

impl PeerDialer {
    /// All peers, beginning with that of the session. Sessions spread evenly, and so do downloads.
    pub(crate) fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// Connects with today's certificate, which may be newer than that of the session.
    pub(crate) async fn connect(&self, endpoint: &str) -> Result<Channel, String> {
        let credentials = self.credentials.load().map_err(|error| error.to_string())?;
        let connector =
            credentials.as_ref().map(Credentials::connector).transpose().map_err(|error| error.to_string())?;
        if self.needs_tls && connector.is_none() {
            return Err("the node has lost its credentials".to_owned());
        }
        let endpoint = endpoint_at(endpoint).map_err(|error| error.to_string())?;
        dial(endpoint.max_frame_size(FRAME_BYTES), connector).await.map_err(|error| error.to_string())
    }
}

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error("the peer isn't trusted: {0}")]
    Untrusted(TrustError),
    #[error("can't connect: {}", with_causes(.0))]
    Connect(#[source] tonic::transport::Error),
}

pub(crate) fn endpoint_at(address: &str) -> Result<Endpoint, DialError> {
    Ok(Endpoint::from_shared(format!("http://{address}")).map_err(DialError::Connect)?.tcp_nodelay(true))
}

pub(crate) async fn dial(endpoint: Endpoint, connector: Option<Connector>) -> Result<Channel, DialError> {
    let connected = match connector {
        Some(connector) => connector.open(&endpoint.connect_timeout(HANDSHAKE_LIMIT), CONNECT_LIMIT).await,
        None => endpoint.connect_timeout(CONNECT_LIMIT).connect().await,
    };
    connected.map_err(|error| TrustError::find(&error).cloned().map_or(DialError::Connect(error), DialError::Untrusted))
}

/// Formats an error with its causes. The outermost one says only "transport error".
fn with_causes(error: &dyn std::error::Error) -> String {
    std::iter::successors(error.source(), |error| error.source())
        .fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
