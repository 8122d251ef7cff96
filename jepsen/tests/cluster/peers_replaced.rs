//! `node replace --with-peer` follows what the cluster remembers, whatever the number of peers is.

use crate::support::secured::assert_refused;
use crate::support::{Peers, done, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// A secure cluster with a peer on each of these machines.
fn cluster_on(machine_ids: &[&str]) -> TracedCluster {
    let mut peers = Peers::blank(0);
    for machine_id in machine_ids {
        let mut machine = peers.new_machine();
        machine.start_with(&peers.programs, &["--machine-id", machine_id]);
        peers.machines.push(machine);
    }
    peers.init_secure();
    TracedCluster::on(peers, true)
}

fn lose_peer(cluster: &mut TracedCluster, index: usize) {
    cluster.peers.machines[index].kill();
    cluster.leader();
    cluster.until("the peer is lost", |cluster| {
        cluster.json("cluster status")["peers"].as_array().unwrap().iter().any(|peer| peer["reachable"] == false)
    });
}

#[test]
fn only_the_machine_that_has_lost_its_peer_gets_a_new_one() {
    let mut cluster = cluster_on(&["first", "second", "third", "node-1"]);
    (0..2).for_each(|_| cluster.add_node(&[]));
    let id = cluster.peers.id_of(3);
    cluster.until("node-1 hosts the peer", |cluster| cluster.json("node get node-1")["hosted_peer_ids"][0] == id);
    (1..=2).for_each(|node| cluster.agent(node).kill().unwrap());
    cluster
        .until("both are away", |cluster| cluster.items("node list").iter().all(|node| node["presence"] != "present"));
    lose_peer(&mut cluster, 3);
    let replace = |node| cluster.run(&["node", "replace", node, "--with-peer"]);

    assert_refused(&replace("node-2"), &["no_peer_on_node", &format!("cluster remove-peer {id}")]);
    for expected in ["is removed", "was removed earlier"] {
        let output = replace("node-1");
        assert_mentions(&done(&output), &["rollcall-peer-", "rollcall-node-"]);
        assert_mentions(&stderr(&output), &[&format!("Peer {id} on node-1 {expected}")]);
    }
    assert_eq!(cluster.json("node get node-1")["lost_peer_id"], id);
    // Only the second line works.
    let invitations = cluster.items("invite list");
    let kinds =
        invitations.iter().filter(|invitation| invitation["subject"] == "node-1").map(|invitation| &invitation["kind"]);
    assert_eq!(kinds.count(), 2, "{invitations:?}");
}

#[test]
fn peer_that_a_connected_clone_may_host_is_not_removed() {
    let mut cluster = cluster_on(&["first", "second", "node-1"]);
    cluster.add_node(&[]);
    cluster.add_node_with(&[], |config| config.machine_id = Some("node-1".to_owned()));
    cluster.agent(2).kill().unwrap();
    cluster.until("the clone is away", |cluster| cluster.json("node get node-2")["presence"] != "present");
    lose_peer(&mut cluster, 2);
    assert_refused(&cluster.run(&["node", "replace", "node-2", "--with-peer"]), &["no_peer_on_node"]);
}
