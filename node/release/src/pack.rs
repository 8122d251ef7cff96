//! Packs a folder into a tar.zst archive.
//!
//! DETERMINISM: the archive depends only on the paths, the contents, the link targets, the owner's run bits and which
//! files are private. Entries are sorted, and have no owner and no time.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rollcall_ident::Digest;
use tar::{Builder, EntryType, Header};

use crate::tree::file_mode;
use crate::{DraftError, Entry, EntryKind, FileError, MANIFEST};

/// zstd's default. BOUND: it needs a few MiB of memory, and it skips quickly over data that does not compress.
const LEVEL: i32 = 3;

/// BOUND: the bytes of one read or write.
const BUFFER_BYTES: usize = 256 << 10;

/// Writes the `entries` of `root` to `file`, with `manifest` as the text of the manifest. Returns the archive's digest
/// and size. Stops as soon as the archive passes `max_bytes`.
pub(crate) fn pack(
    root: &Path,
    entries: &[Entry],
    manifest: &str,
    file: &File,
    max_bytes: u64,
) -> Result<(Digest, u64), DraftError> {
    let mut output = Output { file, hasher: blake3::Hasher::new(), max_bytes, failure: None };
    let mut current = root.to_owned();
    let mut write = || -> io::Result<()> {
        let mut builder = Builder::new(zstd::Encoder::new(BufWriter::with_capacity(BUFFER_BYTES, &mut output), LEVEL)?);
        for entry in entries {
            current = root.join(&entry.path);
            append(&mut builder, &current, entry, manifest)?;
        }
        builder.into_inner()?.finish()?.flush()
    };
    match write() {
        Ok(()) => Ok((Digest(output.hasher.finalize().into()), output.hasher.count())),
        Err(error) => Err(output.failure.unwrap_or_else(|| FileError::at(&current)(error).into())),
    }
}

fn append(builder: &mut Builder<impl Write>, path: &Path, entry: &Entry, manifest: &str) -> io::Result<()> {
    match &entry.kind {
        _ if entry.path == Path::new(MANIFEST) => {
            let mut header = header(EntryType::Regular, 0o644, manifest.len() as u64);
            builder.append_data(&mut header, MANIFEST, manifest.as_bytes())
        }
        EntryKind::Folder => builder.append_data(&mut header(EntryType::Directory, 0o755, 0), &entry.path, io::empty()),
        EntryKind::File { is_executable, is_private, bytes } => {
            let mut header = header(EntryType::Regular, file_mode(*is_executable, *is_private), *bytes);
            let content = BufReader::with_capacity(BUFFER_BYTES, File::open(path)?);
            builder.append_data(&mut header, &entry.path, content.take(*bytes))
        }
        EntryKind::Link { target } => {
            let mut header = header(EntryType::Symlink, 0o777, 0);
            // `append_link` rewrites a short target, such as `a//b`. It keeps one that is too long for the header.
            match header.set_link_name_literal(target.as_os_str().as_bytes()) {
                Ok(()) => builder.append_data(&mut header, &entry.path, io::empty()),
                Err(_) => builder.append_link(&mut header, &entry.path, target),
            }
        }
    }
}

fn header(kind: EntryType, mode: u32, bytes: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(bytes);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

/// Hashes and counts the archive while it is written.
struct Output<'a> {
    file: &'a File,
    hasher: blake3::Hasher,
    max_bytes: u64,
    /// Why a write failed. It tells such an error from one in reading the folder.
    failure: Option<DraftError>,
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match self.hasher.count() + bytes.len() as u64 > self.max_bytes {
            true => Err(DraftError::TooLarge(self.max_bytes)),
            false => self.file.write_all(bytes).map_err(DraftError::Temporary),
        };
        if let Err(failure) = written {
            self.failure.get_or_insert(failure);
            return Err(io::ErrorKind::Other.into());
        }
        self.hasher.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
