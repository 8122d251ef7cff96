//! A connection to exactly one peer. It never fails over, so the caller knows which peer answered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use tonic::transport::{Channel, Endpoint};

use super::secure::LatestCredentials;

/// BOUND: the connect timeout.
const CONNECTS_WITHIN: Duration = Duration::from_millis(500);

/// BOUND: the connect timeout with a TLS handshake.
const CONNECTS_BY_TLS_WITHIN: Duration = Duration::from_millis(1_500);

/// A client's connection to one peer.
#[derive(Debug, Clone)]
pub struct Door {
    /// The peer's name.
    pub name: String,
    /// host:port.
    pub address: String,
    /// The channel, which connects on first use.
    pub channel: Channel,
    /// Shared by all doors to this peer.
    is_in_use: Arc<AtomicBool>,
}

impl Door {
    /// Creates a lazy connection to the peer at `address`, by TLS if there are credentials.
    pub fn to(name: &str, address: &str, tls: Option<&LatestCredentials>) -> Result<Self> {
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .with_context(|| format!("{address} is not a valid address"))?
            .connect_timeout(if tls.is_some() { CONNECTS_BY_TLS_WITHIN } else { CONNECTS_WITHIN })
            // Keep-alives detect a machine that lost power without closing its connections.
            .http2_keep_alive_interval(Duration::from_secs(1))
            .keep_alive_timeout(Duration::from_secs(1));
        let channel =
            tls.map_or_else(|| endpoint.connect_lazy(), |tls| endpoint.connect_with_connector_lazy(tls.clone()));
        Ok(Self {
            name: name.to_owned(),
            address: address.to_owned(),
            channel,
            is_in_use: Arc::new(AtomicBool::new(true)),
        })
    }

    /// A connection to the same peer with another key.
    pub fn with_key(&self, tls: &LatestCredentials) -> Result<Self> {
        Ok(Self { is_in_use: self.is_in_use.clone(), ..Self::to(&self.name, &self.address, Some(tls))? })
    }

    /// Picks one of the doors that are in use.
    pub fn any(doors: &[Self], random: &mut StdRng) -> Self {
        let in_use: Vec<&Self> = doors.iter().filter(|door| door.is_in_use()).collect();
        in_use.choose(random).copied().cloned().expect("a run has peers")
    }

    /// False for a machine that has not joined yet, or has left for good.
    pub fn is_in_use(&self) -> bool {
        self.is_in_use.load(Ordering::SeqCst)
    }

    pub(super) fn set_in_use(&self, is_in_use: bool) {
        self.is_in_use.store(is_in_use, Ordering::SeqCst);
    }
}

/// Wraps `message` in a request with the timeout `time`.
pub fn within<T>(time: Duration, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(time);
    request
}
