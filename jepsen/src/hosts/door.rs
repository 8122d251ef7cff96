//! A connection to exactly one peer. It never fails over, so the caller knows which peer answered.

use std::time::Duration;

use anyhow::{Context, Result};
use tonic::transport::{Channel, Endpoint};

/// BOUND: the connect timeout.
const CONNECTS_WITHIN: Duration = Duration::from_millis(500);

/// A client's connection to one peer.
#[derive(Debug, Clone)]
pub struct Door {
    /// The peer's name.
    pub name: String,
    /// host:port.
    pub address: String,
    /// The channel, which connects on first use.
    pub channel: Channel,
}

impl Door {
    /// Creates a lazy connection to the peer at `address`.
    pub fn to(name: &str, address: &str) -> Result<Self> {
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .with_context(|| format!("{address} is not a valid address"))?
            .connect_timeout(CONNECTS_WITHIN)
            // Keep-alives detect a machine that lost power without closing its connections.
            .http2_keep_alive_interval(Duration::from_secs(1))
            .keep_alive_timeout(Duration::from_secs(1));
        Ok(Self { name: name.to_owned(), address: address.to_owned(), channel: endpoint.connect_lazy() })
    }
}

/// Wraps `message` in a request with the timeout `time`.
pub fn within<T>(time: Duration, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(time);
    request
}
