//! Lists a release folder in a deterministic order.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use crate::{FileError, MANIFEST};

/// BOUND: entries of one release.
pub(crate) const MAX_ENTRIES: usize = 100_000;

/// BOUND: bytes of one release on the disk.
pub(crate) const MAX_BYTES: u64 = 16 << 30;

/// A file in each stored release that holds the digest of its source.
pub const DIGEST_FILE: &str = ".rollcall-digest";

/// A file beside it that holds the SHA-256 digest of its archive.
pub const SHA256_FILE: &str = ".rollcall-sha256";

/// A file beside it that holds the digest of the files that the release came with.
pub const CONTENTS_FILE: &str = ".rollcall-contents";

/// A file beside it that lists what the release held before it first ran.
pub const INSTALLED_FILE: &str = ".rollcall-installed";

/// A file beside it that lists the release's private files, if it has any.
pub const PRIVATE_FILE: &str = ".rollcall-private";

/// The agent's own files at the top of a stored release. They are not part of the release, so a depot can be filled
/// from a node's store.
pub const OWN_FILES: [&str; 5] = [DIGEST_FILE, SHA256_FILE, CONTENTS_FILE, INSTALLED_FILE, PRIVATE_FILE];

/// One entry of a release.
pub struct Entry {
    /// Relative to the release's folder.
    pub path: PathBuf,
    /// The type of the entry.
    pub kind: EntryKind,
}

/// The entry types that a release may contain.
#[derive(Debug)]
pub enum EntryKind {
    /// A folder.
    Folder,
    /// A file.
    File {
        /// Whether the owner's execute bit is set.
        is_executable: bool,
        /// Whether other users can't read it, because of its own mode or that of a folder in the release.
        is_private: bool,
        /// The file size.
        bytes: u64,
    },
    /// A symbolic link.
    Link {
        /// The link's target, unresolved.
        target: PathBuf,
    },
}

/// Lists all entries below `root`, sorted bytewise by path. Does not follow links.
///
/// # Errors
/// [`FileError`], including for too many entries or an unsupported file type.
pub fn walk(root: &Path) -> Result<Vec<Entry>, FileError> {
    let mut entries = Vec::new();
    let mut folders = vec![(PathBuf::new(), false)];
    while let Some((folder, is_closed)) = folders.pop() {
        let full = root.join(&folder);
        for found in fs::read_dir(&full).map_err(FileError::at(&full))? {
            let found = found.map_err(FileError::at(&full))?;
            let path = folder.join(found.file_name());
            if path.to_str().is_some_and(|path| OWN_FILES.contains(&path.strip_suffix(".tmp").unwrap_or(path))) {
                continue;
            }
            let metadata = found.metadata().map_err(FileError::at(&found.path()))?;
            let is_closed = is_closed || is_closed_to_others(metadata.permissions().mode(), metadata.is_dir());
            let kind = kind_of(&found.path(), &metadata, is_closed && may_be_private(&path))?;
            if matches!(kind, EntryKind::Folder) {
                folders.push((path.clone(), is_closed));
            }
            entries.push(Entry { path, kind });
            if entries.len() > MAX_ENTRIES {
                let error = std::io::Error::other(format!("more than {MAX_ENTRIES} files in one release"));
                return Err(FileError::at(root)(error));
            }
        }
    }
    entries.sort_unstable_by(|a, b| a.path.as_os_str().as_bytes().cmp(b.path.as_os_str().as_bytes()));
    Ok(entries)
}

/// Whether this mode keeps other users from reading a file, or from entering a folder.
pub(crate) fn is_closed_to_others(mode: u32, is_folder: bool) -> bool {
    mode & if is_folder { 0o001 } else { 0o004 } == 0
}

/// The manifest is always public. An agent of 0.7 takes a private one as a sign that no other file is.
pub(crate) fn may_be_private(path: &Path) -> bool {
    path != Path::new(MANIFEST)
}

/// The mode that a release's file gets, in an archive and on a node.
pub(crate) fn file_mode(is_executable: bool, is_private: bool) -> u32 {
    let mode = if is_executable { 0o755 } else { 0o644 };
    if is_private { mode & 0o700 } else { mode }
}

fn kind_of(path: &Path, metadata: &fs::Metadata, is_private: bool) -> Result<EntryKind, FileError> {
    if metadata.is_dir() {
        Ok(EntryKind::Folder)
    } else if metadata.is_file() {
        Ok(EntryKind::File {
            is_executable: metadata.permissions().mode() & 0o100 != 0,
            is_private,
            bytes: metadata.len(),
        })
    } else if metadata.is_symlink() {
        Ok(EntryKind::Link { target: fs::read_link(path).map_err(FileError::at(path))? })
    } else {
        let error = std::io::Error::other("it is neither a file, a folder nor a link: a release can't hold it");
        Err(FileError::at(path)(error))
    }
}

/// Whether `path` is relative, names an entry, and has no `..` component.
pub(crate) fn is_inside(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
        && path.components().any(|part| matches!(part, Component::Normal(_)))
}

/// Whether a link at `path` (relative to the release) that points to `target` stays inside the release.
pub(crate) fn link_is_inside(path: &Path, target: &Path) -> bool {
    let mut depth = path.components().filter(|part| matches!(part, Component::Normal(_))).count().saturating_sub(1);
    for part in target.components() {
        match part {
            Component::Normal(_) => depth += 1,
            Component::CurDir => {}
            Component::ParentDir if depth > 0 => depth -= 1,
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return false,
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_may_not_lead_out() {
        assert!(link_is_inside(Path::new("bin/x"), Path::new("../lib/y")));
        assert!(link_is_inside(Path::new("x"), Path::new("./y")));
        assert!(!link_is_inside(Path::new("x"), Path::new("../y")));
        assert!(!link_is_inside(Path::new("bin/x"), Path::new("../../y")));
        assert!(!link_is_inside(Path::new("bin/x"), Path::new("/etc/passwd")));
        assert!(!link_is_inside(Path::new("bin/x"), Path::new("a/../../../y")));
    }

    #[test]
    fn paths_may_not_lead_out() {
        assert!(is_inside(Path::new("./hooks/run")));
        for bad in ["../x", "/x", "a/../../x", "a/../x", ".", ""] {
            assert!(!is_inside(Path::new(bad)), "{bad}");
        }
    }
}
