//! File operations that survive a power cut.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use rollcall_os::{AtomicWriter, sync_folder};

use super::error::{IoContext as _, StorageError};

/// The extension of unfinished files. They are never read, and the next start removes them.
const TEMP_SUFFIX: &str = "tmp";

/// Syncs a folder, which makes creations, renames and removals in it durable.
pub(super) fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    sync_folder(dir).at("sync the folder", dir)
}

/// Durably creates a folder and its missing parents. Only the folder itself is private; others may share the parents.
pub(super) fn create_dir_durable(dir: &Path) -> Result<(), StorageError> {
    create_with_mode(dir, 0o700)
}

fn create_with_mode(dir: &Path, mode: u32) -> Result<(), StorageError> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
    if let Some(parent) = parent {
        create_with_mode(parent, 0o777)?;
    }
    match fs::DirBuilder::new().mode(mode).create(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
        result => result.at("create the folder", dir)?,
    }
    sync_dir(parent.unwrap_or(Path::new(".")))
}

/// The temporary name under which `path` is written.
pub(super) fn temp_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(TEMP_SUFFIX);
    name.into()
}

/// Durably renames a finished temporary file. The caller must have synced it.
///
/// CRASH: until the folder is synced, a power cut leaves either the old state or the new file. After this returns, it
/// leaves the new file.
pub(super) fn rename_durable(from: &Path, to: &Path) -> Result<(), StorageError> {
    fs::rename(from, to).at("rename a new file to", to)?;
    sync_dir(to.parent().unwrap_or(Path::new(".")))
}

/// Replaces a small file atomically. A power cut leaves the old or the new content.
pub(crate) fn write_atomic(path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
    AtomicWriter::new(path, temp_path(path)).write(bytes).at("write", path)
}

/// Removes the temporary files of interrupted writes from `dir`.
pub(super) fn remove_leftovers(dir: &Path) -> Result<(), StorageError> {
    let mut removed = false;
    for entry in fs::read_dir(dir).at("read", dir)? {
        let path = entry.at("read", dir)?.path();
        if path.extension().is_some_and(|extension| extension == TEMP_SUFFIX) {
            tracing::info!(path = %path.display(), "removing the temporary file of an interrupted write");
            fs::remove_file(&path).at("remove", &path)?;
            removed = true;
        }
    }
    if removed { sync_dir(dir) } else { Ok(()) }
}
