//! Ends the peers and agents that the user restarted with the command that `dev` printed, and their services.
//!
//! They are outside this process tree. They are recognised by a path into the dev folder, never by name alone.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpid};

use super::folder::Folder;
use super::orphans;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Sends SIGTERM, and SIGKILL after `grace`. ORDER: agents end first, or they would restart their services.
pub async fn end_all(folder: &Folder, grace: Duration) {
    for belongs in [is_peer_or_agent, is_hook_or_service] {
        let find = || orphans::all_processes().filter(move |pid| *pid != getpid() && belongs(*pid, folder));
        for signal in [Signal::SIGTERM, Signal::SIGKILL] {
            for pid in find() {
                // The process may have ended meanwhile.
                let _ = kill(pid, signal);
            }
            let ended = async {
                while find().next().is_some() {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };
            let _ = tokio::time::timeout(grace, ended).await;
        }
    }
}

fn is_peer_or_agent(pid: Pid, folder: &Folder) -> bool {
    proc_list(pid, "cmdline", "").windows(3).any(|words| {
        (words[0].ends_with("rollcall-coordinator") || words[0].ends_with("rollcall-node"))
            && words[1] == Path::new("--config")
            && folder.peers.iter().chain(&folder.nodes).any(|process| process.config == words[2])
    })
}

fn is_hook_or_service(pid: Pid, folder: &Folder) -> bool {
    let releases = proc_list(pid, "environ", "ROLLCALL_PKG_PATH=");
    folder.nodes.iter().any(|node| releases.iter().any(|path| path.starts_with(&node.data)))
}

/// Reads a NUL-separated file of `/proc/PID`. Returns the items that start with `prefix`, without the prefix.
fn proc_list(pid: Pid, file: &str, prefix: &str) -> Vec<PathBuf> {
    let bytes = std::fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default();
    let items = bytes.split(|byte| *byte == 0).filter_map(|item| item.strip_prefix(prefix.as_bytes()));
    items.map(|item| OsStr::from_bytes(item).into()).collect()
}
