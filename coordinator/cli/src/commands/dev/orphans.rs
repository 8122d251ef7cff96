//! Processes that lost their parent and became this process's children: services, and what hooks left behind.

use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::{Pid, getpgrp, getpid};
use rollcall_os::proc;

use crate::input::failure::Failure;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Makes this process the parent of every process of its tree that loses its own.
pub fn adopt_all() -> Result<(), Failure> {
    prctl::set_child_subreaper(true).map_err(|error| Failure::Failed(format!("becoming a subreaper: {error}")))
}

/// Stops all children except `own`, and their orphans. Kills those that do not exit in time.
pub async fn end_all(own: &[Pid], patience: Duration) {
    let deadline = Instant::now() + patience;
    let mut told = Vec::new();
    loop {
        reap(own);
        let orphans = find(own);
        if orphans.is_empty() {
            return;
        }
        let is_over = Instant::now() >= deadline;
        for pid in orphans {
            if is_over {
                signal(pid, Signal::SIGKILL);
            } else if !told.contains(&pid) {
                told.push(pid);
                signal(pid, Signal::SIGTERM);
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Kills every child.
pub fn kill_all() {
    for pid in find(&[]) {
        signal(pid, Signal::SIGKILL);
    }
}

/// Reaps adopted children that have exited. The caller reaps `own`.
pub fn reap(own: &[Pid]) {
    for pid in find(own) {
        // Still running, or gone: both are fine.
        let _ = waitpid(pid, Some(WaitPidFlag::WNOHANG));
    }
}

/// Signals the process, or its group if it leads one. Never signals this process's group.
fn signal(pid: Pid, signal: Signal) {
    let group = nix::unistd::getpgid(Some(pid));
    let sent = match group {
        Ok(group) if group == pid && group != getpgrp() => killpg(group, signal),
        _ => kill(pid, signal),
    };
    debug_assert!(matches!(sent, Ok(()) | Err(Errno::ESRCH | Errno::EPERM)), "{sent:?}");
}

/// Lists this process's children, except `own`.
fn find(own: &[Pid]) -> Vec<Pid> {
    let this = getpid();
    all_processes().filter(|pid| !own.contains(pid) && parent_of(*pid) == Some(this)).collect()
}

/// Lists the processes in `/proc`.
pub fn all_processes() -> impl Iterator<Item = Pid> {
    proc::all_pids().unwrap_or_default().into_iter().map(|pid| Pid::from_raw(pid.cast_signed()))
}

fn parent_of(pid: Pid) -> Option<Pid> {
    Some(Pid::from_raw(proc::stat_of(pid.as_raw().cast_unsigned()).ok()?.ppid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parent_is_read_from_proc() {
        assert_eq!(parent_of(getpid()), Some(nix::unistd::getppid()));
    }
}
