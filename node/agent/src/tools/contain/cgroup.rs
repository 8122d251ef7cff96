//! Cgroups of version 2. The agent creates them only directly below its own, and enables no controller.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::members::relatives_of;
use super::name::{SCOPE_SUFFIX, is_container_name};

/// BOUND: attempts to create a cgroup. A cleanup may remove it while it is still empty.
const ATTEMPTS: usize = 5;

/// A process's cgroup, relative to the root. Without version 2, this is its place in systemd's own hierarchy.
pub(super) fn path_of(pid: u32) -> Option<PathBuf> {
    Some(rollcall_os::proc::cgroups_of(pid).ok()?.first()?.strip_prefix('/')?.into())
}

fn folder_of(path: &Path) -> Option<PathBuf> {
    let mut roots = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].into_iter().map(Path::new);
    Some(roots.find(|root| root.join("cgroup.controllers").exists())?.join(path))
}

/// The folder of the agent's own cgroup.
pub(super) fn own_folder() -> Option<PathBuf> {
    let own = std::process::id();
    let folder = folder_of(&path_of(own)?)?;
    // The mount may belong to another cgroup namespace.
    let members = fs::read_to_string(folder.join("cgroup.procs")).ok()?;
    members.lines().any(|pid| pid.parse() == Ok(own)).then_some(folder)
}

/// The name of the innermost container in a cgroup path. Ignores a cgroup that another user could have named.
pub(super) fn container_in(path: &Path) -> Option<&str> {
    let named = path.ancestors().filter_map(|path| Some((path, path.file_name()?.to_str()?)));
    let (path, name) = named.into_iter().find(|(_, name)| is_container_name(name))?;
    let owner = folder_of(path).and_then(|folder| folder.metadata().ok()).map(|metadata| metadata.uid());
    let is_scope = path.parent() == Some(Path::new("system.slice"));
    (is_scope || owner == Some(rustix::process::geteuid().as_raw())).then_some(name)
}

/// Creates a cgroup with `main` and those of `others` that still exist.
pub(super) fn create(name: &str, main: u32, others: &[u32]) -> io::Result<()> {
    let folder = own_folder().ok_or_else(|| io::Error::other("cgroup version 2 is not mounted"))?.join(name);
    let mut outcome = Err(ErrorKind::NotFound.into());
    for _ in 0..ATTEMPTS {
        fs::create_dir_all(&folder)?;
        outcome = enter(&folder, main);
        if outcome.is_ok() {
            others.iter().for_each(|pid| drop(enter(&folder, *pid)));
            break;
        }
        let _ = fs::remove_dir(&folder);
    }
    outcome
}

fn enter(folder: &Path, pid: u32) -> io::Result<()> {
    fs::write(folder.join("cgroup.procs"), pid.to_string())
}

/// Moves `pid` and its descendants into the scope of the process `service`, if that has one.
pub fn join_scope_of(service: u32, pid: u32) {
    let scope = path_of(service).filter(|path| container_in(path).is_some_and(|name| name.ends_with(SCOPE_SUFFIX)));
    let Some(folder) = scope.and_then(|path| folder_of(&path)) else { return };
    // ORDER: the parent moves first, so that later children begin in the scope. Any of them may have exited.
    let _ = enter(&folder, pid);
    relatives_of(pid).into_iter().for_each(|pid| drop(enter(&folder, pid)));
}

/// Removes the containers below this process's cgroup that have no process left.
pub fn remove_empty_cgroups() {
    let Some(own) = own_folder() else { return };
    for entry in fs::read_dir(own).into_iter().flatten().flatten() {
        let events = || fs::read_to_string(entry.path().join("cgroup.events")).unwrap_or_default();
        if entry.file_name().to_str().is_some_and(is_container_name) && events().contains("populated 0") {
            remove_tree(&entry.path());
        }
    }
}

/// The kernel refuses to remove a cgroup that is in use.
fn remove_tree(folder: &Path) {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.is_dir()).for_each(|path| remove_tree(&path));
    let _ = fs::remove_dir(folder);
}
