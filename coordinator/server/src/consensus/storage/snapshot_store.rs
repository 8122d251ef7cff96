//! A peer's folder of snapshots. The newest valid one is current.
//!
//! # Invariants
//! - A file gets its final name only when it is durable: write and sync under a temporary name, rename, sync the
//!   folder.
//! - A received snapshot is used only after all its checksums have been verified.
//! - Only the newest is kept. The log may be purged up to it, so an older one could leave a gap.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rollcall_ident::{Revision, StableSort as _};

use super::disk::LogIdV1;
use super::error::{IoContext as _, StorageError};
use super::files::{create_dir_durable, remove_leftovers, rename_durable, sync_dir, temp_path};
use super::snapshot_file::{Loaded, SnapshotFile, SyncedFile};
use super::types::{Snapshot, SnapshotMeta};
use crate::host::environment;

const EXTENSION: &str = "snap";

/// The folder for damaged snapshots. They are kept for diagnosis and never read again.
const DAMAGED_EXTENSION: &str = "damaged";

/// The snapshots of a peer. A clone is a handle on the same folder. Its functions block: call them off the runtime.
#[derive(Debug, Clone)]
pub struct SnapshotStore {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    dir: PathBuf,
    current: Mutex<Option<(Snapshot, Coverage)>>,
    /// Held from a snapshot's rename until the older files are removed, so that no writer removes another's file.
    publishing: Mutex<()>,
    temporary_count: AtomicU64,
}

/// What a snapshot spares the next start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Coverage {
    /// Its last entry.
    pub revision: Revision,
    /// The feature level of its state.
    pub feature_level: u32,
    /// It has the history after this revision.
    pub history_floor: Revision,
    /// The [`AppliedState::apply_time`](super::AppliedState::apply_time) of its state.
    pub apply_time: Duration,
}

impl Coverage {
    fn of_loaded(contents: &Loaded) -> Self {
        Self {
            revision: Revision(contents.head.last_log_id.map_or(0, |last| last.index)),
            feature_level: contents.state.feature_level(),
            history_floor: contents.history_floor,
            apply_time: Duration::ZERO,
        }
    }
}

impl SnapshotStore {
    /// Opens the folder, removes what interrupted writes left, and loads the newest snapshot that is whole.
    ///
    /// # Errors
    /// An I/O error. If all snapshots are damaged, the store opens without one.
    pub(super) fn open(dir: &Path) -> Result<(Self, Option<Loaded>), StorageError> {
        create_dir_durable(dir)?;
        remove_leftovers(dir)?;
        let (mut current, mut loaded) = (None, None);
        for path in snapshot_files(dir)? {
            let read = SnapshotFile::open(&path).and_then(|file| {
                let contents = file.load(|_| Ok(()))?;
                Ok((Snapshot { meta: contents.meta(&path)?, snapshot: file }, contents))
            });
            match read {
                Ok((snapshot, contents)) => {
                    current = Some((snapshot, Coverage::of_loaded(&contents)));
                    loaded = Some(contents);
                    break;
                }
                Err(error @ StorageError::Damaged { .. }) => {
                    tracing::error!(%error, "a snapshot is damaged; going on without it");
                    fs::rename(&path, path.with_extension(DAMAGED_EXTENSION)).at("put aside", &path)?;
                    sync_dir(dir)?;
                }
                Err(error) => return Err(error),
            }
        }
        let shared = Shared {
            dir: dir.to_owned(),
            current: Mutex::new(current),
            publishing: Mutex::default(),
            temporary_count: AtomicU64::new(0),
        };
        Ok((Self { shared: Arc::new(shared) }, loaded))
    }

    /// The newest snapshot.
    pub fn current(&self) -> Option<Snapshot> {
        self.lock_current().as_ref().map(|(snapshot, _)| snapshot.clone())
    }

    /// What the newest snapshot covers. Without one, all is zero.
    pub fn coverage(&self) -> Coverage {
        self.lock_current().as_ref().map(|(_, coverage)| *coverage).unwrap_or_default()
    }

    /// A new path for a snapshot that is being written. A leftover file is removed at the next start.
    pub(super) fn temporary_path(&self) -> PathBuf {
        let number = self.shared.temporary_count.fetch_add(1, Ordering::Relaxed);
        temp_path(&self.shared.dir.join(format!("unfinished-{number}")))
    }

