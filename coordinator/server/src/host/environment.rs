//! The peer's environment: network, clocks, randomness and disk latency. A simulator can replace it.
//!
//! The replacement is thread-local, because openraft and tonic ask for random numbers and connections without a
//! context. A simulator runs all its peers on one thread. The product never calls [`simulate`].

use std::any::Any;
use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use rand::{RngExt as _, SeedableRng as _};
use rollcall_ident::WallTime;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinError;
use tokio::time::Instant;

/// A connection to another peer.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// A simulated machine. Each call refers to the peer whose task is running.
pub trait Environment: Send + Sync {
    /// The machine's wall clock.
    fn wall_clock(&self) -> WallTime;

    /// The monotonic clock that measures cluster time. It may drift from the runtime's timers.
    fn monotonic(&self) -> Instant;

    /// A random number.
    fn random(&self) -> u64;

    /// Opens a connection to `host:port`.
    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Connection>>>;

    /// Sends an HTTP request to another system, and returns the status, the server's time and the body.
    fn http(&self, method: &str, url: &str, body: Vec<u8>) -> BoxFuture<'static, io::Result<(u16, WallTime, Vec<u8>)>>;

    /// Waits as long as a sync of the log in this folder takes, and returns the disk's result.
    fn sync(&self, log: &Path) -> BoxFuture<'static, io::Result<()>>;

    /// Marks the current content of the log's files as durable.
    fn synced(&self, log: &Path);
}

thread_local! {
    static SIMULATED: RefCell<Option<Arc<dyn Environment>>> = const { RefCell::new(None) };
}

/// Replaces the environment of every peer on this thread.
pub fn simulate(environment: Arc<dyn Environment>) {
    SIMULATED.set(Some(environment));
}

/// This thread's simulated environment, if it has one.
pub(crate) fn simulated() -> Option<Arc<dyn Environment>> {
    SIMULATED.with_borrow(Clone::clone)
}

/// The wall clock, used for time stamps, windows, freezes and holds.
pub(crate) fn wall_clock() -> WallTime {
    match simulated() {
        Some(environment) => environment.wall_clock(),
        None => {
            let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            WallTime(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX))
        }
    }
}

/// This machine's monotonic clock.
pub(crate) fn monotonic() -> Instant {
    simulated().map_or_else(Instant::now, |environment| environment.monotonic())
}

/// A freshly seeded random number generator.
pub(crate) fn random() -> rand::rngs::StdRng {
    let seed = simulated().map_or_else(|| rand::rng().random(), |environment| environment.random());
    rand::rngs::StdRng::seed_from_u64(seed)
}

/// A random UUID.
pub(crate) fn random_id() -> uuid::Uuid {
    match simulated() {
        Some(_) => uuid::Builder::from_random_bytes(random().random()).into_uuid(),
        None => uuid::Uuid::new_v4(),
    }
}

/// Runs blocking or long work on the blocking pool. A simulation runs it inline, which keeps it deterministic.
pub(crate) async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, JoinError> {
    match simulated() {
        Some(_) => Ok(run_inline(work).await),
        None => {
            // Without the types of the work and its result, tokio's task code is compiled once.
            let work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(work()));
            Ok(*tokio::task::spawn_blocking(work).await?.downcast().expect("the work returns its own type"))
        }
    }
}

/// Lifts the task's cooperative budget, as the blocking pool does. Work that blocks on tokio's channels would otherwise
/// use it up, and then wait forever for the runtime that it blocks.
async fn run_inline<T>(work: impl FnOnce() -> T) -> T {
    tokio::task::unconstrained(async { work() }).await
}

/// 2025-01-01, in seconds. A clock that shows an earlier time was never set.
const EARLIEST_TIME: u64 = 1_735_689_600;

/// Whether this machine's clock shows a possible time.
pub fn is_clock_set() -> bool {
    is_possible(wall_clock())
}

/// Whether a clock that has been set can show this time.
pub(crate) fn is_possible(time: WallTime) -> bool {
    time.0 / 1_000 >= EARLIEST_TIME
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn inline_work_receives_any_number_of_replies() {
        let receive_one = || {
            let (sender, receiver) = oneshot::channel();
            sender.send(()).unwrap();
            receiver.now_or_never()
        };
        let received = super::run_inline(|| std::iter::from_fn(receive_one).take(1_000).count()).await;
        assert_eq!(received, 1_000);
    }
}
