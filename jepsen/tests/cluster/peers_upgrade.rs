//! Rollcall itself is upgraded, peer by peer, to a release with another feature level, while others write.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rollcall_jepsen::binaries::Binaries;

use crate::support::writer::{Writers, assert_none_failed_or_lost};
use crate::support::{PeerMachine, Peers, done, eventually, fails, stderr};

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
    assert!(peers.machines.iter().all(|machine| kept_by(machine).is_empty()), "a new cluster has nothing to keep");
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

fn kept_by(machine: &PeerMachine) -> Vec<PathBuf> {
    fs::read_dir(machine.dir.join("before-upgrade")).into_iter().flatten().map(|entry| entry.unwrap().path()).collect()
}

/// Upgrades a secure cluster from the programs of `peers` to `next`, and goes back as the manual says.
pub fn upgrade_and_go_back(mut peers: Peers, next: &Binaries) {
    let former = peers.programs.clone();
    let level = peers.local_json(0, &["cluster", "status"])["feature_level"].as_u64().unwrap();
    let _agent = peers.start_joined_agent("node-1");
    let epoch = peers.await_session(0, "node-1", 0);
    peers.local(0, &["channel", "create", "before"]);
    let build = peers.path().join("build");
    fs::create_dir(&build).unwrap();
    fs::write(build.join("rollcall.toml"), "ident = 'acme/app/1.0/20260101000000'").unwrap();
    peers.local(0, &["package", "upload", build.to_str().unwrap()]);
    for machine in &mut peers.machines {
        machine.stop();
        machine.start(next);
    }
    let name = format!("before-upgrade/level-{level}.snap");
    for machine in &peers.machines {
        let file = machine.dir.join(&name);
        eventually("the peer has kept a snapshot", || file.exists().then_some(()));
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert!(inspect(&former, &file).unwrap().contains(&format!(r#""feature_level":{level}"#)));
    }
    peers.local(0, &["--timeout", "30s", "channel", "create", "after"]);
    peers.machines[0].kill();
    peers.machines[0].start(next);
    peers.local(0, &["--timeout", "30s", "channel", "list"]);
    assert_eq!(kept_by(&peers.machines[0]), [peers.machines[0].dir.join(&name)]);

    let ca_key = peers.ca_key_files(0).remove(0);
    peers.machines.iter_mut().for_each(PeerMachine::kill);
    let dir = peers.machines[0].dir.clone();
    let old = peers.path().join("old-data");
    fs::rename(&dir, &old).unwrap();
    let mut restore = Command::new(&former.coordinator);
    restore.args(["snapshot", "restore"]).arg(old.join(&name)).arg("--releases").arg(old.join("releases"));
    restore.arg("--ca-key").arg(old.join(ca_key.strip_prefix(&dir).unwrap()));
    done(&restore.arg("--data-dir").arg(&dir).args(["--advertise", &peers.machines[0].grpc]).output().unwrap());
    peers.machines[0].start(&former);
    peers.await_session(0, "node-1", epoch);
    let channels = peers.local(0, &["channel", "list"]);
    assert!(channels.contains("before") && !channels.contains("after"), "{channels}");
    assert_eq!(peers.local_json(0, &["cluster", "status"])["feature_level"], level);
    peers.local(0, &["package", "download", "acme/app/1.0/20260101000000", build.to_str().unwrap()]);
}

#[test]
fn each_peer_keeps_a_snapshot_from_before_the_raise_that_the_former_release_restores() {
    let peers = Peers::secure(3);
    let next = peers.programs.next_release(peers.path()).unwrap();
    upgrade_and_go_back(peers, &next);
}

#[test]
fn peer_that_misses_the_raise_keeps_its_snapshot_and_one_that_cannot_write_it_goes_on() {
    let mut peers = Peers::of(3);
    let next = peers.programs.next_release(peers.path()).unwrap();
    let current = level(&peers);
    let options = ["--snapshot-every", "10"];
    fs::write(peers.machines[1].dir.join("before-upgrade"), "no folder").unwrap();
    for index in 0..2 {
        peers.machines[index].stop();
        peers.machines[index].start_with(&next, &options);
        peers.await_leader();
        knows(&peers, index, current + 1);
    }
    // The raise needs no more of this peer than its level in the log.
    peers.machines[0].kill();
    peers.machines[2].stop();
    peers.machines[2].start_with(&next, &options);
    eventually("the level rises", || (level(&peers) == current + 1).then_some(()));
    for number in 0..30 {
        done(&peers.rollcall(&["channel", "create", &format!("later-{number}")]));
    }
    assert!(peers.machines[1].log_text().contains("could not keep a snapshot"));
    assert!(kept_by(&peers.machines[0]).is_empty());
    peers.machines[0].start_with(&next, &options);
    let kept = eventually("the peer has kept a snapshot", || kept_by(&peers.machines[0]).pop());
    assert!(inspect(&peers.programs, &kept).unwrap().contains(&format!(r#""feature_level":{current}"#)));
}

fn inspect(programs: &Binaries, snapshot: &Path) -> Result<String, String> {
    let output = Command::new(&programs.coordinator).args(["snapshot", "inspect"]).arg(snapshot).output().unwrap();
    if output.status.success() { Ok(done(&output)) } else { Err(stderr(&output)) }
}
