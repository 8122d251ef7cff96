//! Unpacks an archive or copies a folder. Refuses entries that lead out of the release.
//!
//! All entries are listed before anything is written, so an oversized release uses no disk space.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Read};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, symlink};
use std::path::Path;

use crate::FileError;
use crate::archive::{Decompressed, open_gz, open_zst, read_members};
use crate::contents::{Contents, FileNode, Node};
use crate::tree::{EntryKind, file_mode, walk};
use crate::{Found, UnpackError};

/// The mode of a release's folders. The service's user must be able to read them, whatever the umask.
const FOLDER_MODE: u32 = 0o755;

/// BOUND: the bytes of one write.
const BUFFER_BYTES: u64 = 256 << 10;

/// Whether the written files must survive a power cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// Each file and folder is synced.
    Synced,
    /// Nothing is synced.
    Temporary,
}

/// Copies or unpacks `found` into the empty folder `into`.
///
/// # Errors
/// [`UnpackError`], which names the refused entry. The caller removes any partial output.
pub fn copy_or_unpack(found: &Found, into: &Path, durability: Durability) -> Result<(), UnpackError> {
    match found {
        Found::Folder(path) => copy_folder(path, into, durability),
        Found::TarZst(path) => unpack(&|| open_zst(path), into, durability),
        Found::TarGz(path) => unpack(&|| open_gz(path), into, durability),
    }
}

/// Lists and validates a release folder.
///
/// # Errors
/// As for [`copy_or_unpack`].
pub(crate) fn contents_of_folder(from: &Path) -> Result<Contents, UnpackError> {
    let mut contents = Contents::default();
    for (number, entry) in walk(from)?.into_iter().enumerate() {
        let node = match entry.kind {
            // The walk has passed a folder's mode on to its files.
            EntryKind::Folder => Node::Folder { is_closed: false },
            EntryKind::File { is_private, bytes, .. } => {
                let path = from.join(&entry.path);
                let mode = path.symlink_metadata().map_err(FileError::at(&path))?.permissions().mode();
                let file = FileNode::with_mode(number, bytes, mode);
                Node::File(FileNode { is_private: is_private || file.is_private, ..file })
            }
            EntryKind::Link { target } => Node::Link { target },
        };
        contents.add(&entry.path, node)?;
    }
    contents.settle_privacy();
    contents.check()?;
    Ok(contents)
}

fn copy_folder(from: &Path, into: &Path, durability: Durability) -> Result<(), UnpackError> {
    let contents = contents_of_folder(from)?;
    let target = Target::prepare(into, &contents, durability)?;
    for (path, node) in contents.nodes() {
        if let Node::File(file) = node {
            let source = from.join(path);
            let content = File::open(&source).map_err(FileError::at(&source))?;
            target.write_file(path, *file, content)?;
        }
    }
    target.finish(&contents)
}

/// Lists and validates an archive.
pub(crate) fn contents_of_archive(archive: Decompressed) -> Result<Contents, UnpackError> {
    let mut contents = Contents::default();
    read_members(archive, |number, member, _| member.add_to(&mut contents, number))?;
    contents.strip_top_folder();
    contents.settle_privacy();
    contents.check()?;
    Ok(contents)
}

/// Reads the archive twice: first to list and validate it, then to write the files.
fn unpack(
    open: &dyn Fn() -> Result<Decompressed, UnpackError>,
    into: &Path,
    durability: Durability,
) -> Result<(), UnpackError> {
    let contents = contents_of_archive(open()?)?;
    let target = Target::prepare(into, &contents, durability)?;
    let files = contents.files_by_entry();
    read_members(open()?, |number, _, content| {
        let Some(((first, file), others)) = files.get(&number).and_then(|files| files.split_first()) else {
            return Ok(());
        };
        target.write_file(first, *file, content)?;
        for (path, file) in others {
            let written = into.join(first);
            let content = File::open(&written).map_err(FileError::at(&written))?;
            target.write_file(path, *file, content)?;
        }
        Ok(())
    })?;
    target.finish(&contents)
}

