//! The *keeper*: this program as the parent of a job's process. It does for that process what the agent does for a hook,
//! and needs no agent for it: it bounds the output, enforces the time limit, and stores the exit code.
//!
//! Its standard output is the locked command file, by which the agent sees that it lives. The job gets its standard input.

use std::io;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use rustix::process::{Signal, WaitOptions, getpid, set_child_subreaper, wait};
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;

use super::folder::{TryFolder, load_json, store_json};
use crate::host::marks::{KEEPER, TASK_FOLDER};
use crate::host::process::{Process, ProcessKey, kill_all, read_stat, signal_process};
use crate::service::driver::{OutputSink, leftovers_exited};
use crate::tools::contain::relatives_of;
use crate::tools::releases::hook_command;

/// The wait between SIGTERM and SIGKILL.
const KILL_GRACE: Duration = Duration::from_secs(5);

/// BOUND: the wait for the end of the output, and the same while a background process may keep it open.
const OUTPUT_LIMIT: Duration = Duration::from_secs(10);
const OPEN_OUTPUT_LIMIT: Duration = Duration::from_millis(500);

/// What the keeper runs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Work {
    pub program: PathBuf,
    /// `/bin/sh` runs the program if it has no `#!` line.
    pub is_script: bool,
    pub arguments: Vec<String>,
    /// Otherwise it inherits the agent's environment too.
    pub has_clean_environment: bool,
    pub environment: Vec<(String, String)>,
    pub timeout_ms: u64,
}

/// What the keeper leaves behind.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub end: End,
    /// The keeper has got SIGTERM, as in a shutdown.
    pub was_terminated: bool,
}

/// How the work has ended.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum End {
    /// A signal gives 128 plus its number.
    Exited(i32),
    TimedOut {
        after_ms: u64,
    },
    NotStarted(String),
}

/// Acts as the keeper, if this process was started as one.
#[must_use]
pub fn run_keeper_if_called() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    arguments.next().filter(|name| name == KEEPER)?;
    let folder = TryFolder(arguments.next()?.into());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let outcome = runtime.and_then(|runtime| runtime.block_on(keep(&folder)));
    let outcome = outcome.unwrap_or_else(|it| Outcome { end: End::NotStarted(it.to_string()), was_terminated: false });
    let mut stored = store_json(&folder.outcome(), &outcome);
    if stored.is_err() {
        // The output may be what has filled the disk.
        let _ = std::fs::remove_file(folder.output().with_added_extension("1"));
        stored = store_json(&folder.outcome(), &outcome);
    }
    Some(if stored.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Fails only before the work has started.
async fn keep(folder: &TryFolder) -> io::Result<Outcome> {
    let work: Work = load_json(&folder.work()).ok_or_else(|| io::Error::other("its description is lost"))?;
    set_child_subreaper(Some(getpid()))?;
    let mut exits = signal(SignalKind::child())?;
    // A shutdown signals every process. The keeper stays until the work has ended.
    let mut terminations = signal(SignalKind::terminate())?;
    let _hangups = signal(SignalKind::hangup())?;
    let sink = OutputSink::open(&folder.output(), None, None).await?;
    let writer = sink.writer_pid();
    let mut command = work.command(folder);
    sink.redirect(&mut command)?;
    let pid = Process::spawn(&mut command).await.map_err(io::Error::other)?.pid();
    drop(command);
    let writing = sink.supervise_writer(Some(pid));

    let exit = async {
        loop {
            if let Some(code) = reap_children(pid) {
                return code;
            }
            exits.recv().await;
        }
    };
    let exit = timeout(Duration::from_millis(work.timeout_ms), exit).await;
    let end = exit.map_or(End::TimedOut { after_ms: work.timeout_ms }, End::Exited);
    if matches!(end, End::TimedOut { .. }) {
        end_descendants(writer).await;
    }
    if let Some(writing) = writing {
        let limit = if descendants(writer).is_empty() { OUTPUT_LIMIT } else { OPEN_OUTPUT_LIMIT };
        let _ = timeout(limit, writing).await;
    }
    let was_terminated = timeout(Duration::ZERO, terminations.recv()).await.is_ok();
    Ok(Outcome { end, was_terminated })
}

impl Work {
    fn command(&self, folder: &TryFolder) -> Command {
        let mut command = if self.is_script { hook_command(&self.program) } else { Command::new(&self.program) };
        if self.has_clean_environment {
            command.env_clear();
        }
        command.args(&self.arguments).envs(self.environment.iter().cloned()).env(TASK_FOLDER, &folder.0);
        command.current_dir("/");
        command
    }
}

/// Reaps the children that have exited, and returns the exit code of `main` if it is one of them.
fn reap_children(main: u32) -> Option<i32> {
    let mut code = None;
    while let Ok(Some((child, status))) = wait(WaitOptions::NOHANG) {
        if child.as_raw_pid().cast_unsigned() == main {
            code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
        }
    }
    code
}

/// The work's live processes. As a subreaper, the keeper is an ancestor of its daemons too.
fn descendants(writer: Option<u32>) -> Vec<ProcessKey> {
    let key = |pid| {
        let stat = read_stat(pid).filter(|stat| !stat.is_zombie && Some(stat.group) != writer)?;
        Some(ProcessKey { pid, start_time: stat.start_time })
    };
    relatives_of(std::process::id()).into_iter().filter_map(key).collect()
}

async fn end_descendants(writer: Option<u32>) {
    let mut signalled = descendants(writer);
    signalled.retain(|process| signal_process(*process, Signal::TERM));
    let _ = timeout(KILL_GRACE, leftovers_exited(&signalled)).await;
    kill_all(|| descendants(writer));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::host::disk::recorded::assert_json_is_kept("work", load_json::<Work>);
        crate::host::disk::recorded::assert_json_is_kept("outcome", load_json::<Outcome>);
    }
}
