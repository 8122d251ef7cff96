//! dpkg's lock for frontends.
//!
//! This lock belongs to an open file and not to a process, so the agent can take it before a service stops and pass it to
//! the installation. It excludes the locks that apt and dpkg take.

use std::fs::File;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use crate::error::{Error, Result};

fn whole_file(kind: libc::c_int) -> libc::flock {
    let l_type = kind.try_into().expect("the kinds of locks are small numbers");
    libc::flock { l_type, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 }
}

/// Takes the lock without waiting. It uses `held` if that is the lock's file.
pub(super) fn take(path: &Path, held: Option<File>) -> Result<File> {
    let opened =
        File::options().write(true).create(true).truncate(false).mode(0o640).open(path).map_err(Error::at(path))?;
    let identity = |file: &File| file.metadata().map(|it| (it.dev(), it.ino())).ok();
    let file = held.filter(|held| identity(held) == identity(&opened)).unwrap_or(opened);
    match fcntl(&file, FcntlArg::F_OFD_SETLK(&whole_file(libc::F_WRLCK))) {
        Ok(_) => Ok(file),
        Err(Errno::EAGAIN | Errno::EACCES) => Err(Error::Busy(format!("apt is locked by {}", holder(&file)))),
        Err(error) => Err(Error::at(path)(error.into())),
    }
}

pub(super) fn release(file: &File) {
    let _ = fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(libc::F_UNLCK)));
}

fn holder(file: &File) -> String {
    let mut found = whole_file(libc::F_WRLCK);
    let _ = fcntl(file, FcntlArg::F_OFD_GETLK(&mut found));
    match found.l_pid.try_into().ok().and_then(crate::processes::name_of) {
        Some(name) => format!("process {} ({name})", found.l_pid),
        None => "another installation".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lock_passes_with_its_descriptor() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lock-frontend");
        let first = take(&path, None).unwrap();
        assert_eq!(take(&path, None).unwrap_err(), Error::Busy("apt is locked by another installation".to_owned()));
        let passed = take(&path, Some(first.try_clone().unwrap())).unwrap();
        release(&passed);
        take(&path, None).unwrap();
    }
}
