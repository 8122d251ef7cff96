//! Storage errors. Each message tells the operator what to do.

use std::io;
use std::path::{Path, PathBuf};

use rollcall_rollout::TooOld;

/// Why durable state can't be used. Every case ends the process: a peer without its disk must not take part.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// Bytes on disk are not what was written, or something that must be there is missing.
    #[error(
        "{} is damaged: {what}. Nothing of it was used. Rebuild this peer from the others: on a healthy peer run \
         `rollcall cluster remove-peer ID` (`rollcall cluster status` lists the IDs), stop this peer, move its data \
         directory away, start it empty and run `rollcall cluster add-peer`, or in a secure cluster \
         `rollcall-coordinator join`",
        path.display()
    )]
    Damaged {
        /// The file, or the folder if no single file is to blame.
        path: PathBuf,
        /// A description of the damage.
        what: String,
    },
    /// The log lacks entries that this peer had acknowledged.
    #[error(
        "{} is outdated: it lacks log entries that this peer had acknowledged. It was restored from an old copy, or its \
         disk lost synced writes. A peer is never restored, only replaced: run `rollcall cluster remove-peer ID` (`rollcall \
         cluster status` lists the IDs), move this data directory away, start the peer empty and run `rollcall cluster \
         add-peer`, or in a secure cluster `rollcall-coordinator join`",
        path.display()
    )]
    Outdated {
        /// The data directory.
        path: PathBuf,
    },
    /// The disk is full.
    #[error(
        "no space left for {}, while trying to {action}: free space on its file system and start the peer again; \
         nothing that was acknowledged is lost",
        path.display()
    )]
    Full {
        /// The action that failed.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The permissions of a file or folder don't admit this user.
    #[error(
        "can't {action} {}: this user has no permission. A peer's user must own its data directory and everything in it \
         (`chown -R`). To restore, recover or inspect, use `sudo`",
        path.display()
    )]
    Denied {
        /// The action that failed.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file system doesn't let us write.
    #[error(
        "can't {action}: the file system of {} is read-only; make it writable (a file system that went read-only by \
         itself reports a failing disk: see `dmesg`) and start the peer again",
        path.display()
    )]
    ReadOnly {
        /// The action that failed.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Any other failure of the system.
    #[error("can't {action} {}: {source}", path.display())]
    Io {
        /// The action that failed.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Another process works in the folder.
    #[error(
        "{} is in use by another process: a data directory belongs to one peer; stop the other one, or give this one \
         its own `data_dir`",
        path.display()
    )]
    Locked {
        /// The data directory.
        path: PathBuf,
    },
    /// The data directory belongs to another peer.
    #[error(
        "{} belongs to {found}, but this peer is configured as {expected}: point `data_dir` to its own folder, or \
         correct the configuration",
        path.display()
    )]
    Foreign {
        /// The identity file.
        path: PathBuf,
        /// The stored identity.
        found: String,
        /// The expected identity.
        expected: String,
    },
    /// The files were written by a newer version of Rollcall.
    #[error(
        "{} has format version {found}, and this binary reads up to {supported}: start the version that wrote it, or \
         a newer one",
        path.display()
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its version.
        found: u16,
        /// The newest that this binary reads.
        supported: u16,
    },
    /// The checksum is valid, but this version can't decode the content.
    #[error(
        "{} holds what this binary ({version}, feature level {level}) doesn't know ({what}), and is undamaged: another \
         version of Rollcall wrote it. Start that version, or a newer one",
        path.display(),
        version = env!("CARGO_PKG_VERSION"),
        level = rollcall_rollout::known_level()
    )]
    Unknown {
        /// The file or folder.
        path: PathBuf,
        /// The decoder's error.
        what: String,
    },
    /// The cluster's feature level is higher than this binary supports.
    #[error(transparent)]
    TooOld(#[from] TooOld),
}

impl StorageError {
    /// Sorts a system error by what the operator can do about it.
    pub(crate) fn io(action: &'static str, path: impl Into<PathBuf>, source: io::Error) -> Self {
        let path = path.into();
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full { action, path, source },
            io::ErrorKind::PermissionDenied => Self::Denied { action, path, source },
            io::ErrorKind::ReadOnlyFilesystem => Self::ReadOnly { action, path, source },
            _ => Self::Io { action, path, source },
        }
    }

    /// Damage at `path`.
    pub(crate) fn damaged(path: impl Into<PathBuf>, what: impl Into<String>) -> Self {
        Self::Damaged { path: path.into(), what: what.into() }
    }

    /// Classifies a decoding error as a newer format or as damage.
    pub(crate) fn codec(path: impl Into<PathBuf>, error: bincode::CodecError) -> Self {
        match error {
            bincode::CodecError::Version { found, supported, .. } if found != 0 => {
                Self::Newer { path: path.into(), found, supported }
            }
            bincode::CodecError::Malformed(what) => Self::Unknown { path: path.into(), what },
            error => Self::damaged(path, error.to_string()),
        }
    }
}

/// openraft's traits need an `io::Error`. This wraps ours and keeps its message.
impl From<StorageError> for io::Error {
    fn from(error: StorageError) -> Self {
        let kind = match &error {
            StorageError::Damaged { .. }
            | StorageError::Outdated { .. }
            | StorageError::Newer { .. }
            | StorageError::Unknown { .. }
            | StorageError::TooOld(_) => io::ErrorKind::InvalidData,
            StorageError::Full { source, .. }
            | StorageError::Denied { source, .. }
            | StorageError::ReadOnly { source, .. }
            | StorageError::Io { source, .. } => source.kind(),
            StorageError::Locked { .. } => io::ErrorKind::ResourceBusy,
            StorageError::Foreign { .. } => io::ErrorKind::InvalidInput,
        };
        Self::new(kind, error)
    }
}

/// Adds the action and the path to a system error.
pub(crate) trait IoContext<T> {
    /// The error says that it couldn't `action` `path`.
    fn at(self, action: &'static str, path: &Path) -> Result<T, StorageError>;
}

impl<T> IoContext<T> for io::Result<T> {
    fn at(self, action: &'static str, path: &Path) -> Result<T, StorageError> {
        self.map_err(|source| StorageError::io(action, path, source))
    }
}
