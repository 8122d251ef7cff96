//! Connections to a peer: by TLS, or through its local socket.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use hyper_util::rt::TokioIo;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, OtherError, SignatureScheme};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::codegen::BoxFuture;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::{Service, service_fn};

use crate::certificate::date;
use crate::{Chain, Error, Holder, KeyId, PrivateKey, SERVER_NAME, UnixTime, cluster_provider};

/// Why a client does not trust a server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum TrustError {
    #[error("it doesn't speak TLS: it belongs to an open cluster, or still needs `rollcall-coordinator join`")]
    NoTls,
    #[error("its certificate isn't that of a Rollcall peer; check the address")]
    NotAPeer,
    #[error(
        "its CA doesn't match: the peer belongs to another cluster ({cluster}) or uses a replaced CA key; check the \
         address, or get an invitation from that cluster with `rollcall invite`"
    )]
    OtherAuthority { cluster: String },
    #[error(
        "this machine's clock shows {}, but the peer's certificate is valid from {} to {}; correct the clock, for example \
         with `timedatectl set-ntp true`",
        date(now),
        date(not_before),
        date(not_after)
    )]
    Clock { now: UnixTime, not_before: UnixTime, not_after: UnixTime },
}

impl TrustError {
    /// Finds this error among the causes of a failed connection or call.
    pub fn find<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a Self> {
        std::iter::successors(Some(error), |error| error.source())
            .find_map(|error| error.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref())
    }

    fn from_handshake(error: &io::Error) -> Option<Self> {
        match error.get_ref()?.downcast_ref()? {
            rustls::Error::InvalidCertificate(CertificateError::Other(other)) => other.0.downcast_ref().cloned(),
            rustls::Error::InvalidMessage(_) => Some(Self::NoTls),
            _ => None,
        }
    }
}

/// Decides whether a chain belongs to a peer of the caller's cluster.
pub trait PeerTrust: fmt::Debug + Send + Sync + 'static {
    /// Checks `chain` at the local time `now`.
    fn check(&self, chain: &Chain, now: UnixTime) -> Result<(), TrustError>;
}

/// The trust of agents and people: one CA key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pinned {
    /// The CA key.
    pub pin: KeyId,
    /// The last time that an authenticated peer reported. A certificate that had not expired by then is accepted
    /// whatever the local clock shows.
    pub peer_time: Option<UnixTime>,
}

impl PeerTrust for Pinned {
    fn check(&self, chain: &Chain, now: UnixTime) -> Result<(), TrustError> {
        let certificate = chain.first();
        let subject = certificate.subject.as_ref().filter(|subject| matches!(subject.holder, Holder::Peer(_)));
        let subject = subject.ok_or(TrustError::NotAPeer)?;
        if !chain.leads_to(self.pin) {
            return Err(TrustError::OtherAuthority { cluster: subject.cluster.clone() });
        }
        let (not_before, not_after) = (certificate.not_before, certificate.not_after);
        if (not_before..=not_after).contains(&now) || self.peer_time.is_some_and(|time| time <= not_after) {
            return Ok(());
        }
        Err(TrustError::Clock { now, not_before, not_after })
    }
}

/// Opens TLS connections to peers. Pass it to tonic's `connect_with_connector` with an `http://` endpoint.
#[derive(Debug, Clone)]
pub struct Connector(pub(crate) Arc<ClientConfig>);

impl Connector {
    /// `identity` is absent for a caller with a bearer key.
    pub fn new(trust: impl PeerTrust, identity: Option<(&PrivateKey, &Chain)>) -> Result<Self, Error> {
        let provider = cluster_provider();
        let verifier = Verifier { trust: Box::new(trust), algorithms: provider.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match identity {
            Some((key, chain)) => builder.with_client_auth_cert(presented(chain), key.to_der())?,
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        config.resumption = Resumption::disabled();
        Ok(Self(Arc::new(config)))
    }

    /// Connects to `host:port`. The caller sets the timeout.
    pub async fn connect(&self, address: &str) -> io::Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        self.handshake(stream).await
    }

    /// Runs the handshake on an open connection. [`TrustError::find`] extracts the reason for distrust.
    pub async fn handshake<IO: AsyncRead + AsyncWrite + Unpin>(&self, stream: IO) -> io::Result<TlsStream<IO>> {
        let name = ServerName::try_from(SERVER_NAME).expect("the name is a valid DNS name");
        let connected = TlsConnector::from(self.0.clone()).connect(name, stream).await;
        connected.map_err(|error| TrustError::from_handshake(&error).map_or(error, io::Error::other))
    }

    /// Connects at once. `tcp_limit` lets an unreachable host fail sooner than the endpoint's connect timeout, which
    /// includes the handshake.
    pub async fn open(&self, endpoint: &Endpoint, tcp_limit: Duration) -> Result<Channel, tonic::transport::Error> {
        let connector = self.clone();
        let dial = service_fn(move |uri: Uri| {
            let (connector, address) =
                (connector.clone(), uri.authority().map(ToString::to_string).unwrap_or_default());
            async move {
                let stream = tokio::time::timeout(tcp_limit, TcpStream::connect(address)).await;
                let stream = stream.map_err(|_| io::ErrorKind::TimedOut)??;
                stream.set_nodelay(true)?;
                connector.handshake(stream).await.map(TokioIo::new)
            }
        });
        endpoint.connect_with_connector(dial).await
    }

    /// A channel that connects and reconnects on demand.
    #[must_use]
    pub fn channel(&self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(self.clone())
    }
}

/// The server keeps what a client presents for the life of the connection. It needs the CAs only from a peer, whose CA
/// may be newer than its own.
fn presented(chain: &Chain) -> Vec<CertificateDer<'static>> {
    match chain.first().subject.as_ref().map(|subject| &subject.holder) {
        Some(Holder::Peer(_)) => chain.to_der(),
        _ => vec![chain.first().der.clone()],
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = io::Error;
    type Future = BoxFuture<Self::Response, io::Error>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> std::task::Poll<io::Result<()>> {
        std::task::Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let (connector, address) = (self.clone(), uri.authority().map(ToString::to_string).unwrap_or_default());
        Box::pin(async move { connector.connect(&address).await.map(TokioIo::new) })
    }
}

/// A channel to a peer's local socket. It connects on demand.
#[must_use]
pub fn local_channel(socket: PathBuf) -> Channel {
    Endpoint::from_static("http://localhost").connect_with_connector_lazy(service_fn(move |_: Uri| {
        let socket = socket.clone();
        async move { UnixStream::connect(socket).await.map(TokioIo::new) }
    }))
}

#[derive(Debug)]
struct Verifier {
    trust: Box<dyn PeerTrust>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let has_name = rustls::client::verify_server_name(&ParsedCertificate::try_from(certificate)?, name).is_ok();
        let checked = match Chain::from_der([certificate].into_iter().chain(issuers)) {
            Ok(chain) if has_name => self.trust.check(&chain, now),
            _ => Err(TrustError::NotAPeer),
        };
        checked.map_err(|error| CertificateError::Other(OtherError(Arc::new(error))))?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
