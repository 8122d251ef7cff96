//! Tells TLS from plain connections by their first byte, and runs the TLS handshake.

use std::io;
use std::net::SocketAddr;
use std::num::NonZero;
use std::sync::LazyLock;

use rollcall_tls::Chain;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_rustls::TlsAcceptor;
use tokio_util::task::AbortOnDropHandle;

use crate::consensus::tls::{Connection, ConnectionInfo, Presented, Security, Transport};

/// The first byte of a TLS handshake. No HTTP request starts with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// BOUND: one thread completes several thousand handshakes a second.
const MAX_THREADS: usize = 4;

/// A thousand queued handshakes would delay Raft's heartbeats, so they have their own threads. The sockets stay with
/// the main runtime.
static THREADS: LazyLock<Option<Runtime>> = LazyLock::new(|| {
    let threads = (std::thread::available_parallelism().map_or(1, NonZero::get) / 2).clamp(1, MAX_THREADS);
    Builder::new_multi_thread().worker_threads(threads).thread_name("handshake").build().ok()
});

/// Which port a listener serves.
#[derive(Clone, Copy)]
pub enum Port {
    Grpc,
    Http,
}

/// An urgent handshake, which may be a peer's, doesn't queue behind the others.
pub async fn handshake(
    stream: TcpStream,
    address: SocketAddr,
    port: Port,
    security: &Security,
    is_urgent: bool,
) -> io::Result<Connection> {
    stream.set_nodelay(true)?;
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let is_grpc = matches!(port, Port::Grpc);
    // A peer without a key answers TLS with HTTP/2, which tells the client why the handshake failed.
    if first != [TLS_HANDSHAKE] || (is_grpc && !security.serves_tls()) {
        return Ok(Connection::new(stream, ConnectionInfo::new(Some(address), Transport::Plain)));
    }
    let threads = if is_urgent && is_grpc { None } else { THREADS.as_ref() };
    let runtime = threads.map_or_else(Handle::current, |threads| threads.handle().clone());
    AbortOnDropHandle::new(runtime.spawn(accept_tls(stream, address, port, security.clone()))).await?
}

async fn accept_tls(stream: TcpStream, address: SocketAddr, port: Port, security: Security) -> io::Result<Connection> {
    let config = match port {
        Port::Grpc => security.grpc_config(),
        Port::Http => security.http_config(),
    };
    let stream = TlsAcceptor::from(config.map_err(io::Error::other)?).accept(stream).await?;
    let chain = stream.get_ref().1.peer_certificates().and_then(|chain| Chain::from_der(chain).ok());
    let presented = chain.map(|chain| Presented { key: chain.first().key_id, chain: Some(chain) });
    Ok(Connection::new(stream, ConnectionInfo::new(Some(address), Transport::Tls(presented))))
}
