//! A release made from a pack. It appears in the depot completely or not at all, and never replaces another.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rollcall_ident::ReleaseIdent;

use super::catalog::Pack;
use super::error::RecipeError;

/// The files of a release, in memory.
#[derive(Debug)]
pub struct Release {
    /// Its full name.
    pub ident: ReleaseIdent,
    pub(super) files: BTreeMap<String, String>,
    /// The folder and the pack of an earlier release, whose added files this one also gets.
    pub(super) base: Option<(PathBuf, Pack)>,
}

impl Release {
    pub(super) fn is_stored_in(&self, depot: &Path) -> bool {
        let folder = depot.join(self.ident.to_string());
        self.files.iter().all(|(path, text)| fs::read_to_string(folder.join(path)).is_ok_and(|old| old == *text))
    }

    /// The folder or archive that has its ident.
    pub(super) fn existing_form(&self, depot: &Path) -> Option<PathBuf> {
        let folder = depot.join(self.ident.to_string());
        ["", "tar.zst", "tar.gz"]
            .map(|extension| folder.with_extension(extension))
            .into_iter()
            .find(|path| path.exists())
    }

    /// Writes the release and returns its folder. Writing the same release again changes nothing.
    pub fn store(&self, depot: &Path) -> Result<PathBuf, RecipeError> {
        let folder = depot.join(self.ident.to_string());
        if self.is_stored_in(depot) {
            return Ok(folder);
        }
        if let Some(existing) = self.existing_form(depot) {
            return Err(RecipeError::Failed(format!(
                "{} already exists, and a release must not change: choose another version or timestamp",
                existing.display()
            )));
        }
        self.write(&folder)
            .map_err(|error| RecipeError::Failed(format!("can't write {}: {error}", folder.display())))?;
        Ok(folder)
    }

    /// Modes ignore the umask, because the service's user runs the hooks.
    fn write(&self, folder: &Path) -> io::Result<()> {
        let parent = folder.parent().expect("an ident has four parts");
        let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
        let missing: Vec<&Path> = parent.ancestors().take_while(is_missing).collect();
        fs::create_dir_all(parent)?;
        for folder in missing {
            fs::set_permissions(folder, Permissions::from_mode(folder.metadata()?.permissions().mode() | 0o055))?;
        }
        let staging = tempfile::Builder::new().prefix(".pack-").tempdir_in(parent)?;
        let parents = self.files.keys().flat_map(|path| Path::new(path).ancestors().skip(1));
        let folders: BTreeSet<PathBuf> = parents.map(|name| staging.path().join(name)).collect();
        for folder in &folders {
            fs::create_dir_all(folder)?;
            fs::set_permissions(folder, Permissions::from_mode(0o755))?;
        }
        for (path, text) in &self.files {
            let mut file = File::create(staging.path().join(path))?;
            file.write_all(text.as_bytes())?;
            file.set_permissions(Permissions::from_mode(if text.starts_with("#!") { 0o755 } else { 0o644 }))?;
            file.sync_all()?;
        }
        self.base.iter().try_for_each(|(base, pack)| copy_added(base, staging.path(), pack))?;
        folders.iter().try_for_each(|folder| File::open(folder)?.sync_all())?;
        fs::rename(staging.path(), folder)?;
        File::open(parent)?.sync_all()
    }
}

/// Copies the files of `from` that are not the pack's, with their modes. Links stay links.
fn copy_added(from: &Path, to: &Path, pack: &Pack) -> io::Result<()> {
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(from.join(&folder))? {
            let entry = entry?;
            let (kind, path) = (entry.file_type()?, folder.join(entry.file_name()));
            let copy = to.join(&path);
            if copy.symlink_metadata().is_err() && !pack.has_file(&path.to_string_lossy()) {
                if kind.is_dir() {
                    fs::create_dir(&copy)?;
                    fs::set_permissions(&copy, entry.metadata()?.permissions())?;
                } else if kind.is_symlink() {
                    std::os::unix::fs::symlink(fs::read_link(entry.path())?, &copy)?;
                } else {
                    fs::copy(entry.path(), &copy)?;
                    File::open(&copy)?.sync_all()?;
                }
            }
            folders.extend(kind.is_dir().then_some(path));
        }
    }
    Ok(())
}
