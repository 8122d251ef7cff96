//! One attempt to get a verified archive from the peers.
//!
//! The archive is hashed while it arrives. It is never synced, because the store syncs the files that it unpacks.
//!
//! CRASH: every attempt hashes the bytes that it finds, so a file that a power cut has damaged is downloaded again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::time::Instant;

use rollcall_ident::Digest;
use rollcall_proto::v1;
use rollcall_proto::v1::download_response::Kind;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use rollcall_release::ArchiveFormat;
use tokio::time::timeout;
use tonic::{Code, Status, Streaming};
use tonic_types::StatusExt as _;

use super::download::Download;
use super::mismatches::Mismatches;
use super::{DownloadProblem, Staged};
use crate::host::disk::create_dir;
use crate::tools::peers::PeerDialer;
use crate::tools::releases::{FetchError, Source, SourceDigests};

/// BOUND: a message carries at most 1 MiB of the archive.
const MESSAGE_BYTES: usize = 2 << 20;

/// Why one peer did not give the archive.
#[derive(Debug, thiserror::Error)]
enum PeerFailure {
    #[error("it does not store the release")]
    NotStored,
    /// With the digest of what the peer sent, unless it noticed the damage itself.
    #[error("its copy is damaged")]
    Damaged(Option<Digest>),
    /// It has not fetched its copy yet, or has removed a damaged one.
    #[error("its copy is missing")]
    Missing,
    #[error("{0}")]
    Failed(String),
    /// No other peer would help.
    #[error(transparent)]
    Local(#[from] FetchError),
}

impl From<Status> for PeerFailure {
    fn from(status: Status) -> Self {
        match status.code() {
            // Only an error of the transport has a source. Its text varies.
            _ if std::error::Error::source(&status).is_some() => Self::Failed("the connection broke".to_owned()),
            Code::NotFound => Self::NotStored,
            // The offset is invalid if the file on this disk is longer than the archive.
            Code::DataLoss | Code::InvalidArgument => Self::Damaged(None),
            _ if status.get_details_error_info().is_some_and(|info| info.reason == "copy_missing") => Self::Missing,
            _ => Self::Failed(status.message().to_owned()),
        }
    }
}

/// The bytes of the archive that have arrived, in this attempt or an earlier one.
struct Partial {
    folder: PathBuf,
    path: PathBuf,
    /// Has seen all of them.
    hasher: blake3::Hasher,
}

impl Partial {
    fn open(folder: PathBuf) -> Self {
        let (path, mut hasher) = (folder.join("archive"), blake3::Hasher::new());
        if File::open(&path).and_then(|file| hasher.update_reader(file).map(drop)).is_err() {
            hasher.reset();
        }
        Self { folder, path, hasher }
    }

    fn discard(&mut self) {
        // Best effort: the next write truncates the file.
        let _ = fs::remove_dir_all(&self.folder);
        self.hasher.reset();
    }
}

impl Download {
    /// Asks the peers in turn, and goes round again as long as that brings new bytes.
    pub(super) async fn get_from_peers(
        &self,
        dialer: Option<&PeerDialer>,
        expected: Option<Digest>,
        mismatches: &mut Mismatches,
    ) -> Result<Staged, FetchError> {
        let unconnected = || self.failed(DownloadProblem::NoPeer("the agent has not reached a peer yet".to_owned()));
        let dialer = dialer.ok_or_else(unconnected)?;
        let name = blake3::hash(self.ident.to_string().as_bytes());
        let mut partial = Partial::open(self.store.downloads().join(format!("peers-{name}")));
        let mut failures = BTreeMap::new();
        // BOUND: each round but the last leaves the file longer, and `max_size` limits it.
        loop {
            let length = partial.hasher.count();
            for endpoint in dialer.endpoints() {
                // ORDER: another service stores the release first, and then deletes the archive.
                if self.store.has(&self.ident, expected) {
                    return Ok(Staged::at(Source::Peers));
                }
                match self.get_from_peer(dialer, endpoint, &mut partial, mismatches).await {
                    Ok(digest) => return Ok(Staged::downloaded(partial.folder, Some(digest))),
                    Err(PeerFailure::Local(_)) if self.store.has(&self.ident, expected) => {
                        return Ok(Staged::at(Source::Peers));
                    }
                    Err(PeerFailure::Local(error)) => return Err(error),
                    Err(failure) => {
                        tracing::debug!(endpoint, release = %self.ident, %failure, "no download from this peer");
                        failures.insert(endpoint, failure);
                    }
                }
            }
            if partial.hasher.count() <= length {
                return Err(self.failed(problem_of(&failures)));
            }
        }
    }

