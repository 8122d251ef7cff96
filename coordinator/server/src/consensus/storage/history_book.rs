//! Stores the event history in a sled database.
//!
//! [`history_packs`] defines the layout of the records. Two more keys hold the metadata and the revisions that
//! recoveries skipped. Each is written in the same batch as the records that it describes.
//!
//! # Rules for sled 0.34.7
//!
//! sled can lose flushed data in a power cut and panics on damaged files (`docs/adr/0001`). Keep to these rules:
//!
//! 1. Store only data that can be rebuilt. Put each record in a checksummed envelope, and write the applied index in
//!    the same batch.
//! 2. Before opening the database, remove `snap.*.generating` and sync the folder.
//! 3. After a flush that must be durable, call `sync_data` on the `db` file. sled's `flush` only calls
//!    `sync_file_range`.
//! 4. Keep values at 4 KiB or less, so that `blobs/` stays empty. sled moves a page to a separate file when its values
//!    exceed 128 KiB in total, which happens with values of 16 KiB.
//! 5. Limit a batch to about 512 keys. A batch of 199,000 deletions blocks for 4 s and uses 800 MB.
//! 6. Set `cache_capacity` to 16 MiB (the default is 1 GiB) and disable the flusher thread.
//! 7. Call sled from the history thread, never from the async runtime.
//! 8. Write hundreds of records per batch: each batch costs two writes, two syncs and a wake-up of all sled threads.
//!    Store about forty records per key, because a key costs more than a record. Compress them, because sled writes
//!    each byte three times.
//! 9. Open, use and drop the database inside `catch_unwind`. After a panic, move the folder aside and start a new one.
//!
//! # Invariants
//! - The newest records are buffered in memory. Reads include them, and log replay restores them after a crash.
//! - Each record holds the revision and chain hash of its predecessor, and the metadata names the last record. Reads
//!   therefore detect a missing record, and chain verification detects a replaced one.
//! - The database is disposable. After any error the caller moves the folder aside and starts a new one.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use bincode::{Decode, Encode, Kind};
use rollcall_ident::Revision;
use rollcall_rollout::ChainHead;

use super::files::{create_dir_durable, sync_dir};
use super::history::{HistoryBounds, HistoryPage};
use super::history_gaps::GapsV1;
use super::history_index::{BLOCK_REVISIONS, Topic, TopicIndex};
use super::history_packs::{self, Packer, Page, Sealed};

/// BOUND: the size of sled's cache (rule 6).
const CACHE_BYTES: u64 = 16 << 20;

/// BOUND: keys per batch (rule 5).
const BATCH_KEYS: usize = 512;

/// BOUND: bytes buffered in memory. A record has at least 100 bytes.
const TAIL_BYTES: usize = 256 << 10;

/// BOUND: sled never frees disk space, so a larger folder is rebuilt at the next start.
const MAX_DISK_BYTES: u64 = 1 << 30;

/// BOUND: stored records that are indexed at once. Appends wait meanwhile.
const INDEXED_AT_ONCE: usize = 256;

/// The minimum number of surplus revisions that starts a trim.
const TRIM_STEP: u64 = 256;
/// With a long retention, trimming waits for a surplus of `retained / TRIM_PART` revisions instead.
const TRIM_PART: u64 = 128;

/// Older layouts used `m` (one key per record) and `m2` (uncompressed packs). Such a database is moved aside and
/// rebuilt.
const META_KEY: &[u8] = b"m3";
const GAPS_KEY: &[u8] = b"g";

/// The database's metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
struct MetaV1 {
    floor: Revision,
    applied: Revision,
    /// The revision and chain hash of the last record.
    last: ChainHead,
}

