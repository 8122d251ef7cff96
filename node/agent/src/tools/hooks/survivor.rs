//! Handles a hook that is still running after an agent restart.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use rollcall_steps::RunToken;
use rustix::process::Signal;
use tokio::time::timeout;

use super::HOOK_TOKEN;
use super::output::Collector;
use super::pipes::Pipes;
use super::run::KILL_GRACE;
use super::stuck::mark_stuck;
use crate::host::process::{Process, find_by_environment, group_gone, kill_by_environment, read_stat};
use crate::host::task::spawn_blocking;

/// Waits for a hook that a previous agent run started, and collects its output. Kills it after `limit` or when `cancel`
/// completes. Its exit status is not available. A process stuck in the kernel is recorded and not waited for.
pub async fn wait_for_survivor(token: RunToken, limit: Duration, log: &Path, cancel: impl Future<Output = ()>) {
    let value = token.to_string();
    let found = find_by_environment(HOOK_TOKEN, &value);
    let leader = found.iter().find_map(|(pid, _)| {
        let stat = read_stat(*pid).filter(|stat| stat.group == *pid)?;
        Process::adopt(*pid, stat.start_time)
    });
    if let Some(process) = leader {
        tracing::info!(pid = process.pid(), "a hook outlived the agent; waiting for it to exit");
        let mut collector = Collector::open(log, "after a restart of the agent");
        let ended = async {
            tokio::select! {
                () = process.exited() => true,
                () = tokio::time::sleep(limit) => false,
                () = cancel => false,
            }
        };
        let has_ended = match pipes_of(process.pid()) {
            Ok(mut pipes) => pipes.drain_until(&mut collector, ended).await,
            Err(_) => ended.await,
        };
        if !has_ended {
            process.signal_group(Signal::KILL);
            let _ = timeout(KILL_GRACE, process.exited()).await;
        }
        collector.finish();
    }
    let killed = value.clone();
    let _ = spawn_blocking(move || kill_by_environment(HOOK_TOKEN, |found| found == killed)).await;
    let left = find_by_environment(HOOK_TOKEN, &value).into_iter().find_map(|(pid, _)| Some((pid, read_stat(pid)?)));
    if let Some((pid, stat)) = left.filter(|(_, stat)| !stat.is_zombie) {
        mark_stuck(log, pid, group_gone(stat.group));
    }
}

fn pipes_of(pid: u32) -> io::Result<Pipes> {
    Pipes::new(reopen(pid, 1)?, reopen(pid, 2)?)
}

fn reopen(pid: u32, fd: u32) -> io::Result<File> {
    let path = format!("/proc/{pid}/fd/{fd}");
    let is_pipe = std::fs::read_link(&path)?.to_string_lossy().starts_with("pipe:");
    if !is_pipe {
        return Err(ErrorKind::InvalidInput.into());
    }
    File::open(path)
}
