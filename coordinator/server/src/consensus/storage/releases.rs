//! The files of stored releases, each named by its digest. Every function blocks.
//!
//! # Invariants
//! - A file gets its name only after it was verified and synced.
//! - A reader gets the last bytes of a file only if all of it has the right digest.
//! - The files leave a reserve of the disk to the log.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bincode::{Decode, Encode};
use rollcall_ident::Digest;
use rollcall_rollout::{Size, StoredFile};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::error::StorageError;
use super::files::{create_dir_durable, remove_leftovers, rename_durable, sync_dir, temp_path};
use super::identity::DiskSpace;
use crate::host::mutex::lock;

const RELEASES_DIR: &str = "releases";

/// BOUND: the bytes of one read. Each download holds a few of these in memory.
const CHUNK_BYTES: u64 = 128 << 10;

/// BOUND: unsynced bytes of a new file. A sync of the log may have to wait for them.
const SYNC_EVERY_BYTES: u64 = 16 << 20;

/// BOUND: how long a file waits for the log to record it.
const RECORD_TIMEOUT: Duration = Duration::from_mins(10);

/// Why a peer can't read or write its copy of a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum CopyError {
    #[error("its disk has {free} free, and {reserve} are reserved for the log")]
    NoRoom { free: Size, reserve: Size },
    #[error("it has no copy")]
    Missing,
    #[error("its copy is damaged")]
    Damaged,
    #[error("the bytes that it received don't have the announced digest and size")]
    Mismatch,
    #[error("the transfer ended early")]
    Cut,
    #[error("it serves too many downloads")]
    Busy,
    #[error("{0}")]
    Failed(String),
}

impl From<io::Error> for CopyError {
    fn from(error: io::Error) -> Self {
        Self::Failed(format!("its folder `{RELEASES_DIR}` can't be used: {error}"))
    }
}

