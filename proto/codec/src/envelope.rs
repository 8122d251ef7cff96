//! The envelope around every persisted or exchanged value:
//! `magic u8 | kind u8 | version u16 | length u32 | crc32 u32 | body`, little endian.

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::de::read::{Reader as _, SliceReader};
use bincode::de::{Decoder as _, DecoderImpl};
use bincode::enc::EncoderImpl;
use bincode::enc::write::SizeWriter;
use bincode::{Decode, Encode};

use crate::CodecError;

pub(crate) const MAGIC: u8 = 0xC5;

/// Size of the header before the body.
pub const HEADER_BYTES: usize = 12;

/// BOUND: the largest value. A larger length indicates damage and is never allocated. A snapshot of 100,000 nodes has
/// tens of MiB.
pub const MAX_BODY_BYTES: usize = 1 << 30;

/// Part of the format; never change it. Variable-length integers save a third of the size, and the limit keeps a
/// damaged length from causing a huge allocation.
const CONFIG: Configuration<LittleEndian, Varint, Limit<MAX_BODY_BYTES>> =
    bincode::config::standard().with_limit::<MAX_BODY_BYTES>();

/// BOUND: the memory that a value may reserve for each encoded byte. No stored type comes close to this ratio.
const MAX_MEMORY_PER_BYTE: usize = 1_024;

/// The initial buffer size. Most entries, messages and records fit.
const INITIAL_CAPACITY: usize = 512;

/// The type of a body, stored in the envelope's second byte. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Kind {
    /// The number on disk.
    pub id: u8,
    /// The version of the format that this binary writes, and the newest it reads.
    pub version: u16,
}

impl Kind {
    /// A Raft log entry.
    pub const LOG_ENTRY: Self = Self { id: 1, version: 1 };
    /// A Raft vote.
    pub const VOTE: Self = Self { id: 2, version: 1 };
    /// A snapshot of the state machine.
    pub const SNAPSHOT: Self = Self { id: 3, version: 1 };
    /// A record of the event history.
    pub const HISTORY: Self = Self { id: 4, version: 1 };
    /// A message between peers.
    pub const PEER_MESSAGE: Self = Self { id: 5, version: 1 };
    /// The identity of a peer on its disk.
    pub const PEER_IDENTITY: Self = Self { id: 6, version: 1 };
    /// A record of a node's step journal.
    pub const JOURNAL: Self = Self { id: 7, version: 1 };
    /// A log id (committed, purged) or other small Raft bookkeeping.
    pub const LOG_META: Self = Self { id: 8, version: 1 };
    /// A peer's copy of the CA certificates and the peers' keys.
    pub const PEER_ROSTER: Self = Self { id: 9, version: 1 };
    /// A node's task journal.
    pub const TASK_JOURNAL: Self = Self { id: 10, version: 1 };
}

/// A decoded and verified envelope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// Version of the body's format, at most the kind's.
    pub version: u16,
    /// The body, its checksum verified.
    pub body: &'a [u8],
    /// The envelope's size in bytes, including the header.
    pub consumed: usize,
}

/// Puts `body` into an envelope.
///
/// # Panics
/// If the body is over [`MAX_BODY_BYTES`]: callers bound what they persist.
pub fn encode_envelope(kind: Kind, body: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(HEADER_BYTES + body.len());
    out.extend_from_slice(&[0; HEADER_BYTES]);
    out.extend_from_slice(body);
    with_header(kind, out)
}

/// Fills in the header, for which `envelope` reserves its first bytes.
fn with_header(kind: Kind, mut envelope: Vec<u8>) -> Vec<u8> {
    let (header, body) = envelope.split_at_mut(HEADER_BYTES);
    assert!(body.len() <= MAX_BODY_BYTES, "a body of {} bytes is over the limit", body.len());
    let length = u32::try_from(body.len()).expect("the limit is below 4 GiB");
    header[0] = MAGIC;
    header[1] = kind.id;
    header[2..4].copy_from_slice(&kind.version.to_le_bytes());
    header[4..8].copy_from_slice(&length.to_le_bytes());
    header[8..].copy_from_slice(&checksum(kind, length, body).to_le_bytes());
    envelope
}

