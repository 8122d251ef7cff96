//! Tells the files that a release brought from those that its service has written beside them.
//!
//! A release brings its own files, and whatever its first `install` adds. The agent lists them when it stores the
//! release, and again at the end of that hook. For a release that an older agent has stored, it goes by the time of that.

use std::collections::{BTreeSet, HashSet};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rollcall_release::{DIGEST_FILE, INSTALLED_FILE, OWN_FILES};

use crate::host::disk::{DiskError, write_private};

/// How to recognise the files that a release brought.
enum Brought {
    Listed(HashSet<Vec<u8>>),
    /// No such file is younger than the one with this metadata.
    StoredBefore(Metadata),
    /// The folder lacks the agent's files, so it is not a whole release.
    Unknown,
}

impl Brought {
    fn by(folder: &Path) -> Self {
        match fs::read(folder.join(INSTALLED_FILE)) {
            Ok(list) => Self::Listed(list.split_inclusive(|byte| *byte == 0).map(<[u8]>::to_vec).collect()),
            Err(_) => folder.join(DIGEST_FILE).metadata().map_or(Self::Unknown, Self::StoredBefore),
        }
    }

    /// Whether deleting this file loses nothing. Sockets and pipes hold no data, and Python compiles its cache again.
    fn covers(&self, path: &Path, file: &Metadata) -> bool {
        let has_data = (file.is_file() || file.is_symlink()) && !path.iter().any(|name| name == "__pycache__");
        // Unlike the time of the last write, this one also changes when the file is moved.
        let changed_at = |file: &Metadata| (file.ctime(), file.ctime_nsec());
        let is_older =
            |stamp: &Metadata| file.modified().ok() <= stamp.modified().ok() && changed_at(file) <= changed_at(stamp);
        match self {
            _ if !has_data => true,
            Self::Listed(entries) => entries.contains(&list_entry(path, file)),
            Self::StoredBefore(stamp) => is_older(stamp),
            Self::Unknown => false,
        }
    }
}

/// It changes when the file is written.
fn list_entry(path: &Path, file: &Metadata) -> Vec<u8> {
    let state = format!("{}.{} {} ", file.mtime(), file.mtime_nsec(), file.size());
    [state.as_bytes(), path.as_os_str().as_bytes(), b"\0"].concat()
}

/// Calls `visit` for everything but folders and the agent's own files, with paths relative to `root`. Returns the folders,
/// each before those in it.
fn visit_files(root: &Path, mut visit: impl FnMut(&Path, &Metadata) -> io::Result<()>) -> io::Result<Vec<PathBuf>> {
    let mut folders = vec![PathBuf::new()];
    let mut read_count = 0;
    while let Some(folder) = folders.get(read_count).cloned() {
        read_count += 1;
        for entry in fs::read_dir(root.join(&folder))? {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            match entry.metadata() {
                // A running service may remove a file meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
                Ok(found) if found.is_dir() => folders.push(path),
                Ok(_) if OWN_FILES.iter().any(|own| path == Path::new(own)) => {}
                Ok(found) => visit(&path, &found)?,
            }
        }
    }
    Ok(folders)
}

/// Lists the files of a release that has never run. Blocks.
pub(super) fn record_installed(folder: &Path) -> Result<(), DiskError> {
    let path = folder.join(INSTALLED_FILE);
    let mut list = Vec::new();
    let add = |path: &Path, file: &Metadata| {
        list.extend(list_entry(path, file));
        Ok(())
    };
    visit_files(folder, add).map_err(DiskError::new("read", folder))?;
    write_private(&path, &list)
}

/// The names at the top of a release below which its service has added or changed a file. Blocks.
pub(super) fn added_names(folder: &Path) -> io::Result<BTreeSet<String>> {
    let brought = Brought::by(folder);
    let mut names = BTreeSet::new();
    visit_files(folder, |path, file| {
        let top = path.iter().next().filter(|_| !brought.covers(path, file));
        names.extend(top.map(|name| name.to_string_lossy().into_owned()));
        Ok(())
    })?;
    Ok(names)
}

/// Deletes what the release brought, and the folders that become empty. Returns whether anything is left. Blocks.
///
/// CRASH: the digest's file goes last, so a folder that still has it can be cleared again.
pub(super) fn delete_brought(folder: &Path) -> io::Result<bool> {
    let brought = Brought::by(folder);
    let delete = |path: &Path, file: &Metadata| match brought.covers(path, file) {
        true => fs::remove_file(folder.join(path)),
        false => Ok(()),
    };
    // Each of these calls fails for a folder that is not empty, or for a file that the release never had.
    for inner in visit_files(folder, delete)?[1..].iter().rev() {
        let _ = fs::remove_dir(folder.join(inner));
    }
    for own in OWN_FILES.iter().filter(|own| **own != DIGEST_FILE).chain([&DIGEST_FILE]) {
        let _ = fs::remove_file(folder.join(own));
    }
    Ok(fs::remove_dir(folder).is_err())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn write(folder: &Path, path: &str, text: &str) {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn stored_release() -> tempfile::TempDir {
        let release = tempfile::tempdir().unwrap();
        ["hooks/run", "static/logo", "app.db", DIGEST_FILE]
            .into_iter()
            .for_each(|path| write(release.path(), path, ""));
        release
    }

    fn files_in(folder: &Path) -> Vec<String> {
        let entries = rollcall_release::walk(folder).unwrap();
        entries.iter().map(|entry| entry.path.display().to_string()).collect()
    }

    #[test]
    fn what_the_service_added_or_changed_stays_and_what_install_added_goes() {
        let release = stored_release();
        let folder = release.path();
        write(folder, "venv/bin/python", "");
        record_installed(folder).unwrap();
        for path in ["static/uploads/photo", "app.db", "venv/__pycache__/cached"] {
            write(folder, path, "new");
        }
        assert_eq!(Vec::from_iter(added_names(folder).unwrap()), ["app.db", "static"]);
        assert!(delete_brought(folder).unwrap());
        assert_eq!(files_in(folder), ["app.db", "static", "static/uploads", "static/uploads/photo"]);
    }

    #[test]
    fn untouched_release_goes_whole() {
        for has_list in [true, false] {
            let release = stored_release();
            if has_list {
                record_installed(release.path()).unwrap();
            }
            assert!(!delete_brought(release.path()).unwrap());
            assert!(!release.path().exists());
        }
    }

    #[test]
    fn release_without_a_list_keeps_what_is_younger_than_itself() {
        let release = stored_release();
        write(release.path(), "upload", "");
        let upload = fs::File::open(release.path().join("upload")).unwrap();
        upload.set_modified(upload.metadata().unwrap().modified().unwrap() + Duration::from_secs(1)).unwrap();
        assert!(delete_brought(release.path()).unwrap());
        assert_eq!(files_in(release.path()), ["upload"]);
    }
}
