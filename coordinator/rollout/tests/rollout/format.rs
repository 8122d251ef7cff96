//! Format 1, which version 0.1.0 stored and replicated: its bytes are read for ever, and at feature level 1 its logs are applied with
//! the outcomes that version 0.1.0 had.
//!
//! `tests/format_1` was recorded by that version and is never edited. `format_levels.rs` covers later levels.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::{Path, PathBuf};

use bincode::{Decode, Encode, Kind};
use proptest::collection::vec;
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use rollcall_ident::{
    ChannelName, ClusterId, Digest, FreezeId, GroupName, NodeId, PeerId, RequestId, Revision, RolloutId,
};
use rollcall_rollout::{
    Applied, Command, Event, LogEntry, NameList, Proposal, Rejection, Reply, RolloutKind, RolloutVerb, State,
    StepEvent, WaitingOn,
};

use crate::history::{action, perform, settled_world};
use crate::support::{World, group, release};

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
    state: State,
}

impl Recorded {
    /// Applies the entries by this build.
    fn replay(entries: Vec<(Revision, LogEntry)>) -> (Self, Vec<Applied>) {
        let (mut state, mut outcomes, mut all) = (State::default(), blake3::Hasher::new(), Vec::new());
        for (revision, entry) in &entries {
            let applied = state.apply(*revision, entry);
            outcomes.update(&bincode::seal(Kind::SNAPSHOT, &applied.outcome));
            all.push(applied);
        }
        (Self { entries, outcomes: *outcomes.finalize().as_bytes(), state }, all)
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
        let (replayed, _) = Recorded::replay(recorded.entries.clone());
        assert_eq!(replayed.outcomes, recorded.outcomes, "history {number}: an entry has another outcome");
        assert_eq!(replayed.state.audit_head(), recorded.state.audit_head(), "history {number}: other events");
        assert_eq!(replayed.state, recorded.state, "history {number}");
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

/// `RECORD_FORMAT=1 cargo test -p rollcall-rollout --test rollout record_format` recorded the folder.
#[test]
fn record_format() {
    if std::env::var_os("RECORD_FORMAT").is_none() {
        return;
    }
    std::fs::create_dir_all(folder()).unwrap();
    let (mut values, mut known) = (String::new(), BTreeSet::new());
    let scripts = crate::golden::scripts().into_iter().map(|(_, script)| crate::golden::replay(&script).1.log);
    for (number, log) in histories().chain(scripts).chain([refusals().log]).enumerate() {
        let mut state = State::default();
        for (revision, entry) in &log {
            state.apply(*revision, entry);
            let waiting = state.rollouts().values().filter_map(|rollout| rollout.waiting.as_ref());
            waiting.for_each(|waiting| note("waiting", &waiting.on, &mut values, &mut known));
        }
        let (recorded, applied) = Recorded::replay(log);
        if number < HISTORIES {
            let file = folder().join(format!("history_{number}.bin"));
            std::fs::write(file, bincode::seal(Kind::SNAPSHOT, &recorded)).unwrap();
        }
        let commands = recorded.entries.iter().map(|(_, entry)| &entry.proposal.command);
        commands.for_each(|command| note("command", command, &mut values, &mut known));
        for Applied { outcome, record, .. } in &applied {
            record.events.iter().for_each(|event| note("event", event, &mut values, &mut known));
            match outcome {
                Ok(reply) => note("reply", reply, &mut values, &mut known),
                Err(rejection) => note("rejection", rejection, &mut values, &mut known),
            }
        }
    }
    // What no log has.
    let (at, cluster_id) = (Revision(7), ClusterId([1; 16]));
    for event in [
        Event::FeatureLevelRaised { level: 2 },
        Event::ClusterRecovered { cluster_id, former_cluster_id: None, former_revision: at, peer: PeerId(1) },
    ] {
        note("event", &event, &mut values, &mut known);
    }
    for rejection in [
        Rejection::NotSettled(group()),
        Rejection::NotTheTarget { given: release("1"), target: release("2") },
        Rejection::RevisionMoved { expected: at, actual: Revision(300) },
    ] {
        note("rejection", &rejection, &mut values, &mut known);
    }
    for waiting in [
        WaitingOn::Ended,
        WaitingOn::BatchRuns { batch: 1 },
        WaitingOn::StepsInFlight { nodes: NameList::default(), max_parallel: 2 },
        WaitingOn::PrimaryLast { before: NameList::default() },
    ] {
        note("waiting", &waiting, &mut values, &mut known);
    }
    std::fs::write(folder().join("values.txt"), values).unwrap();
}

/// Commands and refusals that neither the histories nor the scripts have.
fn refusals() -> World {
    let mut world = settled_world(1, 1);
    let (ours, other): (GroupName, GroupName) = (group(), "web.default".parse().unwrap());
    let [edge, stable, nowhere]: [ChannelName; 3] = ["edge", "stable", "nowhere"].map(|name| name.parse().unwrap());
    let promote = |version, digest, channel: &_| {
        let releases = vec![(release(version), Some(Digest([digest; 32])))];
        Command::Promote { releases, channel: Clone::clone(channel) }
    };
    let start = |group: &GroupName, target: &str| Command::StartRollout {
        group: group.clone(),
        target: target.parse().unwrap(),
        digest: None,
        kind: RolloutKind::Update,
    };
    let apply = |world: &mut World, group: &GroupName| {
        let applied = world.log.iter().find_map(|(_, entry)| match &entry.proposal.command {
            Command::ApplyGroup { patch } => Some(patch.clone()),
            _ => None,
        });
        let mut patch = applied.unwrap();
        patch.name = group.clone();
        world.propose(Command::ApplyGroup { patch });
    };
    apply(&mut world, &other);
    for command in [
        Command::InitCluster { cluster_id: ClusterId([1; 16]) },
        Command::AddPeer { address: "127.0.0.1:7400".to_owned() },
        Command::RemovePeer { peer: PeerId(99) },
        Command::MovePeer { peer: PeerId(1), address: "127.0.0.1:7500".to_owned() },
        Command::RaiseFeatureLevel { level: 2 },
        Command::CreateChannel { channel: edge.clone() },
        promote("8", 1, &edge),
        promote("8", 2, &stable),
        Command::DeleteChannel { channel: edge },
        Command::DeleteChannel { channel: stable },
        Command::DeleteChannel { channel: nowhere },
        Command::DeleteGroup { group: other.clone() },
        Command::DeleteGroup { group: other.clone() },
        Command::DeleteGroup { group: ours.clone() },
        start(&ours, "acme/web/1/20260101000000"),
        start(&ours, "acme/redis/3/20260101000000"),
        Command::DeleteGroup { group: ours.clone() },
        Command::Steer { rollout: RolloutId(9_999), verb: RolloutVerb::Stop },
    ] {
        world.propose(command);
    }
    let rollout = world.state.latest_rollout(&ours).unwrap().id;
    let node = world.id("b");
    world.propose(Command::GrantToken { rollout, node, based_on: Revision(1) });
    world.propose(Command::CreateFreeze { groups: Vec::new(), from: None, until: None });
    let freeze = FreezeId(world.state.revision().0);
    world.propose(Command::LiftFreeze { freeze });
    world.expected_revision = Some(Revision(3));
    apply(&mut world, &ours);
    world.expected_revision = None;
    let request_id: Option<RequestId> = Some("the-same".parse().unwrap());
    for node in [NodeId([1; 16]), NodeId([2; 16])] {
        let command = Command::ReleaseNode { node };
        world.propose_as(Proposal { request_id: request_id.clone(), ..Proposal::internal(command) });
    }
    // A copy of a node's disk, another node with its name, and reports that don't fit.
    let hello = world.hello("a");
    let copy = rollcall_rollout::Hello { identity_locus: "another disk".to_owned(), ..hello.clone() };
    let namesake = rollcall_rollout::Hello { node: NodeId([9; 16]), ..hello };
    for hello in [copy, namesake] {
        world.propose(Command::OpenSession { host: PeerId(1), hello });
    }
    let _ = world.within(&other, |world| {
        let status = world.hello("a").services.remove(0);
        world.report(
            "a",
            rollcall_rollout::Report::Status(rollcall_rollout::ServiceStatus { group: other.clone(), ..status }),
        )
    });
    world.run_for(6);
    world.machine("a").epoch = rollcall_ident::SessionEpoch(1);
    let _ = world.report_step("a", StepEvent::Accepted);
    world
}

/// Adds a line for a value that has a variant or a field which no line has.
fn note<T: Encode + Debug>(kind: &str, value: &T, values: &mut String, known: &mut BTreeSet<String>) {
    let debug = format!("{value:?}");
    let words = debug.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let mut is_new = false;
    for word in words.filter(|word| word.starts_with(|letter: char| letter.is_ascii_uppercase())) {
        is_new |= known.insert(format!("{kind} {word}"));
    }
    if is_new {
        *values += &format!("{kind} {} {debug}\n", to_hex(value));
    }
}
