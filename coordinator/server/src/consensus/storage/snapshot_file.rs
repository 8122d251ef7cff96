//! Reads and writes snapshot files.
//!
//! A file is a sequence of envelopes: a head, the sections of the state, the history in
//! pages, and an end with the page count. Paging keeps the history out of memory, and the end reveals a truncated file.
//! Large sections are compressed because the log shares the disk.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bincode::{CodecError, Decode, Encode, HEADER_BYTES, Kind};
use bytes::Bytes;
use rollcall_ident::{Feature, Revision};
use rollcall_rollout::{Access, ChainHead, ChainedRecord, State, check_level, released};

use super::disk::{LogIdV1, StoredMembershipV1};
use super::error::{IoContext as _, StorageError};
use super::types::{LogId, SnapshotMeta};
use crate::host::environment::run_blocking;

/// The first section, which says what the snapshot covers.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub(super) struct HeadV1 {
    /// The last entry that is in the state.
    pub last_log_id: Option<LogIdV1>,
    /// The membership at that entry.
    pub membership: StoredMembershipV1,
}

/// One envelope of the file.
#[derive(Debug, Encode, Decode)]
#[expect(clippy::large_enum_variant, reason = "one at a time is on the stack")]
enum SectionV1 {
    Head(HeadV1),
    Level1(released::State),
    History(Vec<ChainedRecord>),
    /// The last section. It holds the floor because the history may be trimmed while the pages are written.
    End {
        pages: u32,
        history_floor: Revision,
        /// The audit head before the first record after the floor.
        anchor: ChainHead,
    },
    /// The envelope of another section, compressed by zstd.
    Packed(Vec<u8>),
    Level2(released::Level2),
    Level3(released::Level3),
    Level4(Access),
    Level5(released::Level5),
    /// The whole state in tagged records. The `Level1` section before it then holds only the feature level.
    State(State),
}

/// The zstd level. It is low because the peer keeps serving during a snapshot.
const LEVEL: i32 = 1;

/// A snapshot on this peer's disk: to be streamed to others, or to be installed.
///
/// The file stays open, so it can still be read after a newer snapshot has replaced it.
#[derive(Debug, Clone)]
pub struct SnapshotFile {
    file: Arc<File>,
    path: PathBuf,
    bytes: u64,
    /// Removes a received file that nobody installed.
    _unfinished: Option<Arc<RemoveOnDrop>>,
}

#[derive(Debug)]
struct RemoveOnDrop(PathBuf);

impl Drop for RemoveOnDrop {
    fn drop(&mut self) {
        // An installed file has been renamed. Any leftover is removed at the next start.
        let _ = fs::remove_file(&self.0);
    }
}

impl SnapshotFile {
    /// Opens a file without checking its content.
    ///
    /// # Errors
    /// What the system says.
    pub fn open(path: &Path) -> Result<Self, StorageError> {
        let file = File::open(path).at("open", path)?;
        let bytes = file.metadata().at("read", path)?.len();
        Ok(Self { file: Arc::new(file), path: path.to_owned(), bytes, _unfinished: None })
    }

    /// Opens a file that is removed on drop unless it has been renamed.
    pub(super) fn open_unfinished(path: &Path) -> Result<Self, StorageError> {
        Ok(Self { _unfinished: Some(Arc::new(RemoveOnDrop(path.to_owned()))), ..Self::open(path)? })
    }

    /// The same file, with the size that it has now.
    pub(super) fn reopened(&self) -> Result<Self, StorageError> {
        Ok(Self { _unfinished: self._unfinished.clone(), ..Self::open(&self.path)? })
    }

    /// Writes and syncs a copy. The process may have lost the right to open the original again.
    pub(super) fn copy_to(&self, path: &Path) -> io::Result<()> {
        let mut copy = File::create(path)?;
        io::copy(&mut At { file: &self.file, offset: 0 }, &mut copy)?;
        copy.sync_all()
    }

    /// The file's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The file's size.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Up to `max` bytes from `offset`, empty at the end. Doesn't block the runtime.
    ///
    /// # Errors
    /// An I/O error.
    pub async fn read_chunk(&self, offset: u64, max: usize) -> io::Result<Bytes> {
        let file = self.file.clone();
        let size = usize::try_from(self.bytes.saturating_sub(offset)).unwrap_or(max).min(max);
        run_blocking(move || {
            let mut chunk = vec![0; size];
            file.read_exact_at(&mut chunk, offset)?;
            Ok(Bytes::from(chunk))
        })
        .await
        .map_err(io::Error::other)?
    }

