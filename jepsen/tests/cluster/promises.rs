//! The main promises with real processes, for any user: halt and demotion, readiness, a reboot in a step, and a dead leader.
//! `verification.rs` has the health gate.

use std::fs;

use crate::traced_cluster::{TracedCluster, ident, steps};

const AWAIT_GO: &str = "until [ -e $SHARED/go ]; do sleep 0.05; done";

/// Asserts that each node has installed release 2 once, and that node-1 was back before node-2 began.
#[track_caller]
fn assert_one_after_the_other(cluster: &TracedCluster) {
    let calls = cluster.trace(" update");
    let calls: Vec<&String> =
        calls.iter().filter(|call| call.contains("drain ") || call.contains("install 2")).collect();
    let of_node = |node| ["drain 1", "install 2", "undrain 2"].map(|hook| format!("node-{node} web {hook} update"));
    let expected = [of_node(1), of_node(2)].concat();
    assert!(calls.ends_with(&Vec::from_iter(&expected)), "{calls:#?}");
    assert_eq!(cluster.trace("install 2").len(), 2);
}

#[test]
fn pause_and_demotion_let_the_running_step_end_and_begin_no_other() {
    let mut cluster = TracedCluster::running(3, "", "", &[]);
    cluster.release("web", 2, "", &[("install", &format!("{AWAIT_GO}; rm $SHARED/go"))]);
    fs::write(cluster.path("channel.toml"), "[group]\nname = 'web.default'\nchannel = 'stable'\n").unwrap();
    cluster.cli(&format!("group apply -f {}", cluster.path("channel.toml").display()));
    cluster.cli(&format!("package promote {} stable", ident("web", 2)));
    let phases = |cluster: &TracedCluster| steps(&cluster.status("web.default"), "phase");

    cluster.until_traced("node-1 web install 2");
    cluster.cli("rollout pause web.default");
    cluster.touch("go");
    cluster.until("the first step ends", |cluster| phases(cluster)[0] == "succeeded");
    assert_eq!(steps(&cluster.until_status("web.default", "paused"), "phase"), ["succeeded", "queued", "queued"]);

    cluster.cli("rollout resume web.default");
    cluster.until_traced("node-2 web install 2");
    cluster.cli(&format!("package demote {} stable", ident("web", 2)));
    cluster.touch("go");
    cluster.until("the second step ends", |cluster| phases(cluster)[1] == "succeeded");
    cluster.until_status("web.default", "stopped");
    assert_one_after_the_other(&cluster);
    cluster.until_member(3, "web", 1, "healthy");
}

#[test]
fn service_is_not_disturbed_until_it_is_ready() {
    let mut cluster = TracedCluster::running(2, "", "", &[("ready-to-update", "[ -e $SHARED/go ] || exit 75")]);
    cluster.release("web", 2, "", &[("install", "")]);
    let id = cluster.start("web", 2);
    cluster.until("the service is asked again", |cluster| cluster.trace("node-1 web ready-to-update").len() > 1);
    assert_eq!(steps(&cluster.status(&id), "phase"), ["preparing", "queued"]);
    assert!(cluster.trace(" drain ").is_empty() && cluster.trace("pre-stop").is_empty());

    cluster.touch("go");
    cluster.until_status(&id, "succeeded");
    assert_one_after_the_other(&cluster);
}

#[test]
fn node_that_departs_in_a_reboot_keeps_its_turn_and_finishes_its_step() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "stale_after = '2s'\nlost_after = '3s'");
    cluster.release("web", 1, "", &[]);
    cluster.release("web", 2, "reboots = true", &[("install", "exit 35")]);
    (0..2).for_each(|_| cluster.add_unprivileged_machine(&["web"]));
    cluster.roll("web", 1);
    let id = cluster.start("web", 2);

    crate::support::eventually("node-1 reboots", || fs::remove_file(cluster.path("node-1/reboot")).ok());
    cluster.agent(1).cut_power().unwrap();
    cluster.until("node-1 departs", |cluster| cluster.json("node get node-1")["presence"] == "departed");
    assert_eq!(steps(&cluster.status(&id), "phase"), ["rebooting", "queued"]);

    cluster.remove("node-1/boot_id");
    cluster.agent(1).start().unwrap();
    assert_eq!(steps(&cluster.until_status(&id, "succeeded"), "reboots"), [1, 1]);
    assert_one_after_the_other(&cluster);
}

#[test]
fn rollout_goes_on_after_its_leader_dies_in_a_step() {
    let mut cluster = TracedCluster::with_peers(3);
    cluster.group("web", "");
    cluster.release("web", 1, "", &[]);
    cluster.release("web", 2, "", &[("install", AWAIT_GO)]);
    (0..2).for_each(|_| cluster.add_node(&["web"]));
    cluster.roll("web", 1);
    let id = cluster.start("web", 2);
    cluster.until_traced("node-1 web install 2");

    let leader = cluster.leader();
    cluster.peers.machines[leader].kill();
    cluster.touch("go");
    cluster.until_status(&id, "succeeded");
    assert_one_after_the_other(&cluster);
}
