//! A release that has broken a member never returns by itself, and a reboot does not make a good one look bad.

use std::fs;

use crate::support::done;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Fails while the file `broken` exists.
const CHECK: (&str, &str) = ("health-check", "[ ! -e $SHARED/broken ] || exit 2");

/// Applies the group `web`, which follows the channel `stable`. `settings` are further lines of its table `[group]`.
fn apply_group(cluster: &TracedCluster, settings: &str) {
    let group = format!("[group]\nname = 'web.default'\npackage = 'acme/web'\nchannel = 'stable'\n{settings}");
    let file = cluster.path("group.toml");
    fs::write(&file, format!("{group}\n[policy]\nmin_healthy_time = '100ms'\n")).unwrap();
    done(&cluster.run(&["group", "apply", "-f", file.to_str().unwrap()]));
}

/// Two members that run release 1. Release 2 has these hooks, and release 3 is good.
fn following(settings: &str, bad_hooks: &[(&str, &str)]) -> TracedCluster {
    let mut cluster = TracedCluster::new();
    apply_group(&cluster, settings);
    cluster.release("web", 1, "", &[]);
    cluster.release("web", 2, "", bad_hooks);
    cluster.release("web", 3, "", &[]);
    (0..2).for_each(|_| cluster.add_node(&["web"]));
    promote(&mut cluster, 1, "succeeded");
    cluster
}

/// Promotes a release, and waits until the group's rollout has this status.
fn promote(cluster: &mut TracedCluster, version: u32, status: &str) {
    cluster.cli(&format!("package promote {} stable", ident("web", version)));
    cluster.until_status("web.default", status);
}

/// A cluster whose rollout of release 2 has paused at the first member.
fn after_failure() -> TracedCluster {
    let mut cluster = following("", &[("init", "exit 1")]);
    promote(&mut cluster, 2, "paused");
    cluster
}

#[track_caller]
fn assert_release_2_is_barred(cluster: &TracedCluster) {
    assert_ne!(cluster.json("group get web")["target"], ident("web", 2));
    assert_mentions(&cluster.json("quarantine list").to_string(), &[&ident("web", 2), "was failing on node-1"]);
}

#[test]
fn repeated_job_does_not_bring_back_a_release_that_was_demoted_and_rolled_back() {
    let mut cluster = after_failure();
    cluster.cli(&format!("package demote {} stable", ident("web", 2)));
    cluster.cli("rollback web --yes --watch");
    promote(&mut cluster, 2, "succeeded");
    assert_release_2_is_barred(&cluster);
    assert_eq!(cluster.trace("node-2 web init"), ["node-2 web init 1 update"]);
}

#[test]
fn demotion_does_not_return_to_a_release_that_broke_members_after_their_soak() {
    let mut cluster = following("update_condition = 'track-channel'", &[CHECK]);
    promote(&mut cluster, 2, "succeeded");
    cluster.touch("broken");
    cluster.until_member(1, "web", 2, "critical");
    cluster.cli("rollback web --yes --watch");
    promote(&mut cluster, 3, "succeeded");
    cluster.cli(&format!("package demote {} stable", ident("web", 3)));
    assert_release_2_is_barred(&cluster);
}

#[test]
fn group_apply_does_not_bring_back_a_release_that_was_stopped_and_rolled_back() {
    let mut cluster = after_failure();
    cluster.cli("rollout stop web.default");
    cluster.cli("rollback web --yes --watch");
    promote(&mut cluster, 3, "succeeded");
    cluster.cli(&format!("package demote {} stable", ident("web", 3)));
    cluster.cli("rollback web --yes --watch");
    apply_group(&cluster, "");
    assert_release_2_is_barred(&cluster);
}

#[test]
fn rollout_waits_for_a_finished_member_that_somebody_reboots() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "failure_action = 'rollback'");
    let is_ready = "[ $ROLLCALL_NODE = node-1 ] || [ -e $SHARED/ready-for-update ] || exit 75";
    cluster.release("web", 1, "", &[("ready-to-update", is_ready)]);
    cluster.release("web", 2, "", &[CHECK]);
    (0..2).for_each(|_| cluster.add_unprivileged_machine(&["web"]));
    cluster.roll("web", 1);
    let id = cluster.start("web", 2);
    cluster.until_traced("node-2 web ready-to-update");

    cluster.touch("broken");
    cluster.touch("node-1/reboot");
    cluster.until("node-1 has booted", |cluster| !cluster.events("node_rebooted").is_empty());
    assert_eq!(cluster.status(&id)["status"], "running");
    cluster.until_member(1, "web", 2, "critical");
    cluster.touch("ready-for-update");
    cluster.until_explained(&id, "member_restarted");
    assert_eq!(cluster.trace("node-2 web drain"), [""; 0]);

    cluster.remove("broken");
    cluster.until_status(&id, "succeeded");
    assert!(cluster.events("rollout_paused").is_empty() && cluster.items("quarantine list").is_empty());
}
