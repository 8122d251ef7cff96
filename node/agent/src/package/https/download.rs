//! One attempt to get a verified archive into `.downloads/DIGEST/origin/name/version/`.
//!
//! CRASH: the partial file is not synced. If a resumed file has the wrong digest, the download starts again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rollcall_ident::{Digest, ReleaseIdent};
use tokio_util::sync::CancellationToken;
use ureq::Body;
use ureq::http::{Response, StatusCode};

use super::client::{Client, header};
use super::{DepotAddress, DownloadProblem, DownloadSettings};
use crate::disk::create_dir;
use crate::package::{FetchError, PackageStore, Source, digest_of_file};

/// BOUND: unfinished downloads that are kept beside the current one.
const KEPT_DOWNLOADS: usize = 3;

/// BOUND: a `.digest` file has one line.
const MAX_DIGEST_FILE_BYTES: u64 = 4096;

/// How long an archive with the wrong digest is not downloaded again, unless its headers change.
const MISMATCH_LIFETIME: Duration = Duration::from_secs(3600);

/// Archives that had the wrong digest, by URL.
pub(super) type Mismatches = BTreeMap<String, Mismatch>;

#[derive(Debug)]
pub(super) struct Mismatch {
    found: Digest,
    version: String,
    at: Instant,
}

pub(super) struct Download {
    pub settings: DownloadSettings,
    pub store: PackageStore,
    pub depot: DepotAddress,
    pub ident: ReleaseIdent,
    pub cancelled: CancellationToken,
}

impl Download {
    /// Returns a local depot. Either it or the store has the release.
    pub fn run(&self, digest: Option<Digest>, mismatches: &mut Mismatches) -> Result<PathBuf, FetchError> {
        let client = Client::new(&self.depot, &self.settings).map_err(|problem| self.failed(problem))?;
        let expected = digest.map_or_else(|| self.published_digest(&client), Ok).map_err(|it| self.failed(it))?;
        let folder = self.store.downloads().join(expected.to_string());
        // ORDER: another service stores the release first, and then deletes the archive.
        if Source::Dir(folder.clone()).find(&self.ident).is_ok() || self.store.has(&self.ident, Some(expected)) {
            return Ok(folder);
        }
        mismatches.retain(|_, mismatch| mismatch.at.elapsed() < MISMATCH_LIFETIME);
        let mut get = |ending| self.get_archive(&client, &folder, ending, expected, mismatches);
        let outcome = match get("tar.zst") {
            Err(error) if is_absent(&error) => get("tar.gz"),
            // The depot may have both formats, and a digest fits only one.
            Err(differs @ FetchError::DigestDiffers { .. }) => {
                get("tar.gz").map_err(|error| if is_absent(&error) { differs } else { error })
            }
            outcome => outcome,
        };
        outcome.map(|()| folder)
    }

    pub fn failed(&self, problem: DownloadProblem) -> FetchError {
        FetchError::Download { url: format!("{}/{}", self.depot, self.ident), problem }
    }

    /// Reads the digest that the depot publishes beside the archive.
    fn published_digest(&self, client: &Client<'_>) -> Result<Digest, DownloadProblem> {
        let response = match client.get(&format!("{}.digest", self.ident), None) {
            Err(DownloadProblem::NotFound | DownloadProblem::Denied(StatusCode::FORBIDDEN)) => {
                return Err(DownloadProblem::NoDigest);
            }
            response => response?,
        };
        let text = response.into_body().with_config().limit(MAX_DIGEST_FILE_BYTES).read_to_string()?;
        let mut words = text.split(|c: char| !c.is_ascii_hexdigit());
        words.find_map(|word| word.to_ascii_lowercase().parse().ok()).ok_or(DownloadProblem::NoDigest)
    }

    fn get_archive(
        &self,
        client: &Client<'_>,
        folder: &Path,
        ending: &str,
        expected: Digest,
        mismatches: &mut Mismatches,
    ) -> Result<(), FetchError> {
        let name = format!("{}.{ending}", self.ident);
        let (url, partial) = (format!("{}/{name}", self.depot), folder.join(format!("partial.{ending}")));
        let get = |range: Option<&str>| client.get(&name, range).map_err(|problem| self.failed(problem));
        let differs = |found| FetchError::DigestDiffers { ident: self.ident.clone(), expected, found };
        if let Some(known) = mismatches.get(&url).filter(|known| known.found != expected)
            && known.version == version_of(&get(Some("0-0"))?)
        {
            return Err(differs(known.found));
        }
        // BOUND: a second round starts without a partial file, so it is the last.
        loop {
            let offset = fs::metadata(&partial).map_or(0, |file| file.len());
            let response = get((offset > 0).then(|| format!("{offset}-")).as_deref())?;
            let (status, version) = (response.status(), version_of(&response));
            self.remove_old_downloads(folder);
            create_dir(folder)?;
            match status {
                StatusCode::RANGE_NOT_SATISFIABLE => {}
                StatusCode::PARTIAL_CONTENT => self.receive(response.into_body(), &partial, offset)?,
                _ => self.receive(response.into_body(), &partial, 0)?,
            }
            let found = digest_of_file(&partial)?;
            if found == expected {
                return complete(&partial, &folder.join(&name));
            }
            fs::remove_file(&partial).map_err(FetchError::io(&partial))?;
            if status == StatusCode::OK {
                mismatches.insert(url, Mismatch { found, version, at: Instant::now() });
                return Err(differs(found));
            }
        }
    }

    fn remove_old_downloads(&self, current: &Path) {
        let entries = fs::read_dir(self.store.downloads()).into_iter().flatten().flatten();
        let mut others: Vec<_> = entries.map(|entry| entry.path()).filter(|path| path != current).collect();
        others.sort_by_cached_key(|path| path.metadata().and_then(|folder| folder.modified()).ok());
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
fn version_of(response: &Response<Body>) -> String {
    let total = header(response, "content-range").rsplit_once('/').map(|(_, total)| total);
    let length = total.unwrap_or_else(|| header(response, "content-length"));
    [header(response, "etag"), header(response, "last-modified"), length].join(" ")
}

fn complete(partial: &Path, archive: &Path) -> Result<(), FetchError> {
    create_dir(archive.parent().unwrap_or(archive))?;
    let synced = File::open(partial).and_then(|file| file.sync_all());
    synced.and_then(|()| fs::rename(partial, archive)).map_err(FetchError::io(archive))
}
