//! Only one of two Alertmanagers has an alert, and then it stops answering.

use std::time::{Duration, Instant};

use super::gated_rollout::{GatedRollout, connect, gated_cluster};
use super::servers::{Alertmanager, alert};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// How long an alert lasts that nobody repeats. The leader must see it within this time, even on a busy machine.
const LIFETIME_S: i64 = 20;

#[test]
#[ignore = "needs Alertmanager"]
fn alert_holds_while_its_only_source_hangs_and_is_not_new_afterwards() {
    let cluster = gated_cluster(1, "alert_watch_time = '1s'");
    let [other, source] = connect(&cluster);
    source.fire("Errors", "node-1");
    let rollout = GatedRollout::start(&cluster);
    rollout.until_explained("Errors");

    source.hang();
    rollout.await_poll(&other);
    assert!(rollout.is_firing("Errors"), "the hold has lifted");
    source.resume();
    rollout.await_poll(&source);
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);

    source.resolve("Errors", "node-1");
    rollout.expect_success();
}

fn start_under_short_alert<'a>(cluster: &'a TracedCluster, source: &Alertmanager) -> GatedRollout<'a> {
    source.send_with_times([alert("Errors", "node-1")], 0, LIFETIME_S);
    let rollout = GatedRollout::start(cluster);
    rollout.until_explained("Errors");
    rollout
}

#[test]
#[ignore = "needs Alertmanager"]
fn alert_that_lapses_while_its_source_hangs_leaves_the_alerts_unknown() {
    let cluster = gated_cluster(1, "");
    let [_other, source] = connect(&cluster);
    let rollout = start_under_short_alert(&cluster, &source);
    source.hang();
    rollout.until_explained("has lapsed");
    assert_mentions(&cluster.explain("web"), &["alerts_unknown"]);
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);

    source.resume();
    rollout.expect_success();
}

#[test]
#[ignore = "needs Alertmanager"]
fn alert_of_a_dead_source_holds_until_it_lapses_if_another_has_the_heartbeat() {
    let cluster = gated_cluster(1, "");
    let [other, source] = connect(&cluster);
    cluster.cli("alertmanager set --heartbeat Watchdog");
    other.fire("Watchdog", "elsewhere");
    source.fire("Watchdog", "elsewhere");
    // Alertmanager states its own time in whole seconds.
    let earliest_end = Instant::now() + Duration::from_secs(LIFETIME_S.unsigned_abs() - 1);
    let rollout = start_under_short_alert(&cluster, &source);
    drop(source);
    rollout.expect_success();
    assert!(Instant::now() >= earliest_end, "the hold has lifted before the alert lapsed");
}
