//! The connection to one peer.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rollcall_ident::Endpoint;
use rollcall_tls::{Connector, Pinned, TrustError, local_channel};
use tokio::net::{UnixStream, lookup_host};
use tokio::time::timeout;
use tonic::transport::Channel;
use tracing::debug;

use super::renewal::{self, Renewal, WatchedTrust};
use super::status::{AttemptError, root_cause};
use crate::input::contexts::Context;
use crate::input::failure::Failure;
use crate::input::transport::Transport;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const KEEP_ALIVE: Duration = Duration::from_secs(5);

pub(super) struct Peer {
    pub address: Endpoint,
    /// Kept once it is connected; it reconnects by itself.
    connection: OnceLock<Connection>,
}

pub(super) struct Connection {
    pub channel: Channel,
    /// The login that the channel presents.
    pub context: Option<Context>,
    renewal: Option<Renewal>,
}

impl Peer {
    pub fn new(address: &Endpoint) -> Self {
        Self { address: address.clone(), connection: OnceLock::new() }
    }

    pub fn connection(&self) -> Option<&Connection> {
        self.connection.get()
    }

    pub async fn connect(&self, transport: &Transport, limit: Duration) -> Result<Channel, AttemptError> {
        if let Some(connection) = self.connection() {
            return Ok(connection.channel.clone());
        }
        let started_at = Instant::now();
        let connection = match timeout(limit, Box::pin(self.open(transport))).await {
            Ok(Err(AttemptError::ConnectFailed(why))) if started_at.elapsed() >= CONNECT_TIMEOUT => {
                Err(AttemptError::Unreachable(why))
            }
            Ok(opened) => opened,
            Err(_) => Err(AttemptError::Unreachable("timed out while connecting".to_owned())),
        }?;
        if let Some(why) = connection.renewal {
            Box::pin(renewal::renew(&connection, limit, why)).await;
        }
        Ok(self.connection.get_or_init(|| connection).channel.clone())
    }

    async fn open(&self, transport: &Transport) -> Result<Connection, AttemptError> {
        let channel = match transport {
            Transport::Unusable(message) => return Err(AttemptError::Fatal(Failure::Usage(message.clone()))),
            Transport::Plain => self.dial(None).await?,
            Transport::Local(socket) => open_local(socket).await?,
            Transport::Key(connector, _) => self.dial(Some(connector)).await?,
            Transport::Context(context) => return self.open_as(context).await,
            Transport::Discover(contexts) => match self.discover(contexts).await? {
                Some(context) => return self.open_as(context).await,
                None => self.dial(None).await?,
            },
        };
        Ok(Connection { channel, context: None, renewal: None })
    }

    async fn open_as(&self, context: &Context) -> Result<Connection, AttemptError> {
        let credentials = context.credentials().map_err(AttemptError::Fatal)?;
        let trust = WatchedTrust { pinned: credentials.trust, newer_ca: Arc::default() };
        let identity = credentials.chain.as_ref().map(|chain| (&credentials.key, chain));
        let connector = Connector::new(trust.clone(), identity).map_err(|error| AttemptError::Fatal(error.into()))?;
        let channel = self.dial(Some(&connector)).await?;
        Ok(Connection { channel, context: Some(context.clone()), renewal: trust.renewal(&credentials) })
    }

    /// Finds the context whose cluster is at this address. Returns `None` only if the peer has shown that it belongs to
    /// none: a broken handshake is no reason to connect without TLS.
    async fn discover<'a>(&self, contexts: &'a [Context]) -> Result<Option<&'a Context>, AttemptError> {
        let resolved: Vec<SocketAddr> =
            lookup_host(self.address.as_str()).await.map_err(|error| connect_error(&error))?.collect();
        let is_listed =
            |context: &&Context| resolved.iter().any(|address| context.addresses().contains(&(*address).into()));
        if let Some(context) = contexts.iter().find(is_listed) {
            return Ok(Some(context));
        }
        for context in contexts {
            let Some(pin) = context.pin() else { continue };
            let probe = Connector::new(Pinned { pin, peer_time: None }, None)
                .map_err(|error| AttemptError::Fatal(error.into()))?;
            match self.dial(Some(&probe)).await {
                Err(AttemptError::Untrusted(TrustError::OtherAuthority { .. })) => continue,
                Err(AttemptError::Untrusted(TrustError::NoTls)) => break,
                probed => drop(probed?),
            }
            // A loopback port may be a tunnel today and `rollcall dev` tomorrow.
            if !resolved.iter().all(|address| address.ip().is_loopback())
                && let Err(error) = context.add_alias(&self.address)
            {
                debug!(%error, "can't store the address");
            }
            return Ok(Some(context));
        }
        Ok(None)
    }

    async fn dial(&self, connector: Option<&Connector>) -> Result<Channel, AttemptError> {
        let endpoint = Channel::from_shared(format!("http://{}", self.address))
            .map_err(|error| AttemptError::Unreachable(error.to_string()))?
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true);
        let connected = match connector {
            Some(connector) => connector.open(&endpoint.connect_timeout(CONNECT_TIMEOUT * 2), CONNECT_TIMEOUT).await,
            None => endpoint.connect_timeout(CONNECT_TIMEOUT).connect().await,
        };
        connected.map_err(|error| connect_error(&error))
    }
}

fn connect_error(error: &(dyn std::error::Error + 'static)) -> AttemptError {
    TrustError::find(error)
        .cloned()
        .map_or_else(|| AttemptError::ConnectFailed(root_cause(error)), AttemptError::Untrusted)
}

async fn open_local(socket: &Path) -> Result<Channel, AttemptError> {
    match UnixStream::connect(socket).await {
        Ok(_) => Ok(local_channel(socket.to_owned())),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(AttemptError::Fatal(Failure::Failed(
            format!("{}: permission denied; run this command with sudo", socket.display()),
        ))),
        Err(error) => Err(AttemptError::ConnectFailed(error.to_string())),
    }
}
