//! `rollcall snapshot save`: downloads a snapshot to a temporary file, and renames it once it is complete.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::save_snapshot_response::Part;
use rollcall_tls::files;
use tempfile::NamedTempFile;
use tokio_stream::StreamExt as _;
use tonic::Streaming;

use super::releases;
use crate::display::output::View as _;
use crate::display::view::SavedSnapshotView;
use crate::input::args::ReadArgs;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{clusters, read_options, refusal_of_stream};

/// BOUND: the wait for the next part. The first arrives after the peer has written its snapshot, which takes seconds
/// for 100,000 nodes.
const PART_TIMEOUT: Duration = Duration::from_secs(60);

/// The suffix of an incomplete file.
const UNFINISHED_SUFFIX: &str = ".unfinished";

/// The result of downloading from one peer.
enum Attempt {
    Whole(SavedSnapshotView),
    Broken(String),
}

/// Saves a snapshot as `file`, which must not exist, and then the stored releases in `releases`.
pub async fn run(file: &Path, releases: Option<&Path>, read: &ReadArgs, app: &App) -> Outcome {
    if file.symlink_metadata().is_ok() {
        return Err(exists(file));
    }
    if let Some(folder) = releases.filter(|folder| !folder.is_dir()) {
        files::create_folder_for_caller(folder).map_err(|error| Failure::Usage(format!("--releases: {error}")))?;
    }
    let mut view = save_snapshot(file, read, app).await?;
    // ORDER: a later list has every release that the snapshot's groups and channels still need.
    match releases {
        Some(folder) => {
            let note = |_: &Failure| app.output.note(&format!("{} is saved, but no release is", file.display()));
            view.releases = Some(releases::save(folder, read, app).await.inspect_err(note)?);
        }
        None => releases::note_left_out(read, app).await,
    }
    app.output.show_change(&view, &view.to_table(app.output.page()))?;
    Ok(if view.releases.is_some_and(|saved| !saved.missing.is_empty()) { Exit::ProblemFound } else { Exit::Done })
}

async fn save_snapshot(file: &Path, read: &ReadArgs, app: &App) -> Result<SavedSnapshotView, Failure> {
    let folder = folder_of(file);
    let mut broken = Vec::new();
    for _ in app.client.addresses() {
        match attempt(file, &folder, read, app).await? {
            Attempt::Whole(view) => return Ok(view),
            Attempt::Broken(what) => {
                app.client.prefer_another();
                broken.push(what);
            }
        }
    }
    Err(Failure::TimedOut(format!(
        "no peer sent a whole snapshot; nothing was left on disk\n  {}",
        broken.join("\n  ")
    )))
}

/// Downloads from one peer. If cancelled, it removes the incomplete file.
async fn attempt(file: &Path, folder: &Path, read: &ReadArgs, app: &App) -> Result<Attempt, Failure> {
    let request = v1::SaveSnapshotRequest { options: read_options(read) };
    let mut stream =
        app.client.call(request, async |channel, request| clusters(channel).save_snapshot(request).await).await?;
    let Some(Part::Head(head)) = next(&mut stream).await? else {
        return Ok(Attempt::Broken("the stream ended before its head".to_owned()));
    };
    let mut unfinished = unfinished_file(file, folder)?;
    let (mut hasher, mut came) = (blake3::Hasher::new(), 0);
    let end = loop {
        match next(&mut stream).await? {
            Some(Part::Chunk(chunk)) => {
                unfinished.write_all(&chunk).map_err(|error| cant_write(unfinished.path(), &error))?;
                hasher.update(&chunk);
                came += chunk.len() as u64;
            }
            Some(Part::End(end)) => break end,
            Some(Part::Head(_)) => return Err(Failure::incomplete_answer("the right order of snapshot parts")),
            None => {
                let peer = head.answering_peer_id;
                return Ok(Attempt::Broken(format!("peer {peer} sent {came} of {} bytes and no more", head.bytes)));
            }
        }
    };
    if came != head.bytes || hasher.finalize().as_bytes() != end.digest.as_slice() {
        let peer = head.answering_peer_id;
        return Ok(Attempt::Broken(format!("what came from peer {peer} isn't what it sent")));
    }
    keep(unfinished, file, folder)?;
    Ok(Attempt::Whole(SavedSnapshotView::new(file, head)))
}

/// Returns the next part, or `None` if the stream broke or timed out.
async fn next(stream: &mut Streaming<v1::SaveSnapshotResponse>) -> Result<Option<Part>, Failure> {
    match tokio::time::timeout(PART_TIMEOUT, stream.next()).await {
        Ok(Some(Ok(message))) => Ok(message.part),
        Ok(Some(Err(status))) => refusal_of_stream(status).map(|()| None),
        Ok(None) | Err(_) => Ok(None),
    }
}

/// A temporary file that [`keep`] turns into `file`.
pub(super) fn unfinished_file(file: &Path, folder: &Path) -> Result<NamedTempFile, Failure> {
    let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    tempfile::Builder::new()
        .prefix(&format!("{name}."))
        .suffix(UNFINISHED_SUFFIX)
        .tempfile_in(folder)
        .map_err(|error| Failure::Failed(format!("can't write in {}: {error}", folder.display())))
}

/// ORDER: sync the file, rename it, then sync the folder.
pub(super) fn keep(unfinished: NamedTempFile, file: &Path, folder: &Path) -> Result<(), Failure> {
    files::give_to_caller(unfinished.as_file(), file).map_err(|error| cant_write(unfinished.path(), &error))?;
    unfinished.as_file().sync_all().map_err(|error| cant_write(unfinished.path(), &error))?;
    unfinished.persist_noclobber(file).map_err(|error| match error.error.kind() {
        std::io::ErrorKind::AlreadyExists => exists(file),
        _ => cant_write(file, &error.error),
    })?;
    let synced = std::fs::File::open(folder).and_then(|folder| folder.sync_all());
    synced.map_err(|error| Failure::Failed(format!("can't sync {}: {error}", folder.display())))
}

fn folder_of(file: &Path) -> PathBuf {
    let parent = file.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new(".")).to_owned()
}

fn exists(file: &Path) -> Failure {
    Failure::Usage(format!("{} is there already: choose another name, or move it away", file.display()))
}

pub(super) fn cant_write(path: &Path, error: &std::io::Error) -> Failure {
    Failure::Failed(format!("can't write {}: {error}", path.display()))
}
