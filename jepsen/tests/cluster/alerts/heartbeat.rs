//! The heartbeat tells a quiet Prometheus from a dead one.

use super::gated_rollout::{GatedRollout, SILENCE_NODE, connect, gated_cluster, test_connection, within_minutes};
use super::prometheus::{Intervals, Prometheus};
use super::servers::Alertmanager;
use crate::support::eventually;
use crate::traced_cluster::{TracedCluster, assert_mentions};

const MISSING: &str = "lacks the heartbeat Watchdog";

/// A cluster of one node whose heartbeat has arrived. The file `errors` raises `Errors`.
fn monitored_cluster(intervals: Intervals, policy: &str) -> (TracedCluster, Alertmanager, Prometheus) {
    let cluster = gated_cluster(1, policy);
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --heartbeat Watchdog");
    let prometheus = Prometheus::start(&cluster.path("prometheus"), intervals, cluster.path("errors"), &alertmanager);
    within_minutes("the heartbeat arrives", || alertmanager.find_alert("Watchdog").is_some());
    (cluster, alertmanager, prometheus)
}

/// The policy's watch must be shorter than the time by which the heartbeat outlives Prometheus.
fn roll_bad_release_while_prometheus_dies(intervals: Intervals, policy: &str) {
    let (cluster, alertmanager, mut prometheus) = monitored_cluster(intervals, policy);
    let rollout = GatedRollout::start_until_first_stop(&cluster);
    prometheus.kill();
    cluster.touch("errors");
    cluster.remove("hold-init");

    within_minutes("the heartbeat lapses", || alertmanager.find_alert("Watchdog").is_none());
    rollout.until_explained(MISSING);
    let (code, result) = test_connection(&cluster);
    assert!(code == 1 && result.contains("heartbeat"), "{result}");

    prometheus.run();
    within_minutes("a verdict", || rollout.has_verdict());
    rollout.expect_rollback_for("Errors");
}

fn roll_good_release_whose_restart_raises_an_alert(intervals: Intervals, policy: &str) {
    let (cluster, alertmanager, _prometheus) = monitored_cluster(intervals, policy);
    let rollout = GatedRollout::start_until_first_stop(&cluster);
    cluster.touch("errors");
    within_minutes("the restart's alert arrives", || alertmanager.find_alert("Errors").is_some());
    assert_eq!(alertmanager.find_alert("Errors").unwrap()["status"]["state"], "suppressed");

    cluster.remove("errors");
    cluster.remove("hold-init");
    within_minutes("a verdict", || rollout.has_verdict());
    rollout.expect_success();
}

#[test]
#[ignore = "needs Alertmanager and Prometheus"]
fn bad_release_waits_for_a_dead_prometheus_and_then_rolls_back() {
    roll_bad_release_while_prometheus_dies(Intervals::Short, "alert_watch_time = '8s'");
}

#[test]
#[ignore = "needs Alertmanager and Prometheus"]
fn default_intervals_and_grace_pass_a_good_release_and_stop_a_bad_one() {
    let policy = format!("{SILENCE_NODE}\nalert_watch_time = '1m'");
    // Both mostly wait, so they run side by side.
    std::thread::scope(|scope| {
        scope.spawn(|| roll_good_release_whose_restart_raises_an_alert(Intervals::Default, &policy));
        roll_bad_release_while_prometheus_dies(Intervals::Default, &policy);
    });
}

#[test]
#[ignore = "needs Alertmanager"]
fn watch_ends_only_after_a_repeated_heartbeat_which_itself_holds_nothing() {
    let cluster = gated_cluster(1, "alert_watch_time = '1s'");
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --heartbeat Watchdog");
    let rollout = GatedRollout::start(&cluster);
    rollout.until_explained(MISSING);
    assert_mentions(&cluster.explain("web"), &["alerts_unknown", &alertmanager.url]);
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);

    // With a member's name, the heartbeat matches `fail_on_alerts`.
    alertmanager.fire("Watchdog", "node-1");
    rollout.until_explained("alert_watch_heartbeat");
    rollout.await_poll(&alertmanager);
    repeat_heartbeat_until_success(&alertmanager, &rollout);
}

#[test]
#[ignore = "needs Alertmanager"]
fn silenced_and_inhibited_heartbeat_counts() {
    let cluster = gated_cluster(1, "alert_watch_time = '1s'");
    let [alertmanager] = connect(&cluster);
    cluster.cli("alertmanager set --heartbeat Watchdog");
    alertmanager.silence("Watchdog", "node-1");
    alertmanager.fire("Inhibitor", "elsewhere");
    let (code, result) = test_connection(&cluster);
    assert!(code == 1 && result.contains("heartbeat"), "{result}");

    alertmanager.fire("Watchdog", "node-1");
    eventually("the heartbeat is silenced and inhibited", || {
        let status = &alertmanager.find_alert("Watchdog")?["status"];
        (status["silencedBy"][0].is_string() && status["inhibitedBy"][0].is_string()).then_some(())
    });
    let (code, result) = test_connection(&cluster);
    assert_eq!(code, 0, "{result}");
    repeat_heartbeat_until_success(&alertmanager, &GatedRollout::start(&cluster));
}

fn repeat_heartbeat_until_success(alertmanager: &Alertmanager, rollout: &GatedRollout<'_>) {
    eventually("a verdict", || {
        alertmanager.fire("Watchdog", "node-1");
        rollout.has_verdict().then_some(())
    });
    rollout.expect_success();
}
