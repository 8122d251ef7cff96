//! A proxy in front of an open cluster's peer. It counts the calls and the bytes of the answers.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The bytes with which a client begins HTTP/2, and the type of the frame that begins a call.
const PREFACE_BYTES: usize = 24;
const HEADERS_FRAME: u8 = 1;

/// Dropping it ends the proxy.
pub struct Meter {
    pub address: String,
    counts: Arc<Counts>,
    _listener: JoinSet<()>,
}

#[derive(Default)]
struct Counts {
    calls: AtomicUsize,
    answer_bytes: AtomicUsize,
}

impl Meter {
    pub async fn before(peer: &str) -> Self {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let counts = Arc::<Counts>::default();
        let mut listener = JoinSet::new();
        listener.spawn(serve(socket, peer.to_owned(), counts.clone()));
        Self { address, counts, _listener: listener }
    }

    pub fn calls(&self) -> usize {
        self.counts.calls.load(Ordering::SeqCst)
    }

    pub fn answer_bytes(&self) -> usize {
        self.counts.answer_bytes.load(Ordering::SeqCst)
    }
}

async fn serve(socket: TcpListener, peer: String, counts: Arc<Counts>) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = socket.accept().await {
        let mut peer = TcpStream::connect(&peer).await.unwrap();
        let counts = counts.clone();
        connections.spawn(async move {
            let (from_client, to_client) = client.split();
            let (from_peer, to_peer) = peer.split();
            tokio::try_join!(pass_requests(from_client, to_peer, &counts), pass_answers(from_peer, to_client, &counts))
        });
    }
}

async fn pass_requests(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, counts: &Counts) -> io::Result<()> {
    let mut preface = [0; PREFACE_BYTES];
    from.read_exact(&mut preface).await?;
    to.write_all(&preface).await?;
    loop {
        let mut head = [0; 9];
        from.read_exact(&mut head).await?;
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        from.read_exact(&mut payload).await?;
        counts.calls.fetch_add(usize::from(head[3] == HEADERS_FRAME), Ordering::SeqCst);
        to.write_all(&[&head[..], &payload].concat()).await?;
    }
}

async fn pass_answers(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, counts: &Counts) -> io::Result<()> {
    let mut buffer = vec![0; 1 << 16];
    while let length @ 1.. = from.read(&mut buffer).await? {
        counts.answer_bytes.fetch_add(length, Ordering::SeqCst);
        to.write_all(&buffer[..length]).await?;
    }
    Ok(())
}
