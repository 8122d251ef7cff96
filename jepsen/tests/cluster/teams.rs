//! A key that is limited to `web.*` beside another team's group, and operators beside a peer.

use std::fs;
use std::process::Output;

use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_tls::InvitationKind;

use crate::support::done;
use crate::support::secured::{assert_refused, invitation_in, join_node};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

/// A secure cluster with the operator keys `web` and `db`, whose nodes run release 1 of these services.
fn cluster_with(nodes: &[&[&str]]) -> TracedCluster {
    let mut cluster = TracedCluster::secure();
    for team in ["web", "db"] {
        cluster.cli(&format!(
            "key create {team} --role operator --groups {team}.* --out {}",
            cluster.path(team).display()
        ));
        cluster.group(team, "");
        (1..=2).for_each(|version| cluster.release(team, version, "", &[]));
    }
    nodes.iter().for_each(|services| cluster.add_node(services));
    for team in ["web", "db"] {
        cluster.roll(team, 1);
    }
    cluster
}

/// Runs a command line with a team's key.
fn as_team(cluster: &TracedCluster, team: &str, line: &str) -> Output {
    let key = cluster.path(team);
    cluster.run(&[vec!["--key", key.to_str().unwrap()], line.split(' ').collect()].concat())
}

/// Declares a group with the package of `db`.
fn declare(cluster: &TracedCluster, team: &str, group: &str, rest: &str) {
    let file = cluster.path("team.toml");
    fs::write(&file, format!("[group]\nname = '{group}'\npackage = 'acme/db'\n{rest}\n")).unwrap();
    done(&as_team(cluster, team, &format!("group apply -f {}", file.display())));
}

/// Restarts a node's agent with these top-level lines in place of its machine id, and waits for its new session.
fn reconfigure(cluster: &mut TracedCluster, node: usize, lines: &str) {
    let (name, config) = (format!("node-{node}"), cluster.path(&format!("node-{node}/agent.toml")));
    let text = fs::read_to_string(&config).unwrap();
    fs::write(config, text.replace(&format!("machine_id = \"{name}\""), lines)).unwrap();
    let epoch = cluster.peers.await_session(0, &name, 0);
    cluster.restart_agent(node);
    cluster.peers.await_session(0, &name, epoch);
}

#[test]
fn promotion_and_failure_in_a_shared_package_count_only_for_their_team() {
    let mut cluster = cluster_with(&[&["db"]]);
    // The check fails too, because on a busy machine the process may outlast the soak before it exits.
    let works = "[ $ROLLCALL_NODE = node-1 ] || exit 2";
    cluster.release("db", 4, "", &[("run", &format!("{works}; exec sleep 1000")), ("health-check", works)]);
    cluster.add_node(&["web-db"]);
    let key = format!("key create sharer --role operator --groups web-db.* --out {}", cluster.path("sharer").display());
    cluster.cli(&key);
    let policy = "[policy]\nmin_healthy_time = '100ms'\nhealthy_deadline = '5s'\nfailure_action = 'rollback'";
    declare(&cluster, "sharer", "web-db.default", &format!("channel = 'prod'\n{policy}"));
    let promote = |cluster: &TracedCluster, version| {
        done(&as_team(cluster, "sharer", &format!("package promote {} prod", ident("db", version))));
    };
    promote(&cluster, 2);
    cluster.until_status("web-db.default", "succeeded");
    promote(&cluster, 4);
    cluster.until_status("web-db.default", "rolled_back");

    declare(&cluster, "db", "db.default", "channel = 'prod'");
    assert_eq!(cluster.status("db.default")["target"], ident("db", 1));
    cluster.roll("db", 4);
    for list in ["channel list", "quarantine list"] {
        assert_mentions(&cluster.cli(list), &[&format!("{} for web-db.*", ident("db", 4))]);
    }
}

#[test]
fn taking_a_node_out_needs_the_rights_for_all_its_groups() {
    let cluster = cluster_with(&[&["web"], &["web", "db"]]);
    assert_refused(&as_team(&cluster, "web", "node out node-2"), &["group_not_allowed", "db.default"]);
    cluster.cli("node out node-2");
    assert_refused(&as_team(&cluster, "web", "node in node-2"), &["group_not_allowed", "db.default"]);
    assert_mentions(&done(&as_team(&cluster, "web", "node out node-1")), &["node-1 is available now"]);
    done(&as_team(&cluster, "web", "node in node-1"));
}

#[test]
fn stale_claim_leaves_a_peers_machine_admin_only() {
    let mut cluster = cluster_with(&[&["web"]]);
    reconfigure(&mut cluster, 1, "machine_id = 'peer'\nhosts_peer = '127.0.0.1:9'");
    let start = format!("rollout start web.default --to {}", ident("web", 2));
    assert_refused(&as_team(&cluster, "web", &start), &["group_hosts_peer"]);
}

#[test]
fn new_claim_to_host_a_peer_holds_up_only_its_own_node() {
    let mut cluster = cluster_with(&[&["web"], &["web"]]);
    reconfigure(&mut cluster, 1, "machine_id = 'node-1'\nhosts_peer = '1'");
    let hosted = |cluster: &TracedCluster| cluster.json("node get node-1")["hosted_peer_ids"].as_array().unwrap().len();
    assert_eq!(hosted(&cluster), 0);
    let id = cluster.start("web", 2);
    cluster.until_explained(&id, "rollcall node confirm-peer node-1");
    assert_eq!(steps(&cluster.status(&id), "phase"), ["queued", "succeeded"]);
    assert_mentions(&cluster.doctor(), &["hosts_peer_unconfirmed"]);

    assert_refused(&as_team(&cluster, "web", "node confirm-peer node-1"), &["role_missing"]);
    cluster.cli("node confirm-peer node-1");
    assert_eq!(hosted(&cluster), 1);
    assert_eq!(cluster.status(&id)["waiting_on"]["reason"], "quorum_guard");
}

#[test]
fn replacement_keeps_to_the_invited_names() {
    let cluster = TracedCluster::secure();
    let join = |name: &str, invitation: &str| {
        let config =
            AgentConfig { name: name.to_owned(), endpoints: vec![cluster.peers.endpoints()], ..Default::default() };
        join_node(&Agent::create(cluster.path(name), cluster.peers.programs.node.clone(), config).unwrap(), invitation)
    };
    done(&join("web-1", &cluster.peers.invite(0, InvitationKind::Node, &["--names", "web-*"])));
    let invitation = invitation_in(&cluster.cli("node replace web-1"), InvitationKind::Node);
    assert_refused(&join("db-1", &invitation), &["web-*", "db-1"]);
    done(&join("web-2", &invitation));
}

#[test]
fn apply_that_allows_operators_does_not_say_that_nothing_changed() {
    let cluster = TracedCluster::secure();
    cluster.group("web", "");
    let file = cluster.path("group.toml");
    let said =
        crate::support::stderr(&cluster.run(&["group", "apply", "--allow-operators", "-f", file.to_str().unwrap()]));
    assert_eq!(said.trim(), "operators may start rollouts on its machines that host peers");
}
