//! The quorum guard on machines from one template, which share a machine id.

use std::fs;
use std::process::Command;

use rollcall_jepsen::power::apart::live_apart;

use crate::support::own_process::passes_in_own_process;
use crate::support::{Peers, done};
use crate::traced_cluster::{TracedCluster, assert_mentions};

const HOSTS: [&str; 3] = ["m1.example", "m2.example", "m3.example"];
const MACHINE_ID: &str = "template";

/// Starts three peers that advertise DNS names. Only the test's own namespaces resolve them.
fn peers_with_names() -> Peers {
    live_apart().unwrap();
    let mut peers = Peers::blank(0);
    let hosts_file = peers.path().join("hosts");
    fs::write(&hosts_file, format!("127.0.0.1 localhost {}\n", HOSTS.join(" "))).unwrap();
    done(&Command::new("mount").arg("--bind").arg(hosts_file).arg("/etc/hosts").output().unwrap());
    done(&Command::new("ip").args(["link", "set", "lo", "up"]).output().unwrap());
    for index in 0..HOSTS.len() {
        peers.machines.push(peers.new_machine());
        start_peer(&mut peers, index);
    }
    peers.init_secure();
    peers
}

fn start_peer(peers: &mut Peers, index: usize) {
    let address = peers.machines[index].grpc.replace("127.0.0.1", HOSTS[index]);
    peers.machines[index].start_with(&peers.programs, &["--machine-id", MACHINE_ID, "--advertise", &address]);
}

#[test]
#[ignore = "needs root"]
fn machine_of_a_template_is_drained_only_while_all_peers_run() {
    if passes_in_own_process(machine_of_a_template_is_drained_only_while_all_peers_run) {
        return;
    }
    let mut cluster = TracedCluster::on(peers_with_names(), true);
    for _ in HOSTS {
        cluster.add_node_with(&[], |config| {
            config.managed = true;
            config.machine_id = Some(MACHINE_ID.to_owned());
        });
    }
    cluster.peers.machines[2].kill();
    cluster.until("the dead peer is a concern", |cluster| cluster.concerns().contains("peer"));

    let started = cluster.json("node drain node-2 --yes --no-watch");
    let id = started["rollout"]["rollout_id"].as_str().unwrap();
    let is_drained = |cluster: &TracedCluster| cluster.json("node get node-2")["drained"] == true;
    cluster.until("the drain waits or ends", |cluster| {
        is_drained(cluster) || cluster.explain(id).contains("a peer that may run on the machine of node-2")
    });
    assert!(!is_drained(&cluster), "switching it off would leave one of three peers");
    assert_mentions(&cluster.doctor(), &["peer_host_unknown", "hosts_peer"]);

    start_peer(&mut cluster.peers, 2);
    cluster.until("the node is drained", is_drained);
}
