//! Finds and names the processes of a command.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rollcall_ident::escape_controls;
use rollcall_os::proc;

use crate::host::marks::KEEPER;
use crate::host::process::{all_pids, read_stat};

/// BOUND: the processes that a message names.
const MAX_NAMED: usize = 3;

/// The other processes that have `file` open.
pub(super) fn holders(file: &Path) -> Vec<u32> {
    all_pids().filter(|pid| *pid != std::process::id() && has_open(*pid, file)).collect()
}

/// Whether this process or an ancestor has `file` open. `sudo` closes inherited files, but keeps the ancestry.
///
/// The ancestors end at a task's keeper. The agent above it has the file of any turn open, in order to wait for it.
pub(super) fn is_inherited(file: &Path) -> bool {
    lineage(std::process::id())
        .find(|pid| has_open(*pid, file) || is_keeper(*pid))
        .is_some_and(|pid| has_open(pid, file))
}

fn is_keeper(pid: u32) -> bool {
    proc::arguments_of(pid).get(1).is_some_and(|argument| argument == KEEPER)
}

/// The sessions of these processes and their descendants. A daemon that has detached is not a descendant.
pub(super) fn sessions_below(pids: &[u32]) -> Vec<u32> {
    let below = all_pids().filter(|pid| lineage(*pid).any(|ancestor| pids.contains(&ancestor)));
    below.filter_map(|pid| Some(read_stat(pid)?.session)).collect()
}

/// The children that a command has left to this process, except for daemons. A daemon is in none of the command's
/// `sessions`, and writes to no terminal. apt runs dpkg in a new session, but with a terminal.
pub(super) fn orphans(sessions: &[u32]) -> Vec<u32> {
    let has_terminal = |pid: u32| fs::read_link(format!("/proc/{pid}/fd/1")).is_ok_and(|it| it.starts_with("/dev/pts"));
    let is_work = |pid: &u32| {
        read_stat(*pid)
            .is_some_and(|it| it.parent == std::process::id() && (sessions.contains(&it.session) || has_terminal(*pid)))
    };
    all_pids().filter(is_work).collect()
}

/// A process and its ancestors.
fn lineage(pid: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(pid), |pid| Some(read_stat(*pid)?.parent))
}

fn has_open(pid: u32, file: &Path) -> bool {
    let identity = |path: &Path| fs::metadata(path).ok().map(|metadata| (metadata.dev(), metadata.ino()));
    let open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten().map(|entry| entry.path());
    // Compare names first, because another file may be on a mount that hangs.
    let mut namesakes = open.filter(|link| fs::read_link(link).is_ok_and(|it| it.file_name() == file.file_name()));
    namesakes.any(|link| identity(&link).is_some_and(|found| Some(found) == identity(file)))
}

/// Names processes by pid and program. Their arguments may hold a secret.
pub(super) fn describe(pids: &[u32]) -> String {
    let name = |pid: &u32| {
        let stat = proc::stat_of(*pid).ok();
        let program = stat.as_ref().map_or("", |stat| &stat.comm);
        let remark = if stat.as_ref().is_some_and(|stat| stat.state == 'T') { ", suspended" } else { "" };
        format!("process {pid} ({}{remark})", escape_controls(program))
    };
    let more = (pids.len() > MAX_NAMED).then(|| format!("{} more", pids.len() - MAX_NAMED));
    pids.iter().take(MAX_NAMED).map(name).chain(more).collect::<Vec<_>>().join(", ")
}
