//! Reads tar archives from GNU tar and macOS, including concatenated ones.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use flate2::bufread::GzDecoder;
use tar::{Entry, EntryType};

use crate::FileError;
use crate::UnpackError;
use crate::contents::{Contents, FileNode, Node};
use crate::sparse::{SparseFile, is_named_sparse};
use crate::tree::MAX_BYTES;
use crate::tree::is_closed_to_others;

/// An archive's decompressed bytes.
pub(crate) type Decompressed = Box<dyn Read>;

/// Opens an archive that was compressed with zstd.
pub(crate) fn open_zst(path: &Path) -> Result<Decompressed, UnpackError> {
    let file = File::open(path).map_err(FileError::at(path))?;
    let decoder = zstd::Decoder::new(file).map_err(|error| UnpackError::Damaged(format!("not zstd: {error}")))?;
    Ok(Box::new(decoder))
}

/// Opens an archive that was compressed with gzip.
pub(crate) fn open_gz(path: &Path) -> Result<Decompressed, UnpackError> {
    let file = File::open(path).map_err(FileError::at(path))?;
    Ok(Box::new(GzMembers(Some(GzDecoder::new(BufReader::new(file))))))
}

/// Reads all members of a gzip file in order. Like gzip, it ignores trailing data such as padding or a signature.
struct GzMembers<R: BufRead>(Option<GzDecoder<R>>);

/// The first byte of every gzip member.
const GZIP_MAGIC: u8 = 0x1f;

impl<R: BufRead> Read for GzMembers<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let read = member.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let mut rest = self.0.take().map(GzDecoder::into_inner);
            let has_more = match &mut rest {
                Some(rest) => rest.fill_buf()?.first() == Some(&GZIP_MAGIC),
                None => false,
            };
            self.0 = rest.filter(|_| has_more).map(GzDecoder::new);
        }
        Ok(0)
    }
}

/// BOUND: the headers and padding in front of one entry. The `tar` crate reads long names and attributes into memory.
const MAX_HEADER_BYTES: u64 = 8 << 20;

/// BOUND: the whole archive after decompression, including headers and replaced entries.
const MAX_ARCHIVE_BYTES: u64 = 2 * MAX_BYTES;

/// Fails when reading passes `limit`, which advances with each entry.
struct Bounded {
    archive: Decompressed,
    position: u64,
    limit: Rc<Cell<u64>>,
}

impl Read for Bounded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.limit.get() > MAX_ARCHIVE_BYTES {
            return Err(io::Error::other(format!("it unpacks to more than {MAX_ARCHIVE_BYTES} bytes")));
        }
        if self.position > self.limit.get() {
            return Err(io::Error::other(format!("an entry has over {} MiB of headers", MAX_HEADER_BYTES >> 20)));
        }
        let read = self.archive.read(buffer)?;
        self.position += read as u64;
        Ok(read)
    }
}

/// One entry of an archive.
pub(crate) struct Member {
    path: PathBuf,
    kind: MemberKind,
}

enum MemberKind {
    Folder { mode: u32 },
    File { bytes: u64, mode: u32 },
    Link { target: PathBuf },
    HardLink { target: PathBuf },
}

impl Member {
    /// Adds this member to `contents`. `entry` is its index in the archive.
    pub(crate) fn add_to(self, contents: &mut Contents, entry: usize) -> Result<(), UnpackError> {
        let node = match self.kind {
            MemberKind::Folder { mode } => Node::Folder { is_closed: is_closed_to_others(mode, true) },
            MemberKind::File { bytes, mode } => Node::File(FileNode::with_mode(entry, bytes, mode)),
            MemberKind::Link { target } => Node::Link { target },
            MemberKind::HardLink { target } => return contents.add_hard_link(&self.path, &target),
        };
        contents.add(&self.path, node)
    }
}

