//! A temporary folder for a release, which may hold secrets.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::error::RecipeError;

/// An empty folder with the usual mode, inside one that only this user can enter. Dropping it removes both.
#[derive(Debug)]
pub struct PrivateFolder {
    path: PathBuf,
    _outer: TempDir,
}

impl PrivateFolder {
    /// Makes it below `TMPDIR`.
    pub fn new() -> Result<Self, RecipeError> {
        Self::create().map_err(|error| RecipeError::Failed(format!("can't make a temporary folder: {error}")))
    }

    fn create() -> io::Result<Self> {
        let outer =
            tempfile::Builder::new().prefix("rollcall-").permissions(Permissions::from_mode(0o700)).tempdir()?;
        let path = outer.path().join("release");
        fs::create_dir(&path)?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))?;
        Ok(Self { path, _outer: outer })
    }

    /// The inner folder.
    pub fn path(&self) -> &Path {
        &self.path
    }
}
