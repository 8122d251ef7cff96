//! Rollcall itself is upgraded, peer by peer, to a release with another feature level, while others write.

use std::path::Path;
use std::process::Command;

use rollcall_jepsen::binaries::Binaries;

use crate::support::writer::{Writers, assert_none_failed_or_lost};
use crate::support::{Peers, done, eventually, fails, stderr};

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn level(peers: &Peers) -> u64 {
    peers.status()["feature_level"].as_u64().unwrap()
}

/// Which levels the peers know, in the order of the machines.
fn known_levels(peers: &Peers) -> Vec<u64> {
    let status = peers.status();
    let all = status["peers"].as_array().unwrap();
    let known = |grpc: &str| all.iter().find(|peer| peer["address"] == grpc).unwrap()["feature_level"].as_u64();
    peers.machines.iter().map(|machine| known(&machine.grpc).unwrap_or(0)).collect()
}

fn happened(peers: &Peers, kind: &str) -> usize {
    peers.ask(&["events"])["items"].as_array().unwrap().iter().filter(|event| event["kind"] == kind).count()
}

fn go_on(peers: &Peers) {
    let before = peers.channels().len();
    eventually("writes go on", || (peers.channels().len() >= before + 10).then_some(()));
}

fn knows(peers: &Peers, index: usize, level: u64) {
    eventually("it says which level it knows", || (known_levels(peers)[index] == level).then_some(()));
}

#[test]
fn the_level_rises_once_all_peers_know_it_and_an_older_release_is_refused_then() {
    let mut peers = Peers::of(3);
    let former = peers.programs.clone();
    let next = former.next_release(peers.path()).unwrap();
    peers.await_leader();
    let endpoints: Vec<_> = peers.machines.iter().map(|machine| machine.grpc.clone()).collect();
    let writers = Writers::start(&former, &endpoints);
    go_on(&peers);
    let current = peers.status()["peers"][0]["feature_level"].as_u64().unwrap();
    assert_eq!(level(&peers), current, "`cluster init` waits for the raises");
    let raised_before = happened(&peers, "feature_level_raised");
    // A downgrade is possible while the cluster is mixed.
    for release in [&next, &former] {
        peers.machines[0].stop();
        peers.machines[0].start(release);
        peers.await_leader();
        go_on(&peers);
    }
    knows(&peers, 0, current);
    for index in 0..3 {
        assert_eq!((level(&peers), happened(&peers, "level_tried")), (current, 0), "{:?}", known_levels(&peers));
        peers.machines[index].stop();
        peers.machines[index].start(&next);
        peers.await_leader();
        knows(&peers, index, current + 1);
        // Both builds have the same version, so only their levels differ.
        let findings = String::from_utf8(peers.rollcall(&["doctor", "-o", "json"]).stdout).unwrap();
        assert_eq!(findings.contains("peer_versions"), index < 2, "{findings}");
        go_on(&peers);
    }
    eventually("the level rises", || (level(&peers) == current + 1).then_some(()));
    eventually("what it brings happens", || (happened(&peers, "level_tried") == 1).then_some(()));
    assert_eq!(happened(&peers, "feature_level_raised"), raised_before + 1);

    // A release that doesn't know the level stops, and leaves its data as it was.
    let put_back = (peers.await_leader() + 1) % 3;
    peers.machines[put_back].stop();
    peers.machines[put_back].launch(&former);
    assert_eq!(peers.machines[put_back].await_end(), "exit status: 1");
    let said = peers.machines[put_back].log_text();
    // The peer stops either at the entry that raised the level or at one that it can't decode.
    let raised = current + 1;
    let names_the_level = said.contains(&format!(
        "the cluster is at feature level {raised}, and this binary ({VERSION}) knows levels up to {current}"
    ));
    let names_the_entry =
        said.contains(&format!("holds what this binary ({VERSION}, feature level {current}) doesn't know"));
    assert!(names_the_level || names_the_entry, "{said}");
    peers.machines[put_back].start(&next);
    peers.await_leader();

    // An older peer can't be added.
    let mut blank = peers.new_machine();
    blank.start(&former);
    let said = fails(&peers.rollcall(&["--timeout", "30s", "cluster", "add-peer", &blank.grpc]), 1);
    assert!(said.contains(&format!("knows feature levels up to {current}, and this cluster is at {raised}")), "{said}");
    assert_eq!(peers.voters().len(), 3);

    // An older program can't read the cluster's snapshot.
    let snapshot = peers.path().join("saved.snapshot");
    done(&peers.rollcall(&["snapshot", "save", snapshot.to_str().unwrap()]));
    let said = inspect(&former, &snapshot).unwrap_err();
    assert!(said.contains(&format!("the cluster is at feature level {raised}")), "{said}");
    assert!(inspect(&next, &snapshot).unwrap().contains(&format!(r#""feature_level":{raised}"#)));

    assert_none_failed_or_lost(&writers.stop(), &peers.channels());
}

fn inspect(programs: &Binaries, snapshot: &Path) -> Result<String, String> {
    let output = Command::new(&programs.coordinator).args(["snapshot", "inspect"]).arg(snapshot).output().unwrap();
    if output.status.success() { Ok(done(&output)) } else { Err(stderr(&output)) }
}
