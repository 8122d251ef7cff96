//! A TCP listener with a limit on open connections, and a backlog large enough for a dead peer's agents.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::serve::Listener;
use futures::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::transport::server::{Connected, TcpConnectInfo};

/// BOUND: the accept backlog. The kernel caps it at `net.core.somaxconn`, 4,096 by default. A client that doesn't fit
/// retries after a second.
const BACKLOG: i32 = 65_535;

/// Listens at `address`.
///
/// # Errors
/// The address isn't local, or is in use.
pub async fn bind(address: &str) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    // Calling `listen` again raises tokio's backlog of 128.
    rustix::net::listen(&listener, BACKLOG)?;
    Ok(listener)
}

/// Accepts up to a fixed number of connections at once. Further clients wait in the backlog.
pub struct LimitedListener {
    listener: TcpListener,
    slots: Arc<Semaphore>,
}

impl LimitedListener {
    pub fn new(listener: TcpListener, limit: usize) -> Self {
        Self { listener, slots: Arc::new(Semaphore::new(limit)) }
    }

    pub fn into_stream(self) -> impl Stream<Item = io::Result<Connection>> + Send {
        futures::stream::unfold(self, |mut listener| async move { Some((Ok(listener.accept().await.0), listener)) })
    }
}

impl Listener for LimitedListener {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        let slot = self.slots.clone().acquire_owned().await.expect("the semaphore is never closed");
        // axum's `accept` retries after errors.
        let (stream, address) = Listener::accept(&mut self.listener).await;
        // This fails only on a closed connection, which the first read reports.
        let _ = stream.set_nodelay(true);
        (Connection { stream, _slot: slot }, address)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// An accepted connection. Dropping it frees its slot.
pub struct Connection {
    stream: TcpStream,
    _slot: OwnedSemaphorePermit,
}

impl Connected for Connection {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.stream.connect_info()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::future::try_join_all;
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
