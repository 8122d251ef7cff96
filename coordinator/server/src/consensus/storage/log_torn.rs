//! Repairs a kind of torn write that `raft-log` mistakes for damage.
//!
//! ext4 writes an append's new blocks before it commits the new file length, but gives no such guarantee for the
//! existing last block. If another file's fsync commits the length and the power then fails, the new blocks are present
//! while the rest of the old block reads as zeros. The zeros start at the end of the synced data, which is a record
//! boundary. This affects roughly one in 300 power cuts under load.
//!
//! # Invariants
//! - The log is truncated only if the newest file has zeros from the start of a record to the end of its block. A valid
//!   record cannot match, even with a flipped bit: two of its first eight bytes are non-zero.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use raft_log::RaftWalTypes;
use raft_log::chunked_wal::ChunkedWal;
use raft_log::codeq::OffsetSize as _;

use super::error::{IoContext as _, StorageError};
use super::wal::Wal;

/// The block size of ext4, and of other file systems on machines with 4 KiB pages.
const BLOCK_BYTES: u64 = 4096;

/// With fewer zeros before the end of the block, a record with one flipped bit could look the same.
const MIN_ZEROS: u64 = 8;

/// The position of the first unreadable record.
pub(super) struct BadRecord {
    /// The file.
    pub path: PathBuf,
    /// The offset just after the file's last valid record.
    offset: u64,
    is_in_newest: bool,
}

/// Finds the first record that can't be read.
pub(super) fn find_bad_record(config: &raft_log::Config) -> Option<BadRecord> {
    let lock = ChunkedWal::<RaftWalTypes<Wal>>::acquire_lock(&config.wal).ok()?;
    let newest = ChunkedWal::<RaftWalTypes<Wal>>::load_chunk_ids(&config.wal, &lock).ok()?.pop()?;
    let (mut found, mut good_until) = (None, 0);
    // Ignore errors: the caller reports the original error from opening the log.
    let _ = ChunkedWal::<RaftWalTypes<Wal>>::dump_records(&config.wal, &lock, |chunk, number, record| {
        if number == 0 {
            good_until = 0;
        }
        match record {
            Ok((segment, _)) => good_until = segment.end().0,
            Err(_) if found.is_none() => {
                let path = PathBuf::from(config.wal.chunk_path(chunk));
                found = Some(BadRecord { path, offset: good_until, is_in_newest: chunk == newest });
            }
            Err(_) => {}
        }
        Ok(())
    });
    found
}

/// Truncates the file at the bad record if it is a torn write. Returns whether it did.
pub(super) fn truncate_if_torn(bad: &BadRecord) -> Result<bool, StorageError> {
    if !bad.is_in_newest || !zeros_to_end_of_block(&bad.path, bad.offset)? {
        return Ok(false);
    }
    tracing::warn!(
        file = %bad.path.display(), offset = bad.offset,
        "truncating a torn write at the end of the Raft log; it held no acknowledged entries"
    );
    // CRASH: the file has its old or its new length. With the old length, the next start repeats this repair.
    let file = OpenOptions::new().write(true).open(&bad.path).at("open", &bad.path)?;
    file.set_len(bad.offset).and_then(|()| file.sync_all()).at("truncate", &bad.path)?;
    Ok(true)
}

fn zeros_to_end_of_block(path: &Path, offset: u64) -> Result<bool, StorageError> {
    let file = OpenOptions::new().read(true).open(path).at("open", path)?;
    let zeros = BLOCK_BYTES - offset % BLOCK_BYTES;
    if zeros < MIN_ZEROS || offset + zeros > file.metadata().at("read", path)?.len() {
        return Ok(false);
    }
    let mut rest = [0; BLOCK_BYTES as usize];
    let rest = &mut rest[..zeros as usize];
    file.read_exact_at(rest, offset).at("read", path)?;
    Ok(rest.iter().all(|byte| *byte == 0))
}
