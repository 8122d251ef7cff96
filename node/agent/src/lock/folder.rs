//! The files in `data_dir/locks`. Only the agent's user can enter that folder.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rollcall_steps::{LockClaim, LockProgress};
use serde::{Deserialize, Serialize};
use tokio::net::{UnixListener, UnixStream};

use super::protocol::line;
use crate::disk::{DiskError, create_dir, read_sealed_text, seal_text, sync_dir, write_atomic};

/// What a restarted agent needs to finish a lock. A new field needs a default.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub id: u64,
    pub purpose: String,
    /// Identifies the processes of the lock's hooks.
    pub hook_token: [u8; 16],
    /// The groups whose `drain` may have started, and whose `undrain` has not ended.
    pub drained: Vec<String>,
    /// The boot in which the command was allowed to run.
    pub started_in: Option<String>,
}

impl Record {
    pub fn claim(&self) -> LockClaim {
        let progress = if self.started_in.is_some() { LockProgress::Drained } else { LockProgress::Requested };
        LockClaim { id: self.id, purpose: self.purpose.clone(), progress, detail: String::new() }
    }
}

#[derive(Debug)]
pub(super) struct LockFolder(PathBuf);

impl LockFolder {
    pub fn of(data_dir: &Path) -> Self {
        Self(data_dir.join("locks"))
    }

    /// The file that the caller and its command keep locked. It is empty unless the caller expects a reboot.
    pub fn command_file(&self) -> PathBuf {
        self.0.join("command")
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

    pub fn listen(&self) -> io::Result<UnixListener> {
        create_dir(&self.0).map_err(io::Error::other)?;
        fs::set_permissions(&self.0, Permissions::from_mode(0o700))?;
        let folder = File::open(&self.0)?;
        remove_if_present(&socket_in(&folder))?;
        UnixListener::bind(socket_in(&folder))
    }

    pub async fn connect(&self) -> io::Result<UnixStream> {
        let folder = File::open(&self.0)?;
        UnixStream::connect(socket_in(&folder)).await
    }

    pub fn load_record(&self) -> Result<Option<Record>, DiskError> {
        Ok(read_sealed_text(&self.record())?.and_then(|text| serde_json::from_str(&text).ok()))
    }

    pub fn store_record(&self, record: &Record) -> Result<(), DiskError> {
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

/// A socket's path has at most 107 bytes. This one is short wherever the folder is.
fn socket_in(folder: &File) -> PathBuf {
    format!("/proc/self/fd/{}/socket", folder.as_raw_fd()).into()
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
