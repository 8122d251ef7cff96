//! The layout of history records in sled. Consecutive records form a compressed *pack*, because a key costs sled more
//! than a record and sled writes each byte several times.
//!
//! A key is `r | revision | part`: the revision of the pack's first record and the index of a part of the pack. Both
//! are big endian, so keys sort in log order.

use bincode::Kind;
use rollcall_ident::Revision;
use rollcall_rollout::{ChainHead, ChainedRecord};
use zstd::bulk::Compressor;

use super::history_book::HistoryDbError;
use super::history_index::Topic;

/// BOUND: bytes per value. This keeps sled from using separate files, which it does for a value over 64 KiB or a page
/// over 128 KiB.
const PART_BYTES: usize = 4 << 10;

/// BOUND: uncompressed bytes in a pack of several records. Reading one record decompresses the whole pack.
const PACK_BYTES: usize = 16 << 10;

/// The zstd level. It is low because every write is compressed.
const LEVEL: i32 = 1;

/// BOUND: bytes per page, in addition to the limit on records.
const PAGE_BYTES: usize = 1 << 20;

const PREFIX: u8 = b'r';

/// An encoded record, with the fields that the database needs without decoding it.
///
/// The state machine encodes it, so one allocation crosses threads instead of one per string.
#[derive(Debug, Clone)]
pub(super) struct Sealed {
    pub previous: ChainHead,
    /// The audit chain's head after this record.
    pub head: ChainHead,
    /// See [`HistoryRecord::recovered_from`](rollcall_rollout::HistoryRecord::recovered_from).
    pub recovered_from: Option<Revision>,
    pub topics: Vec<Topic>,
    pub bytes: Vec<u8>,
}

impl From<&ChainedRecord> for Sealed {
    fn from(record: &ChainedRecord) -> Self {
        Self {
            previous: record.previous,
            head: record.head(),
            recovered_from: record.record.recovered_from(),
            topics: Topic::all_of(&record.record),
            bytes: bincode::seal(Kind::HISTORY, record),
        }
    }
}

/// Splits `records` into the next pack and the rest. The first record is taken whatever its size.
pub(super) fn next_pack(records: &[Sealed]) -> (&[Sealed], &[Sealed]) {
    let mut bytes = 0;
    let fits = records.iter().take_while(|record| {
        bytes += record.bytes.len();
        bytes <= PACK_BYTES
    });
    records.split_at(fits.count().max(1).min(records.len()))
}

