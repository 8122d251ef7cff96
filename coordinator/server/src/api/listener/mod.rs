//! Accepts connections: on the two ports, with or without TLS, and on the local socket.
//!
//! # Invariants
//! - A port never holds more connections than its file budget, plus the one that waits for room.
//! - An unauthenticated connection gives way to a new one, so it can't keep an agent out.

mod acceptor;
mod handshake;
mod local;
mod places;

use std::io;
use std::net::SocketAddr;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use futures::Stream;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use crate::consensus::tls::{Connection, ConnectionInfo, Security};
use crate::host::task::spawn;
use acceptor::Acceptor;

pub use handshake::Port;
pub use local::LocalSocket;

/// BOUND: the accept backlog. The kernel caps it at `net.core.somaxconn`, 4,096 by default. A client that doesn't fit
/// retries after a second.
const BACKLOG: i32 = 65_535;

/// Listens at `address`, with a backlog large enough for a dead peer's agents.
///
/// # Errors
/// The address isn't local, or is in use.
pub async fn bind(address: &str) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    // Calling `listen` again raises tokio's backlog of 128.
    rustix::net::listen(&listener, BACKLOG)?;
    Ok(listener)
}

/// Yields a port's connections once their handshakes have finished.
pub struct LimitedListener {
    address: Option<SocketAddr>,
    /// BOUND: each queued connection counts against the limit.
    ready: mpsc::UnboundedReceiver<Connection>,
    _accepting: AbortOnDropHandle<()>,
}

impl LimitedListener {
    /// Holds up to `limit` connections. If all of them are authenticated, further clients wait in the backlog.
    pub fn new(listener: TcpListener, limit: usize, port: Port, security: Security) -> Self {
        let (sender, ready) = mpsc::unbounded_channel();
        let address = listener.local_addr().ok();
        let accepting = spawn(Acceptor::new(limit, port, security, sender).run(listener));
        Self { address, ready, _accepting: AbortOnDropHandle::new(accepting) }
    }

    pub fn into_stream(self) -> impl Stream<Item = io::Result<Connection>> + Send {
        futures::stream::unfold(self, |mut listener| async move { Some((Ok(listener.accept().await.0), listener)) })
    }
}

impl Listener for LimitedListener {
    type Io = Connection;
    type Addr = Option<SocketAddr>;

    async fn accept(&mut self) -> (Connection, Self::Addr) {
        // The acceptor ends only with the runtime.
        let Some(connection) = self.ready.recv().await else { return std::future::pending().await };
        let address = connection.info().address();
        (connection, address)
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Ok(self.address)
    }
}

impl Connected<IncomingStream<'_, LimitedListener>> for ConnectionInfo {
    fn connect_info(stream: IncomingStream<'_, LimitedListener>) -> Self {
        stream.io().info().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::future::try_join_all;
    use tokio::net::TcpStream;
    use tokio::time::timeout;

    use super::*;

    /// Four times the default backlog, and below the usual limit on open files.
    const AGENTS: usize = 512;

    /// Nothing accepts here, so a client that doesn't fit into the backlog times out.
    #[tokio::test]
    async fn backlog_holds_a_burst_of_agents() {
        let listener = bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let all = try_join_all((0..AGENTS).map(|_| TcpStream::connect(address)));
        timeout(Duration::from_secs(10), all).await.expect("somebody found no room").unwrap();
    }
}
