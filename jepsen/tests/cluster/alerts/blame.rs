//! Which alerts are new, and so count against a release.

use serde_json::{Value, json};

use super::gated_rollout::{GatedRollout, POLICY, connect, gated_cluster};
use super::servers::{Alertmanager, alert};
use crate::traced_cluster::{TracedCluster, assert_mentions};

const HOUR_S: i64 = 3600;

/// The most alerts of one group that the state lists.
const BOUND: usize = 64;

/// More alerts of one name than the state lists.
fn errors_on_many_paths() -> Vec<Value> {
    let on_path = |number| {
        let mut errors = alert("Errors", "node-1");
        errors["labels"]["path"] = json!(format!("/{number:03}"));
        errors
    };
    (0..3 * BOUND).map(on_path).collect()
}

/// Logs the alerts during the first drain, and lets that step succeed. Their `startsAt` is after the stop, as from a
/// Prometheus whose clock is ahead. So only the log's order shows that they are old.
fn start_with_alerts_before_the_stop<'a>(
    cluster: &'a TracedCluster,
    alertmanager: &Alertmanager,
    alerts: &[Value],
) -> GatedRollout<'a> {
    cluster.touch("hold-drain");
    let rollout = GatedRollout::start(cluster);
    rollout.until_traced("node-1 web drain 1");
    alertmanager.send_with_times(alerts.to_vec(), HOUR_S, 2 * HOUR_S);
    // A poll may see a part of one request's alerts. This command makes the leader ask again.
    cluster.cli("alertmanager set --min-uptime 0s");
    rollout.until("the alerts are logged", || cluster.json("alertmanager status")["groups"][0]["problem"].is_null());
    cluster.remove("hold-drain");
    rollout.until_traced("node-1 web undrain 2");
    rollout
}

#[test]
#[ignore = "needs Alertmanager"]
fn start_time_can_excuse_an_alert_and_never_blames_one() {
    let cluster = gated_cluster(2, "");
    let [alertmanager] = connect(&cluster);
    let rollout = start_with_alerts_before_the_stop(&cluster, &alertmanager, &[alert("SeenEarly", "node-1")]);
    alertmanager.send_with_times([alert("SeenLate", "node-1")], -HOUR_S, HOUR_S);
    rollout.until("the late alert only holds", || rollout.is_firing("SeenLate"));
    alertmanager.resolve("SeenEarly", "node-1");
    rollout.await_poll(&alertmanager);
    rollout.until_explained("SeenLate");
    assert_eq!(cluster.trace("node-2 web drain"), [""; 0]);

    alertmanager.resolve("SeenLate", "node-1");
    rollout.expect_success();
}

/// A person has silenced `Errors` on node-2. The release raises it on node-1.
fn raise_errors_beside_silenced_ones<'a>(cluster: &'a TracedCluster, alertmanager: &Alertmanager) -> GatedRollout<'a> {
    alertmanager.silence("Errors", "node-2");
    alertmanager.fire("Errors", "node-2");
    let rollout = GatedRollout::start(cluster);
    rollout.until_traced("node-1 web undrain 2");
    alertmanager.fire("Errors", "node-1");
    rollout
}

#[test]
#[ignore = "needs Alertmanager"]
fn new_alert_rolls_back_although_its_name_is_silenced_on_another_node() {
    let cluster = gated_cluster(2, "alert_watch_time = '1h'");
    let [alertmanager] = connect(&cluster);
    raise_errors_beside_silenced_ones(&cluster, &alertmanager).expect_rollback_for("Errors");
    assert_eq!(cluster.trace("node-2 web drain"), [""; 0]);
}

#[test]
#[ignore = "needs Alertmanager"]
fn passed_name_covers_all_its_alerts_even_beyond_the_bound() {
    let cluster = gated_cluster(2, "");
    let pausing = POLICY.replace("rollback", "pause");
    cluster.group("web", &format!("{pausing}alert_watch_time = '1h'"));
    let [alertmanager] = connect(&cluster);
    let rollout = raise_errors_beside_silenced_ones(&cluster, &alertmanager);
    rollout.expect_status("paused");
    assert_mentions(&cluster.explain("web"), &["pass-alert", "Errors"]);

    cluster.cli("rollout pass-alert web Errors --reason known");
    alertmanager.send(errors_on_many_paths());
    cluster.group("web", &format!("{pausing}alert_watch_time = '1s'"));
    rollout.expect_success();
}

#[test]
#[ignore = "needs Alertmanager"]
fn alerts_beyond_the_bound_hold_and_never_blame() {
    let many_names = (0..3 * BOUND).map(|number| alert(&format!("Errors{number:03}"), "node-1")).collect();
    for alerts in [many_names, errors_on_many_paths()] {
        let cluster = gated_cluster(2, "");
        let [alertmanager] = connect(&cluster);
        let rollout = start_with_alerts_before_the_stop(&cluster, &alertmanager, &alerts);
        assert!(rollout.firing().len() <= BOUND);

        // The state now has room for alerts that it has never listed.
        let (ended, lasting) = alerts.split_at(alerts.len() - 20);
        alertmanager.resolve_all(ended.to_vec());
        rollout.await_poll(&alertmanager);
        rollout.until_explained("alert_firing");
        assert_eq!(cluster.trace("node-2 web drain"), [""; 0]);

        alertmanager.resolve_all(lasting.to_vec());
        rollout.expect_success();
    }
}
