//! One attempt to get a verified archive into `.downloads/DIGEST/origin/name/version/`.
//!
//! CRASH: the partial file is not synced. If a resumed file has the wrong digest, the download starts again.

use std::fs::{self, File};
use std::path::Path;
use std::time::Instant;

use reqwest::{Response, StatusCode};
use rollcall_ident::{Digest, ReleaseIdent, StableSort as _};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::client::{Client, header, refuse_web_page};
use super::mismatches::Mismatches;
use super::progress::Active;
use super::{DepotAddress, DownloadProblem, DownloadSettings, Staged};
use crate::host::disk::create_dir;
use crate::tools::peers::PeerDialer;
use crate::tools::releases::{FetchError, PackageStore, Source, SourceDigests};

/// BOUND: unfinished downloads that are kept beside the current one.
const KEPT_DOWNLOADS: usize = 3;

/// BOUND: a `.digest` file has one line.
const MAX_DIGEST_FILE_BYTES: usize = 4096;

/// BOUND: complete transfers of one archive in one attempt.
const MAX_TRANSFERS: usize = 4;

pub(super) struct Download {
    pub settings: DownloadSettings,
    pub store: PackageStore,
    pub remote: Remote,
    pub ident: ReleaseIdent,
    pub active: watch::Sender<Active>,
}

/// Where a download comes from.
pub(super) enum Remote {
    Depot(DepotAddress),
    Peers(Option<PeerDialer>),
}

/// What a complete transfer has left in the partial file.
struct Transferred {
    found: SourceDigests,
    /// The headers that change when the file is replaced.
    version: String,
}