/// Reads one envelope from the start of `bytes` and ignores the rest.
///
/// # Errors
/// [`CodecError`] if the envelope is truncated, damaged, of another kind or of a newer version.
pub fn decode_envelope(kind: Kind, bytes: &[u8]) -> Result<Envelope<'_>, CodecError> {
    let truncated = |need| CodecError::Truncated { have: bytes.len(), need };
    let Some(header) = bytes.first_chunk::<HEADER_BYTES>() else { return Err(truncated(HEADER_BYTES)) };
    let [magic, id, v0, v1, l0, l1, l2, l3, c0, c1, c2, c3] = *header;
    if magic != MAGIC {
        return Err(CodecError::Magic { found: magic });
    }
    if id != kind.id {
        return Err(CodecError::Kind { expected: kind.id, found: id });
    }
    let version = u16::from_le_bytes([v0, v1]);
    let length = u32::from_le_bytes([l0, l1, l2, l3]);
    let size = length as usize;
    if size > MAX_BODY_BYTES {
        return Err(CodecError::TooLarge { bytes: size });
    }
    let body = bytes.get(HEADER_BYTES..HEADER_BYTES + size).ok_or_else(|| truncated(HEADER_BYTES + size))?;
    let expected = u32::from_le_bytes([c0, c1, c2, c3]);
    let found = checksum(Kind { id, version }, length, body);
    if found != expected {
        return Err(CodecError::Checksum { expected, found });
    }
    // Check the version after the checksum, so that a flipped bit is not mistaken for a newer format.
    if version == 0 || version > kind.version {
        return Err(CodecError::Version { kind: id, found: version, supported: kind.version });
    }
    Ok(Envelope { version, body, consumed: HEADER_BYTES + size })
}

/// Encodes `value` and puts it into an envelope.
///
/// # Panics
/// As [`encode_envelope`].
pub fn seal<T: Encode>(kind: Kind, value: &T) -> Vec<u8> {
    let mut out = Vec::with_capacity(INITIAL_CAPACITY);
    out.extend_from_slice(&[0; HEADER_BYTES]);
    bincode::encode_into_std_write(value, &mut out, CONFIG).expect("our types always encode; memory is the only limit");
    with_header(kind, out)
}

/// The size that [`seal`] produces for `value`.
pub fn sealed_len<T: Encode>(value: &T) -> usize {
    let mut counter = EncoderImpl::new(SizeWriter::default(), CONFIG);
    value.encode(&mut counter).expect("our types always encode, and counting needs no memory");
    HEADER_BYTES + counter.into_writer().bytes_written
}

/// Opens an envelope that fills `bytes` exactly and decodes its value.
///
/// # Errors
/// [`CodecError`]: damage, another kind, a newer version, or bytes left over.
pub fn open<T: Decode<()>>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    let mut rest = bytes;
    let value = open_next(kind, &mut rest)?;
    if !rest.is_empty() {
        return Err(CodecError::Malformed(format!("{} bytes after the envelope", rest.len())));
    }
    Ok(value)
}

/// Decodes the first envelope in `bytes` and advances `bytes` past it.
///
/// # Errors
/// [`CodecError`]: damage, another kind, or a newer version. `bytes` is then unchanged.
pub fn open_next<T: Decode<()>>(kind: Kind, bytes: &mut &[u8]) -> Result<T, CodecError> {
    let envelope = decode_envelope(kind, bytes)?;
    let (value, is_whole) = decode_body(envelope.body)?;
    if !is_whole {
        return Err(CodecError::Malformed("there are bytes after the value".to_owned()));
    }
    *bytes = &bytes[envelope.consumed..];
    Ok(value)
}

