//! What a peer says after it was removed, or has lost the others.

use std::fs::{self, File};
use std::process::Child;

use serde_json::Value;

use crate::peers_added::join_two_peers;
use crate::support::{Peers, done, eventually, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// A command in the background, whose output is in the file with its name.
struct Follower(Child);

impl Follower {
    fn start(cluster: &TracedCluster, name: &str, line: &str) -> Self {
        let output = File::create(cluster.path(name)).unwrap();
        let mut command = cluster.command();
        command.env_remove("ROLLCALL_TIMEOUT").args(line.split(' '));
        Self(command.stderr(output.try_clone().unwrap()).stdout(output).spawn().unwrap())
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn await_output(cluster: &TracedCluster, name: &str, text: &str) {
    eventually(&format!("{name} prints {text}"), || {
        fs::read_to_string(cluster.path(name)).unwrap().contains(text).then_some(())
    });
}

#[test]
fn watches_of_a_removed_peer_go_on_at_another() {
    let mut cluster = TracedCluster::with_peers(3);
    cluster.group("web", "");
    cluster.release("web", 1, "", &[("install", "until [ -e $SHARED/go ]; do sleep 0.1; done")]);
    cluster.add_node(&["web"]);
    let id = cluster.start("web", 1);
    let mut watch = Follower::start(&cluster, "watch", &format!("-o wide rollout status {id} --watch"));
    let _events = Follower::start(&cluster, "events", "-o json events --follow --since 1");
    let _status = Follower::start(&cluster, "status", "status --watch");
    await_output(&cluster, "watch", "installing");
    await_output(&cluster, "events", "rollout_started");
    await_output(&cluster, "status", "web.default");

    let first = cluster.peers.peer_at(&cluster.peers.machines[0].grpc);
    cluster.peers.machines.rotate_left(1);
    cluster.cli(&format!("--timeout 60s cluster remove-peer {first}"));
    cluster.group("later", "");
    cluster.touch("go");
    assert!(eventually("the watch ends", || watch.0.try_wait().unwrap()).success());
    await_output(&cluster, "events", "later.default");
    await_output(&cluster, "status", "later.default");
}

#[test]
fn events_wait_for_a_lost_majority_and_say_so() {
    let mut cluster = TracedCluster::with_peers(3);
    let _events = Follower::start(&cluster, "events", "-o json events --follow --since 1");
    await_output(&cluster, "events", "peer_added");
    cluster.peers.machines[1..].iter_mut().for_each(|machine| machine.kill());
    await_output(&cluster, "events", "reaches no leader");
    cluster.peers.start(1);
    cluster.cli("--timeout 60s channel create afterwards");
    await_output(&cluster, "events", "afterwards");
}

#[test]
fn events_go_on_at_a_peer_that_has_joined_while_they_were_followed() {
    let mut cluster = TracedCluster::secure();
    let _events = Follower::start(&cluster, "events", "-o json events --follow --since 1");
    await_output(&cluster, "events", "peer_added");
    join_two_peers(&mut cluster.peers);
    cluster.peers.local(0, &["channel", "create", "grown"]);
    await_output(&cluster, "events", "grown");
    cluster.peers.machines[0].kill();
    cluster.peers.local(1, &["channel", "create", "afterwards"]);
    await_output(&cluster, "events", "afterwards");
}

#[test]
fn logins_whose_first_peer_is_removed_and_runs_see_the_true_cluster() {
    let peers = Peers::secure(3);
    peers.log_in("other", &["bob", "--role", "viewer"]);
    let removal = peers.as_admin(&["cluster", "remove-peer", &peers.id_of(0)]);
    assert!(!done(&removal).contains("unreachable"), "{}{}", done(&removal), stderr(&removal));
    assert_mentions(&done(&peers.as_admin(&["--context", "other", "cluster", "status"])), &["condition serving"]);
}

#[test]
fn doctor_names_the_recovery_only_without_a_majority() {
    let mut peers = Peers::of(3);
    peers.machines[2].kill();
    peers.await_leader();
    let with_majority = Value::from(peers.diagnosis(0)).to_string();
    assert!(with_majority.contains("remove-peer") && !with_majority.contains("recover"), "{with_majority}");

    peers.machines[1].kill();
    peers.machines[1].lose_disk();
    peers.start(1);
    // The first run finds the blank peer.
    peers.diagnosis(0);
    let without = Value::from(peers.diagnosis(0)).to_string();
    assert_mentions(&without, &["rollcall cluster recover", "Changes that only the lost peers had", "is blank"]);
    assert!(!without.contains("remove-peer"), "{without}");
}

#[test]
fn doctor_of_a_removed_peer_says_only_that() {
    for peers in [Peers::of(3), Peers::secure(3)] {
        let socket = format!("--local={}", peers.machines[0].dir.display());
        done(&peers.as_admin(&[&socket, "cluster", "remove-peer", &peers.id_of(2)]));
        assert_eq!(peers.findings(2), ["peer_removed"], "{:?}", peers.diagnosis(2));
    }
}
