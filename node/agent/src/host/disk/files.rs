//! Atomic file replacement and other file helpers.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt};
use std::path::{Path, PathBuf};

use rollcall_os::{AtomicWriter, folder_of, sync_folder};

use super::DiskError;
use super::private::OWNER_ONLY;

/// The extension of a file that is being written and has not been renamed yet.
const TEMPORARY: &str = "tmp";

/// Replaces `path` atomically and durably. A reader sees the old or the new content, even after a power cut.
///
/// # Errors
/// [`DiskError`]. The file is never left partly written.
pub fn write_atomic(path: &Path, content: &[u8]) -> Result<(), DiskError> {
    write_with_mode(path, content, 0o666)
}

/// Like [`write_atomic`], but only the owner can read the file.
///
/// # Errors
/// [`DiskError`]. The file is never left partly written.
pub fn write_private(path: &Path, content: &[u8]) -> Result<(), DiskError> {
    write_with_mode(path, content, OWNER_ONLY)
}

fn write_with_mode(path: &Path, content: &[u8], mode: u32) -> Result<(), DiskError> {
    AtomicWriter::new(path, temporary_of(path)).mode(mode).write(content).map_err(DiskError::new("write", path))
}

/// Replaces `path` atomically without syncing. The content survives an agent crash but not a power cut.
///
/// # Errors
/// [`DiskError`]. The old content is intact.
pub fn write_volatile(path: &Path, content: &[u8]) -> Result<(), DiskError> {
    write_volatile_with_mode(path, content, 0o666)
}

/// Like [`write_volatile`], but only the owner can read the file.
///
/// # Errors
/// [`DiskError`]. The old content is intact.
pub fn write_volatile_private(path: &Path, content: &[u8]) -> Result<(), DiskError> {
    write_volatile_with_mode(path, content, OWNER_ONLY)
}

fn write_volatile_with_mode(path: &Path, content: &[u8], mode: u32) -> Result<(), DiskError> {
    let temporary = temporary_of(path);
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&temporary);
    file.and_then(|mut file| file.write_all(content))
        .and_then(|()| fs::rename(&temporary, path))
        .map_err(DiskError::new("write", path))
}

/// Makes the entries of a folder durable.
///
/// # Errors
/// [`DiskError`]
pub fn sync_dir(path: &Path) -> Result<(), DiskError> {
    sync_folder(path).map_err(DiskError::new("sync", path))
}

/// Creates a folder and its missing parents durably. On some file systems, syncing a file does not persist the folders
/// above it.
///
/// # Errors
/// [`DiskError`]
pub fn create_dir(path: &Path) -> Result<(), DiskError> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = folder_of(path);
    create_dir(parent)?;
    match fs::create_dir(path) {
        // It was created concurrently.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
        made => made.map_err(DiskError::new("create", path))?,
    }
    sync_dir(parent)
}

/// Creates the data folder. The users of services can pass through the parents that this creates, whatever the umask.
///
/// # Errors
/// [`DiskError`]
pub fn create_data_dir(path: &Path) -> Result<(), DiskError> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing: Vec<&Path> = path.ancestors().skip(1).take_while(is_missing).collect();
    create_dir(path)?;
    for folder in missing {
        let open = |mode: u32| fs::set_permissions(folder, Permissions::from_mode(mode | 0o011));
        folder.metadata().and_then(|found| open(found.permissions().mode())).map_err(DiskError::new("open", folder))?;
    }
    Ok(())
}

/// Reads a file. Returns `None` if it does not exist.
///
/// # Errors
/// [`DiskError`]
pub fn read_optional(path: &Path) -> Result<Option<Vec<u8>>, DiskError> {
    match fs::read(path) {
        Ok(content) => Ok(Some(content)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(DiskError::new("read", path)(error)),
    }
}

/// Removes the temporary files of interrupted [`write_atomic`] calls from a folder.
///
/// # Errors
/// [`DiskError`]
pub fn remove_temporaries(dir: &Path) -> Result<(), DiskError> {
    let entries = fs::read_dir(dir).map_err(DiskError::new("read", dir))?;
    for entry in entries {
        let path = entry.map_err(DiskError::new("read", dir))?.path();
        if path.is_file() && path.extension().is_some_and(|extension| extension == TEMPORARY) {
            fs::remove_file(&path).map_err(DiskError::new("remove", &path))?;
        }
    }
    Ok(())
}

fn temporary_of(path: &Path) -> PathBuf {
    path.with_added_extension(TEMPORARY)
}
