//! The packages that a group keeps, so that neither an installation nor its way back needs a repository.
//!
//! The folder and the files' names are those that the hooks of versions 0.2 and 0.3 use. Cleaning the package manager's
//! cache leaves it alone.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use crate::error::{Error, Result};
use crate::store::entries_of;

/// One group's folder.
#[derive(Debug)]
pub struct Shelf {
    folder: PathBuf,
}

impl Shelf {
    /// Fails if the folder can't be read, so that no kept package counts as missing.
    pub fn open(shelves: &Path, group: &str) -> Result<Self> {
        let folder = shelves.join(group);
        entries_of(shelves).and(entries_of(&folder)).map(|_| Self { folder })
    }

    pub fn path_of(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// A file with one of these names: the group's own, or else that of another group on the machine.
    pub fn find(&self, names: &[String]) -> Option<PathBuf> {
        self.all_folders().find_map(|folder| names.iter().map(|name| folder.join(name)).find(|file| file.is_file()))
    }

    /// The group's own comes first.
    fn all_folders(&self) -> impl Iterator<Item = PathBuf> {
        let entries = self.folder.parent().and_then(|shelves| fs::read_dir(shelves).ok()).into_iter().flatten();
        let others = entries.flatten().map(|entry| entry.path()).filter(|folder| *folder != self.folder);
        std::iter::once(self.folder.clone()).chain(others)
    }

    /// An empty folder for downloads.
    pub fn scratch(&self) -> Result<PathBuf> {
        let scratch = self.folder.join("partial");
        let _ = fs::remove_dir_all(&scratch);
        fs::create_dir_all(&scratch).map_err(Error::at(&scratch))?;
        Ok(scratch)
    }

    /// Keeps a copy under this name. The copy has the file's mode, because a rebuilt package may be private.
    pub fn keep(&self, file: &Path, name: &str) -> Result<PathBuf> {
        let kept = self.path_of(name);
        if kept == file {
            return Ok(kept);
        }
        let copy = || -> io::Result<()> {
            fs::create_dir_all(&self.folder)?;
            let new = self.path_of("incoming");
            let _ = fs::remove_file(&new);
            // A download from a `file:` source is a link into that source, whose files may change.
            if file.is_symlink() || !self.is_on_a_shelf(file) || fs::hard_link(file, &new).is_err() {
                fs::copy(file, &new)?;
            }
            File::open(&new)?.sync_all()?;
            fs::rename(&new, &kept)?;
            File::open(&self.folder)?.sync_all()
        };
        copy().map_err(Error::at(&kept))?;
        Ok(kept)
    }

    fn is_on_a_shelf(&self, file: &Path) -> bool {
        self.folder.parent().is_some_and(|shelves| file.starts_with(shelves))
    }

    /// Removes the packages that have none of these names.
    pub fn keep_only(&self, names: &BTreeSet<String>) {
        let is_needed = |file: &PathBuf| file.file_name().is_some_and(|name| names.contains(&*name.to_string_lossy()));
        packages_in(&self.folder).filter(|file| !is_needed(file)).for_each(|file| drop(fs::remove_file(file)));
    }

    /// Removes the damaged packages of all groups, so that they are downloaded again.
    pub fn remove_damaged(&self, is_intact: impl Fn(&Path) -> bool) {
        let files = self.all_folders().flat_map(|folder| packages_in(&folder));
        files.filter(|file| !is_intact(file)).for_each(|file| drop(fs::remove_file(file)));
    }
}

fn packages_in(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    files.filter(|file| file.extension().is_some_and(|extension| extension == "deb" || extension == "rpm"))
}
