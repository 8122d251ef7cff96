//! Several peers start at new addresses at once.

use serde_json::Value;

use crate::support::{PeerMachine, Peers, done, eventually};
use crate::traced_cluster::assert_mentions;

/// Waits until the leader reaches each peer at its present address, and each peer serves.
fn await_all_peers(peers: &Peers) {
    eventually("the leader reaches all peers", || {
        let socket = format!("--local={}", peers.machines[0].dir.display());
        let status: Value =
            serde_json::from_slice(&peers.as_admin(&[&socket, "-o", "json", "cluster", "status"]).stdout).ok()?;
        let members = status["peers"].as_array()?;
        let is_reached = |machine: &PeerMachine| {
            members.iter().any(|peer| peer["address"] == machine.grpc && peer["reachable"] == true)
        };
        peers.machines.iter().all(is_reached).then_some(())
    });
    for index in 0..peers.machines.len() {
        assert!(peers.local(index, &["channel", "list"]).contains("before"));
    }
}

fn stopped_after_a_write(mut peers: Peers) -> Peers {
    peers.local(0, &["channel", "create", "before"]);
    peers.machines.iter_mut().for_each(PeerMachine::kill);
    peers
}

#[test]
fn two_of_three_rejoin_from_new_addresses() {
    let mut peers = stopped_after_a_write(Peers::secure(3));
    peers.machines[..2].iter_mut().for_each(PeerMachine::move_away);
    (0..3).for_each(|index| peers.start(index));
    await_all_peers(&peers);
}

/// No moved peer can get the vote of the one that has stayed, and that one knows no address to ask for a vote.
#[test]
fn two_rejoin_although_the_third_has_the_longest_log() {
    let mut peers = Peers::of(3);
    peers.local(0, &["channel", "create", "before"]);
    let leader = peers.await_leader();
    peers.machines.swap(0, leader);
    peers.machines[1..].iter_mut().for_each(PeerMachine::kill);
    assert!(!peers.rollcall(&["--timeout", "1s", "channel", "create", "unacknowledged"]).status.success());
    peers.machines[1..].iter_mut().for_each(PeerMachine::move_away);
    (1..3).for_each(|index| peers.start(index));
    await_all_peers(&peers);
}

#[test]
fn two_rejoin_after_they_have_swapped_their_addresses() {
    let mut peers = Peers::of(3);
    let id = peers.id_of(1);
    peers = stopped_after_a_write(peers);
    let [_, second, third] = &mut peers.machines[..] else { unreachable!() };
    std::mem::swap(&mut second.grpc, &mut third.grpc);
    (0..3).for_each(|index| peers.start(index));
    await_all_peers(&peers);
    eventually("the cluster records the swap", || {
        let is_moved = |peer: &Value| peer["peer_id"] == id && peer["address"] == peers.machines[1].grpc;
        peers.status()["peers"].as_array()?.iter().any(is_moved).then_some(())
    });
}

#[test]
fn doctor_names_the_way_out_when_all_have_moved_and_it_loses_nothing() {
    let peers = Peers::secure(3);
    let mut agent = peers.start_joined_agent("node-1");
    let epoch = peers.await_session(0, "node-1", 0);
    let cluster_id = peers.local_json(0, &["cluster", "status"])["cluster_id"].clone();
    let former_address = peers.machines[0].grpc.clone();
    agent.kill().unwrap();
    let mut peers = stopped_after_a_write(peers);
    peers.machines.iter_mut().for_each(PeerMachine::move_away);
    (0..3).for_each(|index| peers.start(index));
    assert_mentions(&Value::from(peers.diagnosis(0)).to_string(), &["peers_moved", "`find_peers`", "`endpoints`"]);

    let addresses = peers.endpoints();
    for machine in &mut peers.machines {
        machine.kill();
        machine.start_with(&peers.programs, &["--find-peers", &addresses]);
    }
    await_all_peers(&peers);
    assert_eq!(peers.local_json(0, &["cluster", "status"])["cluster_id"], cluster_id);

    let config = agent.folder().join("agent.toml");
    let text = std::fs::read_to_string(&config).unwrap().replace(&former_address, &peers.machines[0].grpc);
    std::fs::write(config, text).unwrap();
    agent.start().unwrap();
    peers.await_session(0, "node-1", epoch);
    done(&peers.as_admin(&["--endpoints", &peers.machines[1].grpc, "node", "list"]));
    done(&peers.as_admin(&["channel", "create", "afterwards"]));
}
