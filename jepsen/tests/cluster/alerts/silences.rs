//! Rollcall's own silences: what they hide from the gate, and when they end.

use super::gated_rollout::{
    GatedRollout, POLICY, SILENCE_NODE, connect, gated_cluster, release, test_connection, within_minutes,
};
use super::servers::{Alertmanager, time_in};
use crate::support::eventually;
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// `web` runs on node-1. During its last watch, a step of `cache` silences that node.
fn roll_bad_release_under_another_groups_silence(services_by_node: &[&[&str]], cache_policy: &str) {
    let mut cluster = TracedCluster::new();
    cluster.group("web", &format!("{POLICY}alert_watch_time = '1h'"));
    cluster.group("cache", cache_policy);
    services_by_node.iter().for_each(|services| cluster.add_node(services));
    for service in ["web", "cache"] {
        release(&cluster, service, 1);
        release(&cluster, service, 2);
        cluster.roll(service, 1);
    }
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --grace 1s");
    let rollout = GatedRollout::start(&cluster);
    rollout.until_explained("after the last member");

    cluster.touch("hold-init");
    let other_id = cluster.start("cache", 2);
    rollout.until("cache has its silence", || !alertmanager.silences().is_empty());
    alertmanager.fire("Errors", "node-1");
    assert_eq!(alertmanager.find_alert("Errors").unwrap()["status"]["state"], "suppressed");
    // This ends the watch's time, however long the steps above have taken.
    cluster.group("web", &format!("{POLICY}alert_watch_time = '1s'"));
    rollout.until_explained("alert_watch_silenced");
    rollout.await_poll(&alertmanager);
    assert_mentions(&cluster.explain("web"), &[&format!("update {other_id} of cache.default")]);

    cluster.remove("hold-init");
    rollout.expect_rollback_for("Errors");
}

#[test]
#[ignore = "needs Alertmanager"]
fn watch_waits_for_the_silence_of_another_group_on_the_machine() {
    roll_bad_release_under_another_groups_silence(&[&["web", "cache"]], SILENCE_NODE);
}

#[test]
#[ignore = "needs Alertmanager"]
fn watch_waits_for_the_silence_of_another_machine_that_hides_its_alert() {
    let silence_both = r#"silence_alerts = ['node=~"{{node}}|node-1"']"#;
    roll_bad_release_under_another_groups_silence(&[&["web"], &["cache"]], silence_both);
}

#[test]
#[ignore = "needs Alertmanager"]
fn restarts_own_alert_fails_nothing_where_the_silence_has_not_arrived() {
    let cluster = gated_cluster(1, &format!("{SILENCE_NODE}\nalert_watch_time = '1s'"));
    let pair: [_; 2] = connect(&cluster);
    cluster.cli("alertmanager set --grace 1s");
    let rollout = GatedRollout::start_until_first_stop(&cluster);
    pair.iter().for_each(|alertmanager| alertmanager.fire("Down", "node-1"));
    let unsilenced = pair.iter().find(|alertmanager| alertmanager.silences().is_empty()).unwrap();
    rollout.await_poll(unsilenced);
    assert_eq!(unsilenced.find_alert("Down").unwrap()["status"]["state"], "active");

    pair.iter().for_each(|alertmanager| alertmanager.resolve("Down", "node-1"));
    cluster.remove("hold-init");
    rollout.expect_success();
}

#[test]
#[ignore = "needs Alertmanager"]
fn connection_test_checks_that_a_silence_reaches_every_alertmanager() {
    let cluster = TracedCluster::new();
    let separate: [_; 2] = connect(&cluster);
    assert_mentions(&test_connection(&cluster).1, &["does not reach"]);

    let joined = Alertmanager::start_cluster(["joined-0", "joined-1"].map(|name| cluster.path(name)));
    cluster.cli(&format!("alertmanager connect {} {}", joined[0].url, joined[1].url));
    let (code, result) = test_connection(&cluster);
    assert!(code == 0 && !result.contains("does not reach"), "{result}");
    for alertmanager in separate.iter().chain(&joined) {
        eventually("the test leaves no silence", || alertmanager.silences().is_empty().then_some(()));
    }
}

/// A rollout has succeeded on two nodes. The grace of their silences outlasts the test.
fn cluster_in_grace() -> (TracedCluster, Alertmanager) {
    let cluster = gated_cluster(2, SILENCE_NODE);
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --grace 30m");
    GatedRollout::start(&cluster).expect_success();
    eventually("both nodes are silenced", || (alertmanager.silences().len() == 2).then_some(()));
    (cluster, alertmanager)
}

#[test]
#[ignore = "needs Alertmanager"]
fn member_that_breaks_after_the_rollout_loses_its_silence_in_the_grace() {
    let (mut cluster, alertmanager) = cluster_in_grace();
    cluster.touch("broken-node-2");
    cluster.until_member(2, "web", 2, "critical");
    eventually("the broken member pages", || alertmanager.silence_of("node-2").is_none().then_some(()));
    assert!(alertmanager.silence_of("node-1").is_some(), "the healthy member keeps its grace");
}

/// Expires the silence of node-1 as a person would, and waits until the cluster has noticed that.
fn expire_first_silence(cluster: &TracedCluster, alertmanager: &Alertmanager) {
    alertmanager.expire(&eventually("node-1 is silenced", || alertmanager.silence_of("node-1")));
    eventually("the expiry is logged", || {
        assert_eq!(alertmanager.silence_of("node-1"), None, "the silence is back");
        cluster.events("silence_expired").pop()
    });
}

#[test]
#[ignore = "needs Alertmanager"]
fn silence_that_a_person_expires_stays_expired_for_its_turn_and_its_alerts_fail_nothing() {
    let mut cluster = gated_cluster(2, SILENCE_NODE);
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --grace 30m");
    let rollout = GatedRollout::start_until_first_stop(&cluster);
    expire_first_silence(&cluster, &alertmanager);
    alertmanager.fire("Down", "node-1");
    rollout.await_poll(&alertmanager);
    cluster.remove("hold-init");
    rollout.expect_success();
    assert_eq!(alertmanager.find_alert("Down").unwrap()["status"]["state"], "active");

    let before = eventually("node-2 is silenced", || alertmanager.silence_of("node-2"));
    cluster.peers.machines[0].kill();
    cluster.peers.machines[0].start(&cluster.peers.programs);
    eventually("the new leader has replaced the silences", || {
        alertmanager.silences().iter().all(|silence| silence["id"] != before["id"]).then_some(())
    });
    assert_eq!(alertmanager.silence_of("node-1"), None);

    alertmanager.resolve("Down", "node-1");
    cluster.cli("rollout restart web");
    eventually("the next turn has a silence", || alertmanager.silence_of("node-1"));
}

#[test]
#[ignore = "needs Alertmanager"]
fn lapsed_lease_is_renewed_and_an_expired_silence_is_not() {
    let (cluster, alertmanager) = cluster_in_grace();
    expire_first_silence(&cluster, &alertmanager);
    let lease = alertmanager.silence_of("node-2").unwrap();
    alertmanager.hang();
    within_minutes("the lease lapses", || time_in(0).as_str() > lease["endsAt"].as_str().unwrap());
    alertmanager.resume();

    eventually("node-2 is silenced again", || alertmanager.silence_of("node-2"));
    assert_eq!(alertmanager.silence_of("node-1"), None);
    assert_eq!(cluster.events("silence_expired").len(), 1);
}
