//! Captures a service's output. The service writes to a pipe, and a small writer process copies it to a bounded log.
//!
//! A plain file would not work: `> /dev/stderr` in a script truncates it or fails for another user, and a burst between
//! two size checks could fill the disk. The agent cannot read the pipe either, because the service must not block or
//! die while the agent is down. The writer outlives the agent, and the agent replaces a writer that dies.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tokio::task::JoinHandle;

use super::log::WRITER_BYTES;
use crate::host::backoff::Backoff;
use crate::host::disk::append_private;
use crate::host::marks::WRITER_MARK;
use crate::host::process::{
    Account, Process, environment_value, find_by_environment, open_pipe, pipe_id, read_stat, reopen_pipe,
};
use crate::host::task::spawn;
use crate::tools::contain::join_scope_of;

/// Environment variable of the service that holds the id of its output pipe.
const PIPE_MARK: &str = "ROLLCALL_OUTPUT";

/// The writer's script. It runs under `sh`, which hooks need anyway.
const SCRIPT: &str = include_str!("write-log.sh");

/// The destination of a new process's stdout and stderr.
pub(crate) struct OutputSink {
    end: File,
    log: PathBuf,
    /// The pipe's id and its writer process. `None` if there is no writer; `end` is then the log file.
    writer: Option<(u64, Process)>,
}

impl OutputSink {
    /// Opens a pipe and starts its writer. `cgroups` is the path prefix of the service's cgroups.
    ///
    /// # Errors
    /// The pipe or the log cannot be opened.
    pub(crate) async fn open(log: &Path, account: Option<&Account>, cgroups: Option<PathBuf>) -> io::Result<Self> {
        let (reader, end) = open_pipe(account)?;
        let pipe = pipe_id(&end)?;
        let log = log.to_owned();
        match start_writer(reader.into(), pipe, &log, cgroups).await {
            Ok(writer) => Ok(Self { end, log, writer: Some((pipe, writer)) }),
            Err(error) => {
                tracing::warn!(%error, "could not start a log writer; the service writes its log directly");
                Ok(Self { end: append_private(&log)?, log, writer: None })
            }
        }
    }

    /// The pid of the writer.
    pub(crate) fn writer_pid(&self) -> Option<u32> {
        self.writer.as_ref().map(|(_, writer)| writer.pid())
    }

    /// Redirects the command's stdout and stderr to this sink.
    ///
    /// # Errors
    /// The file descriptor cannot be duplicated.
    pub(crate) fn redirect(&self, command: &mut Command) -> io::Result<()> {
        command.stdout(self.end.try_clone()?).stderr(self.end.try_clone()?);
        if let Some((pipe, _)) = &self.writer {
            command.env(PIPE_MARK, pipe.to_string());
        }
        Ok(())
    }

    /// Keeps a writer running while the process `service` has the pipe open. `service` is `None` if the start failed.
    /// The returned task finishes when all output is in the log.
    pub(crate) fn supervise_writer(self, service: Option<u32>) -> Option<JoinHandle<()>> {
        let (pipe, writer) = self.writer?;
        Some(spawn(supervise_writer(Some(writer), pipe, service, self.log)))
    }
}

/// Keeps a writer running for an adopted service. Returns `None` if the service writes its log directly.
pub(super) fn supervise_adopted_writer(service: u32, log: &Path) -> Option<JoinHandle<()>> {
    Some(spawn(supervise_writer(find_writer(service), pipe_of(service)?, Some(service), log.to_owned())))
}

/// The writer of a running service.
pub(super) fn find_writer(service: u32) -> Option<Process> {
    writer_of(pipe_of(service)?)
}

/// The service's output pipe. If the service has overwritten its environment, only a running writer identifies the pipe.
fn pipe_of(service: u32) -> Option<u64> {
    environment_value(service, PIPE_MARK).and_then(|pipe| pipe.parse().ok()).or_else(|| {
        let outputs = [1, 2].into_iter().filter_map(|fd| std::fs::metadata(format!("/proc/{service}/fd/{fd}")).ok());
        let mut pipes = outputs.filter(|output| output.file_type().is_fifo()).map(|output| output.ino());
        pipes.find(|pipe| writer_of(*pipe).is_some())
    })
}

fn writer_of(pipe: u64) -> Option<Process> {
    let found = find_by_environment(WRITER_MARK, &format!("{pipe}")).into_iter().filter(|(_, rest)| rest.is_empty());
    // The writer's children inherit the mark. The writer is their process group leader.
    let writer = found.filter_map(|(pid, _)| Some((pid, read_stat(pid)?))).find(|(pid, stat)| stat.group == *pid);
    writer.and_then(|(pid, stat)| Process::adopt(pid, stat.start_time))
}

