//! Alters stored history records and keeps their checksums valid, so that only the audit chain detects the change.

#![allow(dead_code, reason = "each test uses its part")]

use std::path::Path;

use bincode::Kind;
use rollcall_rollout::ChainedRecord;

/// Changes a record's reason in the history of a stopped peer.
pub fn change_reason(data_dir: &Path, revision: u64, reason: &str) {
    change(data_dir, revision, |record| record.record.reason = Some(reason.to_owned()));
}

fn change(data_dir: &Path, revision: u64, by: impl FnOnce(&mut ChainedRecord)) {
    let db = open(&data_dir.join("history"));
    // Records are stored in compressed packs, keyed by first revision and part index.
    let mut behind = [b'r'; 11];
    behind[1..9].copy_from_slice(&(revision + 1).to_be_bytes());
    behind[9..].copy_from_slice(&[0, 0]);
    let (last, _) = db.get_lt(behind).unwrap().expect("the record is there");
    let parts: Vec<_> = db.scan_prefix(&last[..9]).collect::<Result<_, _>>().unwrap();
    let packed: Vec<u8> = parts.iter().flat_map(|(_, part)| part.to_vec()).collect();
    let pack = zstd::decode_all(packed.as_slice()).unwrap();
    let (mut rest, mut records) = (pack.as_slice(), Vec::<ChainedRecord>::new());
    while !rest.is_empty() {
        records.push(bincode::open_next(Kind::HISTORY, &mut rest).unwrap());
    }
    by(records.iter_mut().find(|record| record.record.revision.0 == revision).expect("the record is there"));
    let sealed = records.iter().map(|record| bincode::seal(Kind::HISTORY, record)).collect::<Vec<_>>().concat();
    parts.iter().for_each(|(key, _)| drop(db.remove(key).unwrap()));
    db.insert(&parts[0].0, zstd::encode_all(sealed.as_slice(), 1).unwrap()).unwrap();
    db.flush().unwrap();
}

/// sled's own threads may hold the lock for a moment after its last handle was dropped.
pub fn open(history: &Path) -> sled::Db {
    let begun = std::time::Instant::now();
    loop {
        match sled::Config::new().path(history).flush_every_ms(None).open() {
            Err(sled::Error::Io(error)) if error.to_string().contains("acquire lock") => {
                assert!(begun.elapsed() < std::time::Duration::from_secs(10), "{error}");
                std::thread::yield_now();
            }
            opened => return opened.unwrap(),
        }
    }
}

/// Copies a snapshot to `to` and changes a record's reason in it. A snapshot is a sequence of envelopes; history pages
/// are nested inside compressed ones.
pub fn change_reason_in_snapshot(from: &Path, to: &Path, revision: u64, reason: &str) {
    let bytes = std::fs::read(from).unwrap();
    let (mut rest, mut out, mut is_changed) = (bytes.as_slice(), Vec::new(), false);
    while !rest.is_empty() {
        let envelope = bincode::decode_envelope(Kind::SNAPSHOT, rest).unwrap();
        let unpacked = (envelope.body[0] == PACKED_SECTION).then(|| {
            let (_, packed): (u8, Vec<u8>) = bincode::open(Kind::SNAPSHOT, &rest[..envelope.consumed]).unwrap();
            zstd::decode_all(packed.as_slice()).unwrap()
        });
        match unpacked {
            Some(page) if bincode::decode_envelope(Kind::SNAPSHOT, &page).unwrap().body[0] == HISTORY_SECTION => {
                let (_, mut records): (u8, Vec<ChainedRecord>) = bincode::open(Kind::SNAPSHOT, &page).unwrap();
                let wanted = records.iter_mut().find(|record| record.record.revision.0 == revision);
                is_changed |= wanted.map(|record| record.record.reason = Some(reason.to_owned())).is_some();
                let page = bincode::seal(Kind::SNAPSHOT, &(HISTORY_SECTION, records));
                let packed = zstd::encode_all(page.as_slice(), 1).unwrap();
                out.extend(bincode::seal(Kind::SNAPSHOT, &(PACKED_SECTION, packed)));
            }
            _ => out.extend(&rest[..envelope.consumed]),
        }
        rest = &rest[envelope.consumed..];
    }
    assert!(is_changed, "the snapshot carries no revision {revision}");
    std::fs::write(to, out).unwrap();
}

// The first byte of an envelope's body is its section type.
const HISTORY_SECTION: u8 = 2;
const PACKED_SECTION: u8 = 4;

/// Whether the peer has closed its history database.
pub fn is_closed(data_dir: &Path) -> bool {
    sled::Config::new().path(data_dir.join("history")).flush_every_ms(None).open().is_ok()
}
