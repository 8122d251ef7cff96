//! A handle to a process that this or a previous agent run started.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use rollcall_packages::watch_exit;
use rustix::process::Signal;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::inherited::stop_ignoring_signals;
use super::launch::launch;
use super::signal::{ProcessKey, may_be_ours, signal_group};
use super::{Account, group_exists, members_of_group, read_stat};

/// Retries on ETXTBSY. A concurrently forked child can briefly hold a newly written executable open.
const BUSY_RETRIES: u32 = 20;
const BUSY_PAUSE: Duration = Duration::from_millis(5);

/// A process. One that an agent started leads its own process group.
#[derive(Debug)]
pub struct Process {
    pid: u32,
    start_time: u64,
    /// Becomes readable when the process exits.
    exit: AsyncFd<OwnedFd>,
    /// The child to reap. `None` for an adopted process.
    child: Option<Child>,
}

/// Why a program couldn't be started.
#[derive(Debug, thiserror::Error)]
#[error("can't run {program}: {source}{}", hint(source))]
pub struct SpawnError {
    /// The program, and the user if one was set.
    pub program: String,
    /// The operating system's error.
    #[source]
    pub source: io::Error,
}

/// The errno for a file in no executable format.
const ENOEXEC: i32 = 8;

fn hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::NotFound => " (it, or the interpreter in its first line, is missing)",
        io::ErrorKind::PermissionDenied => {
            " (check that it is executable, and that its user may enter every folder above it)"
        }
        _ if error.raw_os_error() == Some(ENOEXEC) => " (a script needs a first line like #!/bin/sh)",
        _ => "",
    }
}

impl Process {
    /// Starts a program in a process group of its own, as the agent's user.
    ///
    /// # Errors
    /// [`SpawnError`]
    pub async fn spawn(command: &mut Command) -> Result<Self, SpawnError> {
        Self::spawn_as(command, None).await
    }

    /// Starts a program in its own process group, with the groups and login variables of `account`. `None` means the
    /// agent's user.
    ///
    /// # Errors
    /// [`SpawnError`]
    pub async fn spawn_as(command: &mut Command, account: Option<&Account>) -> Result<Self, SpawnError> {
        stop_ignoring_signals();
        command.process_group(0);
        let mut program = command.get_program().to_string_lossy().into_owned();
        if let Some(account) = account {
            account.set_environment(command);
            program = format!("{program} as {}", account.name);
        }
        let error = |source| SpawnError { program: program.clone(), source };
        let mut tries = 0;
        let mut child = loop {
            match launch(command, account) {
                Err(busy) if busy.kind() == io::ErrorKind::ExecutableFileBusy && tries < BUSY_RETRIES => {
                    tries += 1;
                    tokio::time::sleep(BUSY_PAUSE).await;
                }
                other => break other.map_err(error)?,
            }
        };
        let pid = child.id();
        // The pid cannot be reused before the child is reaped, so both calls refer to the child.
        let opened = open_exit_watch(pid).and_then(|exit| {
            read_stat(pid).map(|stat| (exit, stat)).ok_or_else(|| io::Error::other("can't read its status from /proc"))
        });
        match opened {
            Ok((exit, stat)) => Ok(Self { pid, start_time: stat.start_time, exit, child: Some(child) }),
            Err(source) => {
                let _ = child.kill();
                let _ = child.wait();
                Err(error(source))
            }
        }
    }

    /// Adopts a process from a previous agent run. Returns `None` if it has exited or the pid was reused.
    #[must_use]
    pub fn adopt(pid: u32, start_time: u64) -> Option<Self> {
        if !may_be_ours(pid) {
            return None;
        }
        let exit = open_exit_watch(pid).ok()?;
        // Check the identity after opening the watch, which always refers to the same process.
        let stat = read_stat(pid)?;
        (stat.start_time == start_time && stat.group == pid && !stat.is_zombie).then_some(Self {
            pid,
            start_time,
            exit,
            child: None,
        })
    }

    /// Watches any process that has not been reaped yet.
    #[must_use]
    pub fn watch(pid: u32) -> Option<Self> {
        let exit = open_exit_watch(pid).ok()?;
        Some(Self { pid, start_time: read_stat(pid)?.start_time, exit, child: None })
    }

