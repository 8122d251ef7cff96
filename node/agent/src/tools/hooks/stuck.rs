//! Tracks hook processes that were killed but have not exited.
//!
//! A process blocked on an unresponsive disk or network mount ignores all signals until the I/O completes. The agent
//! does not wait for it, and does not run the same hook of that service again until it exits. Otherwise each health
//! check on a dead mount would add another stuck process.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::host::process::{find_by_environment, group_gone, kill_by_environment_but_daemons, read_stat};
use crate::host::task::{spawn, spawn_blocking};

/// Environment variable with the hook's log path, which identifies one hook of one service.
pub(super) const HOOK_LOG: &str = "ROLLCALL_HOOK_LOG";

/// The pid of each stuck process, by its hook's log path.
static STUCK: Mutex<BTreeMap<PathBuf, u32>> = Mutex::new(BTreeMap::new());

/// Log paths of the hooks that have been checked for leftovers of a previous agent run.
static CHECKED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

fn lock() -> MutexGuard<'static, BTreeMap<PathBuf, u32>> {
    STUCK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the stuck process of the hook with this log, if any.
pub(super) fn stuck_process(log: &Path) -> Option<u32> {
    lock().get(log).copied()
}

/// Records a process as stuck until `gone` completes.
pub(super) fn mark_stuck(log: &Path, pid: u32, gone: impl Future<Output = ()> + Send + 'static) {
    tracing::error!(pid, log = %log.display(), "{}", describe(pid));
    lock().insert(log.to_owned(), pid);
    let log = log.to_owned();
    spawn(async move {
        gone.await;
        lock().remove(&log);
        tracing::info!(pid, log = %log.display(), "the stuck process has exited; the hook can run again");
    });
}

/// Kills the processes of an unjournalled hook that a previous agent run left behind, and records a survivor as stuck.
/// Only the first call for each `log` has an effect.
pub(super) async fn kill_leftovers(log: &Path) {
    if !CHECKED.lock().unwrap_or_else(PoisonError::into_inner).insert(log.to_owned()) {
        return;
    }
    let value = log.display().to_string();
    let left = spawn_blocking(move || {
        kill_by_environment_but_daemons(HOOK_LOG, |found| found == value);
        let found = find_by_environment(HOOK_LOG, &value).into_iter().filter(|(_, rest)| rest.is_empty());
        found
            .filter_map(|(pid, _)| Some((pid, read_stat(pid)?)))
            .find(|(_, stat)| !stat.is_zombie && !stat.is_of_daemon())
    });
    if let Ok(Some((pid, stat))) = left.await {
        mark_stuck(log, pid, group_gone(stat.group));
    }
}

/// The message for operators. It is short because it appears in health details.
pub(super) fn describe(pid: u32) -> String {
    format!("killed process {pid} is still there: does a disk or a mount not answer?")
}