/// Calls `visit` with each member's index, metadata and content. `visit` need not read the content.
///
/// # Errors
/// The error from `visit`, or an error that describes the unreadable entry.
pub(crate) fn read_members(
    archive: Decompressed,
    mut visit: impl FnMut(usize, Member, &mut dyn Read) -> Result<(), UnpackError>,
) -> Result<(), UnpackError> {
    let limit = Rc::new(Cell::new(MAX_HEADER_BYTES));
    let mut archive =
        tar::Archive::<Decompressed>::new(Box::new(Bounded { archive, position: 0, limit: limit.clone() }));
    // Concatenated archives are separated by zero blocks.
    archive.set_ignore_zeros(true);
    let entries = archive.entries().map_err(|error| UnpackError::Damaged(error.to_string()))?;
    for (number, entry) in entries.enumerate() {
        let what = if number == 0 { "not a tar archive" } else { "the archive breaks off" };
        let mut entry = entry.map_err(|error| UnpackError::Damaged(format!("{what}: {error}")))?;
        limit.set(end_of(&entry).saturating_add(MAX_HEADER_BYTES));
        if entry.header().entry_type() == EntryType::XGlobalHeader {
            continue;
        }
        let path = entry.path().map_err(|error| UnpackError::Damaged(error.to_string()))?.into_owned();
        let sparse = sparse_file(&mut entry, &path)?;
        let Some(member) = member_of(&entry, path, sparse.as_ref())? else { continue };
        match sparse {
            Some(sparse) => visit(number, member, &mut sparse.read(entry))?,
            None => visit(number, member, &mut entry)?,
        }
    }
    Ok(())
}

/// The position in the archive at which an entry's content ends.
fn end_of(entry: &Entry<'_, Decompressed>) -> u64 {
    // The size of a GNU sparse file includes its holes, which are not stored.
    let header = entry.header();
    let stored = if header.entry_type().is_gnu_sparse() { header.entry_size().unwrap_or(0) } else { entry.size() };
    entry.raw_file_position().saturating_add(stored)
}

/// Reads an entry's sparse headers. Refuses a file with an unreadable map, which would be restored truncated.
fn sparse_file(entry: &mut Entry<'_, Decompressed>, path: &Path) -> Result<Option<SparseFile>, UnpackError> {
    let wrong = |why: String| {
        let path = path.display();
        let hint = "make the archive without --sparse (macOS: tar --no-read-sparse)";
        UnpackError::Damaged(format!("{path} has holes that can't be restored: {why}; {hint}"))
    };
    let extensions = entry.pax_extensions().map_err(|error| wrong(error.to_string()))?;
    let sparse = extensions.map_or(Ok(None), SparseFile::of).map_err(&wrong)?;
    if sparse.is_none() && is_named_sparse(path) {
        return Err(wrong("its headers don't say where they are".to_owned()));
    }
    Ok(sparse)
}

/// Converts a tar entry. Returns `None` for the root folder `./`.
fn member_of(
    entry: &Entry<'_, Decompressed>,
    path: PathBuf,
    sparse: Option<&SparseFile>,
) -> Result<Option<Member>, UnpackError> {
    let header = entry.header();
    let link = entry.link_name().map_err(|error| UnpackError::Damaged(error.to_string()))?;
    // Very old archives store a folder as a file whose name ends in a slash.
    let is_folder = entry.path_bytes().ends_with(b"/");
    let kind = match (header.entry_type(), link) {
        (EntryType::Directory, _) => MemberKind::Folder { mode: header.mode().unwrap_or(0o755) },
        (EntryType::Regular, _) if is_folder => MemberKind::Folder { mode: header.mode().unwrap_or(0o755) },
        (EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse, _) => MemberKind::File {
            bytes: sparse.map_or(entry.size(), |sparse| sparse.bytes),
            mode: header.mode().unwrap_or(0o644),
        },
        (EntryType::Symlink, Some(target)) => MemberKind::Link { target: target.into_owned() },
        (EntryType::Link, Some(target)) => MemberKind::HardLink { target: target.into_owned() },
        (kind, _) => {
            return Err(UnpackError::Damaged(format!("the entry {} is a {kind:?}, which is refused", path.display())));
        }
    };
    if matches!(kind, MemberKind::Folder { .. }) && path.components().all(|part| part == std::path::Component::CurDir) {
        return Ok(None);
    }
    let path = sparse.and_then(|sparse| sparse.path.clone()).unwrap_or(path);
    Ok(Some(Member { path, kind }))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    #[test]
    fn all_gzip_members_are_read_and_padding_is_ignored() {
        let mut bytes = Vec::new();
        for text in ["one ", "", "two"] {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(text.as_bytes()).unwrap();
            bytes.extend(encoder.finish().unwrap());
        }
        let whole = bytes.clone();
        bytes.extend([0; 600]);
        let read = |bytes: &[u8]| {
            let mut text = String::new();
            GzMembers(Some(GzDecoder::new(bytes))).read_to_string(&mut text).map(|_| text)
        };
        assert_eq!(read(&bytes).unwrap(), "one two");
        assert!(read(&whole[..whole.len() - 3]).is_err(), "a truncated member is an error");
    }
}
