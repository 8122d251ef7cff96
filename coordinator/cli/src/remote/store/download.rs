//! Downloads a stored release. It resumes at the next peer after a break, and verifies the archive.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;
use rollcall_proto::v1::download_response::Kind;
use rollcall_release::{ArchiveFormat, Durability, copy_or_unpack};
use tokio::time::timeout;
use tonic::{Code, Response, Status, Streaming};

use super::in_background;
use super::progress::Progress;
use super::transfer::stall_limit;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{refusal_of_stream, stores};

/// Why one peer did not give the whole archive.
enum DownloadFailure {
    Broken,
    Damaged,
}

/// Writes the archive of a release to the empty `file`, and returns its record.
pub async fn download(app: &App, ident: &ReleaseIdent, file: &File) -> Result<v1::StoredRelease, Failure> {
    let mut receiver = Receiver { app, ident: ident.bare(), file, hasher: blake3::Hasher::new() };
    let mut is_damaged = false;
    // BOUND: each peer gets two turns, because a wrong byte may have come from the peer before it.
    for _ in 0..2 * app.client.addresses().count() {
        match receiver.attempt().await {
            Ok(Ok(stored)) => return Ok(stored),
            // A peer removes its damaged copy, and is then unavailable for this release.
            Err(Failure::TimedOut(_)) if is_damaged => break,
            Err(Failure::TimedOut(text)) => {
                return Err(Failure::TimedOut(text.replacen("no peer answered", &format!("no peer sent {ident}"), 1)));
            }
            Err(failure) => return Err(failure),
            Ok(Err(DownloadFailure::Broken)) => {}
            Ok(Err(DownloadFailure::Damaged)) => {
                is_damaged = true;
                receiver.hasher.reset();
            }
        }
        app.client.prefer_another();
    }
    Err(match is_damaged {
        true => Failure::Failed(format!("{ident} is damaged on the peers that answered; see `rollcall doctor`")),
        false => Failure::TimedOut(format!("no peer sent the whole of {ident}")),
    })
}

/// Downloads a release and unpacks it into `folder`, which must be missing or empty.
pub async fn download_unpacked(app: &App, ident: &ReleaseIdent, folder: &Path) -> Result<(), Failure> {
    let archive = tempfile::NamedTempFile::new().map_err(|error| cant_write(ident, &error))?;
    let stored = download(app, ident, archive.as_file()).await?;
    let format =
        ArchiveFormat::from_name(&stored.format).ok_or_else(|| Failure::incomplete_answer("a known format"))?;
    fs::create_dir_all(folder).map_err(|error| cant_write(ident, &error))?;
    let folder = folder.to_owned();
    let unpacked = in_background(move || copy_or_unpack(&format.at(archive.path()), &folder, Durability::Temporary));
    unpacked.await?.map_err(|error| Failure::Failed(format!("can't unpack {ident}: {error}")))
}

struct Receiver<'a> {
    app: &'a App,
    ident: ReleaseIdent,
    file: &'a File,
    /// Has seen the bytes that the file has so far.
    hasher: blake3::Hasher,
}

impl Receiver<'_> {
    async fn attempt(&mut self) -> Result<Result<v1::StoredRelease, DownloadFailure>, Failure> {
        let request = v1::DownloadRequest { ident: self.ident.to_string(), offset: self.hasher.count() };
        let opened =
            self.app.client.call(request, async |channel, request| match stores(channel).download(request).await {
                Err(status) if status.code() == Code::DataLoss => Ok(Response::new(None)),
                opened => opened.map(|response| response.map(Some)),
            });
        let Some(mut stream) = opened.await? else { return Ok(Err(DownloadFailure::Damaged)) };
        let stored = match self.next(&mut stream).await? {
            Ok(Some(Kind::Stored(stored))) => stored,
            Ok(_) => return Err(Failure::incomplete_answer("the release's record")),
            Err(setback) => return Ok(Err(setback)),
        };
        let progress = Progress::new(format!("downloading {}", self.ident), stored.size_bytes);
        // Read to the end of the stream, so that a peer gets to check its copy.
        loop {
            let chunk = match self.next(&mut stream).await? {
                Ok(Some(Kind::Chunk(chunk))) if self.hasher.count() + chunk.len() as u64 <= stored.size_bytes => chunk,
                Ok(Some(_)) => return Ok(Err(DownloadFailure::Damaged)),
                Ok(None) => break,
                Err(setback) => return Ok(Err(setback)),
            };
            self.file.write_all_at(&chunk, self.hasher.count()).map_err(|error| cant_write(&self.ident, &error))?;
            self.hasher.update(&chunk);
            progress.set(self.hasher.count());
        }
        Ok(if self.hasher.finalize().to_hex().as_str() == stored.digest {
            Ok(stored)
        } else {
            Err(DownloadFailure::Damaged)
        })
    }

    async fn next(
        &self,
        stream: &mut Streaming<v1::DownloadResponse>,
    ) -> Result<Result<Option<Kind>, DownloadFailure>, Failure> {
        let message = timeout(stall_limit(self.app), stream.message()).await;
        match message.unwrap_or_else(|_| Err(Status::deadline_exceeded("the transfer stands still"))) {
            Ok(message) => Ok(Ok(message.and_then(|message| message.kind))),
            Err(status) if status.code() == Code::DataLoss => Ok(Err(DownloadFailure::Damaged)),
            Err(status) => refusal_of_stream(status).map(|()| Err(DownloadFailure::Broken)),
        }
    }
}

fn cant_write(ident: &ReleaseIdent, error: &io::Error) -> Failure {
    Failure::Failed(format!("can't write the download of {ident}: {error}"))
}
