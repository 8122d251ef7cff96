//! The on-disk encoding of Raft log records for `raft-log`.
//!
//! `raft-log` writes a record's type, its values and a checksum. Each value is a frame: `length u32 | check u32 |
//! envelope`, big endian.
//!
//! # Invariants
//! - A damaged record never looks truncated. `raft-log` treats an unexpected end in its last file as a torn write and
//!   drops the rest, so a flipped bit must not produce a length that points past the end. `check` repeats the length
//!   and the kind, which exposes a flip in the record's type or length before the length is used.

use std::io::{self, Read, Write};
use std::sync::Arc;

use bincode::{Decode, Kind};
use raft_log::codeq;
use rollcall_rollout::Proposal;

use super::disk::{LogIdV1, PayloadV1, VoteV1};
use super::error::StorageError;

/// BOUND: the largest entry. API messages have at most 4 MiB, so a length above this indicates damage.
pub(super) const MAX_RECORD_BYTES: usize = 64 << 20;

/// Combines the kind (top five bits) with the inverted length. [`MAX_RECORD_BYTES`] fits in the lower 27 bits.
fn check(kind: Kind, length: u32) -> u32 {
    (u32::from(kind.id) << 27) ^ !length
}

fn write_frame<W: Write>(mut to: W, kind: Kind, envelope: &[u8]) -> io::Result<usize> {
    let length =
        u32::try_from(envelope.len()).ok().filter(|length| *length as usize <= MAX_RECORD_BYTES).ok_or_else(|| {
            io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("a log record of {} bytes is over the limit of {MAX_RECORD_BYTES}", envelope.len()),
            )
        })?;
    to.write_all(&length.to_be_bytes())?;
    to.write_all(&check(kind, length).to_be_bytes())?;
    to.write_all(envelope)?;
    Ok(8 + envelope.len())
}

fn read_frame<R: Read>(mut from: R, kind: Kind) -> io::Result<Vec<u8>> {
    let mut header = [0; 8];
    from.read_exact(&mut header)?;
    let [l0, l1, l2, l3, c0, c1, c2, c3] = header;
    let length = u32::from_be_bytes([l0, l1, l2, l3]);
    if u32::from_be_bytes([c0, c1, c2, c3]) != check(kind, length) || length as usize > MAX_RECORD_BYTES {
        return Err(malformed(format!("a frame's header is damaged (length {length}, kind {})", kind.id)));
    }
    let mut envelope = vec![0; length as usize];
    from.read_exact(&mut envelope)?;
    let opened = bincode::decode_envelope(kind, &envelope).map_err(malformed)?;
    if opened.consumed != envelope.len() {
        return Err(malformed("trailing bytes after the envelope"));
    }
    Ok(envelope)
}

/// Returns `InvalidData`. `raft-log` would treat `UnexpectedEof` as a torn write.
fn malformed(what: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_string())
}

fn decode_framed<T: Decode<()>, R: Read>(from: R, kind: Kind) -> io::Result<T> {
    bincode::open(kind, &read_frame(from, kind)?).map_err(malformed)
}

impl codeq::Encode for LogIdV1 {
    fn encode<W: Write>(&self, to: W) -> io::Result<usize> {
        write_frame(to, Kind::LOG_META, &bincode::seal(Kind::LOG_META, self))
    }
}

impl codeq::Decode for LogIdV1 {
    fn decode<R: Read>(from: R) -> io::Result<Self> {
        decode_framed(from, Kind::LOG_META)
    }
}

impl codeq::Encode for VoteV1 {
    fn encode<W: Write>(&self, to: W) -> io::Result<usize> {
        write_frame(to, Kind::VOTE, &bincode::seal(Kind::VOTE, self))
    }
}

impl codeq::Decode for VoteV1 {
    fn decode<R: Read>(from: R) -> io::Result<Self> {
        decode_framed(from, Kind::VOTE)
    }
}

/// An encoded payload. It is encoded once, before the log is locked, and shared with the cache.
#[derive(Debug, Clone)]
pub(super) struct SealedPayload {
    sealed: Arc<[u8]>,
    /// The decoded payload. `None` if it was read from disk; it is then decoded after the log is unlocked.
    payload: Option<PayloadV1>,
}

impl SealedPayload {
    pub(super) fn seal(payload: PayloadV1) -> Self {
        Self { sealed: bincode::seal(Kind::LOG_ENTRY, &payload).into(), payload: Some(payload) }
    }

    pub(super) fn open(self) -> Result<PayloadV1, bincode::CodecError> {
        self.payload.map_or_else(|| bincode::open(Kind::LOG_ENTRY, &self.sealed), Ok)
    }

    pub(super) fn bytes(&self) -> usize {
        self.sealed.len()
    }
}

impl PartialEq for SealedPayload {
    fn eq(&self, other: &Self) -> bool {
        self.sealed == other.sealed
    }
}

impl Eq for SealedPayload {}

impl codeq::Encode for SealedPayload {
    fn encode<W: Write>(&self, to: W) -> io::Result<usize> {
        write_frame(to, Kind::LOG_ENTRY, &self.sealed)
    }
}

impl codeq::Decode for SealedPayload {
    fn decode<R: Read>(from: R) -> io::Result<Self> {
        Ok(Self { sealed: read_frame(from, Kind::LOG_ENTRY)?.into(), payload: None })
    }
}

