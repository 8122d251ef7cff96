//! The client of the release store: checks and uploads releases, lists them and downloads them.

mod download;
mod draft;
mod list;
mod local;
mod progress;
mod transfer;
mod upload;

pub use download::{download, download_unpacked};
pub use draft::Draft;
pub use list::{list_stored, list_with, read_usage};
pub use local::LocalRelease;
pub use upload::{Uploaded, upload};

use crate::input::failure::Failure;

/// Runs work that blocks for long, so that connections and signals are served meanwhile.
pub async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.map_err(Failure::failed)
}
