//! Bounds the number and the lifetime of a port's unauthenticated connections.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::serve::Listener;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::handshake::{Port, handshake};
use super::places::{Place, Places, Source};
use crate::consensus::tls::{Connection, ConnectionInfo, Security, Transport};
use crate::host::mutex::lock;
use crate::host::task::spawn;

/// BOUND: handshakes at once, and the time for each. Both include the wait for the first byte.
const MAX_HANDSHAKES: usize = 1_024;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// BOUND: unauthenticated connections after their handshake, and their time without a call. Clients of an open cluster
/// can't authenticate, so only the file budget limits them.
const MAX_UNAUTHENTICATED: usize = 1_024;
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// A younger connection is not evicted; the new one waits. While other connections keep authenticating, the longer time
/// applies, or a fleet that reconnects at once would evict its own handshakes.
const GRACE: Duration = Duration::from_millis(100);
const GRACE_WHILE_BUSY: Duration = Duration::from_secs(1);

pub struct Acceptor {
    port: Port,
    security: Security,
    files: Arc<Semaphore>,
    waiting: Mutex<Waiting>,
    place_freed: Notify,
    ready: mpsc::UnboundedSender<Connection>,
}

#[derive(Default)]
struct Waiting {
    handshakes: Places,
    unauthenticated: Places,
    last_authenticated_at: Option<Instant>,
}

/// The result of an attempt to make room for a new connection.
enum Room {
    Free,
    Evicted,
    NotBefore(Instant),
}

impl Acceptor {
    pub fn new(limit: usize, port: Port, security: Security, ready: mpsc::UnboundedSender<Connection>) -> Arc<Self> {
        let files = Arc::new(Semaphore::new(limit));
        Arc::new(Self { port, security, files, waiting: Mutex::default(), place_freed: Notify::new(), ready })
    }

    pub async fn run(self: Arc<Self>, mut listener: TcpListener) {
        for number in 0..u64::MAX {
            // axum's `accept` retries after errors.
            let (stream, address) = Listener::accept(&mut listener).await;
            let source = Source::of(address.ip(), &self.security.peer_addresses());
            let file = self.wait_for_room(source).await;
            let place = Place { source, number, since: Instant::now(), evicted: CancellationToken::new() };
            let is_kept = lock(&self.waiting).handshakes.is_kept_for(source);
            lock(&self.waiting).handshakes.insert(place.clone());
            spawn(self.clone().accompany(stream, address, file, place, is_kept));
        }
    }

    async fn wait_for_room(&self, source: Source) -> OwnedSemaphorePermit {
        let file = || async { self.files.clone().acquire_owned().await.expect("the semaphore is never closed") };
        loop {
            match self.make_room(source) {
                Room::Free => return file().await,
                // The evicted connection frees its file once its task runs, unless it has just authenticated.
                Room::Evicted => drop(timeout(GRACE, file()).await),
                Room::NotBefore(time) => drop(timeout_at(time, self.place_freed.notified()).await),
            }
        }
    }

    /// Evicts one connection if a limit is reached.
    fn make_room(&self, source: Source) -> Room {
        let Waiting { handshakes, unauthenticated, last_authenticated_at } = &mut *lock(&self.waiting);
        let full = if handshakes.count() >= MAX_HANDSHAKES {
            handshakes
        } else if unauthenticated.count() >= MAX_UNAUTHENTICATED && self.security.requires_tls() {
            unauthenticated
        } else if self.files.available_permits() == 0 {
            std::cmp::max_by_key(unauthenticated, handshakes, |places| places.count())
        } else {
            return Room::Free;
        };
        let Some(oldest) = full.next_to_evict().cloned() else { return Room::Free };
        let idle_at = last_authenticated_at.map_or(oldest.since, |time| time + GRACE);
        let evict_at = idle_at.clamp(oldest.since + GRACE, oldest.since + GRACE_WHILE_BUSY);
        if Instant::now() < evict_at && !full.is_kept_for(source) {
            return Room::NotBefore(evict_at);
        }
        full.remove(&oldest);
        oldest.evicted.cancel();
        Room::Evicted
    }

    /// Runs the handshake, passes the connection to the server, and closes it unless it authenticates.
    async fn accompany(
        self: Arc<Self>,
        stream: TcpStream,
        address: SocketAddr,
        file: OwnedSemaphorePermit,
        place: Place,
        is_kept: bool,
    ) {
        let handshake = timeout(HANDSHAKE_TIMEOUT, handshake(stream, address, self.port, &self.security, is_kept));
        let finished = place.evicted.run_until_cancelled(handshake).await;
        lock(&self.waiting).handshakes.remove(&place);
        self.place_freed.notify_one();
        let connection = match finished {
            Some(Ok(Ok(connection))) => connection.holding(file),
            Some(Ok(Err(error))) => return tracing::debug!(%address, %error, "a handshake failed"),
            Some(Err(_)) | None => return,
        };
        let info = connection.info().clone();
        lock(&self.waiting).unauthenticated.insert(Place { since: Instant::now(), ..place.clone() });
        // If the server has stopped, this drops the connection.
        let _ = self.ready.send(connection);
        tokio::select! {
            () = info.authenticated_or_closed() => {}
            () = place.evicted.cancelled() => {}
            () = self.idle(&info) => {}
        }
        let mut waiting = lock(&self.waiting);
        waiting.unauthenticated.remove(&place);
        if info.is_authenticated() {
            waiting.last_authenticated_at = Some(Instant::now());
        } else {
            info.close();
        }
        self.place_freed.notify_one();
    }

    /// Resolves when the connection has made no call for too long.
    async fn idle(&self, info: &ConnectionInfo) {
        if matches!(info.transport(), Transport::Plain) && !self.security.requires_tls() {
            return std::future::pending().await;
        }
        while info.active_at().elapsed() < IDLE_TIMEOUT {
            sleep_until(info.active_at() + IDLE_TIMEOUT).await;
        }
    }
}
