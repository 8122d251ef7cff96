//! Opens the Raft log, rereads it from the device and checks that it is complete.

use std::fs::{self, File};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use raft_log::RaftLog;
use rollcall_ident::StableSort as _;
use rollcall_rollout::{Planted, is_planted};
use rustix::fs::{Advice, fadvise};

use super::error::{IoContext as _, StorageError};
use super::files::{create_dir_durable, sync_dir};
use super::wal::Wal;
use super::{log_sync, log_torn};
use crate::host::environment::simulated;

/// BOUND: the size of one log file. A purge removes whole files, so it leaves at most this much purged data.
pub(super) const CHUNK_BYTES: usize = 4 << 20;

/// BOUND: payloads cached for followers that are nearly caught up. Older ones are read from disk.
const CACHE_BYTES: usize = 16 << 20;

/// BOUND: the read buffer for replay. The default of `raft-log`, 64 MiB, is larger than a file.
const READ_BYTES: usize = 1 << 20;

/// Opens the log in `dir`, or creates an empty one.
///
/// On return, every readable entry is durable.
pub(super) fn open(dir: &Path, chunk_bytes: usize) -> Result<Arc<RwLock<RaftLog<Wal>>>, StorageError> {
    create_dir_durable(dir)?;
    let files = chunk_files(dir)?;
    reread_from_device(&files)?;
    check_none_empty(&files)?;
    let config = Arc::new(config(dir, chunk_bytes)?);
    let log = match replay(dir, &config) {
        Err(StorageError::Damaged { .. }) if truncate_if_torn(&config)? => replay(dir, &config)?,
        result => result?,
    };
    check_complete(dir, &log)?;
    let log = Arc::new(RwLock::new(log));
    // CRASH: the recovered tail may exist only in the page cache. Sync it before Raft sees it, or a power cut could
    // lose entries that this peer has acknowledged.
    if !is_planted(Planted::TailNotSynced) {
        log_sync::sync_now(&log).at("sync the Raft log in", dir)?;
        if let Some(environment) = simulated() {
            environment.synced(dir);
        }
    }
    sync_dir(dir)?;
    Ok(log)
}

fn config(dir: &Path, chunk_bytes: usize) -> Result<raft_log::Config, StorageError> {
    let text = dir.to_str().ok_or_else(|| {
        let source = io::Error::new(io::ErrorKind::InvalidInput, "the path isn't UTF-8: choose another `data_dir`");
        StorageError::io("open the Raft log in", dir, source)
    })?;
    let mut config = raft_log::Config::new(text);
    config.wal.chunk_max_size = Some(chunk_bytes);
    config.wal.read_buffer_size = Some(READ_BYTES);
    // `log_sync` does the group commit. The batching delay of `raft-log` would only slow each append.
    config.wal.flush_batch_wait = Some(Duration::ZERO);
    config.log_cache_capacity = Some(CACHE_BYTES);
    Ok(config)
}

/// Syncs the files of the log and drops them from the page cache.
///
/// After a failed fsync, the cache can hold pages that are marked clean but never reached the disk, and later fsyncs
/// succeed. The log would look intact until the next power cut. Reading from the device exposes the loss now, while the
/// other peers can still repair it.
fn reread_from_device(files: &[PathBuf]) -> Result<(), StorageError> {
    for path in files {
        let file = File::open(path).at("open", path)?;
        if !is_planted(Planted::TailNotSynced) {
            file.sync_data().at("sync", path)?;
        }
        fadvise(&file, 0, None, Advice::DontNeed).map_err(io::Error::from).at("read", path)?;
    }
    Ok(())
}

/// Rejects an empty file that precedes a non-empty one. An interrupted first write leaves empty files only at the end.
fn check_none_empty(files: &[PathBuf]) -> Result<(), StorageError> {
    let mut empty = None;
    for path in files {
        let is_empty = fs::metadata(path).at("read", path)?.len() == 0;
        match empty {
            Some(empty) if !is_empty => return Err(StorageError::damaged(empty, "it is empty, and others follow it")),
            None if is_empty => empty = Some(path),
            _ => {}
        }
    }
    Ok(())
}

fn chunk_files(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).at("read", dir)? {
        let path = entry.at("read", dir)?.path();
        if path.extension().is_some_and(|extension| extension == "wal") {
            found.push(path);
        }
    }
    found.stable_sort();
    Ok(found)
}

/// INVARIANT: the log holds every entry after the purged one. `raft-log` detects gaps but not a missing first file, so
/// this checks the first entry.
fn check_complete(dir: &Path, log: &RaftLog<Wal>) -> Result<(), StorageError> {
    let state = log.log_state();
    let Some(last) = state.last().copied() else { return Ok(()) };
    let first = state.purged().map_or(0, |purged| purged.index + 1);
    if first > last.index {
        return Ok(());
    }
    match log.read(first, first + 1).next() {
        Some(Ok(_)) => Ok(()),
        Some(Err(error)) => Err(StorageError::damaged(dir, format!("entry {first} can't be read: {error}"))),
        None => Err(StorageError::damaged(
            dir,
            format!("entry {first} is missing, though the log was purged only before it: a file was removed"),
        )),
    }
}

fn replay(dir: &Path, config: &Arc<raft_log::Config>) -> Result<RaftLog<Wal>, StorageError> {
    // `raft-log` panics on at least one kind of damage (see `check_none_empty`). Treat any panic as damage.
    catch_unwind(AssertUnwindSafe(|| RaftLog::open(config.clone())))
        .map_err(|_| StorageError::damaged(dir, "reading it made the log's engine panic (see the message above)"))?
        .map_err(|error| open_error(dir, config, error))
}

fn truncate_if_torn(config: &raft_log::Config) -> Result<bool, StorageError> {
    log_torn::find_bad_record(config).map_or(Ok(false), |bad| log_torn::truncate_if_torn(&bad))
}

/// Converts a `raft-log` error to one that names the file and the remedy.
fn open_error(dir: &Path, config: &raft_log::Config, error: io::Error) -> StorageError {
    match error.kind() {
        io::ErrorKind::WouldBlock => StorageError::Locked { path: dir.to_owned() },
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof | io::ErrorKind::Other
            if error.raw_os_error().is_none() =>
        {
            let path = log_torn::find_bad_record(config).map_or_else(|| dir.to_owned(), |bad| bad.path);
            StorageError::damaged(path, error.to_string())
        }
        _ => StorageError::io("open the Raft log in", dir, error),
    }
}
