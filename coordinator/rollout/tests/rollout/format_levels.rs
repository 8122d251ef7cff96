//! Replays recorded logs of feature level 2 and later, and compares every outcome, event and stored byte.
//!
//! `RECORD_LEVEL=N` writes `tests/levels/N.bin`. The file of a released level is never written again.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::path::Path;

use bincode::{Decode, Encode, Kind};
use rollcall_ident::{Millis, RequestId, Revision, WallTime};
use rollcall_rollout::{Added, Command, KillAction, Level3, LogEntry, Proposal, Rejection, Report, State, known_level};

use crate::support::{World, group, shared_machines};
use crate::{format, golden, script};

type Log = Vec<(Revision, LogEntry)>;

/// A log and its results.
#[derive(Encode, Decode)]
struct Recorded {
    log: Log,
    /// For each entry, the start of a hash over its outcome, its events and the whole state after it.
    hashes: Vec<[u8; 4]>,
    /// The sections of the final snapshot, up to level 3. The hashes also cover later sections.
    sections: (State, Added, Level3),
}

fn replay(level: u32, log: Log) -> Recorded {
    let sections = |state: &State| (state.clone(), state.added().clone(), state.level_3().clone());
    let (mut state, mut hashes) = (State::default(), Vec::new());
    for (revision, entry) in &log {
        let applied = state.apply(*revision, entry);
        if matches!(entry.proposal.command, Command::InitCluster { .. }) {
            // A log that has a raise starts one level lower.
            let raises = log.iter().any(|(_, entry)| entry.proposal.command == Command::RaiseFeatureLevel { level });
            state = state.at_level(level - u32::from(raises));
        }
        let mut bytes = bincode::seal(Kind::SNAPSHOT, &(applied, sections(&state)));
        if level >= 4 {
            bytes.extend(bincode::seal(Kind::SNAPSHOT, state.access()));
        }
        if level >= 5 {
            bytes.extend(bincode::seal(Kind::SNAPSHOT, state.level_5()));
        }
        let hash = blake3::hash(&bytes);
        hashes.push(*hash.as_bytes().first_chunk().unwrap());
    }
    Recorded { log, hashes, sections: sections(&state) }
}

#[test]
fn recorded_logs_give_the_same_results() {
    for level in 2..=known_level() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/levels/{level}.bin"));
        if std::env::var("RECORD_LEVEL").is_ok_and(|wanted| wanted == level.to_string()) {
            let recorded: Vec<_> = logs(level).into_iter().map(|log| replay(level, log)).collect();
            std::fs::write(&file, bincode::seal(Kind::SNAPSHOT, &recorded)).unwrap();
        }
        let bytes = std::fs::read(&file).unwrap();
        let all: Vec<Recorded> = bincode::open(Kind::SNAPSHOT, &bytes).unwrap();
        assert!(bincode::seal(Kind::SNAPSHOT, &all) == bytes, "level {level} is encoded differently");
        for (number, recorded) in all.into_iter().enumerate() {
            let replayed = replay(level, recorded.log);
            for (at, entry) in replayed.log.iter().enumerate() {
                assert_eq!(replayed.hashes[at], recorded.hashes[at], "level {level}, log {number}: {entry:?}");
            }
            let (state, added, level_3) = recorded.sections;
            assert_eq!(
                replayed.sections.0.with_access(Default::default()).with_level_5(Default::default()),
                state.with_added(added).with_level_3(level_3)
            );
        }
    }
}

/// No recorded log fills the table of outcomes.
#[test]
fn busy_keeps_its_bytes() {
    let bytes = bincode::seal(Kind::SNAPSHOT, &Rejection::Busy { retry_after: Millis(7) });
    assert_eq!(bytes[bincode::HEADER_BYTES..], [51, 7]);
}

/// The logs to record: random histories, the scripts that are newer than level 1, reboots and requests.
fn logs(level: u32) -> Vec<Log> {
    if level == 5 {
        return crate::maintenance::logs().into_iter().chain([requests(level)]).collect();
    }
    if level == 4 {
        // This level changes nothing in an open cluster.
        return crate::access::logs().into_iter().chain([requests(level)]).collect();
    }
    let scripts = golden::scripts().into_iter().filter(|(file, _)| file.file_name().unwrap() >= "53");
    let scripts = scripts.map(|(_, script)| golden::replay(&script).1.log);
    format::histories().take(2).chain(scripts).chain([reboots(false), reboots(true), requests(level)]).collect()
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
    let create = "create-channel edge; quarantine 9; group channel=stable";
    run(&mut world, create);
    let Command::ApplyGroup { patch } = world.log.last().unwrap().1.proposal.command.clone() else { panic!() };
    world.expected_revision = Some(world.state.revision());
    run(&mut world, "delete-channel edge; unquarantine 9; delete-group");
    run(&mut world, create);
    world.expected_revision = None;
    world.propose(Command::ApplyGroupWith { patch, kill_action: KillAction::Continue });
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