/// Compresses packs. It reuses the zstd context, whose creation would be a quarter of the cost.
pub(super) struct Packer(Compressor<'static>);

impl Packer {
    pub(super) fn new() -> Result<Self, HistoryDbError> {
        Ok(Self(Compressor::new(LEVEL)?))
    }

    /// Adds a pack to `batch` and returns the number of keys added.
    pub(super) fn insert(&mut self, batch: &mut sled::Batch, pack: &[Sealed]) -> Result<usize, HistoryDbError> {
        let Some(first) = pack.first() else { return Ok(0) };
        let bytes = pack.iter().map(|record| record.bytes.as_slice()).collect::<Vec<_>>().concat();
        let packed = self.0.compress(&bytes)?;
        let parts = packed.chunks(PART_BYTES);
        let count = parts.len();
        for (part, bytes) in parts.enumerate() {
            batch.insert(key(first.head.revision, part).as_slice(), bytes);
        }
        Ok(count)
    }
}

/// Adds removals to `batch` for packs that end at or before `last`. Stops at the first pack boundary after `max_keys`
/// keys. Returns the new floor.
pub(super) fn remove(
    db: &sled::Db,
    batch: &mut sled::Batch,
    last: Revision,
    max_keys: usize,
) -> Result<Revision, HistoryDbError> {
    let kept = pack_of(db, Revision(last.0 + 1))?;
    for (count, found) in db.range(key(Revision(0), 0)..key(kept, 0)).keys().enumerate() {
        let found = found?;
        let (begins, part) = decode_key(&found)?;
        if count >= max_keys && part == 0 {
            return Ok(Revision(begins.0 - 1));
        }
        batch.remove(found);
    }
    Ok(last)
}

/// Returns the first revision of the last pack that starts at or before `revision`, or `revision` if there is none.
fn pack_of(db: &sled::Db, revision: Revision) -> Result<Revision, HistoryDbError> {
    match db.get_lt(key(Revision(revision.0.saturating_add(1)), 0))? {
        Some((key, _)) if key.first() == Some(&PREFIX) => Ok(decode_key(&key)?.0),
        _ => Ok(revision),
    }
}

fn key(revision: Revision, part: usize) -> [u8; 11] {
    let part = u16::try_from(part).expect("a record has far fewer than 65,536 parts: an entry is bounded");
    let mut key = [PREFIX; 11];
    key[1..9].copy_from_slice(&revision.0.to_be_bytes());
    key[9..].copy_from_slice(&part.to_be_bytes());
    key
}

/// Decodes a key into the pack's first revision and the part's index.
fn decode_key(key: &[u8]) -> Result<(Revision, u16), HistoryDbError> {
    match key {
        [PREFIX, r0, r1, r2, r3, r4, r5, r6, r7, p0, p1] => {
            let revision = u64::from_be_bytes([*r0, *r1, *r2, *r3, *r4, *r5, *r6, *r7]);
            Ok((Revision(revision), u16::from_be_bytes([*p0, *p1])))
        }
        _ => Err(HistoryDbError::Damaged(format!("unrecognised key of {} bytes", key.len()))),
    }
}

/// Collects one page of records for a read.
pub(super) struct Page {
    from: Revision,
    limit: usize,
    pub records: Vec<ChainedRecord>,
    bytes: usize,
    /// The revision of the last record seen, including skipped ones.
    pub reached: Option<Revision>,
}

impl Page {
    /// Creates an empty page for up to `limit` records.
    pub(super) fn new(from: Revision, limit: usize) -> Self {
        Self { from, limit, records: Vec::new(), bytes: 0, reached: None }
    }

    pub(super) fn is_full(&self) -> bool {
        self.records.len() >= self.limit || self.bytes >= PAGE_BYTES
    }

    /// Checks that `record` follows the previous one and adds it. Skips it if it precedes `from`, as the start of a
    /// pack may.
    pub(super) fn take(&mut self, record: ChainedRecord, size: usize) -> Result<(), HistoryDbError> {
        let (revision, before) = (record.record.revision, record.previous.revision);
        if !self.reached.map_or(before < self.from, |reached| before == reached) {
            return Err(missing_before(revision));
        }
        self.reached = Some(revision);
        if revision >= self.from {
            self.bytes += size;
            self.records.push(record);
        }
        Ok(())
    }

    /// Adds the records in sled, the last of which is `end`. Returns false if the page fills up first.
    pub(super) fn take_from(&mut self, db: &sled::Db, end: Revision) -> Result<bool, HistoryDbError> {
        let first = key(pack_of(db, self.from)?, 0);
        let mut parts = db.range(first..=key(Revision(u64::MAX), usize::from(u16::MAX))).peekable();
        while let Some(part) = parts.next() {
            let (key, value) = part?;
            let (begins, mut packed) = (decode_key(&key)?.0, value.to_vec());
            while let Some(Ok((key, value))) = parts.peek() {
                if decode_key(key)?.0 != begins {
                    break;
                }
                packed.extend_from_slice(value);
                parts.next();
            }
            let pack = zstd::decode_all(packed.as_slice()).map_err(|error| {
                HistoryDbError::Damaged(format!("its records from revision {begins} on can't be unpacked: {error}"))
            })?;
            let mut rest = pack.as_slice();
            while !rest.is_empty() {
                if self.is_full() {
                    return Ok(false);
                }
                let size = rest.len();
                let record: ChainedRecord = bincode::open_next(Kind::HISTORY, &mut rest)?;
                // Check only the record's position here. Chain verification checks its content.
                if size == pack.len() && record.record.revision != begins {
                    return Err(missing_before(begins));
                }
                self.take(record, size - rest.len())?;
            }
        }
        if self.reached != Some(end) {
            return Err(HistoryDbError::Damaged(format!("its last records, up to {end}, are missing")));
        }
        Ok(true)
    }
}

fn missing_before(revision: Revision) -> HistoryDbError {
    HistoryDbError::Damaged(format!("records before revision {revision} are missing"))
}
