//! Sets up the clusters for the scripts in `jepsen/browser`, which drive headless Chromium.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use rollcall_jepsen::ports::free_port;
use serde_json::{Value, json};

use crate::support::Peers;
use crate::traced_cluster::TracedCluster;

/// Runs a script, and kills the leader whenever the script asks for it.
fn run_script(name: &str, cluster: &mut TracedCluster, setting: &Value) {
    let mut node = Command::new("node");
    node.arg(format!("{}/browser/{name}.js", env!("CARGO_MANIFEST_DIR"))).arg(setting.to_string());
    let mut script = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Node.js is installed");
    let mut answers = script.stdin.take().unwrap();
    for request in BufReader::new(script.stdout.take().unwrap()).lines() {
        assert_eq!(request.unwrap(), "kill the leader");
        let leader = cluster.leader();
        cluster.peers.machines[leader].kill();
        cluster.touch("leader-killed");
        writeln!(answers, "done").unwrap();
    }
    assert!(script.wait().unwrap().success(), "{name}.js has failed");
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn two_people_run_a_bad_and_a_good_release_from_the_page() {
    const MARKUP: &str = "<img src=x onerror=alert(1)>";
    let mut cluster = TracedCluster::on(Peers::secure(3), true);
    let health = ("health-check", "echo '<script>alert(2)</script>'; [ ! -e $SHARED/$ROLLCALL_NODE/sick ] || exit 2");
    let fails = format!("printf '\\033[31mmigrating\\033[0m\\n{MARKUP}</pre> disk full\\n'; exit 1");
    let waits = "[ $ROLLCALL_NODE != node-2 ] || until [ -e $SHARED/leader-killed ]; do sleep 0.05; done";
    cluster.group("web", "");
    cluster.release("web", 1, "", &[health]);
    cluster.release("web", 2, "", &[health, ("install", &format!("[ $ROLLCALL_NODE = node-2 ] || exit 0; {fails}"))]);
    cluster.release("web", 3, "", &[health, ("install", waits)]);
    for zone in ["east", "east", MARKUP] {
        cluster.add_node_with(&["web"], |config| drop(config.labels.insert("zone".to_owned(), zone.to_owned())));
    }
    cluster.roll("web", 1);
    cluster.peers.log_in("bob", &["bob", "--role", "approver"]);
    cluster.peers.log_in("vic", &["vic", "--role", "viewer"]);
    let mut endpoints: Vec<&str> = cluster.peers.machines.iter().map(|machine| machine.grpc.as_str()).collect();
    endpoints.rotate_left(cluster.leader());
    let setting = json!({
        "cli": cluster.peers.programs.cli().unwrap(),
        "folder": cluster.peers.path(),
        "leaderFirst": endpoints.join(","),
        "markup": MARKUP,
    });
    run_script("story", &mut cluster, &setting);
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn person_behind_nginx_finds_a_group_that_went_down_after_its_update_and_undoes_it() {
    let mut cluster = TracedCluster::secure();
    cluster.group("web", "");
    cluster.release("web", 1, "", &[]);
    cluster.release(
        "web",
        2,
        "",
        &[("health-check", "[ -e $SHARED/db-down ] || exit 0; echo cannot reach db; exit 2")],
    );
    (0..3).for_each(|_| cluster.add_node(&["web"]));
    cluster.roll("web", 1);
    cluster.group("web", "canary = 1\nbatches = [1]");
    let setting = json!({
        "annsPort": free_port().unwrap().to_string(),
        "cli": cluster.peers.programs.cli().unwrap(),
        "folder": cluster.peers.path(),
        "grpc": cluster.peers.machines[0].grpc,
        "proxy": format!("127.0.0.1:{}", free_port().unwrap()),
    });
    run_script("proxy", &mut cluster, &setting);
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn peer_shows_an_empty_cluster_read_only_and_says_when_its_data_is_old() {
    let mut cluster = TracedCluster::with_peers(2);
    let follower = &cluster.peers.machines[1 - cluster.leader()];
    let setting = json!({
        "cli": cluster.peers.programs.cli().unwrap(),
        "folder": cluster.peers.path(),
        "grpc": follower.grpc,
        "http": follower.http,
        "proxy": format!("127.0.0.1:{}", free_port().unwrap()),
    });
    run_script("read-only", &mut cluster, &setting);
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn open_page_of_a_removed_peer_goes_on_at_another() {
    let mut cluster = TracedCluster::with_peers(3);
    cluster.group("web", "");
    cluster.release("web", 1, "", &[("install", "until [ -e $SHARED/go ]; do sleep 0.1; done")]);
    cluster.add_node(&["web"]);
    cluster.start("web", 1);
    let setting = json!({
        "cli": cluster.peers.programs.cli().unwrap(),
        "endpoints": cluster.peers.endpoints(),
        "firstPeer": cluster.peers.peer_at(&cluster.peers.machines[0].grpc),
        "folder": cluster.peers.path(),
    });
    run_script("removed-peer", &mut cluster, &setting);
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn picture_of_a_schedule_is_live_and_works_on_a_phone_and_by_keyboard() {
    let mut cluster = TracedCluster::with_peers(1);
    cluster.group("web", "");
    (0..2).for_each(|_| cluster.add_node(&["web"]));
    let setting = json!({
        "cli": cluster.peers.programs.cli().unwrap(),
        "grpc": cluster.peers.machines[0].grpc,
        "http": cluster.peers.machines[0].http,
    });
    run_script("schedule", &mut cluster, &setting);
}
