//! Replaces a file atomically and durably.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// Writes a temporary file, syncs it, renames it to its place, and syncs the folder.
///
/// CRASH: a reader sees the old or the new content, even after a power cut. The temporary file may stay, and the next
/// write under that name replaces it.
#[derive(Debug)]
#[must_use]
pub struct AtomicWriter<'a> {
    path: &'a Path,
    temporary: PathBuf,
    mode: u32,
}

impl<'a> AtomicWriter<'a> {
    /// `temporary` is in the folder of `path`. Writers that can run at the same time need different names.
    pub fn new(path: &'a Path, temporary: PathBuf) -> Self {
        Self { path, temporary, mode: 0o666 }
    }

    /// Creates the file with this mode, less the umask.
    pub fn mode(self, mode: u32) -> Self {
        Self { mode, ..self }
    }

    /// Replaces the file.
    ///
    /// # Errors
    /// The file has its old content, unless only the sync of the folder has failed.
    pub fn write(self, content: &[u8]) -> io::Result<()> {
        self.write_after(|_| Ok(()), content)
    }

    /// Like [`Self::write`]. `prepare` gets the new file while it is empty, and can give it to another owner.
    ///
    /// # Errors
    /// As for [`Self::write`], or that of `prepare`.
    pub fn write_after(self, prepare: impl FnOnce(&File) -> io::Result<()>, content: &[u8]) -> io::Result<()> {
        let file = self.create_temporary()?;
        if let Err(error) = prepare(&file).and_then(|()| self.fill_and_rename(file, content)) {
            let _ = fs::remove_file(&self.temporary);
            return Err(error);
        }
        sync_folder(folder_of(self.path))
    }

    /// A leftover is never opened, because it may be a link, or have another mode or owner.
    fn create_temporary(&self) -> io::Result<File> {
        let create = || File::options().write(true).create_new(true).mode(self.mode).open(&self.temporary);
        match create() {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                fs::remove_file(&self.temporary).and_then(|()| create())
            }
            created => created,
        }
    }

    fn fill_and_rename(&self, mut file: File, content: &[u8]) -> io::Result<()> {
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&self.temporary, self.path)
    }
}

/// Makes the creations, renames and removals in a folder durable.
///
/// # Errors
/// The folder can't be opened or synced.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// The folder that holds `path`, which is the current one for a bare name.
#[must_use]
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt as _, symlink};

    use super::*;

    #[test]
    fn leftover_gives_the_file_neither_its_mode_nor_its_target() {
        let folder = tempfile::tempdir().expect("a folder");
        let [path, temporary, other] = ["key", "key.tmp", "other"].map(|name| folder.path().join(name));
        fs::write(&other, "other").expect("a file");
        symlink(&other, &temporary).expect("a link");
        AtomicWriter::new(&path, temporary).mode(0o600).write(b"secret").expect("a write");
        assert_eq!(fs::read(&path).expect("the file"), b"secret");
        assert_eq!(path.symlink_metadata().expect("the file").mode() & 0o777, 0o600);
        assert_eq!(fs::read(&other).expect("the other file"), b"other");
    }

    #[test]
    fn failed_write_leaves_only_the_old_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let [path, temporary] = ["key", "key.tmp"].map(|name| folder.path().join(name));
        fs::write(&path, "old").expect("a file");
        let refuse = |_: &File| Err(ErrorKind::PermissionDenied.into());
        AtomicWriter::new(&path, temporary.clone()).write_after(refuse, b"new").expect_err("a refusal");
        assert_eq!(fs::read(&path).expect("the file"), b"old");
        assert!(!temporary.exists());
    }
}
