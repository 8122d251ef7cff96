//! Removes releases from the store. What a service has written into one stays in `pkgs/.kept/origin/name`.

use std::fs;
use std::io;
use std::path::PathBuf;

use rollcall_ident::{PackageName, ReleaseIdent};
use rollcall_release::DIGEST_FILE;

use super::PackageStore;
use super::added_files::{added_names, delete_brought, record_installed};
use super::store::entries_of;
use crate::host::disk::{DiskError, create_dir};

/// BOUND: the names in one warning.
const MAX_NAMED: usize = 5;

/// The files of a removed release. If they are not deleted now, opening the store deletes them.
#[derive(Debug)]
#[must_use]
pub struct TakenOut(Option<PathBuf>);

impl TakenOut {
    /// Deletes the files that the release brought, and logs what stays. This can block for a long time.
    pub fn delete(self) {
        let Some(folder) = self.0 else { return };
        let shown = folder.display();
        match delete_brought(&folder) {
            Ok(false) => {}
            Ok(true) => tracing::warn!(folder = %shown, "kept the files that the service wrote into an old release"),
            Err(error) => {
                tracing::warn!(folder = %shown, %error, "cannot delete a release; retrying at the next start")
            }
        }
    }
}

impl PackageStore {
    fn kept(&self) -> PathBuf {
        self.root.join(".kept")
    }

    /// Removes a release from the store. Call [`TakenOut::delete`] to delete its files. Succeeds if the release is
    /// already gone, as after a crash.
    ///
    /// # Errors
    /// [`DiskError`]. The release is still stored.
    pub fn take_out(&self, ident: &ReleaseIdent) -> Result<TakenOut, DiskError> {
        let folder = self.folder(ident);
        if folder.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            return Ok(TakenOut(None));
        }
        let parent = self.kept().join(ident.package().to_string());
        create_dir(&parent)?;
        // The same release may have been removed before.
        let mut names = (1..).map(|number| parent.join(format!("{}-{}-{number}", ident.version(), ident.release())));
        let place = names.find(|place| !place.exists()).expect("a folder has a finite number of names");
        fs::rename(&folder, &place).map_err(DiskError::new("remove", &folder))?;
        Ok(TakenOut(Some(place)))
    }

    /// Deletes the releases that were taken out before a crash.
    pub(super) fn finish_removals(&self) {
        let packages = entries_of(&self.kept()).flat_map(|origin| entries_of(&origin));
        let folders = packages.flat_map(|package| entries_of(&package));
        folders.filter(|folder| folder.join(DIGEST_FILE).exists()).for_each(|folder| TakenOut(Some(folder)).delete());
    }

    /// Records that the release has brought all that its folder holds now. Call it before the release first runs. Blocks.
    ///
    /// # Errors
    /// [`DiskError`]. The removal then keeps what `install` has added.
    pub fn note_installed(&self, ident: &ReleaseIdent) -> Result<(), DiskError> {
        record_installed(&self.folder(ident))
    }

    /// Warns of the files that a service has written into its `current` release, and into removed ones. Blocks.
    #[must_use]
    pub fn warnings_about_added_files(&self, current: &ReleaseIdent) -> Vec<String> {
        let names = added_names(&self.folder(current)).unwrap_or_default();
        let more = if names.len() > MAX_NAMED { " and more" } else { "" };
        let names = Vec::from_iter(names.into_iter().take(MAX_NAMED)).join(", ");
        let in_current = (!names.is_empty()).then(|| {
            format!(
                "the service has written {names}{more} into its release, and the next release will not have that; keep \
                 data in $ROLLCALL_DATA_DIR"
            )
        });
        in_current.into_iter().chain(self.warning_about_kept_files(current.package())).collect()
    }

    fn warning_about_kept_files(&self, package: &PackageName) -> Option<String> {
        let kept = self.kept().join(package.to_string());
        entries_of(&kept).find(|folder| !folder.join(DIGEST_FILE).exists())?;
        Some(format!(
            "{} holds files that the service wrote into earlier releases; move or delete them",
            kept.display()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::releases::FetchError;

    #[test]
    fn interrupted_removal_is_completed_on_open() {
        let folder = tempfile::tempdir().unwrap();
        let store = PackageStore::open(folder.path()).unwrap();
        let ident: ReleaseIdent = "acme/app/1.0/20260101000000".parse().unwrap();
        fs::create_dir_all(store.folder(&ident).join("hooks")).unwrap();
        fs::write(store.folder(&ident).join(DIGEST_FILE), "").unwrap();
        let left = || entries_of(&store.kept().join("acme/app")).count();

        let taken_out = store.take_out(&ident).unwrap();
        assert!(matches!(store.load(&ident), Err(FetchError::NotFound { .. })));
        assert_eq!(left(), 1);
        // After a crash here, the agent repeats the removal and reopens the store.
        store.take_out(&ident).unwrap().delete();
        PackageStore::open(folder.path()).unwrap();
        assert_eq!(left(), 0);
        drop(taken_out);
    }
}
