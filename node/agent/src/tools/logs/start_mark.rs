//! Marks where the output of a new process begins, so that a failure does not quote the process before it.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::host::disk::{DiskError, write_volatile_private};
use crate::host::task::spawn_blocking;

/// BOUND: a file system that hangs must not delay a start for long.
const LOOK_LIMIT: Duration = Duration::from_secs(1);

/// The ends of a service's logs just before a start.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct StartMark {
    /// The journal's records have a time.
    pub at: Timestamp,
    /// The lines of a file may have none.
    files: [Option<FileEnd>; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct FileEnd {
    /// The device and the inode, which a rotation keeps.
    identity: (u64, u64),
    length: u64,
    modified_at: (i64, i64),
}

impl FileEnd {
    fn of(file: &Metadata) -> Self {
        Self { identity: (file.dev(), file.ino()), length: file.len(), modified_at: (file.mtime(), file.mtime_nsec()) }
    }
}

impl StartMark {
    /// Marks the present, and the ends of these files.
    #[allow(clippy::disallowed_methods, reason = "the time only selects the lines to show")]
    pub async fn take(files: [Option<PathBuf>; 2]) -> Self {
        let look = move || files.map(|path| Some(FileEnd::of(&path?.metadata().ok()?)));
        let files = tokio::time::timeout(LOOK_LIMIT, spawn_blocking(look)).await;
        Self { at: Timestamp::now(), files: files.ok().and_then(Result::ok).unwrap_or_default() }
    }

    /// The stored mark. Without one, every line is shown.
    pub fn load(record: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(record).ok()?).ok()
    }

    pub fn store(&self, record: &Path) -> Result<(), DiskError> {
        write_volatile_private(record, &serde_json::to_vec(self).expect("numbers and times always serialise"))
    }

    /// The offset of the first new byte in this file, or `None` if the mark does not know the file.
    pub(super) fn offset_in(&self, file: &Metadata) -> Option<u64> {
        let now = FileEnd::of(file);
        let then = self.files.into_iter().flatten().find(|then| then.identity == now.identity)?;
        // Otherwise the new process has truncated it.
        let is_continued = now == then || now.length > then.length;
        Some(if is_continued { then.length } else { 0 })
    }
}
