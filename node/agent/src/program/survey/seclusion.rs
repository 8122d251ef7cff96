//! Keeps a survey from leaving a trace. Root's queries would refresh apt's caches and write logs, and the packs' scripts
//! need a folder. The survey therefore has mounts of its own, which end with its process.

use std::path::Path;

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};
use rustix::thread::UnshareFlags;

/// It is in memory for the survey alone, as for a unit with `PrivateTmp`. Servers have their sockets in `/tmp`.
pub(super) const SCRATCH: &str = "/var/tmp";

const APT_CACHE: &str = "/var/cache/apt";
const LOGS: &str = "/var/log";
const NOBODY: u32 = 65_534;

/// What the survey can look into.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Rights {
    /// Root's, with mounts of its own.
    Root,
    /// A user's, for this reason.
    User(String),
}

/// Call it while the process has one thread. Root gives up its rights if it can't have its own mounts.
///
/// # Errors
/// Root can do neither.
pub(super) fn seclude() -> nix::Result<Rights> {
    if !geteuid().is_root() {
        return Ok(Rights::User("the survey does not run as root; repeat it with sudo".to_owned()));
    }
    let Err(error) = make_own_mounts() else {
        let _ = tempfile::env::override_temp_dir(Path::new(SCRATCH));
        return Ok(Rights::Root);
    };
    setgroups(&[])?;
    setgid(Gid::from_raw(NOBODY))?;
    setuid(Uid::from_raw(NOBODY))?;
    Ok(Rights::User(format!("the survey uses root's rights only in a mount namespace, and can't make one ({error})")))
}

fn make_own_mounts() -> nix::Result<()> {
    #[allow(deprecated, reason = "the replacement is unsafe, because of flags for descriptors that this call lacks")]
    rustix::thread::unshare(UnshareFlags::NEWNS).map_err(|error| nix::Error::from_raw(error.raw_os_error()))?;
    // ORDER: first, or the other mounts would reach the machine.
    change_mount(None, "/", MsFlags::MS_REC | MsFlags::MS_SLAVE)?;
    // apt then builds its caches in memory.
    if Path::new(APT_CACHE).is_dir() {
        change_mount(Some(APT_CACHE), APT_CACHE, MsFlags::MS_BIND)?;
        change_mount(None, APT_CACHE, MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY)?;
    }
    cover(SCRATCH)
}

fn change_mount(source: Option<&str>, target: &str, flags: MsFlags) -> nix::Result<()> {
    mount(source, target, None::<&str>, flags, None::<&str>)
}

fn cover(folder: &str) -> nix::Result<()> {
    mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::MS_NOSUID | MsFlags::MS_NODEV, None::<&str>)
}

impl Rights {
    /// Drops what the package manager logs meanwhile. A server's configuration test needs the real logs afterwards.
    ///
    /// # Errors
    /// The logs can't be covered, or not be uncovered.
    pub(super) fn without_logs<T>(&self, query: impl FnOnce() -> T) -> nix::Result<T> {
        if *self != Self::Root || !Path::new(LOGS).is_dir() {
            return Ok(query());
        }
        cover(LOGS)?;
        let answer = query();
        umount2(LOGS, MntFlags::MNT_DETACH).map(|()| answer)
    }
}
