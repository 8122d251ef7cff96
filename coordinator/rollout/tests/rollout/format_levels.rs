//! Replays recorded logs of feature level 2 and later, and compares every outcome, event and stored byte.
//!
//! `RECORD_LEVEL=N` writes `tests/levels/N.bin` for the highest level. The file of a released level is never written again.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::fmt::Debug;
use std::path::{Path, PathBuf};

use bincode::{Decode, Encode, Kind};
use rollcall_ident::{Millis, PeerId, RequestId, Revision, WallTime};
use rollcall_rollout::{Command, KillAction, LogEntry, Proposal, Rejection, Report, State, known_level, released};

use crate::support::{World, group, shared_machines};
use crate::{format, golden, script};

type Log = Vec<(Revision, LogEntry)>;

/// A log and its results.
#[derive(Encode, Decode)]
struct Recorded<S> {
    log: Log,
    /// For each entry, the start of a hash over its outcome, its events and the whole state after it.
    hashes: Vec<[u8; 4]>,
    last_state: S,
}

/// The form in which a level's recording holds the state.
trait Stored: Encode + Decode<()> + PartialEq + Debug {
    /// Returns it with any further bytes that the hashes cover. Asserts that a snapshot loses nothing.
    fn of(state: &State, level: u32) -> (Self, Vec<u8>);
}

type SectionsUpTo3 = (released::State, released::Level2, released::Level3);

impl Stored for SectionsUpTo3 {
    fn of(state: &State, level: u32) -> (Self, Vec<u8>) {
        let sections = released::Sections::from(state);
        assert_eq!(State::from(sections.clone()), *state);
        let mut later = Vec::new();
        if level >= 4 {
            later.extend(bincode::seal(Kind::SNAPSHOT, &sections.level_4.unwrap_or_default()));
        }
        if level >= 5 {
            later.extend(bincode::seal(Kind::SNAPSHOT, &sections.level_5.unwrap_or_default()));
        }
        ((sections.level_1, sections.level_2.unwrap_or_default(), sections.level_3.unwrap_or_default()), later)
    }
}

impl Stored for State {
    fn of(state: &State, _: u32) -> (Self, Vec<u8>) {
        let restored: Self = bincode::open(Kind::SNAPSHOT, &bincode::seal(Kind::SNAPSHOT, state)).unwrap();
        assert_eq!(restored, *state);
        (restored, Vec::new())
    }
}

fn replay<S: Stored>(level: u32, log: Log) -> Recorded<S> {
    let (mut state, mut hashes) = (State::default(), Vec::new());
    for (revision, entry) in &log {
        let applied = state.apply(*revision, entry);
        if matches!(entry.proposal.command, Command::InitCluster { .. }) {
            // A log that has a raise starts one level lower.
            let raises = log.iter().any(|(_, entry)| entry.proposal.command == Command::RaiseFeatureLevel { level });
            state = state.at_level(level - u32::from(raises));
        }
        let (stored, later) = S::of(&state, level);
        let hash = blake3::hash(&[bincode::seal(Kind::SNAPSHOT, &(applied, stored)), later].concat());
        hashes.push(*hash.as_bytes().first_chunk().unwrap());
    }
    Recorded { log, hashes, last_state: S::of(&state, level).0 }
}

fn file_of(level: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/levels/{level}.bin"))
}

fn assert_same_results<S: Stored>(level: u32) {
    let bytes = std::fs::read(file_of(level)).unwrap();
    let all: Vec<Recorded<S>> = bincode::open(Kind::SNAPSHOT, &bytes).unwrap();
    assert!(bincode::seal(Kind::SNAPSHOT, &all) == bytes, "level {level} is encoded differently");
    let stride = if crate::is_sample() && level > 5 { 10 } else { 1 };
    for (number, recorded) in all.into_iter().enumerate().step_by(stride) {
        let replayed = replay::<S>(level, recorded.log);
        for (at, entry) in replayed.log.iter().enumerate() {
            assert_eq!(replayed.hashes[at], recorded.hashes[at], "level {level}, log {number}: {entry:?}");
        }
        assert_eq!(replayed.last_state, recorded.last_state);
    }
}