    /// Reads and verifies the whole file, and passes each history page to `page`.
    pub(super) fn load(
        &self,
        mut page: impl FnMut(Vec<ChainedRecord>) -> Result<(), StorageError>,
    ) -> Result<Loaded, StorageError> {
        let mut sections = Sections { from: BufReader::new(At { file: &self.file, offset: 0 }), left: self.bytes };
        let damaged = |what: &str| StorageError::damaged(&self.path, what);
        let mut next = || sections.next(&self.path);
        let SectionV1::Head(head) = next()? else { return Err(damaged("it doesn't begin with a head")) };
        let (state, mut section) = read_state(&self.path, &mut next)?;
        let mut found = 0;
        while let SectionV1::History(records) = section {
            page(records)?;
            found += 1;
            section = next()?;
        }
        let SectionV1::End { pages, history_floor, anchor } = section else {
            return Err(damaged("a section is out of place"));
        };
        if pages != found {
            return Err(damaged("pages of its history are missing"));
        }
        if sections.left != 0 {
            return Err(damaged("something is behind its end"));
        }
        Ok(Loaded { head, state, history_floor, anchor })
    }
}

/// The sections that every peer of the state's cluster can read.
fn state_sections(state: State) -> Vec<SectionV1> {
    if state.has(Feature::TaggedRecords) {
        return vec![SectionV1::Level1(released::State::empty_at(state.feature_level())), SectionV1::State(state)];
    }
    let released::Sections { level_1, level_2, level_3, level_4, level_5 } = (&state).into();
    let later = [
        level_2.map(SectionV1::Level2),
        level_3.map(SectionV1::Level3),
        level_4.map(SectionV1::Level4),
        level_5.map(SectionV1::Level5),
    ];
    [SectionV1::Level1(level_1)].into_iter().chain(later.into_iter().flatten()).collect()
}

/// Reads the sections of the state. Returns it with the section that follows them.
fn read_state(
    path: &Path,
    mut next: impl FnMut() -> Result<SectionV1, StorageError>,
) -> Result<(State, SectionV1), StorageError> {
    let missing = || StorageError::damaged(path, "no state follows its head");
    let SectionV1::Level1(level_1) = next()? else { return Err(missing()) };
    check_level(level_1.feature_level())?;
    if Feature::TaggedRecords.is_in(level_1.feature_level()) {
        let SectionV1::State(state) = next()? else { return Err(missing()) };
        return Ok((state, next()?));
    }
    let mut sections = released::Sections { level_1, ..released::Sections::default() };
    loop {
        match next()? {
            SectionV1::Level2(section) => sections.level_2 = Some(section),
            SectionV1::Level3(section) => sections.level_3 = Some(section),
            SectionV1::Level4(section) => sections.level_4 = Some(section),
            SectionV1::Level5(section) => sections.level_5 = Some(section),
            other => return Ok((sections.into(), other)),
        }
    }
}

/// The contents of a snapshot without its history.
#[derive(Debug)]
pub(super) struct Loaded {
    pub head: HeadV1,
    pub state: State,
    /// The history holds every event after this revision.
    pub history_floor: Revision,
    /// The audit chain before the first of those.
    pub anchor: ChainHead,
}

impl Loaded {
    pub(super) fn meta(&self, path: &Path) -> Result<SnapshotMeta, StorageError> {
        let last_membership =
            self.head.membership.clone().try_into().map_err(|what: String| StorageError::damaged(path, what))?;
        Ok(SnapshotMeta { last_log_id: self.head.last_log_id.map(LogId::from), last_membership })
    }
}

/// Reads a shared file without moving its position.
struct At<'a> {
    file: &'a File,
    offset: u64,
}

impl Read for At<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}

struct Sections<R> {
    from: R,
    left: u64,
}

