//! Starts a service in a container, or moves a running one into a container.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

use super::launcher::{EXECUTE, IS_AVAILABLE, NAME, REAP};
use super::{Containers, cgroup, scope};
use crate::host::marks::INSTANCE_MARK;
use crate::host::process::{Account, Process};
use crate::host::systemd::BusError;
use crate::host::task::spawn;
use crate::tools::releases::Release;

/// BOUND: the wait for an exit status. Only a stopped subreaper takes this long.
const STATUS_LIMIT: Duration = Duration::from_secs(2);

/// One start of a service.
#[derive(Debug)]
pub struct Launch<'a> {
    /// The service's containers.
    pub containers: &'a Containers,
    /// The release to start.
    pub release: &'a Release,
    /// The service's user, or `None` for the agent's.
    pub account: Option<&'a Account>,
    /// The service's data folder.
    pub data: PathBuf,
    /// The pid of the log writer. It joins a scope, so that it outlives the agent's unit.
    pub writer: Option<u32>,
}

/// The connection to a subreaper that this agent started.
#[derive(Debug)]
pub struct Reaper(BufReader<UnixStream>);

impl Reaper {
    /// The exit status of the main process, which must have exited.
    pub async fn exit_status(mut self) -> Option<ExitStatus> {
        tokio::time::timeout(STATUS_LIMIT, receive(&mut self.0)).await.ok()?.ok()?.map(ExitStatus::from_raw)
    }
}

impl Launch<'_> {
    /// The command that runs `program` with `mark`. The caller adds the folder, the environment and the output.
    #[must_use]
    pub fn command(&self, mut program: Command, mark: &str) -> Command {
        if !IS_AVAILABLE.load(Ordering::Relaxed) {
            program.env(INSTANCE_MARK, mark).stdin(Stdio::null());
            return program;
        }
        // This path stays valid when an upgrade replaces the file.
        let mut command = Command::new("/proc/self/exe");
        let user = self.account.map_or("", |account| &account.name);
        command.arg0(NAME).args([&self.containers.prefix, &self.release.ident.to_string(), mark, user]);
        command.arg(program.get_program()).args(program.get_args());
        self.account.inspect(|account| account.set_environment(&mut command));
        command
    }

    /// Starts a command from [`Self::command`], and returns the service's main process.
    ///
    /// # Errors
    /// The program can't be executed.
    pub async fn spawn(&self, mut command: Command) -> io::Result<(Process, Option<Reaper>)> {
        if !IS_AVAILABLE.load(Ordering::Relaxed) {
            return Ok((Process::spawn_as(&mut command, self.account).await.map_err(|error| error.source)?, None));
        }
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        let mut socket = BufReader::with_capacity(64, UnixStream::from_std(ours)?);
        let mut launcher = Process::spawn(command.stdin(OwnedFd::from(theirs))).await.map_err(|error| error.source)?;
        // The command holds the socket and the output pipe open.
        drop(command);
        let is_contained = self.containers.enclose(launcher.pid(), &[], self.writer, self.release, &self.data).await;
        // A launcher that has failed already has left its message.
        let _ = socket.write_u8(if is_contained { EXECUTE } else { REAP }).await;
        let Some(answer) = receive(&mut socket).await.transpose() else { return Ok((launcher, None)) };
        spawn(async move {
            launcher.exited().await;
            launcher.reap();
        });
        let main = Process::watch(answer?.cast_unsigned()).ok_or_else(|| io::Error::other("its process is gone"))?;
        let _ = socket.write_u8(REAP).await;
        Ok((main, Some(Reaper(socket))))
    }
}

/// Reads the launcher's next number. Returns `None` if it has closed the socket.
async fn receive(socket: &mut BufReader<UnixStream>) -> io::Result<Option<i32>> {
    let mut line = String::new();
    socket.read_line(&mut line).await?;
    match line.trim().strip_prefix('!') {
        Some(error) => Err(error.parse().map_or_else(|_| io::Error::other(error), io::Error::from_raw_os_error)),
        None => Ok(line.trim().parse().ok()),
    }
}

impl Containers {
    /// Moves a service that an older agent started into a scope or a cgroup, with its descendants.
    pub async fn enclose_running(&self, main: u32, writer: Option<u32>, release: &Release, data: &Path) {
        if !self.members().iter().any(|member| member.pid == main) {
            self.enclose(main, &super::members::relatives_of(main), writer, release, data).await;
        }
    }

    /// Moves processes into a scope, or else into a cgroup. Returns false if neither is possible.
    async fn enclose(&self, main: u32, others: &[u32], writer: Option<u32>, release: &Release, data: &Path) -> bool {
        let name = self.name(main, &release.ident);
        match scope::create(&name, [main].into_iter().chain(writer).collect(), release, data).await {
            Ok(()) => {
                // systemd moves no descendants, and would refuse the scope if a listed one had exited.
                let parents = writer.into_iter().chain((!others.is_empty()).then_some(main));
                parents.for_each(|pid| cgroup::join_scope_of(main, pid));
                return true;
            }
            Err(BusError::NoSystemd | BusError::NotRoot) => {}
            Err(_) if scope::is_shutting_down().await => std::future::pending().await,
            Err(error) => tracing::warn!(%error, "the service gets no unit of its own"),
        }
        cgroup::create(&name, main, others)
            .inspect_err(|error| tracing::info!(%error, "the service gets no cgroup"))
            .is_ok()
    }

    /// The path prefix of the cgroups that this agent creates for the service.
    #[must_use]
    pub fn cgroup_prefix(&self) -> Option<PathBuf> {
        Some(cgroup::own_folder()?.join(&self.prefix))
    }
}
