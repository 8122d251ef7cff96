//! The files in `data_dir/locks`. Only the agent's user can enter that folder.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rollcall_ident::GroupName;
use rollcall_steps::{Drain, LockCall, LockCallState, Reason, RunToken};
use serde::{Deserialize, Serialize};
use tokio::net::{UnixListener, UnixStream};

use super::protocol::line;
use crate::host::disk::{DiskError, Layout, create_dir, read_sealed_text, seal_text, sync_dir, write_atomic};

/// What a restarted agent needs to finish a lock. A new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub id: u64,
    pub purpose: String,
    /// Only version 0.2 fills this: identifies the processes of the lock's hooks.
    pub hook_token: [u8; 16],
    /// Only version 0.2 fills this: the groups that may be drained.
    pub drained: Vec<String>,
    /// The boot in which the command was allowed to run.
    pub started_in: Option<String>,
    /// The values of the caller's `--accept`.
    #[serde(default)]
    pub accepted: Vec<String>,
}

impl Record {
    /// The turn of a caller that is not connected.
    pub fn call(&self) -> LockCall {
        let state = if self.started_in.is_some() { LockCallState::Running } else { LockCallState::Withdrawn };
        LockCall { id: self.id, purpose: self.purpose.clone(), skips_drain: false, state, detail: String::new() }
    }
}

/// The drain of this service for a lock that version 0.2 has not finished.
pub(crate) fn drain_of_older_agent(layout: &Layout, group: &GroupName) -> Result<Option<Drain>, DiskError> {
    let record = LockFolder::of(layout.root()).load_record()?.filter(|it| it.drained.contains(&group.to_string()));
    Ok(record.map(|it| Drain {
        reason: Reason::Lock,
        is_complete: it.started_in.is_some(),
        token: Some(RunToken(it.hook_token)),
    }))
}

/// What a caller connects for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Socket {
    Turns,
    /// The result of a lock whose command has ended.
    Verification,
}

#[derive(Debug)]
pub(crate) struct LockFolder(PathBuf);

impl LockFolder {
    pub fn of(data_dir: &Path) -> Self {
        Self(data_dir.join("locks"))
    }

    /// Another folder with a command file.
    pub fn at(folder: PathBuf) -> Self {
        Self(folder)
    }

    /// The file that the caller and its command keep locked. It is empty unless the caller expects a reboot.
    pub fn command_file(&self) -> PathBuf {
        self.0.join("command")
    }

    pub fn open_command_file(&self) -> io::Result<File> {
        File::options().read(true).write(true).open(self.command_file())
    }

    /// Replaces the command file, because the command of a revoked lock may still hold the old one.
    pub fn renew_command_file(&self) -> io::Result<()> {
        remove_if_present(&self.command_file())?;
        File::create_new(self.command_file()).map(drop)
    }

    /// Completes when no process holds the command file. Returns whether the caller expects a reboot.
    pub async fn wait_for_command(&self) -> io::Result<bool> {
        let file = File::options().create(true).append(true).open(self.command_file())?;
        let (done, outcome) = tokio::sync::oneshot::channel();
        // The wait can't be cancelled, so it stays out of the small blocking pool.
        std::thread::Builder::new().spawn(move || drop(done.send(file.lock().and_then(|()| file.metadata()))))?;
        Ok(outcome.await.map_err(io::Error::other)??.len() > 0)
    }

    pub(super) fn listen(&self, socket: Socket) -> io::Result<UnixListener> {
        create_dir(&self.0).map_err(io::Error::other)?;
        fs::set_permissions(&self.0, Permissions::from_mode(0o700))?;
        let folder = File::open(&self.0)?;
        remove_if_present(&socket.path_in(&folder))?;
        UnixListener::bind(socket.path_in(&folder))
    }

    pub(super) async fn connect(&self, socket: Socket) -> io::Result<UnixStream> {
        let folder = File::open(&self.0)?;
        UnixStream::connect(socket.path_in(&folder)).await
    }

    pub(super) fn load_record(&self) -> Result<Option<Record>, DiskError> {
        Ok(read_sealed_text(&self.record())?.and_then(|text| serde_json::from_str(&text).ok()))
    }

    pub(super) fn store_record(&self, record: &Record) -> Result<(), DiskError> {
        write_atomic(&self.record(), seal_text(&line(record)).as_bytes())
    }

    pub fn remove_record(&self) -> Result<(), DiskError> {
        remove_if_present(&self.record()).map_err(DiskError::new("remove", &self.record()))?;
        sync_dir(&self.0)
    }

    fn record(&self) -> PathBuf {
        self.0.join("record")
    }
}

impl Socket {
    /// A socket's path has at most 107 bytes. This one is short wherever the folder is.
    fn path_in(self, folder: &File) -> PathBuf {
        let name = if matches!(self, Self::Turns) { "socket" } else { "verification" };
        format!("/proc/self/fd/{}/{name}", folder.as_raw_fd()).into()
    }
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::host::disk::recorded::assert_json_is_kept("record", |file| {
            LockFolder(file.parent().unwrap().to_owned()).load_record().unwrap()
        });
    }
}