impl<R: Read> Sections<R> {
    fn next(&mut self, path: &Path) -> Result<SectionV1, StorageError> {
        let mut envelope = vec![0; HEADER_BYTES];
        if self.left < HEADER_BYTES as u64 {
            return Err(StorageError::damaged(path, "it ends before its end section"));
        }
        self.from.read_exact(&mut envelope).at("read", path)?;
        // Decoding the header alone validates it and reports the full length.
        let need = match bincode::decode_envelope(Kind::SNAPSHOT, &envelope) {
            Ok(_) => HEADER_BYTES,
            Err(CodecError::Truncated { need, .. }) => need,
            Err(error) => return Err(StorageError::codec(path, error)),
        };
        // BOUND: a damaged length asks for no more memory than the file has bytes.
        if need as u64 > self.left {
            return Err(StorageError::damaged(path, "a section is longer than what is left of the file"));
        }
        envelope.resize(need, 0);
        self.from.read_exact(&mut envelope[HEADER_BYTES..]).at("read", path)?;
        self.left -= need as u64;
        let open =
            |envelope: &[u8]| bincode::open(Kind::SNAPSHOT, envelope).map_err(|error| StorageError::codec(path, error));
        match open(&envelope)? {
            SectionV1::Packed(packed) => {
                let damaged = |error| StorageError::damaged(path, format!("a section can't be unpacked: {error}"));
                open(&zstd::decode_all(packed.as_slice()).map_err(damaged)?)
            }
            section => Ok(section),
        }
    }
}

/// BOUND: unsynced bytes of a snapshot. A sync of the log on the same disk may have to wait for all of them.
const SYNC_EVERY: usize = 1 << 20;

/// Writes a snapshot's file, and syncs it as it grows.
#[derive(Debug)]
pub(super) struct SyncedFile {
    file: File,
    unsynced: usize,
}

impl SyncedFile {
    pub(super) fn create(path: &Path) -> Result<Self, StorageError> {
        Ok(Self { file: File::create(path).at("create", path)?, unsynced: 0 })
    }

    pub(super) fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }
}

