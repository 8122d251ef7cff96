//! Runs a node's checks on a release without a cluster, for `rollcall-node check`.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rollcall_ident::{Digest, ReleaseIdent};
use tempfile::TempDir;

use crate::inspect::{inspect, install_text};
use crate::reboot_warnings::reboot_warnings;
use crate::unpack::{Durability, contents_of_folder, copy_or_unpack};
use crate::{FileError, Found, Manifest, Problem, UnpackError, find_user, format_size};

/// The result of checking a release.
#[derive(Debug)]
pub struct CheckedRelease {
    /// Problems for which every node refuses the release. Each is one line that names the file.
    pub problems: Vec<String>,
    /// The release's size, its doubtful reboots, and problems that may apply only to this machine.
    pub notes: Vec<String>,
    /// The release's ident. `None` if the manifest is unreadable.
    pub ident: Option<ReleaseIdent>,
    /// The digest to promote the release with.
    pub digest: Digest,
}

/// Checks a release folder or archive. An archive is unpacked into a temporary folder.
///
/// # Errors
/// [`FileError`] if the release cannot be read or unpacked.
pub fn check_release(path: &Path) -> Result<CheckedRelease, FileError> {
    let found = Found::at(path).map_err(FileError::at(path))?;
    let mut checked = CheckedRelease { problems: Vec::new(), notes: Vec::new(), ident: None, digest: found.digest()? };
    let temporary;
    let folder = match &found {
        Found::Folder(folder) => {
            match contents_of_folder(folder) {
                Err(UnpackError::Disk(error)) => return Err(error),
                Err(error) => checked.problems.push(error.to_string()),
                Ok(contents) => checked.note_size(contents.bytes_on_disk(BLOCK_BYTES)),
            }
            folder.clone()
        }
        Found::TarZst(_) | Found::TarGz(_) => {
            temporary = match TemporaryCopy::of(&found) {
                Ok(copy) => copy,
                Err(UnpackError::Disk(error)) => return Err(error),
                Err(problem) => {
                    checked.problems.push(format!("{}: {problem}", path.display()));
                    return Ok(checked);
                }
            };
            let folder = temporary.folder();
            checked.note_size(contents_of_folder(&folder).map_or(0, |c| c.bytes_on_disk(BLOCK_BYTES)));
            folder
        }
    };
    checked.inspect_release(&folder, path)?;
    Ok(checked)
}

/// The block size of nearly all file systems.
const BLOCK_BYTES: u64 = 4096;

impl CheckedRelease {
    fn note_size(&mut self, bytes: u64) {
        self.notes.push(format!("it takes {} on the disk of each node", format_size(bytes)));
    }

    fn inspect_release(&mut self, folder: &Path, named: &Path) -> Result<(), FileError> {
        let manifest = match Manifest::read(folder) {
            Ok(manifest) => Some(manifest),
            Err(UnpackError::Disk(error)) => return Err(error),
            Err(error) => {
                let problem = error.to_string();
                if !self.problems.iter().any(|known| known.starts_with(&problem)) {
                    self.problems.push(problem);
                }
                None
            }
        };
        self.ident = manifest.as_ref().map(|manifest| manifest.ident.clone());
        if let (Some(ident), Some(named)) = (&self.ident, ident_of_path(named))
            && *ident != named
        {
            self.problems.push(format!("rollcall.toml: it says that this is {ident}, but its path says {named}"));
        }
        for finding in inspect(folder, self.ident.as_ref(), &install_text(folder))? {
            let suits_systemd = finding.problem == Problem::NoRun && folder.join("hooks/install").is_file();
            let list = if suits_systemd || finding.problem.is_machine_specific() {
                &mut self.notes
            } else {
                &mut self.problems
            };
            list.push(finding.to_string());
        }
        self.notes.extend(reboot_warnings(folder));
        if let Some(Err(problem)) = manifest.and_then(|manifest| manifest.service.user).map(|name| find_user(&name)) {
            self.notes.push(format!("rollcall.toml: {problem}"));
        }
        Ok(())
    }
}

/// Parses the ident from a depot path that ends in `origin/name/version/release`.
fn ident_of_path(path: &Path) -> Option<ReleaseIdent> {
    let path = std::path::absolute(path).ok()?;
    let text = path.to_str()?;
    let text = [".tar.zst", ".tar.gz"].iter().find_map(|ending| text.strip_suffix(ending)).unwrap_or(text);
    let begin = text.rmatch_indices('/').nth(3)?.0 + 1;
    text[begin..].parse().ok()
}

/// An archive that is unpacked into a private folder, which is removed on drop.
#[derive(Debug)]
pub(crate) struct TemporaryCopy(TempDir);

impl TemporaryCopy {
    pub(crate) fn of(archive: &Found) -> Result<Self, UnpackError> {
        let private = Permissions::from_mode(0o700);
        let parent = tempfile::Builder::new().prefix("rollcall-check-").permissions(private).tempdir();
        let copy = Self(parent.map_err(FileError::at(&std::env::temp_dir()))?);
        let folder = copy.folder();
        fs::create_dir(&folder).map_err(FileError::at(&folder))?;
        match copy_or_unpack(archive, &folder, Durability::Temporary) {
            Err(UnpackError::NoRoom { place, .. }) => {
                let hint = "no room to unpack the archive; set TMPDIR to a folder with enough free space";
                Err(FileError::at(&place)(io::Error::other(hint)).into())
            }
            unpacked => unpacked.map(|()| copy),
        }
    }

    pub(crate) fn folder(&self) -> PathBuf {
        self.0.path().join("release")
    }
}