    /// Gives the finished snapshot at `written` its name and makes it the current one, unless a newer one came meanwhile.
    pub(super) fn publish(
        &self,
        meta: SnapshotMeta,
        coverage: Coverage,
        written: &Path,
    ) -> Result<Snapshot, StorageError> {
        let _one_at_a_time = self.shared.publishing.lock().unwrap_or_else(PoisonError::into_inner);
        let path = self.path_of(meta.last_log_id.as_ref().map(Into::into));
        // CRASH: before the rename, a restart uses the old snapshot and log. After it, a restart uses the new snapshot.
        if written != path {
            rename_durable(written, &path)?;
        }
        let snapshot = Snapshot { meta, snapshot: SnapshotFile::open(&path)? };
        {
            let mut current = self.lock_current();
            if current.as_ref().is_none_or(|(current, _)| current.meta.last_log_id <= snapshot.meta.last_log_id) {
                *current = Some((snapshot.clone(), coverage));
            }
        }
        // CRASH: the newest snapshot is durable by now. The next snapshot removes any older ones that remain.
        for older in snapshot_files(&self.shared.dir)?.iter().skip(1) {
            fs::remove_file(older).at("remove", older)?;
        }
        sync_dir(&self.shared.dir)?;
        Ok(snapshot)
    }

    /// Starts to receive a snapshot from another peer.
    ///
    /// # Errors
    /// An I/O error.
    pub fn receive(&self) -> Result<SnapshotReceiver, StorageError> {
        let path = self.temporary_path();
        let to = SyncedFile::create(&path)?;
        // Removed with the receiver if it is dropped half-way.
        Ok(SnapshotReceiver { to, file: SnapshotFile::open_unfinished(&path)?, bytes: 0 })
    }

    /// Makes a received snapshot the current one. It is durable under its final name when this returns.
    pub(super) fn install(
        &self,
        meta: &SnapshotMeta,
        file: &SnapshotFile,
    ) -> Result<(Loaded, SnapshotFile), StorageError> {
        let contents = file.load(|_| Ok(()))?;
        if contents.meta(file.path())? != *meta {
            let what = format!("it covers {:?}, and {meta} was announced", contents.head.last_log_id);
            return Err(StorageError::damaged(file.path(), what));
        }
        let mut written = file.path().to_owned();
        if written.parent() != Some(self.shared.dir.as_path()) {
            written = self.temporary_path();
            file.copy_to(&written).at("copy a snapshot to", &written)?;
        }
        let installed = self.publish(meta.clone(), Coverage::of_loaded(&contents), &written)?;
        Ok((contents, installed.snapshot))
    }

    fn path_of(&self, last: Option<LogIdV1>) -> PathBuf {
        let LogIdV1 { term, index } = last.unwrap_or(LogIdV1 { term: 0, index: 0 });
        // The number is padded so that names sort in log order.
        self.shared.dir.join(format!("{index:020}-{term:020}.{EXTENSION}"))
    }

    fn lock_current(&self) -> std::sync::MutexGuard<'_, Option<(Snapshot, Coverage)>> {
        // The value under the lock is always replaced as a whole.
        self.shared.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The snapshots in `dir`, newest first.
fn snapshot_files(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).at("read", dir)? {
        let path = entry.at("read", dir)?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            found.push(path);
        }
    }
    found.stable_sort();
    found.reverse();
    Ok(found)
}

/// Receives a snapshot in chunks. Dropping it before [`finish`](Self::finish) removes the file.
#[derive(Debug)]
pub struct SnapshotReceiver {
    to: SyncedFile,
    file: SnapshotFile,
    bytes: u64,
}

impl SnapshotReceiver {
    /// The number of bytes received, which is the offset of the next chunk.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the next chunk.
    ///
    /// # Errors
    /// An I/O error.
    pub fn write_chunk(&mut self, chunk: &[u8]) -> Result<(), StorageError> {
        self.to.write_all(chunk).at("write", self.file.path())?;
        self.bytes += chunk.len() as u64;
        Ok(())
    }

    /// Syncs the file, reads all of it and checks it. What it returns can be installed.
    ///
    /// # Errors
    /// [`StorageError::Damaged`] if the file is corrupt. The caller should request it again.
    pub fn finish(self) -> Result<Snapshot, StorageError> {
        let path = self.file.path();
        self.to.sync_all().at("sync", path)?;
        let file = self.file.reopened()?;
        let meta = file.load(|_| Ok(()))?.meta(path)?;
        Ok(Snapshot { meta, snapshot: file })
    }
}

/// Runs blocking work off the runtime, so that openraft's tasks don't block.
pub(super) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> io::Result<T> {
    environment::run_blocking(work).await.map_err(io::Error::other)?.map_err(io::Error::from)
}