impl From<StorageError> for CopyError {
    fn from(error: StorageError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// The folder. It is created with the first file.
#[derive(Debug)]
pub struct ReleaseFolder {
    data_dir: PathBuf,
    path: PathBuf,
    opened_at: Instant,
    /// Until when each file stays, whatever the state says. The lock also orders the renames and removals.
    leases: Mutex<BTreeMap<Digest, Instant>>,
    /// The unfinished files by number, each with the bytes that it still lacks.
    unfinished: Mutex<BTreeMap<u64, StoredFile>>,
    begun_count: AtomicU64,
    damaged_count: AtomicU64,
    changed: Notify,
}

impl ReleaseFolder {
    /// Removes the unfinished files of the last run.
    pub fn open(data_dir: &Path) -> Result<Arc<Self>, StorageError> {
        let path = data_dir.join(RELEASES_DIR);
        if path.is_dir() {
            remove_leftovers(&path)?;
            // CRASH: the last run may have been killed between a rename and its sync.
            sync_dir(&path)?;
        }
        let (leases, unfinished, begun_count, damaged_count, changed) = Default::default();
        let (data_dir, opened_at) = (data_dir.to_owned(), Instant::now());
        Ok(Arc::new(Self { data_dir, path, opened_at, leases, unfinished, begun_count, damaged_count, changed }))
    }

    fn path_of(&self, digest: Digest) -> PathBuf {
        self.path.join(digest.to_string())
    }

    /// Notified when a transfer has ended, or a file turned out to be damaged or missing.
    pub fn changed(&self) -> &Notify {
        &self.changed
    }

    /// The damaged files that this process has found.
    pub fn damaged_count(&self) -> u64 {
        self.damaged_count.load(Ordering::Relaxed)
    }

    /// Whether the file is being written. This does not block.
    pub fn is_arriving(&self, file: StoredFile) -> bool {
        lock(&self.unfinished).values().any(|other| other.digest == file.digest)
    }

    /// The finished files.
    pub fn list(&self) -> io::Result<Vec<StoredFile>> {
        match files_in(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            files => files,
        }
    }

    /// Whether a file that the log has recorded is here. Its bytes are not read.
    ///
    /// ORDER: [`sweep`](Self::sweep) then keeps it, unless it has a state that was read after this call.
    pub fn holds(&self, file: StoredFile) -> bool {
        let mut leases = lock(&self.leases);
        let is_here = fs::metadata(self.path_of(file.digest)).is_ok_and(|found| found.len() == file.size_bytes);
        if is_here {
            leases.insert(file.digest, Instant::now());
        }
        is_here
    }

    /// Removes the files that are not `recorded` and had no lease when that state was asked for. Returns when the next
    /// such lease ends.
    pub fn sweep(&self, recorded: &BTreeSet<Digest>, asked_at: Instant) -> io::Result<Option<Instant>> {
        let mut ends = Vec::new();
        for StoredFile { digest, .. } in self.list()?.into_iter().filter(|file| !recorded.contains(&file.digest)) {
            let mut leases = lock(&self.leases);
            let end = leases.get(&digest).copied().unwrap_or(self.opened_at + RECORD_TIMEOUT);
            if end < asked_at {
                fs::remove_file(self.path_of(digest))?;
                leases.remove(&digest);
            } else {
                ends.push(end);
            }
        }
        Ok(ends.into_iter().min())
    }

    /// Checks that `size_bytes` more, beside the unfinished files, leave the reserve: a tenth of the disk, from 256 MiB
    /// to 1 GiB.
    pub fn expect_room(&self, size_bytes: u64) -> Result<(), CopyError> {
        let DiskSpace { free_bytes, total_bytes } = DiskSpace::of(&self.data_dir)?;
        let reserve = (total_bytes / 10).clamp(256 << 20, 1 << 30);
        let promised = lock(&self.unfinished).values().fold(size_bytes, |sum, it| sum.saturating_add(it.size_bytes));
        if promised.saturating_add(reserve) > free_bytes {
            return Err(CopyError::NoRoom { free: Size(free_bytes), reserve: Size(reserve) });
        }
        Ok(())
    }

    /// Begins a new copy, if there is room for it.
    pub fn create(self: &Arc<Self>, file: StoredFile) -> Result<NewCopy, CopyError> {
        create_dir_durable(&self.path)?;
        // The lock keeps two copies from counting on the same room.
        let _one_at_a_time = lock(&self.leases);
        self.expect_room(file.size_bytes)?;
        let number = self.begun_count.fetch_add(1, Ordering::Relaxed);
        let temp = temp_path(&self.path.join(format!("{}-{number}", file.digest)));
        let handle = File::create(&temp)?;
        lock(&self.unfinished).insert(number, file);
        Ok(NewCopy { folder: self.clone(), file, number, temp, handle, hasher: Box::default() })
    }

    /// Opens a copy for reading.
    pub fn read(self: &Arc<Self>, file: StoredFile) -> Result<CopyReader, CopyError> {
        match File::open(self.path_of(file.digest)) {
            Ok(handle) if handle.metadata()?.len() == file.size_bytes => {
                Ok(CopyReader { folder: self.clone(), file, handle, hasher: Box::default() })
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
            _ => {
                self.changed.notify_one();
                Err(CopyError::Missing)
            }
        }
    }

    /// Copies a file from a backup.
    pub fn import(self: &Arc<Self>, file: StoredFile, backup: &SavedReleases) -> Result<(), CopyError> {
        let source = backup.0.get(&file.digest).ok_or(CopyError::Missing)?;
        let mut copy = self.create(file)?;
        loop {
            match read_chunk(source).map_err(|error| CopyError::Failed(error.to_string()))? {
                chunk if chunk.is_empty() => return copy.finish(),
                chunk => copy.write(&chunk)?,
            }
        }
    }
}

/// The files in a backup's folder. They are held open, because a restore gives up root's rights before it reads them.
#[derive(Debug, Default)]
pub struct SavedReleases(BTreeMap<Digest, File>);

impl SavedReleases {
    /// Opens the files that are named by a digest.
    pub fn open(folder: &Path) -> io::Result<Self> {
        let open = |file: StoredFile| Ok((file.digest, File::open(folder.join(file.digest.to_string()))?));
        let opened = files_in(folder).and_then(|files| files.into_iter().map(open).collect());
        opened
            .map(Self)
            .map_err(|error| io::Error::other(format!("can't read the releases in {}: {error}", folder.display())))
    }
}

fn files_in(folder: &Path) -> io::Result<Vec<StoredFile>> {
    let file_of = |entry: fs::DirEntry| {
        let digest: Digest = entry.file_name().to_str()?.parse().ok()?;
        let size_bytes = entry.metadata().ok()?.len();
        (entry.file_name() == *digest.to_string()).then_some(StoredFile { digest, size_bytes })
    };
    fs::read_dir(folder)?.filter_map(|entry| entry.map(file_of).transpose()).collect()
}

fn read_chunk(mut handle: &File) -> io::Result<Vec<u8>> {
    let mut chunk = vec![0; CHUNK_BYTES as usize];
    let length = handle.read(&mut chunk)?;
    chunk.truncate(length);
    Ok(chunk)
}

/// A file that is being written. Dropping it removes the file.
#[derive(Debug)]
pub struct NewCopy {
    folder: Arc<ReleaseFolder>,
    file: StoredFile,
    number: u64,
    temp: PathBuf,
    handle: File,
    hasher: Box<blake3::Hasher>,
}

impl NewCopy {
    /// Appends bytes.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), CopyError> {
        let before = self.hasher.count();
        let written = self.hasher.update(chunk).count();
        let size_bytes = self.file.size_bytes.checked_sub(written).ok_or(CopyError::Mismatch)?;
        self.handle.write_all(chunk)?;
        lock(&self.folder.unfinished).insert(self.number, StoredFile { size_bytes, ..self.file });
        if written / SYNC_EVERY_BYTES > before / SYNC_EVERY_BYTES {
            self.handle.sync_data()?;
            // Something else may have filled the disk meanwhile.
            self.folder.expect_room(0)?;
        }
        Ok(())
    }

    /// Verifies the file and makes it durable under its name.
    pub fn finish(self) -> Result<(), CopyError> {
        if self.hasher.count() < self.file.size_bytes {
            return Err(CopyError::Cut);
        }
        if self.hasher.finalize() != self.file.digest.0 {
            return Err(CopyError::Mismatch);
        }
        self.handle.sync_all()?;
        let mut leases = lock(&self.folder.leases);
        leases.insert(self.file.digest, Instant::now() + RECORD_TIMEOUT);
        Ok(rename_durable(&self.temp, &self.folder.path_of(self.file.digest))?)
    }
}

impl Drop for NewCopy {
    fn drop(&mut self) {
        // A finished file has another name by now. If the removal fails, the next start repeats it.
        let _ = fs::remove_file(&self.temp);
        lock(&self.folder.unfinished).remove(&self.number);
        self.folder.changed.notify_one();
    }
}

/// Reads a copy from its start, and verifies it on the way.
#[derive(Debug)]
pub struct CopyReader {
    folder: Arc<ReleaseFolder>,
    file: StoredFile,
    handle: File,
    hasher: Box<blake3::Hasher>,
}

impl CopyReader {
    /// The bytes that were read.
    pub fn position(&self) -> u64 {
        self.hasher.count()
    }

    /// Whether all of it was read.
    pub fn is_done(&self) -> bool {
        self.position() >= self.file.size_bytes
    }

    /// The next bytes. A damaged file is removed, so that the peer fetches it again.
    pub fn next_chunk(&mut self) -> Result<Vec<u8>, CopyError> {
        let chunk = read_chunk(&self.handle)?;
        self.hasher.update(&chunk);
        if (chunk.is_empty() || self.is_done()) && self.hasher.finalize() != self.file.digest.0 {
            self.remove_damaged()?;
            return Err(CopyError::Damaged);
        }
        Ok(chunk)
    }

    fn remove_damaged(&self) -> io::Result<()> {
        let (path, mut leases) = (self.folder.path_of(self.file.digest), lock(&self.folder.leases));
        // Another reader may have found the damage first, and a good copy may have the name by now.
        if fs::metadata(&path).ok().map(|named| named.ino()) == Some(self.handle.metadata()?.ino()) {
            tracing::error!(path = %path.display(), "a stored release is damaged; fetching it again. Check the disk");
            self.folder.damaged_count.fetch_add(1, Ordering::Relaxed);
            fs::remove_file(&path)?;
            leases.remove(&self.file.digest);
            self.folder.changed.notify_one();
        }
        Ok(())
    }
}
