//! The digests of a release: BLAKE3, and for an archive also SHA-256.
//!
//! An archive's digest covers its bytes, so `b3sum release.tar.zst` or `sha256sum` prints it. A folder's digest
//! covers its files and links, sorted bytewise by path with `/` as the separator. Each is hashed as:
//!
//! ```text
//! kind (1 byte: `f` file, `x` file with a run bit for its owner, `l` symbolic link)
//! length of the path (u64, little endian), path relative to the folder
//! length of the content (u64, little endian), content; of a link its target
//! ```
//!
//! The digest excludes folders, owners, times, other mode bits, and the agent's own files at the top of the release.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rollcall_ident::Digest;

use crate::FileError;
use crate::contents::{MANIFEST, is_macos_metadata};
use crate::tree::{Entry, EntryKind, walk};

/// BOUND: the size of the read buffer.
const CHUNK_BYTES: usize = 64 << 10;

/// The digests by which a folder or an archive can be named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceDigests {
    /// The BLAKE3 digest.
    pub blake3: Digest,
    /// The SHA-256 digest. A folder has none.
    pub sha256: Option<Digest>,
}

impl SourceDigests {
    /// Hashes an archive.
    pub fn of_archive(path: &Path) -> Result<Self, FileError> {
        let (mut blake3, mut sha256) = (blake3::Hasher::new(), ring::digest::Context::new(&ring::digest::SHA256));
        let update = |chunk: &[u8]| {
            blake3.update(chunk);
            sha256.update(chunk);
        };
        File::open(path).and_then(|file| feed(file, update)).map_err(FileError::at(path))?;
        let sha256 = sha256.finish().as_ref().try_into().expect("SHA-256 has 32 bytes");
        Ok(Self { blake3: Digest(blake3.finalize().into()), sha256: Some(Digest(sha256)) })
    }

    /// Hashes a folder.
    pub fn of_folder(path: &Path) -> Result<Self, FileError> {
        Ok(Self { blake3: digest_of_tree(path)?, sha256: None })
    }

    /// Whether `digest` is one of them. The cluster keeps a digest without the name of its algorithm.
    pub fn has(&self, digest: Digest) -> bool {
        self.blake3 == digest || self.sha256 == Some(digest)
    }

    /// The digest that equals `expected`, or the BLAKE3 digest if any will do.
    pub fn matching(&self, expected: Option<Digest>) -> Option<Digest> {
        expected.map_or(Some(self.blake3), |expected| self.has(expected).then_some(expected))
    }
}

/// The digest of a folder.
///
/// # Errors
/// [`FileError`], including for an entry that is not a file, folder or link.
pub fn digest_of_tree(root: &Path) -> Result<Digest, FileError> {
    digest_of_entries(root, &walk(root)?)
}

/// The digest of a folder that holds only these entries.
pub fn digest_of_entries(root: &Path, entries: &[Entry]) -> Result<Digest, FileError> {
    let mut hasher = blake3::Hasher::new();
    for entry in entries {
        let path = root.join(&entry.path);
        add_entry(&mut hasher, &path, entry).map_err(FileError::at(&path))?;
    }
    Ok(Digest(*hasher.finalize().as_bytes()))
}

/// The digest by which uploads recognise the same release. It is that of the folder, with four differences: the
/// manifest is a plain file with the text `manifest`, each folder counts as an empty entry of kind `d`, an empty entry
/// of kind `p` follows each private file outside `hooks`, and the files that macOS adds do not count.
pub(crate) fn digest_of_contents(root: &Path, entries: &[Entry], manifest: &str) -> Result<Digest, FileError> {
    let mut hasher = blake3::Hasher::new();
    for entry in entries.iter().filter(|entry| !entry.path.iter().any(is_macos_metadata)) {
        let path = root.join(&entry.path);
        if entry.path == Path::new(MANIFEST) {
            add_header(&mut hasher, b'f', entry, manifest.len() as u64);
            hasher.update(manifest.as_bytes());
        } else if matches!(entry.kind, EntryKind::Folder) {
            add_header(&mut hasher, b'd', entry, 0);
        } else {
            add_entry(&mut hasher, &path, entry).map_err(FileError::at(&path))?;
        }
        if matches!(entry.kind, EntryKind::File { is_private: true, .. }) && !entry.path.starts_with("hooks") {
            add_header(&mut hasher, b'p', entry, 0);
        }
    }
    Ok(Digest(hasher.finalize().into()))
}

