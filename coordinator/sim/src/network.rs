//! Listeners and client connections on the simulated network.

use futures::Stream;
use rollcall_coordinator::security::{Connection, ConnectionInfo};
use turmoil::net::TcpListener;

use crate::access::Securing;

/// The port of every peer.
pub const PORT: u16 = 7400;

/// Accepts connections on the peer's port.
///
/// # Errors
/// The port is taken.
pub async fn listen(
    securing: Securing,
) -> std::io::Result<impl Stream<Item = std::io::Result<Connection>> + Send + 'static> {
    let listener = TcpListener::bind((std::net::Ipv4Addr::UNSPECIFIED, PORT)).await?;
    Ok(async_stream::stream! {
        loop {
            yield listener.accept().await.map(|(stream, from)| {
                let host = turmoil::reverse_lookup(from.ip()).unwrap_or_default();
                Connection::new(stream, ConnectionInfo::new(Some(from), securing.transport_of(&host)))
            });
        }
    })
}

/// Client connections for agents and operators.
pub mod dial {
    use hyper_util::rt::TokioIo;
    use tonic::codegen::http::Uri;
    use tonic::transport::{Channel, Endpoint, Error};
    use tower::service_fn;
    use turmoil::net::TcpStream;

    /// The endpoint for `host:port`.
    #[must_use]
    pub fn endpoint(address: &str) -> Endpoint {
        Endpoint::from_shared(format!("http://{address}")).expect("our own names are addresses")
    }

    /// Connects now.
    ///
    /// # Errors
    /// The connection fails.
    pub async fn connect(endpoint: &Endpoint) -> Result<Channel, Error> {
        let dial = |to: Uri| async move {
            let address = to.authority().map(ToString::to_string).unwrap_or_default();
            std::io::Result::Ok(TokioIo::new(TcpStream::connect(address).await?))
        };
        endpoint.connect_with_connector(service_fn(dial)).await
    }
}