/// Why the database is no longer usable.
#[derive(Debug, thiserror::Error)]
pub(super) enum HistoryDbError {
    #[error("sled: {0}")]
    Sled(#[from] sled::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("a stored value is damaged: {0}")]
    Codec(#[from] bincode::CodecError),
    #[error("{0}")]
    Damaged(String),
}

pub(super) struct HistoryDb {
    db: sled::Db,
    /// sled's `db` file, kept open to sync it (rule 3).
    file: File,
    /// The metadata including buffered records.
    meta: MetaV1,
    /// The metadata as written to sled.
    stored: MetaV1,
    tail: Tail,
    packer: Packer,
    gaps: GapsV1,
    index: TopicIndex,
    /// BOUND: the number of revisions to keep.
    retained: u64,
}

/// Buffered records that are not in sled yet, in order.
#[derive(Default)]
struct Tail {
    records: Vec<Sealed>,
    bytes: usize,
}

impl Tail {
    fn push(&mut self, record: Sealed) {
        self.bytes += record.bytes.len();
        self.records.push(record);
    }

    fn is_full(&self) -> bool {
        self.bytes >= TAIL_BYTES
    }

    /// The records at or after `from`.
    fn from(&self, from: Revision) -> &[Sealed] {
        &self.records[self.records.partition_point(|record| record.head.revision < from)..]
    }
}

impl HistoryDb {
    /// Opens the database. sled may panic if it is damaged.
    pub(super) fn open(dir: &Path, retained: u64) -> Result<Self, HistoryDbError> {
        create_dir_durable(dir).map_err(io::Error::from)?;
        remove_unfinished_snapshots(dir)?;
        if folder_bytes(dir)? > MAX_DISK_BYTES {
            return Err(HistoryDbError::Damaged(format!("it has grown over {MAX_DISK_BYTES} bytes")));
        }
        // A panic in sled's flusher thread could not be caught, so disable it.
        let db = sled::Config::new().path(dir).cache_capacity(CACHE_BYTES).flush_every_ms(None).open()?;
        let file = File::open(dir.join("db"))?;
        let meta: MetaV1 = match db.get(META_KEY)? {
            Some(bytes) => bincode::open(Kind::HISTORY, &bytes)?,
            None if db.is_empty() => MetaV1::default(),
            None => return Err(HistoryDbError::Damaged("its metadata is missing or from another release".into())),
        };
        let gaps = db.get(GAPS_KEY)?.map(|bytes| bincode::open(Kind::HISTORY, &bytes)).transpose()?.unwrap_or_default();
        Ok(Self {
            db,
            file,
            meta,
            stored: meta,
            tail: Tail::default(),
            packer: Packer::new()?,
            gaps,
            index: TopicIndex::lacking_up_to(meta.applied),
            retained,
        })
    }

    /// Creates an empty database that starts after `floor`, with `anchor` as the audit chain's head.
    pub(super) fn create(
        dir: &Path,
        retained: u64,
        floor: Revision,
        anchor: ChainHead,
    ) -> Result<Self, HistoryDbError> {
        if dir.exists() {
            fs::remove_dir_all(dir)?;
        }
        let mut db = Self::open(dir, retained)?;
        db.meta = MetaV1 { floor, applied: floor, last: anchor };
        db.flush()?;
        Ok(db)
    }

    pub(super) fn bounds(&self) -> HistoryBounds {
        HistoryBounds { floor: self.meta.floor, applied: self.meta.applied, head: self.meta.last }
    }

    /// Appends the records that are not stored yet and advances `applied`.
    pub(super) fn append(&mut self, records: Vec<Sealed>, applied: Revision) -> Result<(), HistoryDbError> {
        for record in records {
            let revision = record.head.revision;
            if revision <= self.meta.applied {
                continue;
            }
            if record.previous != self.meta.last {
                return Err(HistoryDbError::Damaged(format!(
                    "revision {revision} does not link to the last stored record"
                )));
            }
            (self.meta.last, self.meta.applied) = (record.head, revision);
            self.index.add(revision, &record.topics);
            self.tail.push(record);
            if self.tail.is_full() {
                self.store()?;
            }
        }
        self.meta.applied = self.meta.applied.max(applied);
        match self.trim_target() {
            Some(_) => self.store(),
            None => Ok(()),
        }
    }

    /// Writes the buffered records to sled and trims expired ones.
    fn store(&mut self) -> Result<(), HistoryDbError> {
        if self.stored == self.meta {
            return self.trim();
        }
        let (mut batch, mut keys, mut meta) = (sled::Batch::default(), 0, self.stored);
        let tail = std::mem::take(&mut self.tail).records;
        let mut rest = tail.as_slice();
        while !rest.is_empty() {
            let (pack, after) = history_packs::next_pack(rest);
            keys += self.packer.insert(&mut batch, pack)?;
            for record in pack {
                (meta.last, meta.applied) = (record.head, record.head.revision);
                if let Some(from) = record.recovered_from {
                    self.gaps.note(from, meta.applied);
                    batch.insert(GAPS_KEY, bincode::seal(Kind::HISTORY, &self.gaps));
                    keys += 1;
                }
            }
            if keys >= BATCH_KEYS / 2 {
                self.commit(std::mem::take(&mut batch), meta)?;
                keys = 0;
            }
            rest = after;
        }
        self.commit(batch, self.meta)?;
        self.trim()
    }

    /// Reads up to `limit` records, starting at `from`. The caller has checked that `from` is above the floor.
    pub(super) fn read(&self, from: Revision, limit: usize) -> Result<HistoryPage, HistoryDbError> {
        let mut page = Page::new(from, limit);
        let stored = self.stored.last.revision;
        let mut complete = from > stored || page.take_from(&self.db, stored)?;
        if complete {
            for Sealed { bytes, .. } in self.tail.from(from) {
                if page.is_full() {
                    complete = false;
                    break;
                }
                page.take(bincode::open(Kind::HISTORY, bytes)?, bytes.len())?;
            }
        }
        let reached = if complete { self.meta.applied } else { page.reached.unwrap_or(from) };
        let MetaV1 { floor, applied, last: head } = self.meta;
        let next = Revision(reached.0.max(from.0.saturating_sub(1)) + 1);
        Ok(HistoryPage { records: page.records, next, floor, applied, head })
    }

    /// Like [`Self::read`], but it begins with the first block that may be about all `topics`, and reads no further.
    pub(super) fn read_about(
        &self,
        topics: &[Topic],
        from: Revision,
        limit: usize,
    ) -> Result<HistoryPage, HistoryDbError> {
        if topics.is_empty() || !self.is_indexed() {
            return self.read(from, limit);
        }
        let first = self.index.first(topics, from).unwrap_or(from.max(Revision(self.meta.applied.0 + 1)));
        self.read(first, limit.min((BLOCK_REVISIONS - first.0 % BLOCK_REVISIONS) as usize))
    }

    /// The last revision up to `up_to` that may be about all `topics`. It is not below the floor, of which nothing is known.
    pub(super) fn last_about(&self, topics: &[Topic], up_to: Revision) -> Revision {
        if !self.is_indexed() {
            return up_to;
        }
        self.index.last(topics, up_to).unwrap_or_default().max(self.meta.floor).min(up_to)
    }

    fn is_indexed(&self) -> bool {
        self.index.first_lacking(self.meta.floor).is_none()
    }

    /// Adds some stored records to the index. Returns whether it should be called again. It stops at damage, which the next
    /// read of those records reports.
    pub(super) fn index_stored(&mut self) -> bool {
        let Some(from) = self.index.first_lacking(self.meta.floor) else { return false };
        let Ok(page) = self.read(from, INDEXED_AT_ONCE) else { return false };
        self.index.add_stored(&page);
        true
    }

    /// Writes and syncs all appended records.
    pub(super) fn flush(&mut self) -> Result<(), HistoryDbError> {
        self.store()?;
        self.db.flush()?;
        // sled's `flush` does not make the data durable (rule 3).
        Ok(self.file.sync_data()?)
    }

    fn commit(&mut self, mut batch: sled::Batch, meta: MetaV1) -> Result<(), HistoryDbError> {
        batch.insert(META_KEY, bincode::seal(Kind::HISTORY, &meta));
        self.db.apply_batch(batch)?;
        self.stored = meta;
        Ok(())
    }

    /// Returns the revision to trim up to, once enough has expired to justify a batch.
    fn trim_target(&self) -> Option<Revision> {
        let target = self.gaps.before(self.meta.applied, self.retained);
        (target.0 >= self.meta.floor.0 + TRIM_STEP.max(self.retained / TRIM_PART)).then_some(target)
    }

    /// Removes one batch of expired packs. The buffer must be empty.
    fn trim(&mut self) -> Result<(), HistoryDbError> {
        let Some(target) = self.trim_target() else { return Ok(()) };
        let mut batch = sled::Batch::default();
        let floor = history_packs::remove(&self.db, &mut batch, target, BATCH_KEYS)?;
        self.meta.floor = floor.max(self.meta.floor);
        self.index.trim(self.meta.floor);
        self.commit(batch, self.meta)
    }
}

/// Removes unfinished snapshots of sled's page table. They can permanently keep sled 0.34.7 from opening the folder.
fn remove_unfinished_snapshots(dir: &Path) -> Result<(), HistoryDbError> {
    let mut removed = false;
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        if name.starts_with("snap.") && name.ends_with(".generating") {
            fs::remove_file(&path)?;
            removed = true;
        }
    }
    if removed {
        sync_dir(dir).map_err(io::Error::from)?;
    }
    Ok(())
}

fn folder_bytes(dir: &Path) -> Result<u64, HistoryDbError> {
    let (mut folders, mut bytes) = (vec![PathBuf::from(dir)], 0);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            if kind.is_dir() {
                folders.push(entry.path());
            } else {
                bytes += entry.metadata()?.len();
            }
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use rollcall_ident::Digest;
    use rollcall_rollout::{Actor, ChainedRecord, Event, HistoryRecord, Stamp};

    use super::*;

    fn sealed(value: &impl Encode) -> String {
        bincode::seal(Kind::HISTORY, value).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn record(revision: u64, reason: String) -> HistoryRecord {
        HistoryRecord {
            revision: Revision(revision),
            stamp: Stamp::default(),
            actor: Actor("ann".into()),
            reason: Some(reason),
            events: vec![Event::ChannelCreated { channel: "stable".parse().unwrap() }],
        }
    }

    fn chained(records: impl Iterator<Item = HistoryRecord>) -> Vec<ChainedRecord> {
        let mut head = ChainHead::default();
        let link = |record| {
            let record = ChainedRecord::new(head, record);
            head = record.head();
            record
        };
        records.map(link).collect()
    }

    /// sled's threads keep the file locked for a moment after the database is dropped.
    fn reopen(folder: &Path) -> HistoryDb {
        File::open(folder.join("db")).unwrap().lock().unwrap();
        HistoryDb::open(folder, 1_000).unwrap()
    }

    fn sealed_all(records: &[ChainedRecord]) -> Vec<Sealed> {
        records.iter().map(Sealed::from).collect()
    }

    /// These bytes are stored on disks and must never change.
    #[test]
    fn golden_bytes_of_version_1() {
        let before = ChainHead { revision: Revision(298), hash: Digest([0xab; 32]) };
        let record = ChainedRecord::new(before, record(299, "why".into()));
        let meta = MetaV1 { floor: Revision(1), applied: Revision(300), last: record.head() };
        assert_eq!(
            sealed(&meta),
            "c504010027000000830da9a901fb2c01fb2b012680d2787fc857837f64b77a6de539f429f771d8744ce37ce48e2f3dc61ec072"
        );
        assert_eq!(
            sealed(&record),
            "c50401005a000000d431a024fb2a01ababababababababababababababababababababababababababababababababfb2b01000003616e6e0103776879010506737461626c652680d2787fc857837f64b77a6de539f429f771d8744ce37ce48e2f3dc61ec072"
        );
    }

    #[test]
    fn revisions_skipped_by_a_recovery_do_not_count_towards_retention() {
        let folder = tempfile::tempdir().unwrap();
        let mut db = HistoryDb::create(folder.path(), 1_000, Revision(0), ChainHead::default()).unwrap();
        let recovered = HistoryRecord {
            events: vec![Event::ClusterRecovered {
                cluster_id: rollcall_ident::ClusterId([1; 16]),
                former_cluster_id: None,
                former_revision: Revision(900),
                peer: rollcall_ident::PeerId(1),
            }],
            ..record(1_000_000, String::new())
        };
        let before = (1..=900).map(|n| record(n, String::new()));
        let after = (1..=600).map(|n| record(1_000_000 + n, String::new()));
        let records = chained(before.chain([recovered]).chain(after));
        for (at, part) in records.chunks(100).enumerate() {
            if at == 10 {
                // The gap survives a restart.
                db.flush().unwrap();
                drop(db);
                db = reopen(folder.path());
            }
            db.append(sealed_all(part), part.last().unwrap().record.revision).unwrap();
        }
        let floor = db.bounds().floor;
        assert!((245..=501).contains(&floor.0), "the newest 1,000 of 1,501 records are kept: {floor}");
        let page = db.read(Revision(floor.0 + 1), 10).unwrap();
        assert_eq!(page.records[0].record.revision, Revision(floor.0 + 1));
    }

    fn read_all(db: &HistoryDb, limit: usize) -> Vec<ChainedRecord> {
        let (mut found, mut next) = (Vec::new(), Revision(1));
        while next <= db.bounds().applied {
            let page = db.read(next, limit).unwrap();
            assert!(page.records.len() <= limit);
            found.extend(page.records);
            next = page.next;
        }
        found
    }

    #[test]
    fn buffered_records_are_readable_and_replayed_after_a_crash() {
        let folder = tempfile::tempdir().unwrap();
        let mut db = HistoryDb::create(folder.path(), 1_000, Revision(0), ChainHead::default()).unwrap();
        let records = chained((1..=300).map(|n| record(n, "x".repeat(1_000))));
        for part in records.chunks(7) {
            db.append(sealed_all(part), part.last().unwrap().record.revision).unwrap();
        }
        db.append(Vec::new(), Revision(310)).unwrap();
        for limit in [1, 100, 256, 299, 300, 1_000] {
            assert_eq!(read_all(&db, limit), records, "pages of {limit}");
        }
        assert_eq!(db.read(Revision(290), 1_000).unwrap().records, records[289..]);
        assert_eq!(db.read(Revision(301), 10).unwrap().next, Revision(311));
        // Simulate a crash by not flushing.
        drop(db);
        let mut db = reopen(folder.path());
        let stored = usize::try_from(db.bounds().applied.0).unwrap();
        assert!((201..300).contains(&stored), "{stored} of 300 KiB");
        assert_eq!(read_all(&db, 100), records[..stored]);
        // Replay the log.
        db.append(sealed_all(&records[200..]), Revision(310)).unwrap();
        assert_eq!(read_all(&db, 100), records);
        db.flush().unwrap();
        drop(db);
        assert_eq!(read_all(&reopen(folder.path()), 1_000), records);
    }

    #[test]
    fn a_record_larger_than_a_value_is_split_and_read_whole() {
        let folder = tempfile::tempdir().unwrap();
        let mut db = HistoryDb::create(folder.path(), 100, Revision(0), ChainHead::default()).unwrap();
        let records = chained((1..80).map(|n| record(n, "x".repeat(n as usize * 7_919 % 200_000))));
        for record in &records {
            db.append(sealed_all(std::slice::from_ref(record)), record.record.revision).unwrap();
        }
        db.flush().unwrap();
        assert_eq!(read_all(&db, 2), records);
        assert!(fs::read_dir(folder.path().join("blobs")).unwrap().next().is_none(), "sled wrote a blob");
    }
}
