//! The digests that the agent records at the top of each stored release.
//!
//! A release that version 0.2 has stored has only [`DIGEST_FILE`]. Each other file holds its digest and then that of
//! [`DIGEST_FILE`], so a file of the same name that came with an archive does not count.

use std::fs::{self, Metadata};
use std::io;
use std::path::Path;
use std::time::Duration;

use rollcall_ident::Digest;
use rollcall_release::{
    CONTENTS_FILE, DIGEST_FILE, Entry, EntryKind, FileError, MANIFEST, PRIVATE_FILE, SHA256_FILE, digest_of_entries,
    is_macos_metadata, walk,
};

use super::{FetchError, SourceDigests, added_files, private_files};
use crate::host::disk::{DiskError, write_atomic};

/// The most time between the creation of a small file and its last write.
const WRITE_TIME: Duration = Duration::from_secs(2);

/// Records the digests of a release that was just unpacked into `folder`.
pub(super) fn store_all(folder: &Path, source: SourceDigests) -> Result<(), FetchError> {
    // An archive that was made from a node's store may bring that node's list.
    let _ = fs::remove_file(folder.join(PRIVATE_FILE));
    let files = release_files(folder)?;
    private_files::record(folder, &files)?;
    added_files::record_installed(folder)?;
    store(folder, CONTENTS_FILE, digest_of_entries(folder, &files)?, source.blake3)?;
    store_sha256(folder, source)?;
    Ok(write_atomic(&folder.join(DIGEST_FILE), format!("{}\n", source.blake3).as_bytes())?)
}

/// Records the SHA-256 digest of the archive that the release in `folder` came from.
pub(super) fn store_sha256(folder: &Path, source: SourceDigests) -> Result<(), DiskError> {
    source.sha256.map_or(Ok(()), |sha256| store(folder, SHA256_FILE, sha256, source.blake3))
}

/// The digests of the folder or archive that the release in `folder` came from.
pub(super) fn load_source(folder: &Path) -> Option<SourceDigests> {
    let blake3 = fs::read_to_string(folder.join(DIGEST_FILE)).ok()?.trim().parse().ok()?;
    Some(SourceDigests { blake3, sha256: load(folder, SHA256_FILE, blake3) })
}

/// The digest of the files that the release in `folder` came with. Computes and records it if it is missing.
pub(super) fn load_contents(folder: &Path, source: Digest) -> Result<Digest, FetchError> {
    if let Some(recorded) = load(folder, CONTENTS_FILE, source) {
        return Ok(recorded);
    }
    let mut files = release_files(folder)?;
    // The files of a release that came as a folder may be provably unchanged, whatever their times are.
    if digest_of_entries(folder, &files)? != source {
        files = without_later_files(folder, files)?;
    }
    let contents = digest_of_entries(folder, &files)?;
    if let Err(error) = store(folder, CONTENTS_FILE, contents, source) {
        tracing::debug!(%error, "the release's files will be hashed again");
    }
    Ok(contents)
}

/// The files and links, without those that macOS adds to folders and archives.
fn release_files(folder: &Path) -> Result<Vec<Entry>, FileError> {
    let mut entries = walk(folder)?;
    entries.retain(|entry| !matches!(entry.kind, EntryKind::Folder) && !entry.path.iter().any(is_macos_metadata));
    Ok(entries)
}

/// Leaves out the files that hooks have added. The agent wrote [`DIGEST_FILE`] after all files of the release.
fn without_later_files(folder: &Path, files: Vec<Entry>) -> Result<Vec<Entry>, FetchError> {
    let times = |path: &Path| {
        let read = |metadata: Metadata| Ok((metadata.created().ok(), metadata.modified()?));
        fs::symlink_metadata(path).and_then(read).map_err(FetchError::io(path))
    };
    let (stored_at, written_at) = times(&folder.join(DIGEST_FILE))?;
    // A restored backup keeps the times of writing, but not those of creation.
    let stored_at = stored_at.filter(|created_at| *created_at <= written_at + WRITE_TIME);
    let mut original = Vec::new();
    for file in files {
        let path = folder.join(&file.path);
        let (created_at, modified_at) = times(&path)?;
        let is_new = created_at.zip(stored_at).map(|(created_at, stored_at)| created_at > stored_at);
        let is_written = modified_at > written_at;
        let is_added = is_new.unwrap_or(is_written);
        if is_written && !is_added || is_added && file.path == Path::new(MANIFEST) {
            let why = "it was changed after the release was stored, so the release's original files are unknown";
            return Err(FetchError::io(&path)(io::Error::other(why)));
        }
        original.extend((!is_added).then_some(file));
    }
    Ok(original)
}

fn store(folder: &Path, name: &str, digest: Digest, source: Digest) -> Result<(), DiskError> {
    write_atomic(&folder.join(name), format!("{digest} {source}\n").as_bytes())
}

fn load(folder: &Path, name: &str, source: Digest) -> Option<Digest> {
    fs::read_to_string(folder.join(name)).ok()?.strip_suffix(&format!(" {source}\n"))?.parse().ok()
}
