//! What the peer knows about an accepted connection.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Duration;

use futures::task::AtomicWaker;
use rollcall_tls::{Certificate, Chain, KeyId};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::host::mutex::lock;
use crate::host::task::spawn;

/// How a connection arrived.
#[derive(Debug, Clone)]
pub enum Transport {
    /// TCP without TLS.
    Plain,
    /// The local socket, from root or the peer's user.
    Local,
    /// TLS, with or without a client certificate.
    Tls(Option<Presented>),
}

/// The key that a TLS client has proved to hold.
#[derive(Debug, Clone)]
pub struct Presented {
    /// The key.
    pub key: KeyId,
    /// The client's certificates, unverified. `None` in the simulator.
    pub chain: Option<Chain>,
}

/// An extension of every request. Clones refer to the same connection.
#[derive(Debug, Clone)]
pub struct ConnectionInfo(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    id: u64,
    address: Option<SocketAddr>,
    transport: Transport,
    is_authenticated: AtomicBool,
    is_closing: AtomicBool,
    is_closed: AtomicBool,
    active_at: Mutex<Instant>,
    /// The task that reads and writes the connection.
    serving: AtomicWaker,
    authenticated_or_closed: Notify,
    signed_by: SignatureCheck,
    leads_to: SignatureCheck,
}

/// The result of a signature check, kept until the CA changes.
#[derive(Debug, Default)]
struct SignatureCheck(Mutex<Option<(KeyId, bool)>>);

impl SignatureCheck {
    fn get_or_run(&self, pin: KeyId, check: impl FnOnce() -> bool) -> bool {
        let mut cached = lock(&self.0);
        cached.take_if(|(checked, _)| *checked != pin);
        cached.get_or_insert_with(|| (pin, check())).1
    }
}

impl ConnectionInfo {
    /// Describes a new, unauthenticated connection.
    pub fn new(address: Option<SocketAddr>, transport: Transport) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self(Arc::new(Shared {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            address: address.map(|address| SocketAddr::new(address.ip().to_canonical(), address.port())),
            transport,
            is_authenticated: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            active_at: Mutex::new(Instant::now()),
            serving: AtomicWaker::new(),
            authenticated_or_closed: Notify::new(),
            signed_by: SignatureCheck::default(),
            leads_to: SignatureCheck::default(),
        }))
    }

    /// A number that is unique in this process. Later connections have higher ones.
    pub fn id(&self) -> u64 {
        self.0.id
    }

    /// The client's address; `None` on the local socket. An IPv4 client of an IPv6 listener has its IPv4 address.
    pub fn address(&self) -> Option<SocketAddr> {
        self.0.address
    }

    /// How the connection arrived.
    pub fn transport(&self) -> &Transport {
        &self.0.transport
    }

    /// The client's key, if it presented one.
    pub fn presented(&self) -> Option<&Presented> {
        match &self.0.transport {
            Transport::Tls(presented) => presented.as_ref(),
            Transport::Plain | Transport::Local => None,
        }
    }

    /// The client's certificate, unverified.
    pub fn certificate(&self) -> Option<&Certificate> {
        self.chain().map(Chain::first)
    }

    pub(super) fn chain(&self) -> Option<&Chain> {
        self.presented()?.chain.as_ref()
    }

    /// Whether one of `authorities` signed the client's certificate. Dates are not checked.
    pub fn is_signed_by(&self, authorities: &Chain) -> bool {
        self.0.signed_by.get_or_run(authorities.first().key_id, || {
            let mut all = std::iter::once(authorities.first()).chain(authorities.issuers());
            self.chain().is_some_and(|chain| all.any(|authority| chain.first().is_signed_by(authority)))
        })
    }

    pub(super) fn leads_to(&self, pin: KeyId) -> bool {
        self.0.leads_to.get_or_run(pin, || self.chain().is_some_and(|chain| chain.leads_to(pin)))
    }

    /// Restarts the idle timeout of an unauthenticated connection.
    pub fn mark_active(&self) {
        *lock(&self.0.active_at) = Instant::now();
    }

    pub(crate) fn active_at(&self) -> Instant {
        *lock(&self.0.active_at)
    }

    /// Exempts the connection from eviction and from the idle timeout. Returns whether this is the first time.
    pub fn mark_authenticated(&self) -> bool {
        let is_first = !self.0.is_authenticated.swap(true, Ordering::Relaxed);
        if is_first {
            self.0.authenticated_or_closed.notify_one();
        }
        is_first
    }

    /// Whether [`mark_authenticated`](Self::mark_authenticated) was called.
    pub fn is_authenticated(&self) -> bool {
        self.0.is_authenticated.load(Ordering::Relaxed)
    }

    /// Only the listener may wait for this.
    pub(crate) async fn authenticated_or_closed(&self) {
        self.0.authenticated_or_closed.notified().await;
    }

    /// Closes the connection, which ends all its calls.
    pub fn close(&self) {
        self.0.is_closed.store(true, Ordering::Release);
        self.0.serving.wake();
        self.0.authenticated_or_closed.notify_one();
    }

    /// Closes the connection after `delay`, so that a response can still be sent. Only the first call counts.
    pub fn close_after(&self, delay: Duration) {
        if !self.0.is_closing.swap(true, Ordering::Relaxed) {
            let this = self.clone();
            spawn(async move {
                sleep(delay).await;
                this.close();
            });
        }
    }

    /// Whether either side has closed the connection.
    pub fn is_closed(&self) -> bool {
        self.0.is_closed.load(Ordering::Acquire)
    }

    pub(super) fn wake_on_close(&self, waker: &Waker) {
        self.0.serving.register(waker);
    }
}
