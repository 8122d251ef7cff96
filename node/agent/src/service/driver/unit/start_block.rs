//! Keeps a unit down between a step's stop and its start.
//!
//! A drop-in makes every start depend on the absence of one file. That covers package scripts, other units, people and a
//! boot, and needs no reload per step. Unlike a mask, it lets a package script's `systemctl start` succeed.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::host::disk::{DiskError, create_dir, read_optional, sync_dir, write_atomic};
use crate::host::systemd::{UnitName, UnitState};

const EXPLANATION: &str =
    "Rollcall has stopped this unit for an update. The unit does not start while this file exists.\n";

/// The drop-in and the file of one unit.
#[derive(Debug)]
pub struct StartBlock {
    folder: PathBuf,
}

impl StartBlock {
    /// The block of this unit.
    #[must_use]
    pub fn of(unit: &UnitName) -> Self {
        Self { folder: format!("/etc/systemd/system/{unit}.d").into() }
    }

    fn drop_in(&self) -> PathBuf {
        self.folder.join("rollcall.conf")
    }

    pub(super) fn file(&self) -> PathBuf {
        self.folder.join("stopped-by-rollcall")
    }

    pub(super) fn install(&self) -> Result<(), DiskError> {
        let text = format!(
            "# Written by rollcall-node. Keeps the unit down while it is being updated.\n[Unit]\nConditionPathExists=!{}\n",
            self.file().display()
        );
        if read_optional(&self.drop_in())?.is_some_and(|found| found == text.as_bytes()) {
            return Ok(());
        }
        create_dir(&self.folder)?;
        write_atomic(&self.drop_in(), text.as_bytes())
    }

    pub(super) fn is_known_to(&self, state: &UnitState) -> bool {
        state.drop_ins.iter().any(|path| Path::new(path) == self.drop_in())
    }

    /// Whether starts are blocked.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.file().exists()
    }

    pub(crate) fn set(&self) -> Result<(), DiskError> {
        self.install()?;
        write_atomic(&self.file(), EXPLANATION.as_bytes())
    }

    pub(super) fn lift(&self) -> Result<(), DiskError> {
        self.remove(&self.file())
    }

    /// Removes both files.
    ///
    /// # Errors
    /// [`DiskError`]
    pub fn uninstall(&self) -> Result<(), DiskError> {
        self.lift()?;
        self.remove(&self.drop_in())?;
        // The folder stays if it has other drop-ins.
        let _ = fs::remove_dir(&self.folder);
        Ok(())
    }

    fn remove(&self, path: &Path) -> Result<(), DiskError> {
        match fs::remove_file(path) {
            Ok(()) => sync_dir(&self.folder),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => Err(DiskError::new("remove", path)(error)),
        }
    }
}