    /// Completes the archive from one peer, and discards it if it is damaged.
    async fn get_from_peer(
        &self,
        dialer: &PeerDialer,
        endpoint: &str,
        partial: &mut Partial,
        mismatches: &mut Mismatches,
    ) -> Result<Digest, PeerFailure> {
        let copy = format!("{endpoint}/{}", self.ident);
        if mismatches.current(&copy, Instant::now()).is_some() {
            return Err(PeerFailure::Damaged(None));
        }
        // BOUND: the second round begins at zero, and is the last.
        loop {
            let offset = partial.hasher.count();
            let outcome = self.complete_from(dialer, endpoint, partial).await;
            let Err(PeerFailure::Damaged(found)) = outcome else { return outcome };
            partial.discard();
            // The wrong bytes of a resumed file may have come from elsewhere.
            if offset == 0 {
                tracing::warn!(endpoint, release = %self.ident, "this peer's copy of the release is damaged");
                if let Some(blake3) = found {
                    mismatches.note(copy, SourceDigests { blake3, sha256: None }, String::new(), Instant::now());
                }
                return outcome;
            }
        }
    }

    async fn complete_from(
        &self,
        dialer: &PeerDialer,
        endpoint: &str,
        partial: &mut Partial,
    ) -> Result<Digest, PeerFailure> {
        let offset = partial.hasher.count();
        let channel = dialer.connect(endpoint).await.map_err(PeerFailure::Failed)?;
        let mut client = StoreServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES);
        let request = v1::DownloadRequest { ident: self.ident.to_string(), offset };
        let mut stream = self.unless_stalled(client.download(request)).await?.into_inner();
        let invalid = || PeerFailure::Failed("its answer is not one that this agent knows".to_owned());
        let Some(Kind::Stored(stored)) = self.next(&mut stream).await? else { return Err(invalid()) };
        let digest: Digest = stored.digest.parse().map_err(|_| invalid())?;
        let format = ArchiveFormat::from_name(&stored.format).ok_or_else(invalid)?;
        if offset < stored.size_bytes {
            self.remove_old_downloads(&partial.folder);
            create_dir(&partial.folder).map_err(FetchError::from)?;
            let mut sink = self.open_sink(&partial.path, offset, Some(stored.size_bytes - offset))?;
            // Read to the end of the stream, so that the peer gets to check its copy.
            while let Some(message) = self.next(&mut stream).await? {
                let Kind::Chunk(chunk) = message else { return Err(invalid()) };
                if partial.hasher.update(&chunk).count() > stored.size_bytes {
                    return Err(PeerFailure::Damaged(None));
                }
                sink.write(&chunk).await?;
            }
        }
        let found = Digest(partial.hasher.finalize().into());
        if found != digest {
            return Err(PeerFailure::Damaged(Some(found)));
        }
        self.lay_out(partial, format)?;
        Ok(digest)
    }

    /// Makes the download's folder a depot that holds the archive.
    fn lay_out(&self, partial: &Partial, format: ArchiveFormat) -> Result<(), FetchError> {
        let link = partial.folder.join(format!("{}.{}", self.ident, format.name()));
        let folder = link.parent().unwrap_or(&partial.folder);
        match fs::create_dir_all(folder).and_then(|()| symlink("../../../archive", &link)) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(FetchError::io(&link)(error)),
            _ => Ok(()),
        }
    }

    async fn next(&self, stream: &mut Streaming<v1::DownloadResponse>) -> Result<Option<Kind>, PeerFailure> {
        Ok(self.unless_stalled(stream.message()).await?.and_then(|message| message.kind))
    }

    async fn unless_stalled<T>(&self, work: impl Future<Output = Result<T, Status>>) -> Result<T, PeerFailure> {
        let stalled = |_| PeerFailure::Failed("no data arrived within `stall_timeout`".to_owned());
        Ok(timeout(self.settings.stall_timeout, work).await.map_err(stalled)??)
    }
}

/// Sums up why no peer gave the archive. The text does not depend on the order in which they were asked.
fn problem_of(failures: &BTreeMap<&String, PeerFailure>) -> DownloadProblem {
    // A peer asks the leader before it says that.
    if failures.values().any(|failure| matches!(failure, PeerFailure::NotStored)) {
        return DownloadProblem::NotStored;
    }
    if failures.values().all(|failure| matches!(failure, PeerFailure::Damaged(_) | PeerFailure::Missing)) {
        return DownloadProblem::Damaged;
    }
    let causes: Vec<_> = failures.iter().map(|(endpoint, failure)| format!("{endpoint}: {failure}")).collect();
    DownloadProblem::NoPeer(causes.join("; "))
}