impl Write for SyncedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(&bytes[..bytes.len().min(SYNC_EVERY)])?;
        self.unsynced += written;
        if self.unsynced >= SYNC_EVERY {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Writes a snapshot under a temporary name.
pub(super) struct SnapshotWriter {
    to: BufWriter<SyncedFile>,
    path: PathBuf,
    pages: u32,
}

impl SnapshotWriter {
    pub(super) fn create(path: &Path, head: HeadV1, state: State) -> Result<Self, StorageError> {
        let to = BufWriter::new(SyncedFile::create(path)?);
        let mut writer = Self { to, path: path.to_owned(), pages: 0 };
        writer.section(&SectionV1::Head(head))?;
        for section in state_sections(state) {
            writer.packed(&section)?;
        }
        Ok(writer)
    }

    pub(super) fn page(&mut self, records: Vec<ChainedRecord>) -> Result<(), StorageError> {
        self.pages += 1;
        self.packed(&SectionV1::History(records))
    }

    /// Ends the file, whose history is complete after `history_floor` and continues the audit chain from `anchor`, and
    /// syncs it.
    pub(super) fn finish(mut self, history_floor: Revision, anchor: ChainHead) -> Result<(), StorageError> {
        self.section(&SectionV1::End { pages: self.pages, history_floor, anchor })?;
        let Self { to, path, .. } = self;
        let file = to.into_inner().map_err(io::IntoInnerError::into_error).at("write", &path)?;
        file.sync_all().at("sync", &path)
    }

    fn packed(&mut self, section: &SectionV1) -> Result<(), StorageError> {
        let packed = zstd::bulk::compress(&bincode::seal(Kind::SNAPSHOT, section), LEVEL);
        self.section(&SectionV1::Packed(packed.at("compress", &self.path)?))
    }

    fn section(&mut self, section: &SectionV1) -> Result<(), StorageError> {
        self.to.write_all(&bincode::seal(Kind::SNAPSHOT, section)).at("write", &self.path)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use rollcall_ident::Digest;
    use rollcall_rollout::{Command, LogEntry, Proposal};

    use super::super::disk::MembershipV1;
    use super::super::types::PeerNode;
    use super::*;

    fn sealed(section: &SectionV1) -> String {
        bincode::seal(Kind::SNAPSHOT, section).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// These bytes must never change. `rollcall-rollout` pins the bytes of the state.
    #[test]
    fn golden_bytes_of_version_1() {
        let nodes = BTreeMap::from([(1, PeerNode { grpc_addr: "a:1".into() })]);
        let membership = StoredMembershipV1 {
            log_id: Some(LogIdV1 { term: 1, index: 0 }),
            membership: MembershipV1 { configs: vec![BTreeSet::from([1])], nodes },
        };
        let head = HeadV1 { last_log_id: Some(LogIdV1 { term: 3, index: 300 }), membership };
        assert_eq!(sealed(&SectionV1::Head(head)), "c5030100120000007b3b8026000103fb2c01010100010101010103613a31");
        assert_eq!(sealed(&SectionV1::History(Vec::new())), "c5030100020000007cebd06c0200");
        assert_eq!(sealed(&SectionV1::Packed(vec![0xab, 0xcd])), "c5030100040000003f2a2dbd0402abcd");
        let anchor = ChainHead { revision: Revision(6), hash: Digest([0xab; 32]) };
        let end = SectionV1::End { pages: 2, history_floor: Revision(7), anchor };
        assert_eq!(
            sealed(&end),
            "c503010024000000926f37db03020706abababababababababababababababababababababababababababababababab"
        );
    }

    #[test]
    fn state_of_each_level_is_restored() {
        let mut state = State::default();
        for level in 1..=rollcall_rollout::known_level() {
            let raise = Proposal::internal(Command::RaiseFeatureLevel { level });
            let proposal = Proposal { request_id: level.to_string().parse().ok(), ..raise };
            state.apply(Revision(level.into()), &LogEntry::new(state.now(), proposal)).outcome.unwrap();
            let mut access = Access::default();
            access.is_ca_exported = state.has(Feature::Access);
            let state = state.clone().with_access(access);
            let file = tempfile::NamedTempFile::new().unwrap();
            let membership = MembershipV1 { configs: Vec::new(), nodes: BTreeMap::new() };
            let head = HeadV1 { last_log_id: None, membership: StoredMembershipV1 { log_id: None, membership } };
            let writer = SnapshotWriter::create(file.path(), head, state.clone()).unwrap();
            writer.finish(Revision(0), ChainHead::default()).unwrap();
            assert_eq!(SnapshotFile::open(file.path()).unwrap().load(|_| Ok(())).unwrap().state, state);
        }
        // The tags of the sections are stored bytes.
        let tag = |section| bincode::seal(Kind::SNAPSHOT, &section)[HEADER_BYTES];
        assert_eq!(
            [SectionV1::Level2(released::Level2::default()), SectionV1::Level3(released::Level3::default())].map(tag),
            [5, 6]
        );
        assert_eq!(tag(SectionV1::Level4(Access::default())), 7);
        assert_eq!(tag(SectionV1::Level5(released::Level5::default())), 8);
        assert_eq!(tag(SectionV1::State(state)), 9);
    }

    #[test]
    fn sections_are_read_packed_or_not() {
        let folder = tempfile::tempdir().unwrap();
        let (packed, plain) = (folder.path().join("packed"), folder.path().join("plain"));
        let membership = MembershipV1 { configs: vec![BTreeSet::from([1])], nodes: BTreeMap::new() };
        let head = HeadV1 { last_log_id: None, membership: StoredMembershipV1 { log_id: None, membership } };
        let mut writer = SnapshotWriter::create(&packed, head.clone(), State::default()).unwrap();
        writer.page(Vec::new()).unwrap();
        writer.finish(Revision(7), ChainHead::default()).unwrap();
        // The same sections without compression.
        let end = SectionV1::End { pages: 1, history_floor: Revision(7), anchor: ChainHead::default() };
        let sections =
            [SectionV1::Head(head), SectionV1::Level1(released::State::default()), SectionV1::History(Vec::new()), end];
        fs::write(&plain, sections.map(|section| bincode::seal(Kind::SNAPSHOT, &section)).concat()).unwrap();
        for path in [packed, plain] {
            let mut pages = 0;
            let count = |_| {
                pages += 1;
                Ok(())
            };
            let loaded = SnapshotFile::open(&path).unwrap().load(count).unwrap();
            assert_eq!((pages, loaded.history_floor, loaded.state), (1, Revision(7), State::default()), "{path:?}");
        }
    }
}
