//! Peers on slow, stalled and restored disks, and what a leader reports after it has lost its majority.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use serde_json::Value;

use crate::support::writer::{Writers, assert_none_failed_or_lost};
use crate::support::{PeerMachine, Peers, done, eventually, get, metric, rollcall, stderr};

const SLOW: &str = "250 1000";
const STALLED: &str = "-1 -1";
const FAST: &str = "0 0";

/// Blank peers whose syncs take as long as [`set_disk`] says.
fn peers_with_adjustable_disks(count: usize) -> Peers {
    let mut peers = Peers::blank(0);
    let (library, wrapper) = (peers.path().join("slow_sync.so"), peers.path().join("peer"));
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/support/slow_sync.c");
    done(&Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&library).output().unwrap());
    // The second argument is the data directory.
    let script = format!(
        "#!/bin/sh\nSYNC_DELAY_FILE=$2.delay LD_PRELOAD={library:?} exec {:?} \"$@\"\n",
        peers.programs.coordinator
    );
    fs::write(&wrapper, script).unwrap();
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    peers.programs.coordinator = wrapper;
    for index in 0..count {
        peers.machines.push(peers.new_machine());
        peers.start(index);
    }
    peers
}

fn set_disk(machine: &PeerMachine, delays: &str) {
    fs::write(machine.dir.with_extension("delay"), delays).unwrap();
}

fn write(peers: &Peers, channel: &str) {
    done(&peers.rollcall(&["--timeout", "60s", "channel", "create", channel]));
}

/// Waits until the leader has received the follower's acknowledgement of the whole log.
fn await_acknowledgement(peers: &Peers, follower: usize) {
    eventually("the follower catches up", || {
        let status = peers.status();
        let members = status["peers"].as_array()?;
        let leader = members.iter().find(|peer| peer["leader"] == true)?;
        let follower = members.iter().find(|peer| peer["address"] == peers.machines[follower].grpc)?;
        assert!(!leader["matched_revision"].is_null(), "{status}");
        (follower["matched_revision"] == leader["matched_revision"]).then_some(())
    });
}

#[test]
fn slow_disks_keep_their_leader_take_writes_and_elect_a_successor() {
    let mut peers = peers_with_adjustable_disks(3);
    // Creating a cluster takes about a hundred syncs.
    let is_slow_at_once = std::env::var_os("ROLLCALL_FULL").is_some();
    peers.machines.iter().for_each(|machine| set_disk(machine, if is_slow_at_once { SLOW } else { FAST }));
    peers.init();
    peers.machines.iter().for_each(|machine| set_disk(machine, SLOW));
    let leader = peers.await_leader();
    let elections = || peers.machines[leader].logged("a peer leads").len();
    let before = elections();
    assert!(before > 0);

    let endpoints: Vec<_> = peers.machines.iter().map(|machine| machine.grpc.clone()).collect();
    let writers = Writers::start(&peers.programs, &endpoints);
    eventually("reads see 25 writes", || (peers.channels().len() > 25).then_some(()));
    assert_none_failed_or_lost(&writers.stop(), &peers.channels());
    assert_eq!(elections(), before);

    let within = |seconds| {
        metric(&peers.machines[leader], &format!("rollcall_fsync_duration_seconds_bucket{{le=\"{seconds}\"}}"))
    };
    assert!(within("0.512") >= within("0.128") + 5);
    let findings = String::from_utf8(peers.rollcall(&["-o", "json", "doctor"]).stdout).unwrap();
    assert_eq!(findings.matches("its log syncs take").count(), 3, "{findings}");

    peers.machines[leader].kill();
    write(&peers, "after-failover");
}