#[test]
fn logs_of_levels_2_to_5_give_the_same_results() {
    (2..=5).for_each(assert_same_results::<SectionsUpTo3>);
}

#[test]
fn logs_of_later_levels_give_the_same_results() {
    let level = known_level();
    if std::env::var("RECORD_LEVEL").is_ok_and(|wanted| wanted == level.to_string()) {
        let mut releases = include_str!("../../../../scripts/releases.txt").lines();
        assert!(!releases.any(|row| row.ends_with(&format!(" {level}"))), "level {level} is released, and frozen");
        let recorded: Vec<_> = logs(level).into_iter().map(|log| replay::<State>(level, log)).collect();
        std::fs::write(file_of(level), bincode::seal(Kind::SNAPSHOT, &recorded)).unwrap();
    }
    // A level is recorded before its release. The suite `tidy` fails if a released one has no file.
    (6..=level).filter(|level| file_of(*level).exists()).for_each(assert_same_results::<State>);
}

/// No recorded log fills the table of outcomes.
#[test]
fn busy_keeps_its_bytes() {
    let bytes = bincode::seal(Kind::SNAPSHOT, &Rejection::Busy { retry_after: Millis(7) });
    assert_eq!(bytes[bincode::HEADER_BYTES..], [51, 7]);
}

/// The logs to record: a random history, the scripts that are newer than level 1, locks, access, reboots and requests.
fn logs(level: u32) -> Vec<Log> {
    let scripts = golden::scripts().into_iter().filter(|(file, _)| file.file_name().unwrap() >= "53");
    let scripts = scripts.map(|(_, script)| golden::replay(&script).1.log);
    format::histories()
        .take(1)
        .chain(scripts)
        .chain(crate::maintenance::logs())
        .chain(crate::access::logs())
        .chain([crate::maintenance::old_undrains::with_unknown_undrain().world.log])
        .chain([reboots(false), reboots(true), requests(level), crate::cloned_hosts::log(), crate::identity::log()])
        .collect()
}

/// A rollout whose reboots wait for another group's freeze.
fn reboots(is_announced: bool) -> Log {
    let mut world = shared_machines::world(Default::default());
    world.within(&shared_machines::etcd(), |world| script::run(world, "freeze 0s 1h"));
    world.start(shared_machines::REBOOTS);
    if is_announced {
        shared_machines::announce(&mut world);
    }
    for name in shared_machines::NAMES.repeat(20) {
        world.plan();
        shared_machines::act(&mut world, name);
    }
    script::run(&mut world, "clock 1h");
    shared_machines::finish(&mut world);
    world.log
}

/// Request ids, deletions and natural order, across the raise to `level`.
fn requests(level: u32) -> Log {
    let mut world = World::at_level(level - 1);
    let ids = ["plain".parse().unwrap(), RequestId::timed(WallTime(world.wall_time().0 + 5_000), 1)];
    let repeat = |world: &mut World| {
        for id in ids.clone() {
            world.propose_as(Proposal { request_id: Some(id), ..Proposal::internal(Command::AdvanceClock) });
        }
    };
    let run = |world: &mut World, lines: &str| lines.split(';').for_each(|line| drop(script::run(world, line)));
    repeat(&mut world);
    world.raise_level();
    world.propose(Command::NamePeer { peer: PeerId(1), host: "m1".parse().unwrap() });
    let create = "create-channel edge; quarantine 9; group channel=stable";
    run(&mut world, create);
    let Command::DeclareGroup { mut patch } = world.log.last().unwrap().1.proposal.command.clone() else { panic!() };
    world.expected_revision = Some(world.state.revision());
    run(&mut world, "delete-channel edge; unquarantine 9; delete-group");
    run(&mut world, create);
    world.expected_revision = None;
    patch.policy.kill_action = Some(KillAction::Continue);
    world.declare(*patch);
    for name in ["n-10", "n-2"] {
        world.connect(name);
        world.report(name, Report::LeftBehind(vec![group()])).unwrap();
    }
    for lines in ["promote v1.9.0; promote v1.10.0; promote v1.9.1", "stop; clock 10m", "clock 1ms", "clock 2m"] {
        run(&mut world, lines);
        repeat(&mut world);
    }
    world.log
}
