//! Lets root work on a peer's folder as the user who owns it.
//!
//! The peer can then open every file that the command creates, and a link in the folder leads nowhere that the peer's
//! user could not write anyway.

use std::ffi::CString;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path};

use anyhow::Context as _;
use nix::unistd::{Gid, Uid, User, geteuid, initgroups, setgid, setgroups, setuid};

/// Gives up root's rights permanently, unless the folder is root's. Open the command's other files first.
///
/// # Errors
/// The system refuses the change.
pub fn become_owner_of(data_dir: &Path) -> anyhow::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }
    let Some(owned) = owned_by_user(&path::absolute(data_dir)?) else { return Ok(()) };
    let uid = Uid::from_raw(owned.uid());
    let change = || -> anyhow::Result<()> {
        // A container's user may have no entry, or no database at all.
        if let Ok(Some(user)) = User::from_uid(uid) {
            initgroups(&CString::new(user.name)?, user.gid)?;
            setgid(user.gid)?;
        } else {
            setgroups(&[])?;
            setgid(Gid::from_raw(owned.gid()))?;
        }
        Ok(setuid(uid)?)
    };
    change().with_context(|| format!("can't become user {uid}, who owns {}; run this as that user", data_dir.display()))
}

/// The folder, or its nearest existing parent, unless that is root's. A user's link to a folder of root's stands for it.
fn owned_by_user(folder: &Path) -> Option<Metadata> {
    let nearest = folder.ancestors().find_map(|path| path.metadata().ok());
    let links = folder.ancestors().filter_map(|path| path.symlink_metadata().ok()).filter(Metadata::is_symlink);
    nearest.into_iter().chain(links).find(|found| found.uid() != 0)
}
