//! Runs a node's checks on a release without a cluster, for `rollcall-node check`.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use rollcall_ident::{Digest, ReleaseIdent};

use super::inspect::{inspect, install_text};
use super::unpack::{Durability, contents_of_folder, copy_or_unpack};
use super::unpack_error::format_size;
use super::user::find_user;
use super::{FetchError, Found, Manifest, Problem, UnpackError};
use crate::disk::DiskError;

/// The result of checking a release.
#[derive(Debug)]
pub struct CheckedRelease {
    /// Problems for which every node refuses the release. Each is one line that names the file.
    pub problems: Vec<String>,
    /// The release's size, and problems that may apply only to this machine.
    pub notes: Vec<String>,
    /// The release's ident. `None` if the manifest is unreadable.
    pub ident: Option<ReleaseIdent>,
    /// The digest to promote the release with.
    pub digest: Digest,
}

/// Checks a release folder or archive. An archive is unpacked into a temporary folder.
///
/// # Errors
/// [`FetchError`] if the release cannot be read or unpacked.
pub fn check_release(path: &Path) -> Result<CheckedRelease, FetchError> {
    let found = Found::at(path).map_err(FetchError::io(path))?;
    let mut checked = CheckedRelease { problems: Vec::new(), notes: Vec::new(), ident: None, digest: found.digest()? };
    let temporary;
    let folder = match &found {
        Found::Folder(folder) => {
            match contents_of_folder(folder) {
                Err(UnpackError::Disk(error)) => return Err(error.into()),
                Err(error) => checked.problems.push(error.to_string()),
                Ok(contents) => checked.note_size(contents.bytes_on_disk(BLOCK_BYTES)),
            }
            folder.clone()
        }
        Found::TarZst(_) | Found::TarGz(_) => {
            temporary = TemporaryFolder::new()?;
            let folder = temporary.0.join("release");
            fs::create_dir(&folder).map_err(FetchError::io(&folder))?;
            match copy_or_unpack(&found, &folder, Durability::Temporary) {
                Err(UnpackError::Damaged(problem)) => {
                    checked.problems.push(format!("{}: {problem}", path.display()));
                    return Ok(checked);
                }
                Err(UnpackError::NoRoom { place, .. }) => {
                    let hint = "no room to unpack the archive; set TMPDIR to a folder with enough free space";
                    return Err(FetchError::io(&place)(io::Error::other(hint)));
                }
                Err(UnpackError::Disk(error)) => return Err(error.into()),
                Ok(()) => checked.note_size(contents_of_folder(&folder).map_or(0, |c| c.bytes_on_disk(BLOCK_BYTES))),
            }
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

    fn inspect_release(&mut self, folder: &Path, named: &Path) -> Result<(), FetchError> {
        let manifest = match Manifest::read(folder) {
            Ok(manifest) => Some(manifest),
            Err(UnpackError::Disk(error)) => return Err(error.into()),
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

/// A private folder that is removed on drop.
struct TemporaryFolder(PathBuf);

impl TemporaryFolder {
    fn new() -> Result<Self, FetchError> {
        let path = std::env::temp_dir().join(format!("rollcall-check-{}", uuid::Uuid::new_v4()));
        DirBuilder::new().mode(0o700).create(&path).map_err(DiskError::new("create", &path))?;
        Ok(Self(path))
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        // Best effort: the system also cleans its temporary folders.
        let _ = fs::remove_dir_all(&self.0);
    }
}