/// The callback for a sync. It runs on the `raft-log` thread and must not write to the log, which would deadlock.
///
/// If it is dropped without a result, as when that thread ends, it reports an error so that no waiter hangs.
pub(super) struct SyncDone(Option<Callback>);

type Callback = Box<dyn FnOnce(io::Result<()>) + Send>;

impl SyncDone {
    pub(super) fn new(callback: impl FnOnce(io::Result<()>) + Send + 'static) -> Self {
        Self(Some(Box::new(callback)))
    }
}

impl raft_log::Callback for SyncDone {
    fn send(mut self, result: io::Result<()>) {
        if let Some(callback) = self.0.take() {
            callback(result);
        }
    }
}

impl Drop for SyncDone {
    fn drop(&mut self) {
        if let Some(callback) = self.0.take() {
            callback(Err(io::Error::other("the thread that writes the Raft log has ended; see its error above")));
        }
    }
}

/// The types of the log for `raft-log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Wal;

impl raft_log::Types for Wal {
    type LogId = LogIdV1;
    type LogPayload = SealedPayload;
    type Vote = VoteV1;
    type Callback = SyncDone;
    type UserData = ();

    fn log_index(log_id: &LogIdV1) -> u64 {
        log_id.index
    }

    /// Estimates the size in the cache. The decoded payload is about as large as the encoded one.
    fn payload_size(payload: &SealedPayload) -> u64 {
        (2 * payload.bytes() + size_of::<Proposal>()) as u64
    }
}

/// Checks that an entry is small enough to store.
pub(super) fn check_size(payload: &SealedPayload, path: &std::path::Path) -> Result<(), StorageError> {
    if payload.bytes() <= MAX_RECORD_BYTES {
        return Ok(());
    }
    let what = format!("an entry of {} bytes is over the limit of {MAX_RECORD_BYTES}", payload.bytes());
    Err(StorageError::io("append to", path, io::Error::new(io::ErrorKind::InvalidInput, what)))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use codeq::{Decode as _, Encode as _};
    use rollcall_rollout::{Actor, Command, LogEntry, Stamp};

    use super::super::disk::MembershipV1;
    use super::super::types::PeerNode;
    use super::*;

    fn encoded(value: &impl codeq::Encode) -> String {
        value.encode_to_vec().unwrap().iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn command() -> PayloadV1 {
        let proposal = Proposal {
            actor: Actor("ann".into()),
            reason: Some("why".into()),
            ..Proposal::internal(Command::AdvanceClock)
        };
        PayloadV1::Command(LogEntry::new(Stamp::default(), proposal))
    }

    fn membership() -> PayloadV1 {
        let nodes = BTreeMap::from([(1, PeerNode { grpc_addr: "a:1".into() })]);
        PayloadV1::Membership(MembershipV1 { configs: vec![BTreeSet::from([1])], nodes })
    }

    /// These bytes are stored on disks and must never change.
    #[test]
    fn golden_bytes_of_version_1() {
        assert_eq!(encoded(&LogIdV1 { term: 3, index: 300 }), "00000010bfffffefc5080100040000008a5dde5f03fb2c01");
        assert_eq!(
            encoded(&VoteV1 { term: 3, node: 2, committed: true }),
            "0000000feffffff0c502010003000000d85a9b86030201"
        );
        assert_eq!(encoded(&SealedPayload::seal(PayloadV1::Blank)), "0000000df7fffff2c501010001000000f3fd9f3200");
        assert_eq!(
            encoded(&SealedPayload::seal(command())),
            "0000001bf7ffffe4c50101000f0000003f4bedaa01000003616e6e0103776879000003"
        );
        assert_eq!(
            encoded(&SealedPayload::seal(membership())),
            "00000016f7ffffe9c50101000a0000000f94ae9202010101010103613a31"
        );
    }

    /// Followers and the state machine get entries from the cache, or from disk after a restart.
    #[test]
    fn cached_and_stored_payloads_are_equal() {
        for payload in [PayloadV1::Blank, command(), membership()] {
            let cached = SealedPayload::seal(payload.clone());
            let read = SealedPayload::decode(&cached.encode_to_vec().unwrap()[..]).unwrap();
            assert_eq!((cached.open(), read.open()), (Ok(payload.clone()), Ok(payload)));
        }
    }

    /// No flipped bit in a frame may look like truncation.
    #[test]
    fn a_flipped_bit_is_never_taken_for_a_torn_write() {
        let whole = SealedPayload::seal(command()).encode_to_vec().unwrap();
        for bit in 0..whole.len() * 8 {
            let mut bytes = whole.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let error = SealedPayload::decode(&bytes[..]).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "bit {bit}: {error}");
        }
        for length in 0..whole.len() {
            let error = SealedPayload::decode(&whole[..length]).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{length} bytes: {error}");
        }
    }

    #[test]
    fn one_kind_is_not_read_as_another() {
        let vote = VoteV1 { term: 3, node: 2, committed: true }.encode_to_vec().unwrap();
        assert_eq!(<LogIdV1 as codeq::Decode>::decode(&vote[..]).unwrap_err().kind(), io::ErrorKind::InvalidData);
        assert_eq!(SealedPayload::decode(&vote[..]).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
