//! Releases that reboot machines which also run another group's service.

use crate::traced_cluster::{REBOOT, TracedCluster, assert_mentions, steps};

/// Two machines that both run release 1 of `web` and `db`. The file `sick-NODE` makes `db` critical on that node.
pub fn shared_machines() -> TracedCluster {
    share_nodes(TracedCluster::new(), |cluster, services| cluster.add_machine(services, ""))
}

/// Like [`shared_machines`], on an empty `cluster` with nodes from `add`.
pub fn share_nodes(mut cluster: TracedCluster, add: fn(&mut TracedCluster, &[&str])) -> TracedCluster {
    cluster.release("web", 1, "", &[]);
    cluster.release("db", 1, "", &[("health-check", "[ ! -e $SHARED/sick-$ROLLCALL_NODE ] || exit 2")]);
    for _ in 0..2 {
        add(&mut cluster, &["web", "db"]);
    }
    for service in ["web", "db"] {
        cluster.group(service, "");
        cluster.roll(service, 1);
    }
    cluster.touch("trace");
    cluster
}

/// Starts a rebooting rollout of `web` while `db` cannot spare node-1. Returns once the rollout waits for `db`.
fn start_blocked_rollout(cluster: &mut TracedCluster) -> String {
    cluster.touch("sick-node-2");
    cluster.until_member(2, "db", 1, "critical");
    let id = cluster.start("web", 2);
    cluster
        .until("the rollout waits for db", |cluster| cluster.status(&id)["waiting_on"]["reason"] == "machine_needed");
    cluster.until_member(1, "web", 1, "healthy");
    assert_mentions(&cluster.explain(&id), &["db.default", "node-2"]);
    assert!(cluster.items("token list").is_empty());
    assert!(cluster.events("node_rebooted").is_empty());
    id
}

/// Heals `db`. Each machine must then reboot once, with `db` drained before and undrained after.
fn finish_rollout(cluster: &mut TracedCluster, id: &str) {
    cluster.remove("sick-node-2");
    assert_eq!(steps(&cluster.until_status(id, "succeeded"), "reboots"), [1, 1]);
    cluster.until("db is undrained", |cluster| cluster.trace("db undrain").len() == 2);
    for node in ["node-1", "node-2"] {
        let mut calls = cluster.trace(&format!("{node} db"));
        calls.retain(|call| call.contains("drain") || call.contains("init"));
        assert_eq!(
            calls,
            ["drain 1 reboot", "init 1 start", "undrain 1 reboot"].map(|call| format!("{node} db {call}"))
        );
    }
}

#[test]
#[ignore = "needs root"]
fn announced_reboot_waits_for_the_other_group_before_anything_stops() {
    let mut cluster = shared_machines();
    cluster.release("web", 2, "reboots = true", &[("install", "exit 35")]);
    let id = start_blocked_rollout(&mut cluster);
    assert!(cluster.trace("drain").is_empty() && cluster.trace("pre-stop").is_empty());
    finish_rollout(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn refused_unannounced_reboot_restarts_the_old_release_and_queues_the_step() {
    let mut cluster = shared_machines();
    cluster.release("web", 2, "", &[("install", "exit 35")]);
    let id = start_blocked_rollout(&mut cluster);
    assert_eq!(cluster.trace("install"), ["node-1 web install 2 update"]);
    assert_eq!(steps(&cluster.status(&id), "phase"), ["queued", "queued"]);
    finish_rollout(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn announced_install_that_reboots_by_itself_finds_the_other_service_drained() {
    let mut cluster = shared_machines();
    let install = format!("[ $ROLLCALL_REBOOTS = 1 ] && exit 0; {REBOOT}");
    cluster.release("web", 2, "reboots = true", &[("install", &install)]);
    let id = start_blocked_rollout(&mut cluster);
    finish_rollout(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn old_release_runs_again_after_max_reboots() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "max_reboots = 1");
    cluster.release("web", 1, "", &[]);
    cluster.release("web", 2, "", &[("install", REBOOT)]);
    cluster.add_machine(&["web"], "");
    cluster.roll("web", 1);
    let id = cluster.start("web", 2);
    assert_eq!(steps(&cluster.until_status(&id, "paused"), "failure")[0]["reason"], "max_reboots");
    cluster.until_member(1, "web", 1, "healthy");
    assert_eq!(cluster.trace("install").len(), 2);
}