/// Decodes the first value in an envelope's body and ignores the rest. This reads a known prefix of data from a newer
/// release.
///
/// # Errors
/// [`CodecError`]: damage, another kind, a newer version, or a body that does not start with a `T`.
pub fn open_beginning<T: Decode<()>>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    decode_body(decode_envelope(kind, bytes)?.body).map(|(value, _)| value)
}

/// Decodes the first value of a body, and says whether it fills the body.
fn decode_body<T: Decode<()>>(body: &[u8]) -> Result<(T, bool), CodecError> {
    let mut decoder = DecoderImpl::new(SliceReader::new(body), CONFIG, ());
    // bincode allocates what a length prefix announces. Its limit is a constant, so claim the part that isn't allowed.
    let allowed = body.len().saturating_mul(MAX_MEMORY_PER_BYTE);
    let decoded =
        decoder.claim_bytes_read(MAX_BODY_BYTES.saturating_sub(allowed)).and_then(|()| T::decode(&mut decoder));
    let value = decoded.map_err(|error| CodecError::Malformed(error.to_string()))?;
    Ok((value, decoder.reader().peek_read(1).is_none()))
}

/// The CRC-32 of the kind, version, length and body.
fn checksum(kind: Kind, length: u32, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[kind.id]);
    hasher.update(&kind.version.to_le_bytes());
    hasher.update(&length.to_le_bytes());
    hasher.update(body);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sealed_len_matches_seal() {
        for text in [String::new(), "x".repeat(300), "x".repeat(70_000)] {
            let value = (7u64, text, Some(300u32));
            assert_eq!(sealed_len(&value), seal(Kind::VOTE, &value).len());
        }
    }

    /// These bytes are stored on disks and must never change.
    #[test]
    fn golden_bytes_of_version_1() {
        let sealed = seal(Kind::VOTE, &(7u64, String::from("roll"), Some(300u32)));
        let golden =
            [0xC5, 2, 1, 0, 10, 0, 0, 0, 0xE5, 0x3F, 0xD8, 0x21, 7, 4, b'r', b'o', b'l', b'l', 1, 251, 0x2C, 1];
        assert_eq!(sealed, golden);
    }

    #[test]
    fn every_truncation_is_detected() {
        let sealed = seal(Kind::JOURNAL, &vec![1u64, 2, 3]);
        for cut in 0..sealed.len() {
            assert!(matches!(open::<Vec<u64>>(Kind::JOURNAL, &sealed[..cut]), Err(CodecError::Truncated { .. })));
        }
    }

    #[test]
    fn consecutive_envelopes_are_opened_in_order() {
        let both = [seal(Kind::JOURNAL, &7u64), seal(Kind::JOURNAL, &8u64)].concat();
        let mut rest = both.as_slice();
        assert_eq!([open_next::<u64>(Kind::JOURNAL, &mut rest), open_next(Kind::JOURNAL, &mut rest)], [Ok(7), Ok(8)]);
        assert!(rest.is_empty());
        assert!(matches!(open::<u64>(Kind::JOURNAL, &both), Err(CodecError::Malformed(_))));
    }

    proptest! {
        #[test]
        fn every_flipped_bit_is_detected(value: Vec<u64>, bit in 0usize..800) {
            let mut sealed = seal(Kind::SNAPSHOT, &value);
            let bit = bit % (sealed.len() * 8);
            sealed[bit / 8] ^= 1 << (bit % 8);
            prop_assert!(open::<Vec<u64>>(Kind::SNAPSHOT, &sealed).is_err());
        }

        #[test]
        fn seal_and_open_round_trip(value: Vec<String>) {
            prop_assert_eq!(open::<Vec<String>>(Kind::SNAPSHOT, &seal(Kind::SNAPSHOT, &value)).unwrap(), value);
        }
    }
}