fn add_header(hasher: &mut blake3::Hasher, kind: u8, entry: &Entry, bytes: u64) {
    let name = entry.path.as_os_str().as_bytes();
    hasher.update(&[kind]);
    hasher.update(&(name.len() as u64).to_le_bytes());
    hasher.update(name);
    hasher.update(&bytes.to_le_bytes());
}

fn add_entry(hasher: &mut blake3::Hasher, path: &Path, entry: &Entry) -> io::Result<()> {
    match &entry.kind {
        EntryKind::Folder => {}
        EntryKind::File { is_executable, .. } => {
            let file = File::open(path)?;
            let bytes = file.metadata()?.size();
            add_header(hasher, if *is_executable { b'x' } else { b'f' }, entry, bytes);
            let fed = feed(file, |chunk| {
                hasher.update(chunk);
            })?;
            if fed != bytes {
                return Err(io::Error::other("it changed while it was read"));
            }
        }
        EntryKind::Link { target } => {
            let target = target.as_os_str().as_bytes();
            add_header(hasher, b'l', entry, target.len() as u64);
            hasher.update(target);
        }
    }
    Ok(())
}

fn feed(mut from: impl Read, mut update: impl FnMut(&[u8])) -> io::Result<u64> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut total = 0;
    loop {
        match from.read(&mut chunk)? {
            0 => return Ok(total),
            read => {
                update(&chunk[..read]);
                total += read as u64;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// This definition must never change: a promoted digest has to match on every node.
    #[test]
    fn golden_digest_of_a_tree() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("hooks")).unwrap();
        fs::write(dir.path().join("hooks/run"), "#!/bin/sh\n").unwrap();
        fs::set_permissions(dir.path().join("hooks/run"), fs::Permissions::from_mode(0o755)).unwrap();
        fs::write(dir.path().join("a"), "hello").unwrap();
        fs::set_permissions(dir.path().join("a"), fs::Permissions::from_mode(0o644)).unwrap();
        std::os::unix::fs::symlink("a", dir.path().join("link")).unwrap();
        let mut bytes = Vec::new();
        for (kind, path, content) in [(b'f', "a", "hello"), (b'x', "hooks/run", "#!/bin/sh\n"), (b'l', "link", "a")] {
            bytes.push(kind);
            bytes.extend_from_slice(&(path.len() as u64).to_le_bytes());
            bytes.extend_from_slice(path.as_bytes());
            bytes.extend_from_slice(&(content.len() as u64).to_le_bytes());
            bytes.extend_from_slice(content.as_bytes());
        }
        let digest = digest_of_tree(dir.path()).unwrap();
        assert_eq!(digest.0, *blake3::hash(&bytes).as_bytes());

        fs::write(dir.path().join(".rollcall-digest"), format!("{digest}\n")).unwrap();
        assert_eq!(digest_of_tree(dir.path()).unwrap(), digest, "the agent's own files don't count");
        fs::write(dir.path().join("hooks/.rollcall-digest"), "").unwrap();
        assert_ne!(digest_of_tree(dir.path()).unwrap(), digest, "that name counts in a subfolder");
        fs::remove_file(dir.path().join("hooks/.rollcall-digest")).unwrap();

        fs::set_permissions(dir.path().join("a"), fs::Permissions::from_mode(0o755)).unwrap();
        assert_ne!(digest_of_tree(dir.path()).unwrap(), digest, "the run bit counts");
    }
}