async fn supervise_writer(mut writer: Option<Process>, pipe: u64, service: Option<u32>, log: PathBuf) {
    let mut backoff = Backoff::standard();
    loop {
        if let Some(writer) = &mut writer {
            writer.exited().await;
            writer.reap();
        }
        // If the service no longer has the pipe open, the writer's exit is expected.
        let Some(reader) = service.and_then(|service| reopen_pipe(service, pipe)) else { return };
        tracing::warn!(log = %log.display(), "the service's log writer has exited; starting another writer");
        writer = start_writer(reader.into(), pipe, &log, None)
            .await
            .inspect_err(|error| tracing::warn!(%error, "the service will block once the pipe is full"))
            .ok();
        if let (Some(service), Some(writer)) = (service, &writer) {
            join_scope_of(service, writer.pid());
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

async fn start_writer(reader: Stdio, pipe: u64, log: &Path, cgroups: Option<PathBuf>) -> io::Result<Process> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", SCRIPT, "write-log"]).arg(log).arg(WRITER_BYTES.to_string()).args(cgroups);
    // Clear the environment: an inherited mark would make the writer look like part of a service or hook.
    command.env_clear().env("LC_ALL", "C").env(WRITER_MARK, pipe.to_string());
    if let Some(path) = std::env::var_os("PATH") {
        command.env("PATH", path);
    }
    command.current_dir("/").stdin(reader).stdout(Stdio::null()).stderr(Stdio::null());
    Process::spawn(&mut command).await.map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::{Duration, Instant};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    async fn start(log: &Path, script: &str) -> (Process, JoinHandle<()>) {
        let sink = OutputSink::open(log, None, None).await.unwrap();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]);
        sink.redirect(&mut command).unwrap();
        let process = Process::spawn(&mut command).await.unwrap();
        drop(command);
        let writing = sink.supervise_writer(Some(process.pid())).unwrap();
        (process, writing)
    }

    fn size(path: &Path) -> u64 {
        fs::metadata(path).map_or(0, |metadata| metadata.len())
    }

    #[tokio::test]
    async fn output_burst_is_bounded_and_its_tail_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("run.log");
        let (mut process, mut writing) =
            start(&log, "head -c 60000000 /dev/zero | tr '\\0' x; echo; echo the end").await;
        let begun = Instant::now();
        let mut largest = 0;
        while tokio::time::timeout(Duration::from_millis(1), &mut writing).await.is_err() {
            largest = size(&log).max(largest);
            assert!(begun.elapsed() < LIMIT, "the log isn't finished");
        }
        process.reap();
        assert!(largest > 0 && largest <= 2 * WRITER_BYTES, "{largest}");
        let aside = log.with_extension("log.1");
        assert!(size(&aside) > WRITER_BYTES && size(&aside) <= 2 * WRITER_BYTES, "{}", size(&aside));
        let text = fs::read_to_string(&log).unwrap();
        assert!(
            text.starts_with("-- what was printed before is in run.log.1; what was printed before that is left out\n")
        );
        assert!(text.ends_with("x\nthe end\n"));
    }

    #[tokio::test]
    async fn reopening_stderr_does_not_fail_or_truncate_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("run.log");
        let (mut process, writing) = start(&log, "echo one; echo two > /dev/stderr; echo three > /dev/stdout").await;
        tokio::time::timeout(LIMIT, writing).await.unwrap().unwrap();
        process.reap();
        assert_eq!(fs::read_to_string(&log).unwrap(), "one\ntwo\nthree\n");
    }

    #[tokio::test]
    async fn a_writer_that_was_killed_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("run.log");
        let go = dir.path().join("go");
        // Only a running service gets a new writer, so the script waits until its line is in the log.
        let script = format!(
            "echo one; until [ -e {go:?} ]; do sleep 0.02; done; echo two; until grep -q two {log:?}; do sleep 0.02; done"
        );
        let (mut process, writing) = start(&log, &script).await;
        let begun = Instant::now();
        while size(&log) == 0 {
            assert!(begun.elapsed() < LIMIT, "nothing was written");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        // ORDER: the kernel shows no environment until the exec has ended.
        let pipe = environment_value(process.pid(), PIPE_MARK).unwrap();
        crate::host::process::kill_by_environment(WRITER_MARK, |found| found == pipe);
        fs::write(&go, "").unwrap();
        tokio::time::timeout(LIMIT, writing).await.unwrap().unwrap();
        process.reap();
        assert_eq!(fs::read_to_string(&log).unwrap(), "one\ntwo\n");
    }
}