#[test]
fn peer_rejoins_after_its_disk_stalled_during_a_vote() {
    let peers = peers_with_adjustable_disks(3);
    peers.init();
    let leader = peers.await_leader();
    let (stalled, other) = ((leader + 1) % 3, (leader + 2) % 3);
    write(&peers, "before");
    await_acknowledgement(&peers, stalled);

    set_disk(&peers.machines[stalled], STALLED);
    let successor = peers.peer_at(&peers.machines[other].grpc);
    // On a busy machine the successor can miss heartbeats, and the leader then refuses without starting a vote.
    let transfer = eventually("the leader hears its successor", || {
        let output =
            rollcall(&peers.programs, &peers.machines[leader].grpc, &["cluster", "transfer-leader", &successor]);
        (!stderr(&output).contains("has not answered the leader lately")).then_some(output)
    });
    done(&transfer);
    eventually("the peer is blocked", || peers.machines[stalled].logged("consensus is blocked").pop());
    set_disk(&peers.machines[stalled], FAST);

    write(&peers, "after");
    await_acknowledgement(&peers, stalled);
}

#[test]
fn follower_with_a_stalled_disk_counts_as_lost_and_still_stops() {
    let mut peers = peers_with_adjustable_disks(3);
    peers.init();
    let leader = peers.await_leader();
    let follower = (leader + 1) % 3;
    set_disk(&peers.machines[follower], STALLED);
    write(&peers, "unsynced");
    eventually("the margin drops", || (metric(&peers.machines[leader], "rollcall_quorum_margin") == 0).then_some(()));
    assert_eq!(peers.machines[follower].terminate(), "exit status: 1");
    assert_eq!(peers.machines[follower].logged("check its disk").len(), 1);
}

#[test]
fn peer_restored_from_an_old_copy_stops_and_can_be_replaced() {
    let mut peers = Peers::of(3);
    let follower = (peers.await_leader() + 1) % 3;
    let (dir, address) = (peers.machines[follower].dir.clone(), peers.machines[follower].grpc.clone());
    let (copy, id) = (dir.with_extension("copy"), peers.peer_at(&address));
    peers.machines[follower].stop();
    done(&Command::new("cp").arg("-a").args([&dir, &copy]).output().unwrap());
    peers.start(follower);
    write(&peers, "after-the-copy");
    await_acknowledgement(&peers, follower);
    peers.machines[follower].stop();
    peers.machines[follower].lose_disk();
    fs::rename(copy, dir).unwrap();

    // The second start ends before the peer could vote.
    for _ in 0..2 {
        peers.machines[follower].launch(&peers.programs);
        assert_eq!(peers.machines[follower].await_end(), "exit status: 1");
        let log = peers.machines[follower].log_text();
        let last = log.lines().last().unwrap();
        assert!(last.contains("is outdated") && last.contains("remove-peer"), "{log}");
        assert_eq!(peers.machines[follower].logged("this peer runs").len(), 3);
    }

    done(&peers.rollcall(&["cluster", "remove-peer", &id]));
    peers.machines[follower].lose_disk();
    peers.start(follower);
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "add-peer", &address]));
    assert_eq!(peers.voters().len(), 3);
}

#[test]
fn leader_without_a_majority_does_not_report_itself_as_leader() {
    let mut peers = Peers::of(3);
    let leader = peers.await_leader();
    let claims = |peers: &Peers| {
        let machine = &peers.machines[leader];
        let status = rollcall(&peers.programs, &machine.grpc, &["-o", "json", "cluster", "status", "--stale"]);
        let status: Value = serde_json::from_slice(&status.stdout).unwrap();
        [
            metric(machine, "rollcall_is_leader") == 1,
            status["condition"] == "serving",
            get(machine, "/").contains("</span>leader</span>"),
        ]
    };
    assert_eq!(claims(&peers), [true; 3]);
    peers.machines[(leader + 1) % 3].kill();
    peers.machines[(leader + 2) % 3].kill();
    eventually("it withdraws every claim", || (claims(&peers) == [false; 3]).then_some(()));
    peers.start((leader + 1) % 3);
    peers.await_leader();
}
