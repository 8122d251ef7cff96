//! Sets up the clusters for the scripts in `jepsen/browser`, which drive headless Chromium.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::site::Site;
use crate::support::Peers;

/// Runs a script, and kills the leader whenever the script asks for it.
fn run_script(name: &str, site: &mut Site, setting: &Value) {
    let mut node = Command::new("node");
    node.arg(format!("{}/browser/{name}.js", env!("CARGO_MANIFEST_DIR"))).arg(setting.to_string());
    let mut script = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Node.js is installed");
    let mut answers = script.stdin.take().unwrap();
    for request in BufReader::new(script.stdout.take().unwrap()).lines() {
        assert_eq!(request.unwrap(), "kill the leader");
        let leader = site.leader();
        site.peers.machines[leader].kill();
        site.touch("leader-killed");
        writeln!(answers, "done").unwrap();
    }
    assert!(script.wait().unwrap().success(), "{name}.js has failed");
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn two_people_run_a_bad_and_a_good_release_from_the_page() {
    const MARKUP: &str = "<img src=x onerror=alert(1)>";
    let mut site = Site::on(Peers::secure(3), true);
    let health = ("health-check", "echo '<script>alert(2)</script>'; [ ! -e $SITE/$ROLLCALL_NODE/sick ] || exit 2");
    let fails = format!("printf '\\033[31mmigrating\\033[0m\\n{MARKUP}</pre> disk full\\n'; exit 1");
    let waits = "[ $ROLLCALL_NODE != node-2 ] || until [ -e $SITE/leader-killed ]; do sleep 0.05; done";
    site.group("web", "");
    site.release("web", 1, "", &[health]);
    site.release("web", 2, "", &[health, ("install", &format!("[ $ROLLCALL_NODE = node-2 ] || exit 0; {fails}"))]);
    site.release("web", 3, "", &[health, ("install", waits)]);
    for zone in ["east", "east", MARKUP] {
        site.add_node_with(&["web"], |config| drop(config.labels.insert("zone".to_owned(), zone.to_owned())));
    }
    site.roll("web", 1);
    site.peers.log_in("bob", &["bob", "--role", "approver"]);
    site.peers.log_in("vic", &["vic", "--role", "viewer"]);
    let mut endpoints: Vec<&str> = site.peers.machines.iter().map(|machine| machine.grpc.as_str()).collect();
    endpoints.rotate_left(site.leader());
    let setting = json!({
        "cli": site.peers.programs.cli().unwrap(),
        "folder": site.peers.path(),
        "leaderFirst": endpoints.join(","),
        "markup": MARKUP,
    });
    run_script("story", &mut site, &setting);
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn peer_shows_an_empty_cluster_read_only_and_says_when_its_data_is_old() {
    let mut site = Site::with_peers(2);
    let follower = &site.peers.machines[1 - site.leader()];
    let setting = json!({ "cli": site.peers.programs.cli().unwrap(), "grpc": follower.grpc, "http": follower.http });
    run_script("read-only", &mut site, &setting);
}
