//! `node replace --with-peer` follows what the cluster remembers, whatever the number of peers is.

use crate::support::secured::assert_refused;
use crate::support::{Peers, done, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn only_the_machine_that_has_lost_its_peer_gets_a_new_one() {
    let mut peers = Peers::blank(0);
    for machine_id in ["first", "second", "third", "node-1"] {
        let mut machine = peers.new_machine();
        machine.start_with(&peers.programs, &["--machine-id", machine_id]);
        peers.machines.push(machine);
    }
    peers.init_secure();
    let mut cluster = TracedCluster::on(peers, true);
    (0..2).for_each(|_| cluster.add_node(&[]));
    let id = cluster.peers.id_of(3);
    cluster.until("node-1 hosts the peer", |cluster| cluster.json("node get node-1")["hosted_peer_ids"][0] == id);
    (1..=2).for_each(|node| cluster.agent(node).kill().unwrap());
    cluster
        .until("both are away", |cluster| cluster.items("node list").iter().all(|node| node["presence"] != "present"));
    cluster.peers.machines[3].kill();
    cluster.until("the peer is lost", |cluster| {
        cluster.json("cluster status")["peers"].as_array().unwrap().iter().any(|peer| peer["reachable"] == false)
    });
    let replace = |node| cluster.run(&["node", "replace", node, "--with-peer"]);

    assert_refused(&replace("node-2"), &["no_peer_on_node"]);
    for expected in ["is removed", "was removed earlier"] {
        let output = replace("node-1");
        assert_mentions(&done(&output), &["rollcall-peer-", "rollcall-node-"]);
        assert_mentions(&stderr(&output), &[&format!("Peer {id} on node-1 {expected}")]);
    }
    assert_eq!(cluster.json("node get node-1")["lost_peer_id"], id);
}