struct Target<'a> {
    root: &'a Path,
    bytes_on_disk: u64,
    durability: Durability,
}

impl<'a> Target<'a> {
    /// Checks the free space and creates all folders.
    fn prepare(root: &'a Path, contents: &Contents, durability: Durability) -> Result<Self, UnpackError> {
        let disk = rustix::fs::statvfs(root).map_err(|error| FileError::at(root)(error.into()))?;
        let bytes_on_disk = contents.bytes_on_disk(disk.f_frsize.max(1));
        let target = Self { root, bytes_on_disk, durability };
        if bytes_on_disk > disk.f_bavail.saturating_mul(disk.f_frsize) {
            return Err(UnpackError::NoRoom { bytes: bytes_on_disk, place: root.to_owned() });
        }
        let count = contents.nodes().count() as u64;
        // File systems without an inode limit report zero.
        if disk.f_files > 0 && count > disk.f_favail {
            let error = io::Error::other(format!("it needs {count} inodes, and the disk has fewer left"));
            return Err(FileError::at(root)(error).into());
        }
        for (path, node) in contents.nodes() {
            let folder = if matches!(node, Node::Folder { .. }) { Some(path) } else { path.parent() };
            if let Some(folder) = folder.map(|folder| root.join(folder)) {
                fs::create_dir_all(&folder).map_err(target.writing(&folder))?;
            }
        }
        Ok(target)
    }

    fn writing(&self, path: &Path) -> impl FnOnce(io::Error) -> UnpackError {
        UnpackError::writing(path, self.bytes_on_disk, self.root)
    }

    fn write_file(&self, path: &Path, file: FileNode, mut content: impl Read) -> Result<(), UnpackError> {
        let full = self.root.join(path);
        let mode = file_mode(file.is_executable, file.is_private);
        let mut write = || -> io::Result<u64> {
            let written = File::options().write(true).create_new(true).mode(mode).open(&full)?;
            let mut buffer = BufWriter::with_capacity(file.bytes.min(BUFFER_BYTES) as usize, written);
            let bytes = io::copy(&mut content.by_ref().take(file.bytes.saturating_add(1)), &mut buffer)?;
            let written = buffer.into_inner()?;
            // Override the umask, because the execute bit is part of the digest.
            written.set_permissions(Permissions::from_mode(mode))?;
            if self.durability == Durability::Synced {
                written.sync_all()?;
            }
            Ok(bytes)
        };
        let bytes = write().map_err(self.writing(&full))?;
        if bytes != file.bytes {
            let path = path.display();
            return Err(UnpackError::Damaged(format!("{path} is cut off, or was changed while it was read")));
        }
        Ok(())
    }

    /// Creates the links last, so that no file is written through one.
    fn finish(&self, contents: &Contents) -> Result<(), UnpackError> {
        for (path, node) in contents.nodes() {
            if let Node::Link { target } = node {
                let full = self.root.join(path);
                symlink(target, &full).map_err(self.writing(&full))?;
            }
        }
        Ok(open_folders(self.root, self.durability)?)
    }
}

/// Makes the folders in a release readable by all users. The mode of `root` stays, and decides who gets to them.
///
/// # Errors
/// [`FileError`]
pub fn open_folders(root: &Path, durability: Durability) -> Result<(), FileError> {
    let folders = walk(root)?.into_iter().filter(|entry| matches!(entry.kind, EntryKind::Folder));
    for path in folders.map(|entry| root.join(entry.path)).chain([root.to_owned()]) {
        let open = || -> io::Result<()> {
            let folder = File::open(&path)?;
            if path != root {
                folder.set_permissions(Permissions::from_mode(FOLDER_MODE))?;
            }
            if durability == Durability::Synced { folder.sync_all() } else { Ok(()) }
        };
        open().map_err(FileError::at(&path))?;
    }
    Ok(())
}
