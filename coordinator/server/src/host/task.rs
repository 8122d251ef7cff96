//! Tasks of the runtime.

use futures::future::BoxFuture;
use tokio::task::JoinHandle;

/// Spawns a boxed task. tokio's task code is compiled once per future type, so boxing saves a tenth of this crate's
/// compile time.
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let future: BoxFuture<'static, T> = Box::pin(future);
    tokio::spawn(future)
}
