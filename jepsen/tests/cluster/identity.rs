//! Node identity: copied disks, cloned machines and machine ids.

use std::fs;
use std::process::Command;

use rollcall_jepsen::agent::{Agent, AgentConfig};
use serde_json::Value;

use crate::support::{Peers, eventually};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// Waits until the node has this presence, and returns it.
fn node(peers: &Peers, name: &str, presence: &str) -> Value {
    eventually(&format!("{name} is {presence}"), || {
        let nodes = peers.ask(&["node", "list"])["items"].clone();
        let found = nodes.as_array()?.iter().find(|node| node["name"] == name)?.clone();
        (found["presence"] == presence).then_some(found)
    })
}

/// Creates an agent with a copy of the named node's data folder.
fn twin_of(peers: &Peers, name: &str) -> Agent {
    let endpoints = peers.machines.iter().map(|machine| machine.grpc.clone()).collect();
    let config = AgentConfig { name: name.to_owned(), endpoints, ..AgentConfig::default() };
    let folder = peers.path().join(format!("twin-of-{name}"));
    let twin = Agent::create(folder.clone(), peers.programs.node.clone(), config).unwrap();
    // The copy fails if the running agent renames a file meanwhile.
    eventually("the folder is copied", || {
        fs::remove_dir_all(folder.join("data")).unwrap();
        let copy = Command::new("cp").arg("-a").arg(peers.path().join(name).join("data")).arg(&folder).status();
        copy.unwrap().success().then_some(())
    });
    twin
}

fn log_of(agent: &Agent) -> String {
    fs::read_to_string(agent.folder().join("log")).unwrap_or_default()
}

#[test]
fn copied_disk_is_refused_while_the_original_is_connected() {
    let peers = Peers::of(3);
    peers.await_leader();
    let mut original = peers.start_agent("node-1");
    let known = node(&peers, "node-1", "present");
    let mut twin = twin_of(&peers, "node-1");
    twin.start().unwrap();
    let said = eventually("the copy is refused", || {
        log_of(&twin).lines().find(|line| line.contains("identity_in_use")).map(str::to_owned)
    });
    let id = known["node_id"].as_str().unwrap();
    assert!(said.contains(id) && said.contains("node-1"), "{said}");
    // The original keeps its session.
    assert_eq!(node(&peers, "node-1", "present")["session_epoch"], known["session_epoch"]);
    original.ensure_alive().unwrap();
    twin.ensure_alive().unwrap();

    // The copy does not take over while the original restarts.
    original.kill().unwrap();
    original.start().unwrap();
    let back = eventually("the original is back", || {
        let back = node(&peers, "node-1", "present");
        (back["session_epoch"] != known["session_epoch"]).then_some(back)
    });
    assert_eq!(back["node_id"], known["node_id"]);
    eventually("it is the original that is back", || {
        log_of(&original).matches("rollcall_node::program::session::client: session").nth(1).map(|_| ())
    });
    assert!(!log_of(&twin).contains("rollcall_node::program::session::client: session"), "{}", log_of(&twin));
}

#[test]
#[ignore = "needs root"]
fn disk_copy_with_another_name_stays_refused_until_it_joins_as_a_new_node() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "stale_after = '2s'\nlost_after = '4s'");
    cluster.add_machine(&["web"], "");
    let original = cluster.json("node get node-1");
    cluster.start_machine(&[], "[ -e aside ] || ln ../node-1/data/identity ../node-1/data/identity.copy data");
    cluster.until("a concern names the copy", |cluster| cluster.concerns().contains("refuses node-2"));
    assert_mentions(&cluster.concerns(), &["move its data_dir aside", "joins as a new node"]);
    assert_eq!(cluster.json("node get node-1")["session_epoch"], original["session_epoch"]);

    // The original takes longer than `stale_after` to reboot.
    cluster.agent(1).cut_power().unwrap();
    cluster.until("the original departs", |cluster| cluster.json("node get node-1")["presence"] == "departed");
    let before = cluster.doctor();
    let copy_address =
        |doctor: &str| doctor.split("refuses node-2 at ").nth(1).unwrap().split(',').next().map(str::to_owned);
    cluster.until("the copy is refused again", |cluster| copy_address(&cluster.doctor()) != copy_address(&before));
    cluster.remove("node-1/boot_id");
    cluster.agent(1).start().unwrap();
    assert_eq!(node(&cluster.peers, "node-1", "present")["node_id"], original["node_id"]);

    cluster.agent(2).kill().unwrap();
    fs::rename(cluster.path("node-2/data"), cluster.path("node-2/aside")).unwrap();
    cluster.agent(2).start().unwrap();
    assert_ne!(node(&cluster.peers, "node-2", "present")["node_id"], original["node_id"]);
    cluster.until("the concern ends", |cluster| !cluster.concerns().contains("node-2"));
}

#[test]
fn renamed_machine_keeps_its_identity_and_is_no_copy() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "stale_after = '2s'");
    cluster.add_node(&["web"]);
    let id = cluster.json("node get node-1")["node_id"].clone();
    let config = cluster.path("node-1/agent.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("\"node-1\"", "\"renamed\"")).unwrap();
    cluster.restart_agent(1);
    assert_eq!(node(&cluster.peers, "renamed", "present")["node_id"], id);
    assert!(!cluster.doctor().contains("cloned_node"), "{}", cluster.doctor());
}

#[test]
#[ignore = "needs root"]
fn cloned_machines_stop_taking_the_session_from_each_other() {
    let mut cluster = TracedCluster::new();
    cluster.add_machine(&[], "");
    // A hard link has the original's inode and file system id, like a file on a cloned disk.
    let clone = "ln ../node-1/data/identity ../node-1/data/identity.copy data; export ROLLCALL_NAME=node-1";
    for clone_count in [1, 2] {
        cluster.start_machine(&[], clone);
        let refusals = |cluster: &TracedCluster| -> Vec<String> {
            let refusal = |number| {
                let log = fs::read_to_string(cluster.path(&format!("node-{number}/log"))).ok()?;
                log.lines().find(|line| line.contains("identity_in_use")).map(str::to_owned)
            };
            (1..=3).filter_map(refusal).collect()
        };
        cluster.until("all machines but one are refused", |cluster| refusals(cluster).len() == clone_count);
        for refusal in refusals(&cluster) {
            assert_eq!(refusal.matches("node-1 at 127.0.0.1:").count(), 2, "both must be named: {refusal}");
        }
    }
    assert!(cluster.doctor().contains("cloned_node"), "{}", cluster.doctor());
    // Each clone looks like a reboot once.
    assert_eq!(cluster.events("node_rebooted").len(), 2);
}

#[test]
#[ignore = "needs root"]
fn system_machine_id_is_hashed_and_an_explicit_one_is_kept() {
    const ID: &str = "0123456789abcdef0123456789abcdef";
    let mut cluster = TracedCluster::new();
    cluster.add_machine(&[], &format!("mount -t tmpfs tmpfs /etc; echo {ID} > /etc/machine-id"));
    cluster.add_machine(&[], &format!("export ROLLCALL_MACHINE_ID={ID}"));
    let hashed = cluster.json("node get node-1")["machine_id"].as_str().unwrap().to_owned();
    assert!(!hashed.is_empty() && !hashed.contains(ID), "{hashed}");
    assert_eq!(cluster.json("node get node-2")["machine_id"], ID);
}