impl Download {
    /// Returns a local depot. Either it or the store has the release.
    ///
    /// Blocks. The download has a runtime of its own, so that TLS and a slow disk do not delay the agent's tasks.
    pub fn run(
        &self,
        digest: Option<Digest>,
        mismatches: &mut Mismatches,
        cancelled: &CancellationToken,
    ) -> Result<Staged, FetchError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(FetchError::io(&self.store.downloads()))?;
        let outcome = runtime.block_on(cancelled.run_until_cancelled(async {
            match &self.remote {
                Remote::Depot(depot) => self.get_release(depot, digest, mismatches).await,
                Remote::Peers(dialer) => self.get_from_peers(dialer.as_ref(), digest, mismatches).await,
            }
        }));
        // A name lookup may still hang.
        runtime.shutdown_background();
        outcome.unwrap_or_else(|| Err(self.failed(DownloadProblem::Unavailable("it was cancelled".to_owned()))))
    }

    async fn get_release(
        &self,
        depot: &DepotAddress,
        digest: Option<Digest>,
        mismatches: &mut Mismatches,
    ) -> Result<Staged, FetchError> {
        let client = Client::new(depot, &self.settings).map_err(|problem| self.failed(problem))?;
        let expected = match digest {
            Some(digest) => digest,
            None => self.published_digest(&client).await.map_err(|problem| self.failed(problem))?,
        };
        let folder = self.store.downloads().join(expected.to_string());
        // ORDER: another service stores the release first, and then deletes the archive.
        if Source::Dir(folder.clone()).find(&self.ident).is_ok() || self.store.has(&self.ident, Some(expected)) {
            return Ok(Staged::downloaded(folder, None));
        }
        let mut get = async |ending| self.get_archive(&client, &folder, ending, expected, mismatches).await;
        let outcome = match get("tar.zst").await {
            Err(error) if is_absent(&error) => get("tar.gz").await,
            // The depot may have both formats, and a digest fits only one. Some send a page for a missing file.
            Err(
                first @ (FetchError::DigestDiffers { .. }
                | FetchError::Download { problem: DownloadProblem::LoginPage(_), .. }),
            ) => get("tar.gz").await.map_err(|error| if is_absent(&error) { first } else { error }),
            outcome => outcome,
        };
        outcome.map(|()| Staged::downloaded(folder, None))
    }

    pub fn failed(&self, problem: DownloadProblem) -> FetchError {
        let url = match &self.remote {
            Remote::Depot(depot) => format!("{depot}/{}", self.ident),
            Remote::Peers(_) => format!("{} from the peers", self.ident),
        };
        FetchError::Download { url, problem }
    }

    /// Reads the digest that the depot publishes beside the archive.
    async fn published_digest(&self, client: &Client<'_>) -> Result<Digest, DownloadProblem> {
        let mut response = match client.get(&format!("{}.digest", self.ident), None).await {
            Err(DownloadProblem::NotFound | DownloadProblem::Denied(StatusCode::FORBIDDEN)) => {
                return Err(DownloadProblem::NoDigest);
            }
            response => response?,
        };
        let mut body = Vec::new();
        while body.len() < MAX_DIGEST_FILE_BYTES
            && let Some(bytes) = client.read(&mut response).await?
        {
            body.extend(bytes);
        }
        // A login page may hold a token that looks like a digest.
        refuse_web_page(&response, &body)?;
        let text = String::from_utf8_lossy(&body);
        text.split(|c: char| !c.is_ascii_hexdigit()).find_map(|word| word.parse().ok()).ok_or(DownloadProblem::NoDigest)
    }

    /// Repeats the transfer until it has the expected digest, or has the same wrong one twice.
    async fn get_archive(
        &self,
        client: &Client<'_>,
        folder: &Path,
        ending: &str,
        expected: Digest,
        mismatches: &mut Mismatches,
    ) -> Result<(), FetchError> {
        let name = format!("{}.{ending}", self.ident);
        let (url, partial) = (format!("{}/{name}", client.depot), folder.join(format!("partial.{ending}")));
        let differs = |found| FetchError::DigestDiffers { ident: self.ident.clone(), expected, found: Box::new(found) };
        if let Some(known) = mismatches.current(&url, Instant::now()).filter(|known| !known.found.has(expected)) {
            let probe = client.get(&name, Some("0-0")).await.map_err(|problem| self.failed(problem))?;
            if known.version == version_of(&probe) {
                return Err(differs(known.found));
            }
        }
        let mut seen = Vec::from_iter(mismatches.last_found(&url));
        for _ in 0..MAX_TRANSFERS {
            let Transferred { found, version } = self.transfer(client, &name, folder, &partial).await?;
            if found.has(expected) {
                return complete(&partial, &folder.join(&name));
            }
            fs::remove_file(&partial).map_err(FetchError::io(&partial))?;
            if seen.contains(&found) {
                mismatches.note(url, found, version, Instant::now());
                return Err(differs(found));
            }
            seen.push(found);
        }
        let why = "each transfer has different bytes: the network or a proxy damages the archive, or it keeps changing";
        Err(self.failed(DownloadProblem::Unavailable(why.to_owned())))
    }

    /// Completes the partial file. A transfer that breaks off is resumed at once if it has brought new bytes.
    async fn transfer(
        &self,
        client: &Client<'_>,
        name: &str,
        folder: &Path,
        partial: &Path,
    ) -> Result<Transferred, FetchError> {
        let length = || fs::metadata(partial).map_or(0, |file| file.len());
        // BOUND: each round makes the file longer, and `max_size` limits it.
        loop {
            let offset = length();
            let range = (offset > 0).then(|| format!("{offset}-"));
            let response = client.get(name, range.as_deref()).await.map_err(|problem| self.failed(problem))?;
            let version = version_of(&response);
            self.remove_old_downloads(folder);
            create_dir(folder)?;
            let received = match response.status() {
                StatusCode::RANGE_NOT_SATISFIABLE => Ok(()),
                StatusCode::PARTIAL_CONTENT => self.receive(client, response, partial, offset).await,
                _ => self.receive(client, response, partial, 0).await,
            };
            match received {
                Err(FetchError::Download { problem: DownloadProblem::Broken(_), .. }) if length() > offset => {}
                Err(error) => return Err(error),
                Ok(()) => return Ok(Transferred { found: SourceDigests::of_archive(partial)?, version }),
            }
        }
    }

    pub fn remove_old_downloads(&self, current: &Path) {
        let entries = fs::read_dir(self.store.downloads()).into_iter().flatten().flatten();
        let mut others: Vec<_> = entries.map(|entry| entry.path()).filter(|path| path != current).collect();
        others.stable_sort_by_key(|path| path.metadata().and_then(|folder| folder.modified()).ok());
        for old in others.iter().rev().skip(KEPT_DOWNLOADS) {
            // Best effort: the next download tries again.
            let _ = fs::remove_dir_all(old);
        }
    }
}

/// Whether the depot lacks the file. Object stores answer 403 to a client that may not list their files.
fn is_absent(error: &FetchError) -> bool {
    use DownloadProblem::{Denied, NotFound};
    matches!(error, FetchError::Download { problem: NotFound | Denied(StatusCode::FORBIDDEN), .. })
}

/// The headers that change when the file is replaced.
fn version_of(response: &Response) -> String {
    let total = header(response, "content-range").rsplit_once('/').map(|(_, total)| total);
    let length = total.unwrap_or_else(|| header(response, "content-length"));
    [header(response, "etag"), header(response, "last-modified"), length].join(" ")
}

fn complete(partial: &Path, archive: &Path) -> Result<(), FetchError> {
    create_dir(archive.parent().unwrap_or(archive))?;
    let synced = File::open(partial).and_then(|file| file.sync_all());
    synced.and_then(|()| fs::rename(partial, archive)).map_err(FetchError::io(archive))
}
