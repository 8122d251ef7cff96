//! Lets a service's user read the files of a release that are closed to all others.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rollcall_release::{Entry, EntryKind, PRIVATE_FILE};

use super::acl::{Reader, grant};
use crate::host::disk::{DiskError, write_private};

/// Lists the private files of a release that was just unpacked into `folder`.
pub(super) fn record(folder: &Path, entries: &[Entry]) -> Result<(), DiskError> {
    let private = entries.iter().filter(|entry| matches!(entry.kind, EntryKind::File { is_private: true, .. }));
    let list = private.map(|entry| entry.path.as_os_str().as_bytes()).collect::<Vec<_>>().join(&0);
    if list.is_empty() { Ok(()) } else { write_private(&folder.join(PRIVATE_FILE), &list) }
}

/// Lets `readers` read each private file of the stored release in `folder`. Blocks.
///
/// # Errors
/// [`DiskError`] names the first file that stays closed.
pub fn share_private_files(folder: &Path, readers: &[Reader]) -> Result<(), DiskError> {
    if readers.is_empty() || !folder.join(PRIVATE_FILE).exists() {
        return Ok(());
    }
    let folder = folder.canonicalize().map_err(DiskError::new("resolve", folder))?;
    let list = fs::read(folder.join(PRIVATE_FILE)).map_err(DiskError::new("read", &folder))?;
    let paths = list.split(|byte| *byte == 0).map(|path| folder.join(OsStr::from_bytes(path)));
    // A hook may have removed a file, or put a link in its place.
    let is_still_there = |path: &PathBuf| path.canonicalize().is_ok_and(|real| real == *path) && path.is_file();
    paths.filter(is_still_there).try_for_each(|path| share(&path, readers).map_err(DiskError::new("share", &path)))
}

fn share(path: &Path, readers: &[Reader]) -> io::Result<()> {
    let file = File::open(path)?;
    let mode = file.metadata()?.mode();
    // A hook may have opened it to all.
    if mode & 0o004 == 0 { grant(&file, mode, readers) } else { Ok(()) }
}
