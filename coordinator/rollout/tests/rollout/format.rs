//! Format 1, which version 0.1.0 stored and replicated: its bytes are read for ever, and at feature level 1 its logs are applied with
//! the outcomes that version 0.1.0 had.
//!
//! `tests/format_1` was recorded by that version and is never edited. `format_levels.rs` covers later levels.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::fmt::Debug;
use std::path::{Path, PathBuf};

use bincode::{Decode, Encode, Kind};
use proptest::collection::vec;
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use rollcall_ident::Revision;
use rollcall_rollout::released::{self, Sections};
use rollcall_rollout::{Command, Event, LogEntry, Rejection, Reply, State, WaitingOn};

use crate::history::{action, perform, settled_world};

/// How many random histories were recorded, and how long they are.
const HISTORIES: usize = 6;
const ACTIONS: usize = 400;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/format_1")
}

/// A log, what came of it, and the state behind it.
#[derive(Encode, Decode)]
struct Recorded {
    entries: Vec<(Revision, LogEntry)>,
    /// BLAKE3 of all outcomes. What happened is in the state's audit hash.
    outcomes: [u8; 32],
    state: released::State,
}

impl Recorded {
    /// Applies the entries by this build.
    fn replay(entries: Vec<(Revision, LogEntry)>) -> (Self, State) {
        let (mut state, mut outcomes) = (State::default(), blake3::Hasher::new());
        for (revision, entry) in &entries {
            let applied = state.apply(*revision, entry);
            outcomes.update(&bincode::seal(Kind::SNAPSHOT, &applied.outcome));
        }
        (Self { entries, outcomes: *outcomes.finalize().as_bytes(), state: Sections::from(&state).level_1 }, state)
    }
}

/// Random histories, always the same ones.
pub fn histories() -> impl Iterator<Item = Vec<(Revision, LogEntry)>> {
    let mut runner = TestRunner::deterministic();
    (0..HISTORIES).map(move |_| {
        let actions = vec(action(), ACTIONS).new_tree(&mut runner).unwrap().current();
        let mut world = settled_world(1, 2);
        actions.iter().for_each(|action| perform(&mut world, action));
        world.log
    })
}

#[test]
fn logs_of_level_1_are_applied_as_version_0_1_0_did() {
    for number in 0..HISTORIES {
        let bytes = std::fs::read(folder().join(format!("history_{number}.bin"))).unwrap();
        let recorded: Recorded = bincode::open(Kind::SNAPSHOT, &bytes).unwrap();
        let (replayed, state) = Recorded::replay(recorded.entries.clone());
        assert_eq!(replayed.outcomes, recorded.outcomes, "history {number}: an entry has another outcome");
        let stored = State::from(Sections { level_1: recorded.state, ..Sections::default() });
        assert_eq!(state.audit_head(), stored.audit_head(), "history {number}: other events");
        assert_eq!(state, stored, "history {number}");
        assert!(bincode::seal(Kind::SNAPSHOT, &replayed) == bytes, "history {number} is written in another way");
    }
}

/// Each line of `values.txt` has a type, the bytes of a value, and the value as `Debug` prints it.
#[test]
fn values_of_format_1_are_read_and_written_as_before() {
    let text = std::fs::read_to_string(folder().join("values.txt")).unwrap();
    for line in text.lines() {
        let (kind, rest) = line.split_once(' ').unwrap();
        let (hex, debug) = rest.split_once(' ').unwrap();
        match kind {
            "command" => check::<Command>(hex, debug),
            "event" => check::<Event>(hex, debug),
            "reply" => check::<Reply>(hex, debug),
            "rejection" => check::<Rejection>(hex, debug),
            "waiting" => check::<WaitingOn>(hex, debug),
            other => panic!("what is {other}?"),
        }
    }
}

fn check<T: Encode + Decode<()> + Debug>(hex: &str, debug: &str) {
    let bytes: Vec<u8> =
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
    let value: T = bincode::open(Kind::SNAPSHOT, &bytes).unwrap_or_else(|error| panic!("{debug}: {error}"));
    assert_eq!(format!("{value:?}"), debug);
    assert_eq!(to_hex(&value), hex, "{debug}");
}

fn to_hex<T: Encode>(value: &T) -> String {
    bincode::seal(Kind::SNAPSHOT, value).iter().map(|byte| format!("{byte:02x}")).collect()
}