    /// Whether the process has not exited yet.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        read_stat(self.pid).is_some_and(|stat| stat.start_time == self.start_time && !stat.is_zombie)
    }

    /// The process id, which is also the process group id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// The start time, in clock ticks since boot.
    #[must_use]
    pub fn start_time(&self) -> u64 {
        self.start_time
    }

    /// The time since the process started.
    #[must_use]
    pub fn age(&self) -> Duration {
        let ticks_per_second = rustix::param::clock_ticks_per_second().max(1);
        let started_at = Duration::from_millis(self.start_time.saturating_mul(1000) / ticks_per_second);
        rollcall_os::proc::uptime().unwrap_or_default().saturating_sub(started_at)
    }

    /// Completes once the process has exited.
    pub async fn exited(&self) {
        if self.exit.readable().await.is_err() {
            // The runtime is shutting down.
            std::future::pending::<()>().await;
        }
    }

    /// Whether any other process in the group is alive.
    pub fn has_other_members(&self) -> bool {
        members_of_group(self.pid).into_iter().any(|member| member != self.pid)
    }

    /// Completes once every process in the group has exited. A script's children may outlive it.
    pub async fn group_gone(&self) {
        self.exited().await;
        group_gone(self.pid).await;
    }

    /// Whether the group is empty, which requires the leader to be reaped. Much cheaper than scanning `/proc`.
    pub fn is_group_empty(&self) -> bool {
        !group_exists(self.pid)
    }

    /// Reaps the exited process and returns its status. Returns `None` for an adopted process.
    pub fn reap(&mut self) -> Option<ExitStatus> {
        self.child.as_mut()?.wait().ok()
    }

    /// Signals the process group. Returns false and sends nothing unless this process, alive or unreaped, still leads
    /// it.
    pub fn signal_group(&self, signal: Signal) -> bool {
        signal_group(ProcessKey { pid: self.pid, start_time: self.start_time }, signal)
    }
}

/// Completes once every process in the group has exited. The group id is not reused before then.
pub async fn group_gone(group: u32) {
    while let Some(member) = members_of_group(group).first() {
        if let Ok(exit) = open_exit_watch(*member) {
            // Check membership again after opening the watch, in case the pid was reused.
            let is_member = read_stat(*member).is_some_and(|stat| stat.group == group && !stat.is_zombie);
            if is_member && exit.readable().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

/// The deprecated constructor is unsound for types that may close or swap their descriptor; an `OwnedFd` does neither, and
/// its successor is `unsafe`, which this workspace forbids.
#[allow(deprecated)]
fn open_exit_watch(pid: u32) -> io::Result<AsyncFd<OwnedFd>> {
    AsyncFd::with_interest(watch_exit(pid)?, Interest::READABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_exit_is_seen_and_reaped() {
        let mut process = Process::spawn(Command::new("/bin/sh").args(["-c", "exit 7"])).await.unwrap();
        process.exited().await;
        assert_eq!(process.reap().unwrap().code(), Some(7));
        assert!(!process.signal_group(Signal::KILL), "a reaped pid may have been reused");
    }

    #[tokio::test]
    async fn adoption_requires_matching_pid_and_start_time() {
        let mut process = Process::spawn(Command::new("/bin/sleep").arg("60")).await.unwrap();
        assert!(Process::adopt(process.pid(), process.start_time() + 1).is_none());
        assert!(process.age() < Duration::from_secs(30), "{:?}", process.age());
        let adopted = Process::adopt(process.pid(), process.start_time()).unwrap();
        assert!(adopted.signal_group(Signal::KILL));
        adopted.exited().await;
        process.exited().await;
        process.reap();
        assert!(Process::adopt(process.pid(), process.start_time()).is_none());
    }

    #[tokio::test]
    async fn protected_pids_are_never_adopted() {
        let group = nix::unistd::getpgrp().as_raw().cast_unsigned();
        for pid in [0, 1, std::process::id(), group, u32::MAX] {
            let start_time = read_stat(pid).map_or(0, |stat| stat.start_time);
            assert!(Process::adopt(pid, start_time).is_none());
        }
    }

    #[tokio::test]
    async fn a_missing_program_is_named_with_a_hint() {
        let error = Process::spawn(&mut Command::new("/nowhere/hook")).await.unwrap_err().to_string();
        assert!(error.contains("/nowhere/hook") && error.contains("missing"), "{error}");
    }
}
