use std::io::{Cursor, Read as _, repeat};

use proptest::prelude::*;
use proptest::sample::{Index, select};
use rollcall_node::tools::releases::for_fuzzing;
use strum::IntoEnumIterator as _;
use tar::EntryType;

use super::*;
use crate::seeds::header;

/// The memory that a parser may use for a seed of a few KiB.
const MAX_MEMORY_BYTES: u64 = 4 << 20;

fn peak_memory(work: impl FnOnce()) -> u64 {
    allocation_counter::measure(work).bytes_max
}

/// A seed in which a few places are overwritten, extended or cut off.
fn mutated(parser: Parser) -> impl Strategy<Value = Vec<u8>> {
    let extremes = [&b"\xfc\xff\xff\x3f\x00"[..], &[0xff; 10], b"99999999999999999999", b"../", b"\n[", "é".as_bytes()];
    let bytes = prop_oneof![prop::collection::vec(any::<u8>(), 1..3), select(extremes.map(Vec::from).to_vec())];
    let edits = prop::collection::vec((any::<Index>(), 0..8, bytes), 1..4);
    (select(parser.seeds()), edits).prop_map(|(mut input, edits)| {
        for (place, kind, bytes) in edits {
            let start = place.index(input.len() + 1);
            let end = match kind {
                0 => input.len(),
                1 | 2 => start,
                _ => input.len().min(start + bytes.len()),
            };
            input.splice(start..end, bytes);
        }
        input
    })
}

#[test]
fn every_seed_is_accepted() {
    for parser in Parser::iter() {
        for (number, seed) in parser.seeds().iter().enumerate() {
            assert!(parser.accepts(seed), "{parser:?} refuses seed {number}");
        }
    }
}

#[test]
fn mutated_input_causes_no_panic_and_needs_little_memory() {
    for parser in Parser::iter() {
        proptest!(ProptestConfig::with_cases(600), |(input in mutated(parser))| {
            let memory = peak_memory(|| _ = parser.accepts(&input));
            prop_assert!(memory < MAX_MEMORY_BYTES, "{parser:?} used {memory} bytes");
        });
    }
}

#[test]
fn length_prefix_without_content_reserves_no_memory() {
    let half_a_gibibyte = b"\xfc\x00\x00\x00\x20";
    assert!(peak_memory(|| assert!(!decodes::<String>(half_a_gibibyte))) < 1 << 16);
}

/// Each of these compresses to a few KiB.
#[test]
fn oversized_archive_headers_are_refused() {
    for (kind, size, filling, words) in [
        (EntryType::GNULongName, 1 << 30, b'a', "MiB of headers"),
        (EntryType::XHeader, 1 << 30, b'a', "MiB of headers"),
        (EntryType::XGlobalHeader, 0, 0, "MiB of headers"),
        (EntryType::XGlobalHeader, 1 << 50, 0, "unpacks to more than"),
    ] {
        let start = *header(kind, size).as_bytes();
        let memory = peak_memory(|| {
            let refusal = for_fuzzing::archive(|| Box::new(Cursor::new(start).chain(repeat(filling)))).unwrap_err();
            assert!(refusal.contains(words), "{kind:?}: {refusal}");
        });
        assert!(memory < 64 << 20, "{kind:?} used {memory} bytes");
    }
}

#[test]
fn overlong_path_is_refused_with_a_short_message() {
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_data(&mut header(EntryType::Regular, 0), "a/".repeat(50_000) + "b", &[][..]).unwrap();
    let archive = archive.into_inner().unwrap();
    let refusal = for_fuzzing::archive(|| Box::new(Cursor::new(archive.clone()))).unwrap_err();
    assert!(refusal.len() < 200 && refusal.contains("longer than 4096"), "{refusal:.200}");
}
