//! Downloads releases from the peers, or from a web server that has the layout of a `dir:` depot.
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
mod mismatches;
mod peers;
mod progress;
mod proxy;
mod settings;
mod transfer;
mod trust;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use rollcall_ident::{Digest, ReleaseIdent};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

pub use address::{DepotAddress, hide_credentials};
use download::{Download, Remote};
pub use error::DownloadProblem;
use mismatches::Mismatches;
pub use progress::DownloadProgress;
use progress::{Active, Publisher};
pub use settings::DownloadSettings;

use super::{FetchError, PackageStore, Source};
use crate::host::task::spawn_blocking;
use crate::tools::peers::PeerDialer;

/// Runs the downloads of one node.
#[derive(Debug, Clone, Default)]
pub struct Downloader {
    settings: DownloadSettings,
    /// Locked for the whole of a download.
    mismatches: Arc<Mutex<Mismatches>>,
    active: watch::Sender<Active>,
    /// `None` until the first session.
    peers: watch::Sender<Option<PeerDialer>>,
}

/// A source from which the store can fetch a release without the network.
#[derive(Debug)]
pub struct Staged {
    /// The source to pass to [`PackageStore::fetch`], which [`PackageStore::fetch_staged`] does faster.
    pub source: Source,
    download: Option<PathBuf>,
    /// The BLAKE3 digest of the archive, if it was computed while the archive arrived.
    pub(super) verified: Option<Digest>,
}

impl Staged {
    pub(super) fn at(source: Source) -> Self {
        Self { source, download: None, verified: None }
    }

    fn downloaded(folder: PathBuf, verified: Option<Digest>) -> Self {
        Self { source: Source::Dir(folder.clone()), download: Some(folder), verified }
    }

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
        Self { settings, ..Self::default() }
    }

    /// Sets how later downloads reach the peers. Each new session calls it.
    pub(crate) fn use_peers(&self, dialer: PeerDialer) {
        self.peers.send_replace(Some(dialer));
    }

    /// How the peers are reached. `None` until the first session.
    pub(crate) fn peers(&self) -> Option<PeerDialer> {
        self.peers.borrow().clone()
    }

    /// Downloads a release, unless its source is local or the store has it. Dropping the future stops the download.
    ///
    /// `progress` follows the download, and is idle again when the future ends or is dropped.
    ///
    /// # Errors
    /// [`FetchError`]. The next call resumes the download.
    pub async fn stage(
        &self,
        store: &PackageStore,
        source: &Source,
        ident: &ReleaseIdent,
        digest: Option<Digest>,
        progress: &watch::Sender<DownloadProgress>,
    ) -> Result<Staged, FetchError> {
        let remote = match source {
            Source::Https(depot) if !store.has(ident, digest) => Remote::Depot(depot.clone()),
            Source::Peers if !store.has(ident, digest) => Remote::Peers(self.peers()),
            _ => return Ok(Staged::at(source.clone())),
        };
        let (publisher, ident) = (Publisher(progress), ident.bare());
        let queued = |active: &Active| {
            active.release.clone().map_or(DownloadProgress::Idle, |behind| DownloadProgress::Queued { behind })
        };
        let mut mismatches = publisher.during(Arc::clone(&self.mismatches).lock_owned(), &self.active, queued).await;
        self.active.send_replace(Active { release: Some(ident.clone()), progress: DownloadProgress::Idle });
        let cancelled = CancellationToken::new();
        let _cancel_on_drop = cancelled.clone().drop_guard();
        let (settings, active) = (self.settings.clone(), self.active.clone());
        let download = Download { settings, store: store.clone(), remote, ident, active };
        let running = spawn_blocking(move || download.run(digest, &mut mismatches, &cancelled));
        publisher
            .during(running, &self.active, |active| active.progress.clone())
            .await
            .map_err(|error| FetchError::io(&store.downloads())(error.into()))?
    }
}
