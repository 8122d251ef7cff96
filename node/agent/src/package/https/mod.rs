//! Downloads releases from a web server that has the layout of a `dir:` depot.
//!
//! A download fills a local depot that holds one archive, and the store fetches from there.
//!
//! # Invariants
//! - Nothing is unpacked before the archive has the expected digest.
//! - A node runs one download at a time. Fetches of stored releases do not wait for it.
//! - No error and no `Debug` output contains a password.

mod address;
mod client;
mod download;
mod error;
mod settings;
mod transfer;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use rollcall_ident::{Digest, ReleaseIdent};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

pub use address::{DepotAddress, hide_credentials};
use download::{Download, Mismatches};
pub use error::DownloadProblem;
pub use settings::DownloadSettings;

use super::{FetchError, PackageStore, Source};

/// Runs the downloads of one node.
#[derive(Debug, Clone, Default)]
pub struct Downloader {
    settings: DownloadSettings,
    /// Locked for the whole of a download.
    mismatches: Arc<Mutex<Mismatches>>,
}

/// A source from which the store can fetch a release without the network.
#[derive(Debug)]
pub struct Staged {
    /// The source to pass to [`PackageStore::fetch`].
    pub source: Source,
    download: Option<PathBuf>,
}

impl Staged {
    /// Deletes the download, once the store has the release.
    pub fn discard(self) {
        // Best effort: later downloads remove old ones.
        let _ = self.download.map(fs::remove_dir_all);
    }
}

impl Downloader {
    /// Creates a downloader. It opens no file and no connection yet.
    #[must_use]
    pub fn new(settings: DownloadSettings) -> Self {
        Self { settings, mismatches: Arc::default() }
    }

    /// Downloads a release, unless its source is local or the store has it. Dropping the future stops the download.
    ///
    /// # Errors
    /// [`FetchError`]. The next call resumes the download.
    pub async fn stage(
        &self,
        store: &PackageStore,
        source: &Source,
        ident: &ReleaseIdent,
        digest: Option<Digest>,
    ) -> Result<Staged, FetchError> {
        let depot = match source {
            Source::Https(depot) if !store.has(ident, digest) => depot.clone(),
            _ => return Ok(Staged { source: source.clone(), download: None }),
        };
        let mut mismatches = Arc::clone(&self.mismatches).lock_owned().await;
        let cancelled = CancellationToken::new();
        let _cancel_on_drop = cancelled.clone().drop_guard();
        let download =
            Download { settings: self.settings.clone(), store: store.clone(), depot, ident: ident.bare(), cancelled };
        let folder = tokio::task::spawn_blocking(move || download.run(digest, &mut mismatches))
            .await
            .map_err(|error| FetchError::io(&store.downloads())(error.into()))??;
        Ok(Staged { source: Source::Dir(folder.clone()), download: Some(folder) })
    }
}
